// Runs a drill against live servers. The clients are those of `outlast measure`, with their own table. The agent
// injects the fault by isolating its own site in the kernel.
import { dirname, join } from "node:path";
import { PARTITION_MAX_MS } from "../../../core/api/drill.ts";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { EVIDENCE_FILES } from "../../evidence/write-evidence.ts";
import { writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import type { SiteResponse } from "../../../failover/status/site-response.ts";
import type { OpenDrillSites, DrillSites } from "../contract.ts";
import { objectivesFor } from "../lab/lab-criteria.ts";
import { type NewMeasurement, storedMeasureSettings } from "../external/measurement.ts";
import { externalSites } from "../external/external-sites.ts";
import { downtimeTracker } from "./downtime-tracker.ts";
import { isolationExercise, type IsolationExerciseOptions } from "./isolation.ts";
import type { DrillAgentConnection } from "./agent-connection.ts";
import { primaryOrLeaderSite, isolationRefusalReason } from "./preconditions.ts";
import type { RecoveryPredictor } from "../../../strategies/contract.ts";
import { aggregateStatus } from "../../../strategies/status.ts";

/** Unlike the lab's fault of this name, it also cuts off the site's clients. */
const FAULT = { kind: "isolate-site", effect: "site-unreachable" } as const;
/** The agent's own deadline is slightly later than the drill's. */
const SPARE_MS = 5_000;
const RESERVED_WITHIN_MS = 30_000;

export interface ServerSitesOptions extends Omit<NewMeasurement, "exercise" | "otherLocations" | "settings"> {
  readonly settings: Omit<NewMeasurement["settings"], "asked">;
  readonly plan: Plan;
  readonly planText: string;
  /** Null selects the primary's site. */
  readonly site: string | null;
  readonly by: string;
  readonly phasesMs: IsolationExerciseOptions["phasesMs"];
  readonly predictRecovery: RecoveryPredictor;
  readonly queryAllSites: (signal: AbortSignal) => Promise<readonly SiteResponse[]>;
  readonly openConnection: (site: string) => DrillAgentConnection;
  /** Throws if the clients on this machine would be isolated along with the site. */
  readonly refuseLocalSite: (site: string) => void;
}

const refused = (what: string, plan: Plan): OutlastError =>
  definiteError(
    "DRILL_REFUSED",
    4,
    `the drill was refused and no site was isolated: ${what}`,
    `plan ${plan.name}`,
    "try again when 'outlast status' reports that the workload is healthy",
  );

const describeDrill = (site: string, longestMs: number, failedClientTimeMs: number): string =>
  `isolates ${site} for at most ${longestMs / 1_000} s, and ends early if client downtime reaches ${failedClientTimeMs / 1_000} s`;

export const serverSites =
  (drill: ServerSitesOptions): OpenDrillSites =>
  (originNs) => {
    const { plan, clock, signal, onProgress, phasesMs, queryAllSites } = drill;
    const { ratePerSecond, deadlineMs } = drill.settings;
    const allowed = plan.drills;
    if (allowed === undefined) throw new RangeError("the plan does not allow drills");
    const { failedClientTimeMs } = allowed;
    const longestMs = Math.min(phasesMs.hold + SPARE_MS, PARTITION_MAX_MS);
    const downtime = downtimeTracker(ratePerSecond, deadlineMs);
    const downtimeMs = () => downtime.worstMs(Number(clock.nowNs() - originNs));
    let chosen: { readonly site: string; readonly activeSite: string | null } = {
      site: "",
      activeSite: null,
    };
    let connection: DrillAgentConnection | null = null;

    /** Throws DRILL_REFUSED. */
    async function checkHealth(checkSignal: AbortSignal): Promise<string | null> {
      const responses = await queryAllSites(checkSignal);
      const reservedSite = connection === null ? null : chosen.site;
      const reason = isolationRefusalReason(plan, responses, { wall: clock.wall(), reservedSite });
      if (reason !== null && !checkSignal.aborted) throw refused(reason, plan);
      return primaryOrLeaderSite(responses);
    }

    async function choose(): Promise<void> {
      const activeSite = await checkHealth(signal);
      throwIfInterrupted(signal);
      const targetSite = drill.site ?? activeSite;
      if (targetSite === null) throw refused("the active site is unknown: specify a site with --site", plan);
      drill.refuseLocalSite(targetSite);
      chosen = { site: targetSite, activeSite };
      onProgress({ kind: "target", targetSite, leader: activeSite });
    }

    /** Reserves first and checks again afterwards, so that at least one of two concurrent drills sees the other. */
    async function reserve(): Promise<void> {
      connection = drill.openConnection(chosen.site);
      await connection.send(
        { do: "reserve", scenario: FAULT.kind, by: drill.by, longestMs },
        AbortSignal.any([signal, AbortSignal.timeout(RESERVED_WITHIN_MS)]),
      );
      await checkHealth(signal);
    }

    /** Also refuses if the primary has changed since the user confirmed the drill. */
    async function checkPreconditions(checkSignal: AbortSignal): Promise<void> {
      const activeSite = await checkHealth(checkSignal);
      if (checkSignal.aborted) return;
      if (downtimeMs() >= failedClientTimeMs)
        throw refused("client requests are failing before any fault was injected", plan);
      if (activeSite !== chosen.activeSite)
        throw refused(
          `the active site changed from ${chosen.activeSite} to ${activeSite ?? "none"} while the drill was starting`,
          plan,
        );
    }

    const fault = isolationExercise({
      scenario: FAULT.kind,
      reservation: () => {
        if (connection === null) throw new RangeError("no site was reserved");
        return { site: chosen.site, connection };
      },
      phasesMs,
      checkPreconditions,
      failedClientTimeMs,
      downtimeMs,
      isHealthy: async (checkSignal) =>
        aggregateStatus(plan, await queryAllSites(checkSignal), { wall: clock.wall() }).asPromised === true,
      clock,
      onProgress,
    });
    const settings = { ...drill.settings, asked: objectivesFor(plan, FAULT) };
    const clients: DrillSites = externalSites({
      ...drill,
      settings,
      exercise: fault,
      otherLocations: null,
      onOperation: downtime.record,
      announce: (lines) =>
        drill.announce([describeDrill(chosen.site, longestMs, failedClientTimeMs), ...lines]),
    })(originNs);

    return {
      ...clients,
      name: plan.name,
      planText: drill.planText,
      async waitUntilReady() {
        await choose();
        const spec = await clients.waitUntilReady(); // Waits for the user's confirmation, which may take long.
        await reserve();
        return { ...spec, scenario: FAULT.kind, site: chosen.site };
      },
      async startClients(files) {
        const settingsJson = JSON.stringify(storedMeasureSettings(settings), null, 2);
        await writeFileAtomic(join(dirname(files.historyPath), EVIDENCE_FILES.clients), `${settingsJson}\n`);
        await clients.startClients(files);
      },
      predict() {
        const { recoveryTimeMs, terms } = drill.predictRecovery(
          FAULT,
          chosen.site === chosen.activeSite,
          chosen.site,
          { path: "virtual-ip", timeoutMs: 0, regions: "all" },
        );
        return {
          recoveryTimeMs: Number.isFinite(recoveryTimeMs) ? recoveryTimeMs : null,
          terms: terms.filter(({ ms }) => Number.isFinite(ms)),
        };
      },
      async runFault(files) {
        await clients.runFault(files);
        const healthyAtNs = fault.healthyAtNs();
        return { redundancyRestoredAtMs: healthyAtNs === null ? null : Number(healthyAtNs - originNs) / 1e6 };
      },
      criteria() {
        const criteria = clients.criteria();
        const earlyEndReason = fault.endedEarly();
        const notes = earlyEndReason === null ? [] : [`the fault was healed early: ${earlyEndReason}`];
        return {
          ...criteria,
          targetSite: chosen.site,
          faultMayBeUnmarked: false,
          requiresFullRecovery: true,
          reportNotes: [...criteria.reportNotes, ...notes],
        };
      },
      async [Symbol.asyncDispose]() {
        connection?.[Symbol.dispose]();
        await clients[Symbol.asyncDispose]();
      },
    };
  };

/**
 * Describes the ledger's journal as an application file for `outlast measure` (docs/how-to/measure.md). The entries
 * remain afterwards, because the ledger never deletes any.
 */
export const LEDGER_APPLICATION = `write:
  path: /v1/journal
  body: { id: "{id}" }
  acknowledged: [201]
  refused: [503]
list:
  path: /v1/journal?after={after}
  ids: ids.*
  next: next
`;
