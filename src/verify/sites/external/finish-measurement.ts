// Finishes a measurement, whether its clients just stopped or its process was killed: reads all data back, supplies the
// criteria, and removes the test data.
import type { Operation, HistoryHeader } from "../../../core/history.ts";
import type { ClientWrite } from "../../../engines/contracts/engine.ts";
import type { HistoryWriter } from "../../../checkers/history/write.ts";
import { readBackTarget } from "../../load/read-back/target.ts";
import { registersUntil, type ScheduleSettings } from "../../load/schedule.ts";
import type { ReadBackFindings, DrillSites, DrillCriteria, DrillFiles, OpenDrillSites } from "../contract.ts";
import { type Measurement, type MeasureSettings, measurementSchedule } from "./measurement.ts";
import { OutlastError, orThrow } from "../../../core/outcome.ts";
import { openMergedHistory } from "./locations/merged-history.ts";

const READ_BACK_WITHIN_MS = 60_000;
const REMOVE_WITHIN_MS = 60_000;

export interface MeasurementFinisher
  extends Pick<DrillSites, "name" | "planText" | "question" | "instruments" | "keepLogs"> {
  /** Notes that the target may hold test data from now on. `id` is the evidence ID. */
  begin(id: string): void;
  /** Called for every client operation. */
  saw(operation: Operation): void;
  readAll(
    history: Pick<HistoryWriter, "append">,
    schedule: ScheduleSettings,
    nowNs: () => number,
    /** Locations whose clients also wrote, but whose history is missing. */
    missingPlaces?: readonly string[],
  ): Promise<ReadBackFindings>;
  /** Removes what the run wrote, unless its verdict still needs it. */
  cleanUp(): Promise<void>;
}

export function measurementFinisher(measurement: Measurement, product: () => string): MeasurementFinisher {
  const { settings, target, replicas, clock, signal, live, machine } = measurement;
  let begun: string | null = null;
  let needed = false;
  let unprotected = 0;
  const writes: ClientWrite[] = [];
  let without: readonly string[] = [];
  let caughtUp: Readonly<Record<string, boolean>> = {};
  const later = (words: string) => live({ kind: "phase", phase: words });
  return {
    name: settings.target,
    planText: measurement.settingsText,
    begin: (id) => {
      begun = id;
    },
    async readAll(history, schedule, nowNs, missingPlaces = []) {
      without = missingPlaces;
      const found = await readBackTarget(
        {
          target,
          replicas,
          writes,
          registers: registersUntil(schedule, nowNs()),
          history,
          nowNs,
          withinMs: READ_BACK_WITHIN_MS,
          clock,
        },
        signal,
      );
      ({ caughtUp } = found);
      needed = (!found.journalRead || !found.registersRead || without.length > 0) && !signal.aborted;
      return {
        missing: [...without.map((place) => `history of ${place}: not received`), ...found.missing],
      };
    },
    instruments: () => ({
      ...machine,
      versions: { ...machine.versions, target: product() },
      engineSource: null,
      linkDriver: null,
      relayLatenessMs: null,
      disks: [],
      links: [],
    }),
    keepLogs: () => Promise.resolve([]), // The logs are already written to the evidence.
    saw({ op, input, invoked, outcome, error }) {
      if (op === "append" && target.listVerified !== undefined)
        writes.push({ id: String(input), invokedNs: invoked, acknowledged: outcome === "ok" });
      if (error === "SYNCHRONOUS_WAIT_ENDED") unprotected += 1;
    },
    question: () =>
      measurementCriteria(
        settings,
        caughtUp,
        without,
        unprotected === 0
          ? []
          : [
              `${unprotected} writes were reported as committed although their wait for a synchronous standby was cancelled: applications treat them as acknowledged, but this report counts them as indeterminate`,
            ],
      ),
    async cleanUp() {
      if (begun === null) return;
      if (needed)
        return later(
          without.length > 0
            ? `test data is kept in the target until the history of ${without.join(", ")} is received: outlast measure finish ${begun} --history FILE`
            : `test data is kept in the target until it can be read back. When the target is available, run: outlast measure finish ${begun}`,
        );
      later("removing the test data");
      const removed = await target.remove(settings.run, AbortSignal.timeout(REMOVE_WITHIN_MS));
      if (removed.kind === "done") return;
      later(
        `NOT REMOVED: run ${settings.run} (${removed.failure.what}); remove its test data later with: outlast measure clean ${target.shown}`,
      );
    },
  };
}

