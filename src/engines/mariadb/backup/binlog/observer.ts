// Samples the source's binlog position several times a second. The samples are stored with each archive batch, and give every transaction a
// commit time that no session can influence (stop-points.ts).
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import type { LogArchiverTask } from "../../../backup/contract.ts";
import type { BinlogObservation } from "./stop-points.ts";
import { newestBinlogRecord } from "./origin.ts";
import { BINLOG_BATCH_DIRECTORY } from "./position.ts";
import type { MariadbBackupSource } from "../source.ts";
import { readStoredFile } from "../../../backup/stored-file.ts";

/** One line for each position: "position afterMs seenMs". */
export const OBSERVATIONS_FILE = "outlast-observed";
const SAMPLE_MS = 200;

export interface BinlogObserver extends Disposable {
  /** Oldest first. The samples stay available after the server has failed. */
  readonly observations: readonly BinlogObservation[];
  /** Takes one more sample, and forgets those that a batch from position `from` on does not need. Returns the source's present time. */
  refresh(from: number): Promise<number>;
}

export const formatBinlogObservations = (observations: readonly BinlogObservation[]): string =>
  observations.map(({ position, afterMs, seenMs }) => `${position} ${afterMs} ${seenMs}\n`).join("");

export const parseBinlogObservations = (text: string): BinlogObservation[] =>
  [...text.matchAll(/^(\d+) (\d+) (\d+)$/gm)].map(([, position, afterMs, seenMs]) => ({
    position: Number(position),
    afterMs: Number(afterMs),
    seenMs: Number(seenMs),
  }));

/** Adds to `observations` until it is disposed of. A sample in progress then ends with the source's connection. */
export async function observeBinlogPosition(
  source: MariadbBackupSource,
  observations: BinlogObservation[],
  outerSignal: AbortSignal,
) {
  const sample = async (): Promise<number> => {
    const observation = await source.sample();
    const last = observations.at(-1);
    if (last?.position !== observation.position) observations.push(observation);
    else
      observations[observations.length - 1] = {
        ...last,
        afterMs: Math.max(last.afterMs, observation.afterMs),
      };
    return observation.seenMs;
  };
  await sample();
  const stop = new AbortController();
  const signal = AbortSignal.any([outerSignal, stop.signal]);
  const failures: unknown[] = [];
  void (async () => {
    while (!signal.aborted) {
      await sample();
      await clock.sleep(SAMPLE_MS, signal);
    }
  })().catch((cause: unknown) => failures.push(cause));
  return {
    /** Takes one more sample, whose time is `seenMs`. Throws if sampling has failed. */
    async current() {
      if (failures.length > 0) throw failures[0];
      return { seenMs: await sample(), observations };
    },
    [Symbol.dispose]: () => stop.abort(),
  };
}

export async function startBinlogObserver(
  source: MariadbBackupSource,
  cluster: string,
  task: LogArchiverTask,
): Promise<BinlogObserver> {
  const observations = await earlierObservations(cluster, task);
  await source.now(); // finds out whether the source is a replica
  const observed = await observeBinlogPosition(source, observations, task.signal);
  return {
    observations,
    async refresh(from) {
      const { seenMs } = await observed.current();
      observations.splice(
        0,
        observations.findLastIndex(({ position }) => position <= from),
      );
      return seenMs;
    },
    [Symbol.dispose]: observed[Symbol.dispose],
  };
}

/** The next batch supersedes the newest one, so it has to carry that batch's observations on. */
async function earlierObservations(
  cluster: string,
  { repository, workload, signal }: LogArchiverTask,
): Promise<BinlogObservation[]> {
  const records = await repository.records(workload, signal);
  const newest = newestBinlogRecord(
    records.filter((record) => record.kind === "log" && record.cluster === cluster),
  );
  if (newest?.file !== OBSERVATIONS_FILE) return [];
  return parseBinlogObservations(
    (
      await readStoredFile(
        repository,
        newest.snapshot,
        `/${BINLOG_BATCH_DIRECTORY}/${OBSERVATIONS_FILE}`,
        signal,
      )
    ).toString(),
  );
}
