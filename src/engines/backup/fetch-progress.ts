// Reports how far a restore has come with fetching, and how long the rest will take. A fetch of a few seconds prints nothing.
import type { BackupRecord } from "../../core/backup.ts";
import { formatDuration } from "../../core/text/quantities.ts";
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { treeBytes } from "../../platform/runtime/files/tree-bytes.ts";
import type { BackupContext } from "./contract.ts";
import { REPORT_INTERVAL_MS } from "./transfer-progress.ts";

interface FetchState {
  readonly bytes: number;
  /** Null until the repository has reported it. */
  readonly totalBytes: number | null;
  readonly elapsedMs: number;
  /** Since the last bytes arrived. */
  readonly idleMs: number;
}

const TOTAL_WAIT_MS = 2_000;

const megabytes = (bytes: number): string => (bytes / 1e6).toFixed(0);

function describeFetch({ bytes, totalBytes, elapsedMs, idleMs }: FetchState): string {
  const share = totalBytes === null ? "" : ` of ${megabytes(Math.max(bytes, totalBytes))}`;
  const done = `fetched ${megabytes(bytes)}${share} MB`;
  if (idleMs >= REPORT_INTERVAL_MS) return `${done}, and nothing in the last ${formatDuration(idleMs)}`;
  const rate = `${done}, ${(bytes / 1e3 / elapsedMs).toFixed(1)} MB/s`;
  if (totalBytes === null || bytes === 0) return rate;
  return `${rate}, about ${Math.ceil((Math.max(0, totalBytes - bytes) * elapsedMs) / bytes / 1_000)} s left`;
}

/** `records` are in the order in which the restore fetches them. A resumed restore skips the first ones. */
export function withFetchProgress<Task extends Pick<BackupContext, "repository" | "signal" | "progress">>(
  task: Task,
  records: readonly BackupRecord[],
  clock: Clock = systemClock,
): Task {
  const { repository, signal, progress } = task;
  const snapshots = records.flatMap(({ parts, snapshot }) => parts ?? [snapshot]);
  let begun: { readonly atMs: number; readonly snapshots: readonly string[] } | null = null;
  let [bytes, arrivedMs, reportedMs] = [0, 0, 0];
  let totalBytes: number | null = null;

  /** Asking costs a process, so it waits for the first report. */
  async function askForTotal(fetched: readonly string[], ended: AbortSignal): Promise<void> {
    try {
      totalBytes ??= (await repository.storedBytes?.(fetched, ended)) ?? null;
    } catch (cause) {
      if (!ended.aborted) progress(`the remaining time is unknown: ${errorMessage(cause)}`);
    }
  }

  async function report(since: NonNullable<typeof begun>, ended: AbortSignal): Promise<void> {
    let asking: Promise<void> | undefined;
    while (true) {
      await clock.sleep(Math.max(0, reportedMs + REPORT_INTERVAL_MS - clock.nowMs()), ended);
      if (ended.aborted) return await asking;
      asking ??= askForTotal(since.snapshots, ended);
      await Promise.race([asking, clock.sleep(TOTAL_WAIT_MS, ended)]);
      reportedMs = clock.nowMs();
      progress(
        describeFetch({
          bytes,
          totalBytes,
          elapsedMs: reportedMs - since.atMs,
          idleMs: reportedMs - arrivedMs,
        }),
      );
    }
  }

  async function watch(snapshot: string, fetch: (onBytes: (bytes: number) => void) => Promise<void>) {
    if (begun === null && !snapshots.includes(snapshot)) return await fetch(() => undefined);
    arrivedMs = clock.nowMs();
    if (begun === null) reportedMs = arrivedMs;
    begun ??= { atMs: arrivedMs, snapshots: snapshots.slice(snapshots.indexOf(snapshot)) };
    const [earlierBytes, ended] = [bytes, new AbortController()];
    const reporting = report(begun, AbortSignal.any([signal, ended.signal]));
    try {
      await fetch((count) => {
        if (earlierBytes + count > bytes) [bytes, arrivedMs] = [earlierBytes + count, clock.nowMs()];
      });
    } finally {
      ended.abort();
      await reporting;
    }
  }

  const watched: BackupContext["repository"] = {
    ...repository,
    stream: (snapshot, file, consumer, options) =>
      watch(snapshot, (onBytes) =>
        repository.stream(snapshot, file, consumer, { ...options, progress: onBytes }),
      ),
    restoreDirectory: (snapshot, directory, limit, options) =>
      watch(snapshot, async (onBytes) => {
        await repository.restoreDirectory(snapshot, directory, limit, { ...options, progress: onBytes });
        // Sampling misses the last moment and the holes of sparse files, which is most of a small batch.
        if (snapshot !== snapshots.at(-1)) onBytes(await treeBytes(directory));
      }),
  };
  return { ...task, repository: watched };
}
