// Runs the clients of a machine that joined another's measurement: the same load, on the local clock, until the first
// machine ends it. The history is written to the local disk before it is uploaded.
//
//    compare clocks ─► clients ∥ poll the first machine ∥ record markers ─► compare again ─► upload the history
import type { OutlastEvent } from "../../../../core/event.ts";
import type { HistoryHeader } from "../../../../core/history.ts";
import { type Failure, OutlastError, orThrow } from "../../../../core/outcome.ts";
import type { MeasurementTarget } from "../../../../engines/contracts/engine.ts";
import { type HistoryWriter, openHistoryWriter } from "../../../../checkers/history/write.ts";
import { runLoad } from "../../../load/run-load.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { startLog } from "../../../../platform/runtime/log.ts";
import type { DrillProgress } from "../../contract.ts";
import type { ListenForMarkers, ExerciseMarker } from "../exercise.ts";
import { longestRunMs, startMeasurementClients } from "../start-clients.ts";
import { type CoordinatorClient, COORDINATOR_GONE } from "./coordinator-client.ts";
import type { ClockComparison } from "./clock-alignment.ts";
import { CLOCK_MARK, ENDED_MARK, type JoinResponse, MARKERS_MAX, type MarkerRequest } from "./messages.ts";
import { compareClocks, pollCoordinator } from "./poll-coordinator.ts";
import { measurementSchedule } from "../measurement.ts";

export interface ParticipantOptions {
  readonly coordinator: CoordinatorClient;
  readonly joinResponse: JoinResponse;
  readonly location: string;
  readonly target: MeasurementTarget;
  readonly historyPath: string;
  /** The directory in which `outlast measure mark` leaves local markers. */
  readonly markerDirectory: string;
  readonly unreachableTimeoutMs: number;
  readonly listen: ListenForMarkers;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: DrillProgress) => void;
}

/** Returns null if the first machine has the history, and otherwise the failure. */
export async function runParticipant(options: ParticipantOptions): Promise<Failure | null> {
  const { coordinator, joinResponse, location, target, clock, signal, onProgress } = options;
  const { ratePerSecond, clients, deadlineMs } = joinResponse;
  const report = (message: string) => onProgress({ kind: "phase", phase: message });
  const startNs = clock.nowNs();
  const initialComparison = await compareClocks(coordinator, () => Number(clock.nowNs() - startNs), signal);
  if (initialComparison === null) throw new OutlastError(notCompared(coordinator.address));
  // Both histories then have about the same origin. The comparisons record the remaining offset.
  const originNs = startNs - BigInt(initialComparison.offsetNs);
  const nowNs = () => Number(clock.nowNs() - originNs);
  const history = await openHistoryWriter(options.historyPath, headerOf(options));
  const recordComparison = ({ atNs, offsetNs, uncertaintyNs }: ClockComparison) =>
    history.mark({ mark: "event", at: atNs, name: CLOCK_MARK, detail: { offsetNs, uncertaintyNs } });
  try {
    recordComparison({
      ...initialComparison,
      atNs: initialComparison.atNs + initialComparison.offsetNs,
      offsetNs: 0,
    });
    await runClients(history, recordComparison);
    const finalComparison = await compareClocks(coordinator, nowNs, signal);
    if (finalComparison !== null) recordComparison(finalComparison);
    history.mark({ mark: "event", at: nowNs(), name: ENDED_MARK });
  } finally {
    await history.close();
  }
  report(`uploading the history to ${coordinator.address}`);
  return await uploadHistory(options);

  async function runClients(
    { append, mark }: HistoryWriter,
    onComparison: (comparison: ClockComparison) => void,
  ): Promise<void> {
    await using startedClients = startMeasurementClients(clients, target, clock);
    const stopController = new AbortController();
    const endSignal = AbortSignal.any([signal, stopController.signal]);
    const pendingMarkers: MarkerRequest[] = [];
    const onMarker = ({ kind, atNs, source }: ExerciseMarker) => {
      if (kind === "end") return stopController.abort();
      const at = Number(atNs - originNs);
      mark({ mark: kind, at, name: "told", detail: { by: source } });
      report(`${kind} marked by ${source}`);
      if (pendingMarkers.length < MARKERS_MAX)
        pendingMarkers.push({ location, word: kind, atNs: at, by: source });
    };
    using _ = options.listen(onMarker, options.markerDirectory);
    const polling = pollCoordinator(
      {
        coordinator,
        nowNs,
        unreachableTimeoutMs: options.unreachableTimeoutMs,
        clock,
        pendingMarkers,
        onComparison,
        report,
      },
      endSignal,
    ).then((endReason) => {
      if (endReason === "alone")
        report(
          `${coordinator.address} has not responded for ${options.unreachableTimeoutMs / 1_000} s: stopping the clients`,
        );
      stopController.abort();
    });
    try {
      await runLoad(
        {
          settings: measurementSchedule({ ...joinResponse, location }, !target.supportsRegisters),
          profiles: startedClients.profiles,
          deadlineMs,
          originNs,
          maxDurationMs: longestRunMs(target, ratePerSecond, clients),
          history: { append },
          clock,
          log: startLog("load", location, clock, (line) =>
            onProgress({ kind: "event", event: JSON.parse(line) as OutlastEvent }),
          ),
        },
        endSignal,
      );
    } finally {
      stopController.abort();
      await polling;
    }
  }
}

