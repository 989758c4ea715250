// Runs a measurement against an external system, which is reached as its applications reach it. Outlast runs the
// clients on this machine, learns of the fault from whoever causes it, and removes its test data afterwards.
import { dirname, join } from "node:path";
import type { HistoryMark } from "../../../core/history.ts";
import type { OutlastEvent } from "../../../core/event.ts";
import { orThrow, OutlastError, usageError } from "../../../core/outcome.ts";
import { isPooledClient } from "../../../core/results/client-impact.ts";
import { describeFault } from "../../evidence/text/headline.ts";
import { type HistoryWriter, openHistoryWriter } from "../../../checkers/history/write.ts";
import { type LoadSummary, runLoad } from "../../load/run-load.ts";
import type { ScheduleSettings } from "../../load/schedule.ts";
import { type LineWriter, openLineWriter } from "../../../platform/runtime/files/line-files.ts";
import { startLog } from "../../../platform/runtime/log.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import type { OpenDrillSites, DrillSites } from "../contract.ts";
import { measurementFinisher, mergeAndReadBack } from "./finish-measurement.ts";
import { type NewMeasurement, measurementSchedule } from "./measurement.ts";
import { probeDeletes } from "./probe-deletes.ts";
import {
  longestRunMs,
  rowsMaxOf,
  type MeasurementClients,
  startMeasurementClients,
} from "./start-clients.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";

const INSPECT_WITHIN_MS = 10_000;
const PREPARE_WITHIN_MS = 60_000;
const SERVED_WITHIN_MS = 10_000;
const ONE_DRIVER = "all requests share one driver instance, as in an application; --clients does not apply";

interface Running {
  readonly history: HistoryWriter;
  readonly log: LineWriter;
  readonly schedule: ScheduleSettings;
  readonly ended: Promise<LoadSummary>;
  readonly clients: MeasurementClients;
}

export function externalSites(measurement: NewMeasurement): OpenDrillSites {
  return (originNs) => sitesOf(measurement, originNs);
}

