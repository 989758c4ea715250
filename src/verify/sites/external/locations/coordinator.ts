// Coordinates a measurement from several locations on its first machine. It admits other machines, serves its time,
// announces the end, and receives their histories. Their state is also kept on disk (participant-files.ts).
import { OutlastError } from "../../../../core/outcome.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { DrillProgress } from "../../contract.ts";
import type { ListenForMarkers, ExerciseMarker } from "../exercise.ts";
import type { MeasureSettings, OtherLocations } from "../measurement.ts";
import { type JoinAdmission, joinRefusal } from "./admission.ts";
import { forgetLocations, joinedDirectory, recordJoined, receiveHistory } from "./participant-files.ts";
import { type CoordinatorAddress, startCoordinatorServer } from "./coordinator-server.ts";
import { markerSource } from "./merge-marks.ts";
import {
  type JoinResponse,
  type JoinRequest,
  type LeaveRequest,
  type CoordinatorRefusal,
  MARKERS_MAX,
  type MarkerRequest,
} from "./messages.ts";

export interface CoordinatorOptions {
  readonly address: CoordinatorAddress;
  readonly token: string;
  readonly version: string;
  readonly settings: MeasureSettings;
  /** How long to wait for histories once the measurement is over. */
  readonly waitMs: number;
  readonly clock: Clock;
  readonly onProgress: (progress: DrillProgress) => void;
  /** Called once other machines may join. */
  readonly onJoinable: (address: CoordinatorAddress) => void;
}

export interface MeasurementCoordinator extends OtherLocations, AsyncDisposable {
  /** Listens for markers from joined machines. */
  readonly listen: ListenForMarkers;
}

interface Run {
  readonly id: string;
  readonly directory: string;
  readonly originNs: bigint;
}

/**
 * After an interruption, keep listening this long so that joined machines, which poll every second, learn of the end.
 */
const SHUTDOWN_GRACE_MS = 2_500;

const notJoined = (location: string): CoordinatorRefusal & { readonly code: "NOT_JOINED" } => ({
  code: "NOT_JOINED",
  what: `no machine joined as ${location}`,
  next: "join the measurement first",
});

/** Throws OutlastError (PORT_IN_USE, LISTEN_REFUSED). */
export async function startCoordinator(options: CoordinatorOptions): Promise<MeasurementCoordinator> {
  const { settings, clock, onProgress, waitMs, version } = options;
  const attemptByLocation = new Map<string, string>();
  const pendingLocations = new Set<string>();
  const allReceived = new AbortController();
  const closing = new AbortController();
  let phase: JoinAdmission["phase"] = "preparing";
  let run: Run | null = null;
  let onMarker: ((marker: ExerciseMarker) => void) | null = null;
  let markerCount = 0;
  const report = (message: string) => onProgress({ kind: "phase", phase: message });
  const nowNs = () => (run === null ? 0 : Number(clock.nowNs() - run.originNs));

  const join = async (request: JoinRequest): Promise<JoinResponse | CoordinatorRefusal> => {
    const refusal = joinRefusal(
      { phase, version, ownLocation: settings.location, attemptByLocation },
      request,
    );
    const { location, attempt } = request;
    if (refusal !== null || run === null) return refusal ?? notJoined(location);
    if (!attemptByLocation.has(location)) {
      attemptByLocation.set(location, attempt);
      pendingLocations.add(location);
      await recordJoined(run.directory, location, nowNs());
      report(`clients in ${location} joined`);
    }
    const { clients, ratePerSecond, deadlineMs, seed } = settings;
    const origin = new Date(Date.parse(clock.wall()) - nowNs() / 1e6).toISOString();
    return { id: run.id, run: settings.run, clients: [...clients], ratePerSecond, deadlineMs, seed, origin };
  };

  const leave = async ({ location, attempt }: LeaveRequest) => {
    if (run === null || attemptByLocation.get(location) !== attempt) return;
    attemptByLocation.delete(location);
    stopWaitingFor(location);
    await forgetLocations(run.directory, [location]);
    report(`clients in ${location} left before starting`);
  };

  const stopWaitingFor = (location: string) => {
    pendingLocations.delete(location);
    if (pendingLocations.size === 0 && phase === "ended") allReceived.abort();
  };

  const acceptHistory = async (location: string, history: NodeJS.ReadableStream) => {
    if (run === null || !attemptByLocation.has(location))
      throw new OutlastError({ ...notJoined(location), ...HISTORY_REJECTED });
    await receiveHistory({ directory: run.directory, run: settings.run, location }, history, closing.signal);
    stopWaitingFor(location);
    report(`received the history of ${location}`);
  };

  const receiveMarker = ({ location, word: kind, atNs, by }: MarkerRequest): CoordinatorRefusal | null => {
    if (run === null || !attemptByLocation.has(location)) return notJoined(location);
    markerCount += 1; // Markers beyond the limit still arrive with the history.
    if (markerCount <= MARKERS_MAX)
      onMarker?.({ kind, atNs: run.originNs + BigInt(atNs), source: markerSource(by, location) });
    return null;
  };

  const listener = await startCoordinatorServer(options.address, options.token, {
    join,
    leave,
    time: () => ({ nowNs: nowNs(), ended: phase === "ended" }),
    receiveMarker,
    receiveHistory: acceptHistory,
  });

  return {
    openForJoining({ historyPath, originNs }) {
      const directory = joinedDirectory(historyPath);
      run = { id: idOf(historyPath), directory, originNs };
      phase = "running";
      options.onJoinable({ ...options.address, port: listener.port });
      return Promise.resolve();
    },
    async collectHistories(signal) {
      phase = "ended";
      if (pendingLocations.size > 0) {
        report(`waiting for the history of ${[...pendingLocations].join(", ")}, up to ${waitMs / 1_000} s`);
        await clock.sleep(waitMs, AbortSignal.any([signal, allReceived.signal]));
      }
      // Histories that arrive later are kept on disk for 'outlast measure finish'.
      return attemptByLocation.size > 0;
    },
    listen: (handler) => {
      onMarker = handler;
      return {
        [Symbol.dispose]: () => {
          onMarker = null;
        },
      };
    },
    async [Symbol.asyncDispose]() {
      const interrupted = phase === "running" && pendingLocations.size > 0;
      phase = "ended";
      if (interrupted) await clock.sleep(SHUTDOWN_GRACE_MS);
      closing.abort();
      await listener[Symbol.asyncDispose]();
    },
  };
}

const HISTORY_REJECTED = { definite: true, where: "history" } as const;

/** The evidence ID is the name of the history's directory. */
const idOf = (historyPath: string): string => historyPath.split("/").at(-2) ?? "";
