// Runs a measurement from two locations in one process, over a real connection. The first machine uses the system
// clock, and the other a clock with an offset and drift.
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DrillResult } from "../../../src/core/results/drill-result.ts";
import type { History } from "../../../src/core/history.ts";
import { type Failure, orThrow } from "../../../src/core/outcome.ts";
import { finishDrill, runDrill } from "../../../src/verify/drills/run-drill.ts";
import { loadEvidence } from "../../../src/verify/evidence/load-evidence.ts";
import { loadHistory } from "../../../src/checkers/history/read.ts";
import { type Clock, systemClock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { newId, newToken } from "../../../src/platform/runtime/random.ts";
import {
  markedExercise,
  type ExerciseMarker,
  type MarkerKind,
} from "../../../src/verify/sites/external/exercise.ts";
import {
  coordinatorClient,
  type CoordinatorClient,
} from "../../../src/verify/sites/external/locations/coordinator-client.ts";
import { startCoordinator } from "../../../src/verify/sites/external/locations/coordinator.ts";
import { runParticipant } from "../../../src/verify/sites/external/locations/participant.ts";
import type { CoordinatorAddress } from "../../../src/verify/sites/external/locations/coordinator-server.ts";
import type { Measurement, MeasureSettings } from "../../../src/verify/sites/external/measurement.ts";
import { unfinishedSites } from "../../../src/verify/sites/external/finish-measurement.ts";
import { externalSites } from "../../../src/verify/sites/external/external-sites.ts";
import { NET } from "../../support/loopback.ts";
import { type MemoryDatabase, memoryDatabase } from "./memory-database.ts";

export const SKEWED_RUN = "r1";
const VERSION = "1.2.3";

/** A clock that is offset by `offNs` and whose rate differs by `drift`. */
export const skewedClock = (offNs: bigint, drift: number): Clock => {
  const beganNs = systemClock.nowNs();
  const nowNs = () => {
    const passed = systemClock.nowNs() - beganNs;
    return beganNs + offNs + passed + BigInt(Math.round(Number(passed) * drift));
  };
  return { ...systemClock, nowNs, nowMs: () => Number(nowNs()) / 1e6 };
};

export interface SkewedLocation {
  mark(word: MarkerKind): void;
}

export interface SkewedMeasurement extends AsyncDisposable {
  readonly memory: MemoryDatabase;
  readonly root: string;
  /** Time 0 of the history. */
  originNs(): bigint;
  readonly first: SkewedLocation & { readonly result: Promise<DrillResult> };
  /**
   * Joins once the first machine's clients are served. `changed` lets the test alter the connection to that machine.
   */
  join(
    location: string,
    clock: Clock,
    aloneMs: number,
    changed?: (first: CoordinatorClient) => CoordinatorClient,
  ): Promise<SkewedLocation & { readonly historyPath: string; readonly upload: Promise<Failure | null> }>;
  finish(): Promise<DrillResult>;
  history(): Promise<History>;
}

/** Lets the test supply the operator's input. */
function manualMarkers(clock: Clock) {
  let onMarker: ((marker: ExerciseMarker) => void) | null = null;
  return {
    mark: (kind: MarkerKind) => onMarker?.({ kind, atNs: clock.nowNs(), source: "key" }),
    listen: (handler: (marker: ExerciseMarker) => void) => {
      onMarker = handler;
      return { [Symbol.dispose]: () => undefined };
    },
  };
}

export function startSkewedMeasurement(waitMs: number): SkewedMeasurement {
  const root = mkdtempSync(join(tmpdir(), "outlast-clocks-"));
  const memory = memoryDatabase();
  const clock = systemClock;
  const stopping = new AbortController();
  const settings: MeasureSettings = {
    target: "memory://shared",
    run: SKEWED_RUN,
    location: "here",
    clients: ["new-connection"],
    ratePerSecond: 80,
    deadlineMs: 1_000,
    seed: 7,
    replicas: [],
    application: null,
    asked: { recoveryTimeMs: null, loss: null, consistency: null },
  };
  const token = newToken();
  const invited = Promise.withResolvers<CoordinatorAddress>();
  const markers = manualMarkers(clock);
  let originNs = 0n;
  const measurement: Measurement = {
    settings,
    settingsText: "",
    target: memory.open(SKEWED_RUN),
    replicas: [],
    machine: { versions: {}, cores: 1, kernel: "" },
    clock,
    signal: stopping.signal,
    onProgress: () => undefined,
  };
  const runOptions = {
    evidenceRoot: root,
    series: null,
    clock,
    signal: stopping.signal,
    onProgress: () => undefined,
  };

  const measure = async () => {
    await using otherLocations = await startCoordinator({
      address: { host: `127.${NET}.74.1`, port: 0 },
      token,
      version: VERSION,
      settings,
      waitMs,
      clock,
      onProgress: () => undefined,
      onJoinable: invited.resolve,
    });
    const exercise = markedExercise({
      instructions: "",
      listen: (onMarker, directory) => {
        const stack = new DisposableStack();
        stack.use(markers.listen(onMarker));
        stack.use(otherLocations.listen(onMarker, directory));
        return stack;
      },
      durationMs: null,
      commands: [],
      observeAfterMs: 0,
      clock,
    });
    const open = externalSites({
      ...measurement,
      exercise,
      otherLocations,
      announce: () => Promise.resolve(),
    });
    return await runDrill((origin) => {
      originNs = origin;
      return open(origin);
    }, runOptions);
  };
  const result = measure();
  result.catch(invited.reject);
  const joined: Promise<unknown>[] = [];
  const id = async () => (await result).metadata.id;

  return {
    memory,
    root,
    originNs: () => originNs,
    first: { mark: markers.mark, result },
    async join(location, itsClock, unreachableTimeoutMs, changed = (same) => same) {
      const coordinator = changed(coordinatorClient(await invited.promise, token));
      const joinRequest = { location, version: VERSION, attempt: newId() };
      const answer = orThrow(await coordinator.join(joinRequest, stopping.signal));
      const remoteMarkers = manualMarkers(itsClock);
      const historyPath = join(root, `.${location}.jsonl`);
      const upload = runParticipant({
        coordinator,
        joinResponse: answer,
        location,
        target: memory.open(answer.run),
        historyPath,
        markerDirectory: root,
        unreachableTimeoutMs,
        listen: remoteMarkers.listen,
        clock: itsClock,
        signal: stopping.signal,
        onProgress: () => undefined,
      });
      joined.push(upload.catch(() => undefined));
      return { mark: remoteMarkers.mark, historyPath, upload };
    },
    async finish() {
      const { directory, result: found } = await loadEvidence(root, await id());
      return await finishDrill(
        unfinishedSites(measurement),
        { directory, result: found, originNs },
        runOptions,
      );
    },
    history: async () => loadHistory(join(root, await id(), "history.jsonl.gz")),
    async [Symbol.asyncDispose]() {
      stopping.abort();
      await Promise.all([result.catch(() => undefined), ...joined]);
      await removeTree(root);
    },
  };
}
