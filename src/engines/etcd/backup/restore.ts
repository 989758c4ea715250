// Restores an etcd snapshot as a single-member cluster with etcdutl, starts it in isolation, checks its contents and
// stops it.
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { chownTree } from "../../../platform/runtime/files/chown-tree.ts";
import type { BackupRecord, ValidationQuery } from "../../../core/backup.ts";
import { orThrow, OutlastError } from "../../../core/outcome.ts";
import { shellQuote } from "../../../core/text/shell-quote.ts";
import { provideEtcdutl } from "../provision/etcdutl.ts";
import { ETCD_QUOTA_BYTES } from "../launch.ts";
import { provisionEtcd } from "../provision/provision.ts";
import { type KeyRange, prefixRange } from "../target/keys.ts";
import { sameSeries } from "../cluster/versions.ts";
import { withParentDeathSignal } from "../../../platform/linux/parent-death-signal.ts";
import { KV, Maintenance } from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import type { RestoreResult, RestoreTask } from "../../backup/contract.ts";
import { translateDiskFull } from "../../backup/full-disk.ts";
import { invalidQueryError } from "../../backup/validation-query.ts";
import { UNRECORDED_STEPS } from "../../backup/restore-directory.ts";
import { unwrapEtcdCall, type IsolatedEtcdCall, withIsolatedEtcd } from "./isolated-server.ts";
import { revisionBumpOptions } from "./revision-bump.ts";
import { ETCD_SNAPSHOT_FILE } from "./snapshot.ts";

const RESTORE_TIMEOUT_MS = 3_600_000;
const ALL_KEYS: KeyRange = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

export async function restoreEtcdSnapshot(task: RestoreTask): Promise<RestoreResult> {
  const { choice, directory, queries, signal, progress, resumableSteps = UNRECORDED_STEPS } = task;
  const invalidQuery = queries.find(({ database }) => database !== "etcd");
  if (invalidQuery !== undefined)
    throw invalidQueryError(invalidQuery, "etcd: /registry/", "the number of keys below that prefix");
  const startedMs = clock.nowMs();
  // A restore test has no clients, and compares the snapshot's own revision with the catalogue's.
  const options = task.isRestoreTest === true ? [] : revisionBumpOptions(choice.backup.at, clock.wall());
  const etcdPath = await translateDiskFull(directory, unpackEtcdSnapshot(task, options));
  const copiedMs = clock.nowMs() - startedMs;
  await resumableSteps.recordStage("whole");
  progress("starting the restored server");
  const contents = await translateDiskFull(
    directory,
    withIsolatedEtcd(etcdPath, directory, signal, (call) =>
      inspectContents(call, choice.backup, queries, signal),
    ),
  );
  if (options.length > 0)
    progress(
      `the revision was raised from ${choice.backup.from} and marked as compacted, so that watchers list again`,
    );
  const owner = await foreignOwner(directory);
  if (owner !== null) await chownTree(directory, owner, signal);
  return {
    ...contents,
    lastWriteAt: null,
    copiedMs,
    replayedMs: clock.nowMs() - startedMs - copiedMs,
    start: `${etcdPath} --data-dir=${shellQuote(directory)} --quota-backend-bytes=${ETCD_QUOTA_BYTES}`,
  };
}

/** Returns the path of the matching etcd binary. `options` are additional etcdutl arguments. */
export async function unpackEtcdSnapshot(
  task: Omit<RestoreTask, "queries">,
  options: readonly string[] = [],
): Promise<string> {
  const { choice, directory, repository, signal, resumableSteps = UNRECORDED_STEPS } = task;
  const { version, snapshot } = choice.backup;
  // etcd 3.4 has no etcdutl, and 3.5 reads its snapshots.
  const dataVersion = sameSeries(version, "3.4") ? "3.5.0" : version;
  const installed = orThrow(await provisionEtcd(null, signal, task, dataVersion));
  const etcdPath = installed.programs["etcd"] ?? "etcd";
  if (resumableSteps.inPlaceState() !== null) return etcdPath;
  const etcdutl = await provideEtcdutl(installed.version, signal, task);
  const file = join(directory, ETCD_SNAPSHOT_FILE);
  const stagingDirectory = join(directory, "made");
  const writeCommand = { argv: ["sh", "-c", 'umask 077 && exec cat > "$1"', "sh", file] };
  await resumableSteps.once("the snapshot", () =>
    repository.stream(snapshot, `/${ETCD_SNAPSHOT_FILE}`, writeCommand, { signal }),
  );
  const argv = [etcdutl, "snapshot", "restore", file, `--data-dir=${stagingDirectory}`, ...options];
  const result = await runCommand(withParentDeathSignal(argv, "KILL"), {
    signal,
    timeoutMs: RESTORE_TIMEOUT_MS,
  });
  if (result.code !== 0) throw damagedError(result.stderr, choice.backup);
  await rename(join(stagingDirectory, "member"), join(directory, "member"));
  await removeTree(stagingDirectory);
  await removeTree(file);
  return etcdPath;
}

async function inspectContents(
  call: IsolatedEtcdCall,
  backup: BackupRecord,
  queries: readonly ValidationQuery[],
  signal: AbortSignal,
) {
  const count = (range: KeyRange) =>
    unwrapEtcdCall(call(KV.method.range, { ...range, countOnly: true }, { signal, readOnly: true }));
  const { dbSize } = await unwrapEtcdCall(call(Maintenance.method.status, {}, { signal, readOnly: true }));
  const allKeys = await count(ALL_KEYS);
  const revision = Number(allKeys.header?.revision ?? 0n);
  if (revision < backup.from)
    throw damagedError(
      `the snapshot ends at revision ${revision}, but revision ${backup.from} was expected`,
      backup,
    );
  const answers: string[] = [];
  for (const { text } of queries) answers.push(String((await count(prefixRange(text))).count));
  return {
    databases: [{ name: "etcd", bytes: Number(dbSize) }],
    holds: `${allKeys.count} keys at revision ${revision}`,
    counted: { rows: Number(allKeys.count), tookMs: 0 },
    answers,
  };
}

const damagedError = (stderr: string, { id }: BackupRecord): OutlastError =>
  new OutlastError({
    code: "BACKUP_DAMAGED",
    definite: true,
    what: `the etcd snapshot cannot be restored: ${stderr.trim().split("\n").at(-1) ?? ""}`,
    where: `backup ${id}`,
    next: "restore another backup from 'outlast backup list', and check the repository with 'outlast backup verify'",
  });
