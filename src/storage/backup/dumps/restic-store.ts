// Finds dumps in the newest snapshots of a restic repository that Outlast did not write. The repository is not even locked.
import { basename } from "node:path";
import * as z from "zod";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { isRealRoot } from "../../../platform/linux/real-root.ts";
import { resticReleases } from "../../../platform/runtime/directories.ts";
import { chownTree, ROOT_OWNER } from "../../../platform/runtime/files/chown-tree.ts";
import { provideRestic } from "../repository/restic-binary.ts";
import { type ResticCalls, resticCalls } from "../repository/restic-calls.ts";
import { listResticSnapshots } from "../repository/restic-listing.ts";
import { tokenPassword } from "../repository/token-password.ts";
import type { DumpContext, DumpPlace, DumpSource } from "./contract.ts";
import type { StoredEntry } from "./items.ts";
import { isNamedAsDump, seriesOf } from "./names.ts";
import { namePattern } from "./pattern.ts";
import { type NewestRun, newestRun, SAME_NIGHT_MS, type SeriesMember } from "./run.ts";
import { ambiguousBackupError, TRANSFER_WITHIN_MS } from "./tools.ts";

const LISTING = { outputMaxBytes: 256 * 2 ** 20, timeoutMs: 3_600_000 };

const nodeSchema = z.object({
  type: z.enum(["file", "dir"]),
  path: z.string(),
  size: z.number().default(0),
  mtime: z.string(),
});

export interface Snapshot extends SeriesMember {
  readonly id: string;
  readonly hostname: string;
}

export interface SnapshotPlace extends DumpPlace {
  readonly run: NewestRun<Snapshot>;
}

async function listSnapshot(
  { read }: ResticCalls,
  { id, timeMs }: Snapshot,
  directory: string,
  signal: AbortSignal,
): Promise<StoredEntry[]> {
  const { stdout } = await read(["ls", "--json", "--recursive", id, directory], signal, LISTING);
  return stdout.split("\n").flatMap((line) => {
    const node = nodeSchema.safeParse(JSON.parse(line || "null")).data;
    if (node === undefined) return [];
    const modifiedMs = Math.min(Date.parse(node.mtime), timeMs);
    return { name: node.path.slice(1), isDirectory: node.type === "dir", bytes: node.size, modifiedMs };
  });
}

/** Pure. Two hosts that back up the same path hide each other. A renamed host does not, nor do containers that each take one snapshot. */
function hostAmbiguityOf({ name, series, hostname }: Snapshot, snapshots: readonly Snapshot[]): string[] {
  const same = snapshots.filter((each) => each.series === series);
  if (same.length > 2 && new Set(same.map((each) => each.hostname)).size === same.length) return [];
  const firstMs = same.reduce(
    (ms, each) => (each.hostname === hostname ? Math.min(ms, each.timeMs) : ms),
    Number.POSITIVE_INFINITY,
  );
  const hosts = new Set(same.flatMap((each) => (each.timeMs > firstMs - SAME_NIGHT_MS ? each.hostname : [])));
  return hosts.size > 1 ? [`${name} comes from several hosts: ${[...hosts].join(", ")}`] : [];
}

export async function openSnapshotPlace(
  { repository, workload, isWorkloadImplied = false, snapshotPath = "" }: DumpSource,
  context: DumpContext,
): Promise<SnapshotPlace> {
  const { env, signal, workDirectory } = context;
  const password = repository.passwordFile === "" ? await tokenPassword(repository) : undefined;
  const restic = await provideRestic({ ...context, mayBuild: false, releases: resticReleases() });
  const calls = resticCalls(repository, { restic, cacheDirectory: workDirectory, env, password });
  const { snapshots, unreadable } = await listResticSnapshots(calls, null, signal);
  if (unreadable !== null) throw new OutlastError(unreadable);
  // A snapshot of Outlast's without a record is the data of a backup that never finished.
  const all = snapshots.filter(({ record, dataOf }) => record === null && dataOf === null);
  if (all.length === 0)
    throw definiteError(
      "NO_BACKUP",
      1,
      "the repository has no backup",
      calls.where,
      "check the job that takes the backups",
    );

  const selected = all.filter(({ labels, hostname, paths }) =>
    [...labels, hostname, ...paths.map((path) => seriesOf(basename(path)))].includes(workload ?? ""),
  );
  if (selected.length === 0 && workload !== null && !isWorkloadImplied)
    throw definiteError(
      "NO_BACKUP",
      1,
      `no snapshot has "${workload}" as its tag, host or file name`,
      calls.where,
      "list them with 'restic snapshots'",
    );
  const considered = (selected.length > 0 ? selected : all).map(({ id, time, paths, hostname }) => ({
    id,
    hostname,
    name: paths.join(", "),
    series: paths.map(seriesOf).join(),
    timeMs: Date.parse(time),
  }));
  const run = newestRun(considered);
  const ambiguity = run.ambiguity ?? run.members.flatMap((each) => hostAmbiguityOf(each, considered))[0];
  if (ambiguity !== undefined)
    throw ambiguousBackupError(
      ambiguity,
      calls.where,
      "select the snapshots by tag, host or file name, with --workload or workload",
    );
  const snapshotOf = new Map<string, string>();
  // A repository also has snapshots of other things, on schedules of their own.
  const omitted = run.omitted.map((each) => ({
    ...each,
    wasRegular: each.wasRegular && isNamedAsDump(each.name),
  }));
  return {
    run: { ...run, omitted },
    pattern: namePattern(snapshotPath.replaceAll(/^\/+|\/+$/g, "")),
    store: {
      showsUnfinishedFiles: false,
      async list({ text }) {
        const directory = `/${text.replace(/(?:^|\/)[^/]*(?:[*?[].*)?$/s, "")}`;
        const entries = new Map<string, StoredEntry>();
        for (const snapshot of run.members.toReversed())
          for (const entry of await listSnapshot(calls, snapshot, directory, signal)) {
            entries.set(entry.name, entry);
            snapshotOf.set(entry.name, snapshot.id);
          }
        return [...entries.values()];
      },
      async fetch(items, directory) {
        const names = items.flatMap(({ name, kind, entries }) =>
          kind === "directory" && name !== "" ? [name] : entries.map((each) => each.name),
        );
        for (const [id = "", group] of Map.groupBy(names, (name) => snapshotOf.get(name))) {
          const includes = group.map((name) => `--include=/${name.replaceAll(/[*?[\\]/g, "\\$&")}`);
          await calls.read(["restore", id, "--target", directory, ...includes], signal, {
            timeoutMs: TRANSFER_WITHIN_MS,
            isTransfer: true,
            diesWithParent: true,
          });
        }
        // Root gets the files back with their owners, but the isolated environment has only one user.
        if (isRealRoot()) await chownTree(directory, ROOT_OWNER, signal);
        return directory;
      },
    },
  };
}
