// A physical base backup: streams the server's files with mariadb-backup, and turns that stream into a consistent data directory again.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../../../core/backup.ts";
import { OutlastError, orThrow } from "../../../../core/outcome.ts";
import { withParentDeathSignal } from "../../../../platform/linux/parent-death-signal.ts";
import { asUnprivilegedUser } from "../../../../platform/linux/unprivileged-user.ts";
import { listDirectory, readText } from "../../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../../platform/runtime/process.ts";
import type { RestoreTask, BaseBackupTask } from "../../../backup/contract.ts";
import { transferProgressReporter } from "../../../backup/transfer-progress.ts";
import { unpackArchive } from "../../../backup/unpack-archive.ts";
import { mayPrecompress, PRECOMPRESSED_FILES } from "../../../backup/compression/precompression.ts";
import type { StoredMariadbBackup } from "./dump.ts";
import { type IsolatedMariadbSpec, startIsolatedMariadb } from "../isolated-server.ts";
import { observeBinlogPosition } from "../binlog/observer.ts";
import { type PhysicalBackupTools, providePhysicalBackupTools } from "./physical-access.ts";
import { binlogFileNumber, encodeBinlogPosition } from "../binlog/position.ts";
import type { MariadbBackupSource } from "../source.ts";

const PLAIN_FILE = "copy.xbstream";
export const isPhysicalBackup = ({ file }: BackupRecord): boolean =>
  file === PLAIN_FILE || file === PRECOMPRESSED_FILES.mariadb;
const POSITION = /binlog position: filename '([^']+)', position '(\d+)'/;
/** What mariadb-backup adds to the data. Its prefix changed in 11.1. */
const METADATA = /^(?:xtrabackup_|mariadb_backup_|backup-my\.cnf$)/;
const PREPARE_TIMEOUT_MS = 24 * 3_600_000;

export async function storePhysicalBackup(
  source: MariadbBackupSource,
  tools: PhysicalBackupTools,
  task: BaseBackupTask,
): Promise<StoredMariadbBackup & { readonly file: string }> {
  const { repository, id, signal, progress } = task;
  const isCompressed = mayPrecompress(task.records ?? (await repository.records(task.workload, signal)));
  const file = isCompressed ? PRECOMPRESSED_FILES.mariadb : PLAIN_FILE;
  const startCheckpoint = await source.now();
  using observer = await observeBinlogPosition(source, [], signal);
  const argv = [
    tools.mariadbBackup,
    source.defaultsFileOption,
    "--backup",
    "--stream=xbstream",
    `--target-dir=${source.temporaryDirectory}`,
  ];
  // The backup locks must not outlive this process.
  const producer = { argv: withParentDeathSignal(argv, "KILL"), name: tools.mariadbBackup };
  const options = { signal, progress: transferProgressReporter(progress) };
  const stored = isCompressed
    ? await repository.storeArchive(
        producer,
        { id, file, format: "xbstream", member: null, partBytes: Infinity },
        options,
      )
    : await repository.storeStream(producer, { id, file }, options);
  const { stderr, bytes } = stored;
  const snapshot = "snapshot" in stored ? stored.snapshot : (stored.partSnapshots[0] ?? "");
  const { observations, seenMs } = await observer.current();
  const time = (ms: number) => new Date(ms).toISOString();
  if (source.binlog === null) return { ...startCheckpoint, since: time(seenMs), bytes, snapshot, file };
  const [, name = "", offset] = POSITION.exec(stderr) ?? [];
  const number = binlogFileNumber(name);
  if (number === null) throw new RangeError(`mariadb-backup reported no binlog position: ${stderr}`);
  const position = encodeBinlogPosition({ file: number, offset: Number(offset) });
  // The backup is consistent as of a point near its end.
  const atMs = Math.max(
    Date.parse(startCheckpoint.at),
    observations.findLast((each) => each.position <= position)?.afterMs ?? 0,
  );
  const sinceMs = Math.max(atMs, observations.find((each) => each.position >= position)?.seenMs ?? seenMs);
  return { at: time(atMs), since: time(sinceMs), position, bytes, snapshot, file };
}

/** `spec.directory` must be empty. */
export async function loadPhysicalBackup(
  spec: IsolatedMariadbSpec,
  task: Omit<RestoreTask, "queries">,
): Promise<void> {
  const { choice, directory, signal } = task;
  const { backup } = choice;
  const tools = orThrow(await providePhysicalBackupTools(backup.version, task));
  const extract = withParentDeathSignal([tools.mbstream, "--extract", `--directory=${directory}`], "KILL");
  await unpackArchive(
    task,
    { snapshot: backup.snapshot, file: backup.file ?? PLAIN_FILE },
    { argv: extract, name: "mbstream" },
  );
  const prepare = asUnprivilegedUser(
    withParentDeathSignal(
      [tools.mariadbBackup, "--no-defaults", "--prepare", `--target-dir=${directory}`],
      "KILL",
    ),
    directory,
  );
  const prepared = await runCommand(prepare, { signal, timeoutMs: PREPARE_TIMEOUT_MS });
  if (prepared.code !== 0)
    throw new OutlastError({
      code: "BACKUP_NOT_LOADED",
      definite: false,
      what: `mariadb-backup --prepare failed: ${prepared.stderr.trim().slice(-600)}`,
      where: `backup ${backup.id}`,
      next: "restore another backup; 'outlast backup list' shows them",
    });
  let gtid = "";
  for (const name of (await listDirectory(directory)).filter((each) => METADATA.test(each))) {
    // "file TAB offset TAB GTID position", which is empty until the server has logged a transaction
    if (name.endsWith("_binlog_info"))
      gtid = /^[^\t]*\t\d+\t([\d,-]*)/.exec((await readText(join(directory, name))) ?? "")?.[1] ?? "";
    await rm(join(directory, name));
  }
  await using server = await startIsolatedMariadb(spec);
  await server.query(`SET GLOBAL gtid_slave_pos = '${gtid}'`);
  // The creation time of this table distinguishes restored data from the original (src/engines/mariadb/backup/binlog/origin.ts).
  await server.query("ALTER TABLE mysql.global_priv FORCE");
  await server.stop();
}
