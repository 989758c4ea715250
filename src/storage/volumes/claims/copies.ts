// Keeps snapshots of claims, and clones of those, as directories beside the claims on an asynchronous volume. They
// share their blocks with their source, and are replicated with the volume (docs/adr/0083).
//
//   _snapshot_NAME/data/   the claim's files
//   _snapshot_NAME/taken   when they were captured, in RFC 3339
//   _clone_NAME/           a writable copy of a snapshot's data
//   _partial/              a copy that is being made or deleted
import { rename, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { fileSize, listDirectory, makeDirectory, readText } from "../../../platform/runtime/files/files.ts";
import { syncFileSystem } from "../../../platform/runtime/files/syncfs.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { CAPTURE_SUBVOLUME, LIVE_SUBVOLUME } from "../asynchronous/disk.ts";
import { isDiskNearlyFull } from "../asynchronous/reserve.ts";

/** No claim's name has an underscore. */
export const SNAPSHOT_PREFIX = "_snapshot_";
export const CLONE_PREFIX = "_clone_";
export const isCopy = (directory: string): boolean => directory.startsWith("_");

/** Each change is atomic and idempotent. The names are directories of the volume. */
export type CopyChange =
  | { readonly kind: "snapshot" | "clone"; readonly source: string; readonly name: string }
  | { readonly kind: "delete"; readonly name: string };

/** Directory → when the snapshot was taken, or null for a clone. */
export type CopyList = Readonly<Record<string, string | null>>;

export interface ClaimCopies extends AsyncDisposable {
  list(): CopyList;
  change(change: CopyChange): Promise<null>;
}

export const COPY_WITHIN_MS = 3_600_000;
const isCompleteCopy = (name: string): boolean => /^_(?:snapshot|clone)_[\w.-]+$/.test(name);

/** `btrfsTop` is where the disk's top-level subvolume is mounted. */
export async function openClaimCopies(
  btrfsTop: string,
  dataDirectory: string,
  clock: Clock,
): Promise<ClaimCopies> {
  // Before Linux 5.18, files can share blocks only within one mount.
  const live = join(btrfsTop, LIVE_SUBVOLUME);
  const pathOf = (name: string, subvolume = live) => join(subvolume, basename(dataDirectory), name);
  const [partial, capture] = [pathOf("_partial"), join(btrfsTop, CAPTURE_SUBVOLUME)];
  const oneAtATime = serialQueue();
  const stop = new AbortController();
  const limits = { signal: stop.signal, timeoutMs: COPY_WITHIN_MS };
  const run = (...argv: string[]) => runCommandOk(argv, limits);
  const copies = new Map<string, string | null>();
  const add = async (name: string) =>
    copies.set(name, name.startsWith(SNAPSHOT_PREFIX) ? await readText(join(pathOf(name), "taken")) : null);
  for (const name of (await listDirectory(pathOf(""))).filter(isCompleteCopy)) await add(name);

  async function removeLeftovers(): Promise<void> {
    if ((await fileSize(capture)) !== null) await run("btrfs", "subvolume", "delete", capture);
    if ((await fileSize(partial)) !== null) await run("rm", "-rf", "--one-file-system", partial);
  }

  /** Files without copy-on-write cannot share blocks, and their copies must not take the application's space. */
  async function copy(source: string, target: string): Promise<void> {
    const shared = await runCommand(["cp", "--archive", "--reflink=always", source, target], limits);
    if (shared.code === 0) return;
    await run("rm", "-rf", "--one-file-system", target);
    const bytes = Number.parseInt((await run("du", "--summarize", "--block-size=1", source)).stdout, 10);
    if (await isDiskNearlyFull(live, bytes))
      throw new Error(
        `the volume has no room for a full copy, and not all blocks can be shared: ${shared.stderr.split("\n")[0]}`,
      );
    await run("cp", "--archive", "--reflink=auto", source, target);
  }

  async function takeSnapshot(source: string): Promise<void> {
    await writeFile(join(await makeDirectory(partial), "taken"), clock.wall());
    await run("btrfs", "subvolume", "snapshot", "-r", live, capture);
    await copy(pathOf(source, capture), join(partial, "data"));
  }

  async function apply(change: CopyChange): Promise<void> {
    const { name } = change;
    if (!isCompleteCopy(name)) throw new RangeError(`${name} is neither a snapshot nor a clone`);
    await removeLeftovers();
    if (copies.has(name) !== (change.kind === "delete")) return;
    if (change.kind === "delete") {
      await rename(pathOf(name), partial);
      copies.delete(name);
      return;
    }
    if (await isDiskNearlyFull(live)) throw new Error("the volume is nearly full: delete files or snapshots");
    if (change.kind === "snapshot") await takeSnapshot(change.source);
    else await copy(join(pathOf(change.source), "data"), partial);
    await syncFileSystem(live, stop.signal);
    await rename(partial, pathOf(name));
    try {
      await syncFileSystem(live, stop.signal);
    } finally {
      await add(name);
    }
  }

  // An interrupted copy holds on to space. If this fails, the next change reports it.
  void Promise.allSettled([oneAtATime(removeLeftovers)]);
  return {
    list: () => Object.fromEntries(copies),
    change: (change) =>
      oneAtATime(async () => {
        try {
          await apply(change);
          return null;
        } finally {
          await removeLeftovers();
        }
      }),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await oneAtATime(async () => undefined);
    },
  };
}
