// Runs a measurement against an external system, which is reached as its applications reach it. Outlast runs the
// clients on this machine, learns of the fault from whoever causes it, and removes its test data afterwards.
import { dirname, join } from "node:path";
import type { OutlastEvent } from "../../../core/event.ts";
import { orThrow, OutlastError } from "../../../core/outcome.ts";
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
import { markerRecorder } from "./record-markers.ts";
import {
  longestRunMs,
  requirePoolsForObjective,
  rowsMaxOf,
  type MeasurementClients,
  startMeasurementClients,
} from "./start-clients.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";

const INSPECT_WITHIN_MS = 10_000;
const PREPARE_WITHIN_MS = 60_000;
const SERVED_WITHIN_MS = 10_000;
const SHARED_DRIVER_NOTE =
  "all requests share one driver instance, as in an application; --clients does not apply";

interface RunningLoad {
  readonly history: HistoryWriter;
  readonly log: LineWriter;
  readonly schedule: ScheduleSettings;
  readonly completion: Promise<LoadSummary>;
  readonly clients: MeasurementClients;
}

export function externalSites(measurement: NewMeasurement): OpenDrillSites {
  return (originNs) => sitesOf(measurement, originNs);
}

function sitesOf(measurement: NewMeasurement, originNs: bigint): DrillSites {
  const { settings, target, exercise, otherLocations, clock, signal, onProgress, announce } = measurement;
  const { location, clients, ratePerSecond, deadlineMs, seed } = settings;
  const load = { ratePerSecond, deadlineMs, profiles: clients };
  const nowNs = () => Number(clock.nowNs() - originNs);
  const stopController = new AbortController();
  let product = "";
  let running: RunningLoad | null = null;
  let acknowledgedAppends = 0;

  const finisher = measurementFinisher(measurement, () => product);

  return {
    ...finisher,
    async waitUntilReady() {
      requirePoolsForObjective(settings, target);
      const facts = orThrow(
        await target.inspect(AbortSignal.any([signal, AbortSignal.timeout(INSPECT_WITHIN_MS)])),
      );
      if (facts.readOnly !== null)
        throw new OutlastError({
          code: "READ_ONLY",
          definite: true,
          what: `the target is read-only: ${facts.readOnly}`,
          where: target.displayUrl,
          next: "specify the primary, or list all database hosts so that they are tried in turn",
        });
      ({ product } = facts);
      const { durability } = facts;
      await announce([
        `${target.displayUrl}: ${facts.product}`,
        `writes to ${facts.writesTo}, and removes it at the end`,
        ...(durability === undefined ? [] : [`durability: ${durability}`]),
        ...(target.driverManaged ? [SHARED_DRIVER_NOTE] : []),
        ...(facts.warnings ?? []).map((warning) => `note: ${warning}`),
        `${ratePerSecond * clients.length} operations/s at most, ${rowsMaxOf(target).toLocaleString("en").replaceAll(",", " ")} rows at most${otherLocations === null ? "" : " per machine"}`,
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

    async startClients({ id, historyPath, logsDirectory }) {
      finisher.begin(id);
      const { plannedMs = null } = exercise;
      const expectedWrites =
        plannedMs === null ? null : Math.ceil((plannedMs / 1_000) * ratePerSecond * clients.length);
      const warn = (warning: string) => onProgress({ kind: "phase", phase: `note: ${warning}` });
      const timeoutSignal = AbortSignal.any([signal, AbortSignal.timeout(PREPARE_WITHIN_MS)]);
      orThrow(await target.prepare(timeoutSignal, { maxWrites: expectedWrites, warn }));
      const sendsDeletes = await probeDeletes(target, warn, timeoutSignal);
      const meta = { monotonicOriginNs: originNs.toString(), seed, region: location, ...load };
      const history = await openHistoryWriter(historyPath, {
        history: "outlast/v1",
        origin: new Date(Date.parse(clock.wall()) - nowNs() / 1e6).toISOString(),
        uncertaintyNs: 0,
        meta,
      });
      const log = await openLineWriter(join(logsDirectory, `${location}-clients.jsonl`));
      const schedule = measurementSchedule(settings, !target.supportsRegisters);
      const startedClients = startMeasurementClients(clients, target, clock);
      const firstAcknowledgement = Promise.withResolvers<void>();
      let lastError = "none";
      const completion = runLoad(
        {
          settings: schedule,
          profiles: startedClients.profiles,
          deletes: sendsDeletes,
          deadlineMs,
          originNs,
          maxDurationMs: longestRunMs(target, ratePerSecond, clients),
          history: {
            append: (operation) => {
              history.append(operation);
              finisher.observe(operation);
              measurement.onOperation?.(operation);
              if (operation.error !== undefined)
                lastError = [operation.error, operation.errorMessage ?? []].flat().join(" ");
              if (operation.outcome !== "ok" || operation.op !== "append") return;
              acknowledgedAppends += 1;
              firstAcknowledgement.resolve();
            },
          },
          clock,
          log: startLog("load", location, clock, (line) => {
            const event = JSON.parse(line) as OutlastEvent;
            // Progress events arrive twice a second, possibly for hours, and add nothing to the history.
            if (event.event !== "load-progress") log.write(line.trimEnd());
            onProgress({ kind: "event", event });
          }),
        },
        AbortSignal.any([signal, stopController.signal]),
      );
      // oxlint-disable-next-line outlast/no-discarded-error -- The error is thrown where `completion` is awaited.
      completion.catch(() => firstAcknowledgement.resolve());
      running = { history, log, schedule, completion, clients: startedClients };
      const timerController = new AbortController(); // A pending timer would keep the process alive.
      const timeout = clock.sleep(SERVED_WITHIN_MS, AbortSignal.any([signal, timerController.signal]));
      await Promise.race([firstAcknowledgement.promise, timeout]);
      timerController.abort();
      throwIfInterrupted(signal);
      if (acknowledgedAppends > 0) return await otherLocations?.openForJoining({ historyPath, originNs });
      stopController.abort();
      await completion;
      throw new OutlastError({
        code: "NO_CLIENT_SUCCESS",
        definite: true,
        what: `no write was acknowledged within ${SERVED_WITHIN_MS / 1000} s, before any fault was injected; the last error was ${lastError}`,
        where: target.displayUrl,
        next: "check that the target is serving requests; if it is only slow, increase --deadline",
      });
    },

    criteria: () => ({ ...finisher.criteria(), failedCommands: exercise.failedCommands?.() ?? [] }),

    predict: () => null,

    async runFault({ historyPath }) {
      const { history, completion } = requireRunning();
      onProgress({ kind: "phase", phase: exercise.instructions });
      // Reaching the row limit, or failing to write the history, also ends the exercise.
      const loadEnded = new AbortController();
      completion.then(
        () => {
          if (!stopController.signal.aborted)
            onProgress({ kind: "phase", phase: "the row limit for one run has been reached" });
          loadEnded.abort();
        },
        // oxlint-disable-next-line outlast/no-discarded-error -- The error is thrown where `completion` is awaited.
        () => loadEnded.abort(),
      );
      await exercise.run(
        markerRecorder(history, originNs, onProgress),
        dirname(historyPath),
        AbortSignal.any([signal, loadEnded.signal]),
      );
      stopController.abort();
      await completion;
      throwIfInterrupted(signal);
      return { redundancyRestoredAtMs: null };
    },

    async readBack({ historyPath }) {
      const { history, log, schedule, clients: localClients } = requireRunning();
      await localClients[Symbol.asyncDispose]();
      await log.close();
      const hasJoinedMachines = (await otherLocations?.collectHistories(signal)) === true;
      if (!hasJoinedMachines) {
        const findings = await finisher.readBackAll(history, schedule, nowNs);
        await history.close();
        return findings;
      }
      await history.close();
      return await mergeAndReadBack(measurement, finisher, { historyPath, killed: false, nowNs });
    },

    async [Symbol.asyncDispose]() {
      stopController.abort();
      if (running !== null) {
        await running.completion.catch(reportedElsewhere); // Already thrown where it was awaited.
        await running.clients[Symbol.asyncDispose]();
        // oxlint-disable-next-line outlast/no-discarded-error -- The run has already ended or failed.
        await running.history.close().catch(() => undefined);
        // oxlint-disable-next-line outlast/no-discarded-error -- The run has already ended or failed.
        await running.log.close().catch(() => undefined);
      }
      if (measurement.isDisposable !== true) await finisher.cleanUp();
    },
  };

  function requireRunning(): RunningLoad {
    if (running === null) throw new RangeError("no clients were started");
    return running;
  }
}