const headerOf = ({ joinResponse, location, clock }: ParticipantOptions): HistoryHeader => ({
  history: "outlast/v1",
  origin: joinResponse.origin,
  uncertaintyNs: 0,
  meta: {
    joined: { place: location, run: joinResponse.run, id: joinResponse.id },
    region: location,
    begun: clock.wall(),
  },
});

const notCompared = (where: string): Failure => ({
  code: "CLOCKS_NOT_COMPARED",
  definite: true,
  what: "could not measure the clock offset: the first machine stopped responding",
  where,
  next: "when the first machine is reachable, join again with a different --place",
});

const CHECK_WITHIN_MS = 10_000;

/**
 * Checks the target of a machine that joins a measurement, before its clients start. Throws the target's own failure,
 * or ANOTHER_TARGET if the run does not exist in it.
 */
export async function checkJoinedTarget(
  target: MeasurementTarget,
  run: string,
  signal: AbortSignal,
): Promise<void> {
  const timeoutSignal = () => AbortSignal.any([signal, AbortSignal.timeout(CHECK_WITHIN_MS)]);
  if (!orThrow(await target.listRuns(timeoutSignal())).includes(run))
    throw new OutlastError({
      code: "ANOTHER_TARGET",
      definite: true,
      what: `run ${run} does not exist in this target, so the measurement writes somewhere else`,
      where: target.displayUrl,
      next: "use the same database as the first machine",
    });
  // `inspect` identifies the product, which decides whether an error means that a write certainly failed.
  orThrow(await target.inspect(timeoutSignal()));
}

const UPLOAD_RETRY_MS = 1_000;
/** After this many consecutive refused connections, the first machine's process is presumed to have exited. */
const GONE_AFTER = 10;

/**
 * Uploads a joined machine's history to the first machine, retrying until it is accepted or refused, or the time runs
 * out. The local file is kept. Returns null if the first machine has the history.
 */
async function uploadHistory(options: ParticipantOptions): Promise<Failure | null> {
  const { coordinator, location, historyPath, unreachableTimeoutMs, clock, signal } = options;
  const untilMs = clock.nowMs() + unreachableTimeoutMs;
  let refusedConnections = 0;
  for (;;) {
    const upload = await coordinator.uploadHistory(location, historyPath, signal);
    if (upload.kind === "done") return null;
    refusedConnections = upload.failure.code === COORDINATOR_GONE ? refusedConnections + 1 : 0;
    if (
      upload.kind === "failed" ||
      refusedConnections >= GONE_AFTER ||
      signal.aborted ||
      clock.nowMs() >= untilMs
    )
      return upload.failure;
    await clock.sleep(UPLOAD_RETRY_MS, signal);
  }
}
