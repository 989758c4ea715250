// Records of earlier releases carry a timeline number but no branch. Their batches contain the history files, which supply it.
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BackupRecord, Branch } from "../../domain/backup.ts";
import { OutlastError } from "../../domain/outcome.ts";
import { listFolder, readText, removeTree } from "../../runtime/files.ts";
import { branchOfHistory, lastTimeline } from "../branch.ts";
import type { Choice } from "../catalogue.ts";
import type { Surroundings } from "../contract.ts";
import { instantOf, microsOf } from "../instant.ts";
import { type Batch, LOG_FOLDER } from "./fetch-wal.ts";
import type { RecoveryTarget } from "./recovery-target.ts";
import { historyName, segmentFiles } from "./segments.ts";

type Task = Pick<Surroundings, "repository" | "signal" | "progress">;

export async function withBranches(records: readonly BackupRecord[], task: Task): Promise<BackupRecord[]> {
  const keyOf = ({ cluster, line }: BackupRecord) => `${cluster} ${line}`;
  const isEarlier = ({ engine, branch, line }: BackupRecord) =>
    engine === "postgresql" && branch == null && line > 1;
  const branches = new Map<string, Branch | null>();
  for (const [key, logs] of Map.groupBy(
    records.filter((each) => isEarlier(each) && each.kind === "log"),
    keyOf,
  )) {
    const newest = logs.reduce((best, each) => (each.at > best.at ? each : best));
    branches.set(key, await branchIn(newest, task));
  }
  return records.map((record) => {
    const branch = isEarlier(record) ? branches.get(keyOf(record)) : null;
    return branch == null ? record : { ...record, branch };
  });
}

async function branchIn(log: BackupRecord, { repository, signal, progress }: Task): Promise<Branch | null> {
  const directory = await mkdtemp(join(tmpdir(), "outlast-history-"));
  const [name, file] = [historyName(log.line), join(directory, "history")];
  try {
    const argv = ["sh", "-c", 'exec cat >"$1"', "sh", file];
    await repository.stream(log.snapshot, `/${LOG_FOLDER}/${name}`, { argv }, { signal });
    return branchOfHistory(log.line, (await readText(file)) ?? "");
  } catch (cause) {
    if (signal.aborted || !(cause instanceof OutlastError) || !/not found/.test(cause.failure.what))
      throw cause;
    progress(
      `warning: batch ${log.id} lacks ${name}, so timeline ${log.line} is restorable only from its own base backups`,
    );
    return null;
  } finally {
    await removeTree(directory);
  }
}

/**
 * After a failover, earlier releases could label batches of the new timeline with the old one's number. The time of such a batch says
 * nothing about the old timeline, so a target after the old timeline's last commit cannot be placed.
 */
export async function refuseMislabelled(
  batches: readonly Batch[],
  branch: Branch,
  { to }: Choice,
  { next, lastWriteUs }: RecoveryTarget,
): Promise<void> {
  const newest = batches.at(-1);
  if (newest?.record.kind !== "log" || newest.record.branch != null || next !== null) return;
  const { timeline } = lastTimeline(branch);
  const later = segmentFiles(await listFolder(newest.directory)).find(({ line }) => line > timeline)?.line;
  if (later === undefined || to === null || lastWriteUs === microsOf(to)) return;
  throw new OutlastError(
    {
      code: "TARGET_AMBIGUOUS",
      definite: true,
      what: `batch ${newest.record.id}, written by an earlier release, has WAL of both timeline ${timeline} and timeline ${later}`,
      where: `recovery target ${to}`,
      next: `restore the new timeline with --timeline ${later}${lastWriteUs === null ? "" : `, or the old one's last commit with --at ${instantOf(lastWriteUs)}`}`,
    },
    1,
  );
}