/**
 * Derives a measurement's criteria from the user's objectives, judged on the clients that open a new connection each
 * time. Pure.
 */
export const measurementCriteria = (
  { asked, clients, ratePerSecond, deadlineMs, replicas }: MeasureSettings,
  caughtUp: Readonly<Record<string, boolean>>,
  /** Locations without a history. Their acknowledged writes are unknown, so data loss cannot be ruled out. */
  unheard: readonly string[],
  notes: readonly string[],
): DrillCriteria => ({
  load: { ratePerSecond, deadlineMs, profiles: clients },
  asked,
  site: null,
  replicas: [],
  unheard,
  replicasApart: replicas.map(({ name }) => ({ name, caughtUp: caughtUp[name] === true })),
  // New connections show the database's own downtime. The pools' downtime is only reported.
  notCounted: {
    regions: [],
    profiles: clients.includes("new-connection") ? clients.filter((kind) => kind !== "new-connection") : [],
  },
  confirmations: null,
  lasting: true,
  untold: true,
  notes,
  judgedLossMs: () => null,
});

const INSPECT_WITHIN_MS = 10_000;

/**
 * Finishes a measurement whose process was killed and whose test data is still in the target. It adds the operations
 * that may have been sent but not recorded, and the missing read-back, to the history on disk. `durability` is
 * the original run's, because the fault may have changed the settings.
 */
export const unfinishedSites =
  (measurement: Measurement, durability?: string): OpenDrillSites =>
  () => {
    const { settings, target, clock, signal } = measurement;
    let product = "";
    const after = measurementFinisher(measurement, () => product);
    const { ratePerSecond, deadlineMs, clients, seed } = settings;
    const load = { ratePerSecond, deadlineMs, profiles: clients };
    return {
      ...after,
      async ready() {
        const limit = AbortSignal.any([signal, AbortSignal.timeout(INSPECT_WITHIN_MS)]);
        ({ product } = orThrow(await target.look(limit)));
        const left = orThrow(await target.leftovers(limit));
        if (!left.includes(settings.run))
          throw new OutlastError({
            code: "NOTHING_LEFT",
            definite: true,
            what: `the test data of run ${settings.run} is no longer in the target`,
            where: target.shown,
            next: "run a new measurement; data loss cannot be determined without the test data",
          });
        return {
          scenario: "measure",
          site: null,
          load,
          seed,
          ...(durability === undefined ? {} : { durability }),
        };
      },
      startClients: () => Promise.resolve(),
      predict: () => null,
      disturb: () => Promise.resolve({ redundantAtMs: null }),
      readBack({ id, historyPath }: DrillFiles) {
        after.begin(id);
        // The machine may have rebooted, so only the wall clock is comparable.
        const nowNs = ({ origin }: HistoryHeader) => (Date.parse(clock.wall()) - Date.parse(origin)) * 1e6;
        return mergeAndReadBack(measurement, after, { historyPath, killed: true, nowNs });
      },
      [Symbol.asyncDispose]: after.cleanUp,
    };
  };

/** Merges the histories of all locations, and appends the read-back of the target. */
export async function mergeAndReadBack(
  { settings, target }: Pick<Measurement, "settings" | "target">,
  after: Pick<MeasurementFinisher, "readAll" | "saw">,
  own: {
    readonly historyPath: string;
    /** Whether this machine's client process was killed. */
    readonly killed: boolean;
    readonly nowNs: (header: HistoryHeader) => number;
  },
): Promise<ReadBackFindings> {
  const appendsOnly = !target.registers;
  await using whole = await openMergedHistory({ ...own, settings, appendsOnly, saw: after.saw });
  const nowNs = () => Math.max(whole.overNs, own.nowNs(whole.header));
  const found = await after.readAll(whole, measurementSchedule(settings, appendsOnly), nowNs, whole.missing);
  await whole.finish();
  return found;
}