function sitesOf(measurement: NewMeasurement, originNs: bigint): DrillSites {
  const { settings, target, exercise, others, clock, signal, live, announce } = measurement;
  const { place, clients, ratePerSecond, deadlineMs, seed } = settings;
  const load = { ratePerSecond, deadlineMs, profiles: clients };
  const nowNs = () => Number(clock.nowNs() - originNs);
  const stopping = new AbortController();
  let product = "";
  let running: Running | null = null;
  let appendedOk = 0;

  const after = measurementFinisher(measurement, () => product);

  return {
    ...after,
    async ready() {
      if (
        settings.asked.poolRecoveryTimeMs !== undefined &&
        !clients.some((profile) => isPooledClient({ profile }))
      )
        throw usageError(
          "the objective limits the outage of pools, but no pool clients run",
          "--objective",
          target.driverManaged
            ? "remove 'pools' from the objective; this product's driver manages the connections, and 'rto' applies to it"
            : "add pool or pool-no-timeout to --clients, or remove 'pools' from the objective",
        );
      const facts = orThrow(
        await target.look(AbortSignal.any([signal, AbortSignal.timeout(INSPECT_WITHIN_MS)])),
      );
      if (facts.readOnly !== null)
        throw new OutlastError({
          code: "TARGET_READ_ONLY",
          definite: true,
          what: `the target is read-only: ${facts.readOnly}`,
          where: target.shown,
          next: "specify the primary, or list all database hosts so that they are tried in turn",
        });
      ({ product } = facts);
      const { durability } = facts;
      await announce([
        `${target.shown}: ${facts.product}`,
        `writes to ${facts.writesTo}, and removes it at the end`,
        ...(durability === undefined ? [] : [`durability: ${durability}`]),
        ...(target.driverManaged ? [ONE_DRIVER] : []),
        ...(facts.warnings ?? []).map((warning) => `note: ${warning}`),
        `${ratePerSecond * clients.length} operations/s at most, ${rowsMaxOf(target).toLocaleString("en").replaceAll(",", " ")} rows at most${others === null ? "" : " per machine"}`,
      ]);
      throwIfInterrupted(signal);
      return {
        scenario: "measure",
        site: null,
        load,
        seed,
        ...(durability === undefined ? {} : { durability }),
      };
    },

    async startClients({ id, historyPath, logsFolder }) {
      after.begin(id);
      const { plannedMs = null } = exercise;
      const writes =
        plannedMs === null ? null : Math.ceil((plannedMs / 1_000) * ratePerSecond * clients.length);
      const warn = (warning: string) => live({ kind: "phase", phase: `note: ${warning}` });
      const limit = AbortSignal.any([signal, AbortSignal.timeout(PREPARE_WITHIN_MS)]);
      orThrow(await target.prepare(limit, { writes, warn }));
      const deletes = await probeDeletes(target, warn, limit);
      const meta = { monotonicOriginNs: originNs.toString(), seed, region: place, ...load };
      const history = await openHistoryWriter(historyPath, {
        history: "outlast/v1",
        origin: new Date(Date.parse(clock.wall()) - nowNs() / 1e6).toISOString(),
        uncertaintyNs: 0,
        meta,
      });
      const log = await openLineWriter(join(logsFolder, `${place}-clients.jsonl`));
      const schedule = measurementSchedule(settings, !target.registers);
      const started = startMeasurementClients(clients, target, clock);
      const served = Promise.withResolvers<void>();
      let lastError = "none";
      const ended = runLoad(
        {
          settings: schedule,
          profiles: started.profiles,
          deletes,
          deadlineMs,
          originNs,
          maxDurationMs: longestRunMs(target, ratePerSecond, clients),
          history: {
            append: (operation) => {
              history.append(operation);
              after.saw(operation);
              measurement.heard?.(operation);
              if (operation.error !== undefined)
                lastError = [operation.error, operation.errorMessage ?? []].flat().join(" ");
              if (operation.outcome !== "ok" || operation.op !== "append") return;
              appendedOk += 1;
              served.resolve();
            },
          },
          clock,
          log: startLog("load", place, clock, (line) => {
            const event = JSON.parse(line) as OutlastEvent;
            // Progress events arrive twice a second, possibly for hours, and add nothing to the history.
            if (event.event !== "load-progress") log.write(line.trimEnd());
            live({ kind: "event", event });
          }),
        },
        AbortSignal.any([signal, stopping.signal]),
      );
      // oxlint-disable-next-line outlast/no-discarded-error -- The error is thrown where `ended` is awaited.
      ended.catch(() => served.resolve());
      running = { history, log, schedule, ended, clients: started };
      const waited = new AbortController(); // A pending timer would keep the process alive.
      const patience = clock.sleep(SERVED_WITHIN_MS, AbortSignal.any([signal, waited.signal]));
      await Promise.race([served.promise, patience]);
      waited.abort();
      throwIfInterrupted(signal);
      if (appendedOk > 0) return await others?.begin({ historyPath, originNs });
      stopping.abort();
      await ended;
      throw new OutlastError({
        code: "NO_CLIENT_SUCCESS",
        definite: true,
        what: `no write was acknowledged within ${SERVED_WITHIN_MS / 1000} s, before any fault was injected; the last error was ${lastError}`,
        where: target.shown,
        next: "check that the target is serving requests; if it is only slow, increase --deadline",
      });
    },

    question: () => ({ ...after.question(), failedCommands: exercise.failed?.() ?? [] }),

    predict: () => null,

    async disturb({ historyPath }) {
      const { history, ended } = started();
      live({ kind: "phase", phase: exercise.words });
      // Reaching the row limit, or failing to write the history, also ends the exercise.
      const over = new AbortController();
      ended.then(
        () => {
          if (!stopping.signal.aborted)
            live({ kind: "phase", phase: "the row limit for one run has been reached" });
          over.abort();
        },
        // oxlint-disable-next-line outlast/no-discarded-error -- The error is thrown where `ended` is awaited.
        () => over.abort(),
      );
      await exercise.run(
        ({ word, atNs, by, caused }) => {
          if (word === "end") return;
          const at = Number(atNs - originNs);
          const mark: HistoryMark =
            caused === undefined
              ? { mark: word, at, name: "told", detail: { by } }
              : { mark: word, at, name: caused.scenario, site: caused.site };
          history.mark(mark);
          live(
            word === "fault"
              ? {
                  kind: "fault",
                  words: caused === undefined ? `Fault, marked by ${by}` : describeFault(caused),
                  atNs,
                }
              : { kind: "phase", phase: caused === undefined ? `healed, marked by ${by}` : "healed" },
          );
        },
        dirname(historyPath),
        AbortSignal.any([signal, over.signal]),
      );
      stopping.abort();
      await ended;
      throwIfInterrupted(signal);
      return { redundantAtMs: null };
    },

    async readBack({ historyPath }) {
      const { history, log, schedule, clients: ours } = started();
      await ours[Symbol.asyncDispose]();
      await log.close();
      const joined = (await others?.gather(signal)) === true;
      if (!joined) {
        const found = await after.readAll(history, schedule, nowNs);
        await history.close();
        return found;
      }
      await history.close();
      return await mergeAndReadBack(measurement, after, { historyPath, killed: false, nowNs });
    },

    async [Symbol.asyncDispose]() {
      stopping.abort();
      if (running !== null) {
        await running.ended.catch(reportedElsewhere); // Already thrown where it was awaited.
        await running.clients[Symbol.asyncDispose]();
        // oxlint-disable-next-line outlast/no-discarded-error -- The run has already ended or failed.
        await running.history.close().catch(() => undefined);
        // oxlint-disable-next-line outlast/no-discarded-error -- The run has already ended or failed.
        await running.log.close().catch(() => undefined);
      }
      await after.cleanUp();
    },
  };

  function started(): Running {
    if (running === null) throw new RangeError("no clients were started");
    return running;
  }
}
