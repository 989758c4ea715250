// Lists a repository's snapshots and establishes whether the list is complete. `restic snapshots` skips what it cannot load, prints a
// warning and exits 0. After a warning, the list is therefore compared with the names of the snapshot files.
import * as z from "zod";
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import { hasRecordLabel, DATA_LABEL_PREFIX, labelsToRecord } from "./labels.ts";
import { READER_GRACE_MS, type ResticCalls } from "./restic-calls.ts";
import { shortSnapshotId, type ResticSnapshot } from "./snapshot-references.ts";

interface ListedSnapshot extends ResticSnapshot {
  readonly labels: readonly string[];
  readonly hostname: string;
  readonly paths: readonly string[];
}

export interface SnapshotListing {
  readonly snapshots: readonly ListedSnapshot[];
  /** null: the list is complete. */
  readonly unreadable: Failure | null;
  /** What restic warned about, if anything. A complete list can have warnings: a snapshot was deleted while it was listed. */
  readonly warning: string | null;
}

/** Half a million snapshots. */
const LISTED_MAX_BYTES = 256 * 2 ** 20;
const LISTING = { outputMaxBytes: LISTED_MAX_BYTES, graceMs: READER_GRACE_MS };
const NAMED_MAX = 3;
/** Output that says nothing about the list: ssh's banner, notes on the cache, and retries, whose final failure is reported separately. */
const HARMLESS =
  /^subprocess |old cache dir|unable to open cache|returned error, retrying after|operation successful after/;
const LISTING_FAILED = /could not load snapshots/;

const listingSchema = z.array(
  z.object({
    id: z.string(),
    tags: z.array(z.string()).nullish(),
    time: z.string(),
    hostname: z.string().default(""),
    paths: z.array(z.string()).nullish(),
  }),
);

export async function listResticSnapshots(
  calls: ResticCalls,
  workload: string | null,
  signal: AbortSignal,
): Promise<SnapshotListing> {
  const first = await listOnce(calls, workload, signal);
  if (first.warning === null) return first;
  const before = await listRepositoryFiles(calls, "snapshots", signal);
  const second = await listOnce(calls, null, signal);
  const loaded = new Set(second.snapshots.map(({ id }) => id));
  const after = new Set(await listRepositoryFiles(calls, "snapshots", signal));
  const skipped = before.filter((id) => !loaded.has(id) && after.has(id));
  const { snapshots, unreadable } = second.ofWorkload(workload);
  return {
    snapshots,
    warning: second.warning,
    unreadable: skipped.length === 0 ? unreadable : unreadableFailure(skipped, second.warning, calls.where),
  };
}

/** All snapshots of all workloads. Throws BACKUP_RECORD_UNREADABLE unless they were read without any warning. */
export async function listForDeletion(
  calls: ResticCalls,
  signal: AbortSignal,
): Promise<readonly ResticSnapshot[]> {
  const { snapshots, unreadable, warning } = await listResticSnapshots(calls, null, signal);
  if (unreadable === null && warning === null) return snapshots;
  const failure = unreadable ?? {
    code: "BACKUP_RECORD_UNREADABLE",
    definite: true,
    what: `restic printed a warning while it read the catalogue (${warning})`,
    where: calls.where,
    next: "if this persists, run 'restic snapshots' on the repository and remove the cause of the warning",
  };
  throw new OutlastError({ ...failure, what: `nothing was deleted, because ${failure.what}` });
}

/** The ids of the repository's files of one type. Their content is not read. */
export async function listRepositoryFiles(
  { read }: ResticCalls,
  type: "snapshots" | "index",
  signal: AbortSignal,
): Promise<string[]> {
  const { stdout } = await read(["list", type], signal, LISTING);
  return stdout.match(/^[0-9a-f]{64}$/gm) ?? [];
}

async function listOnce(calls: ResticCalls, workload: string | null, signal: AbortSignal) {
  const { read, fail, where, manyConnections } = calls;
  const filter = workload === null ? [] : ["--tag", `workload=${workload}`];
  const { stdout, stderr } = await read(
    ["snapshots", "--json", ...filter, ...manyConnections],
    signal,
    LISTING,
  );
  if (LISTING_FAILED.test(stderr)) throw fail(stderr);
  const warning = stderr.split("\n").find((line) => line.trim() !== "" && !HARMLESS.test(line));
  const parsed = listingSchema
    .parse(JSON.parse(stdout || "[]") ?? [])
    .map(({ id, time, tags, hostname, paths }) => {
      const labels = tags ?? [];
      const dataOf =
        labels.find((label) => label.startsWith(DATA_LABEL_PREFIX))?.slice(DATA_LABEL_PREFIX.length) ?? null;
      return { id, time, labels, hostname, paths: paths ?? [], dataOf, record: labelsToRecord(labels, id) };
    });
  const ofWorkload = (name: string | null) => {
    const snapshots = parsed.filter(({ labels }) => name === null || labels.includes(`workload=${name}`));
    const unparsable = snapshots.filter(({ labels, record }) => record === null && hasRecordLabel(labels));
    return {
      snapshots,
      unreadable: unparsable.length === 0 ? null : unknownFormatFailure(unparsable, where),
    };
  };
  return { ...ofWorkload(null), ofWorkload, warning: warning?.slice(0, 300) ?? null };
}

function formatIds(ids: readonly string[]): string {
  const more = ids.length > NAMED_MAX ? ` and ${ids.length - NAMED_MAX} more` : "";
  return ids.slice(0, NAMED_MAX).join(", ") + more;
}

const unreadableFailure = (ids: readonly string[], warning: string | null, where: string): Failure => ({
  code: "BACKUP_RECORD_UNREADABLE",
  definite: true,
  what: `the catalogue is incomplete: restic cannot read ${formatIds(ids.map((id) => `snapshots/${id}`))}${warning === null ? "" : ` (${warning})`}`,
  where,
  next: "check the file's permissions and its storage, or restore it from a copy of the repository. If it is lost, move it out of the repository and take a new backup with 'outlast backup now'. Retention is suspended until then",
});

const unknownFormatFailure = (snapshots: readonly ResticSnapshot[], where: string): Failure => ({
  code: "BACKUP_RECORD_UNREADABLE",
  definite: true,
  what: `the catalogue is incomplete: this release cannot parse the record in snapshot ${formatIds(snapshots.map(({ id }) => shortSnapshotId(id)))}`,
  where,
  next: "if a newer release of Outlast wrote it, upgrade. Otherwise inspect its tags with 'restic snapshots ID', and correct them with 'restic tag' or remove it with 'restic forget ID'. Retention is suspended until then",
});
