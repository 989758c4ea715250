// Compresses complete WAL segments for the repository, and unpacks a fetched batch. restic could compress them itself, but it would then hash
// and verify all their bytes, which takes three times as long.
import { rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { foreignOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { listDirectory } from "../../../../platform/runtime/files/files.ts";
import { forEachConcurrently } from "../../../../platform/runtime/for-each-concurrently.ts";
import { availableThreads, startThread, type Thread } from "../../../../platform/runtime/threads.ts";
import { ZSTD_SUFFIX } from "../../../backup/compression/zstd-pieces.ts";
import type { SegmentRequest } from "./segment-thread.ts";

const THREADS_MAX = 4;

async function forEachInThreads(
  items: readonly string[],
  signal: AbortSignal,
  action: (item: string, run: (request: SegmentRequest) => Promise<unknown>) => Promise<void>,
): Promise<void> {
  await using threads = new AsyncDisposableStack();
  const idle: Thread[] = [];
  async function run(request: SegmentRequest): Promise<void> {
    signal.throwIfAborted();
    const thread = idle.pop() ?? threads.use(startThread("./segment-thread", import.meta.url));
    await thread.request(request);
    idle.push(thread);
  }
  await forEachConcurrently(items, (item) => action(item, run), Math.min(THREADS_MAX, availableThreads()));
}

/** Adds a compressed copy beside each file. A copy has its name only once it is whole and on disk. */
export const compressSegments = (files: readonly string[], signal: AbortSignal): Promise<void> =>
  forEachInThreads(files, signal, async (source, run) => {
    const target = `${source}.new`;
    const removeUnfinished = () => rm(target, { force: true });
    await removeUnfinished();
    await using _unfinished = { [Symbol.asyncDispose]: removeUnfinished };
    await run({ action: "compress", source, target, owner: null });
    await rename(target, source + ZSTD_SUFFIX);
  });

/** Moves the files of a batch into `directory`, decompressed, and gives them to that directory's owner. */
export async function unpackSegments(fetched: string, directory: string, signal: AbortSignal): Promise<void> {
  const owner = await foreignOwner(directory);
  await forEachInThreads(await listDirectory(fetched), signal, async (name, run) => {
    const [source, plainName] = [join(fetched, name), basename(name, ZSTD_SUFFIX)];
    await run({
      action: plainName === name ? "copy" : "decompress",
      source,
      target: join(directory, plainName),
      owner,
    });
    await rm(source);
  });
}
