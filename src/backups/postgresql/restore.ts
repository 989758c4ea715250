// A database out of a copy and the logs after it: unpacked, rolled forward to the wanted moment by a PostgreSQL that nobody can reach,
// looked into, and stopped in order.
import { link, rename, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import type { BackupRecord } from "../../domain/backup.ts";
import { orThrow } from "../../domain/outcome.ts";
import { provisionPostgresql } from "../../engines/postgresql/provision.ts";
import { asOrdinaryUser } from "../../linux/ordinary-user.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import { listFolder, makeFolderOf, removeTree } from "../../runtime/files.ts";
import { otherOwner } from "../../runtime/owner.ts";
import { findProgram } from "../../runtime/process.ts";
import { settleAlong } from "../../runtime/settle.ts";
import { LOG_SPARED_MS, logsTo } from "../catalogue.ts";
import type { Restored, RestoreTask } from "../contract.ts";
import { combined } from "./combined.ts";
import type { Place } from "./isolated-server.ts";
import { canReplayOn, rollForward } from "./roll-forward.ts";
import { refuseNewTablespaces } from "./new-tablespaces.ts";
import { unpackedTar } from "../packed.ts";
import { NO_STEPS } from "../steps.ts";
import { telling } from "../telling.ts";
import { PACKED_FILE } from "./take.ts";

/** Copies of earlier releases. */
const PLAIN_FILE = "copy.tar";
/** In the folder while it is restored: gone when it is whole. */
export const LOGS = "outlast-logs";
const TABLESPACES = "tablespaces";
/** As it lies in the repository (logs.ts). */
export const LOG_FOLDER = "log";

/** Its files are those of the folder's user, whoever had them where they were copied. */
const EXTRACT = `tar --extract --no-same-owner --directory "$1"`;
/** In bites that a file system takes well, where tar is GNU's; others do not look there. */
const PREPARE = `umask 077 && mkdir -p "$1" && export TAR_OPTIONS="--read-full-records --blocking-factor=512"`;
const UNPACK = `${PREPARE} && exec ${EXTRACT}`;
/**
 * Through pipes of 64 kB three programs take turns instead of working at once: 1 MB saves a fifth of the time. 1031 is Linux's F_SETPIPE_SZ, which
 * neither a shell nor Node can ask for. Without Perl, or the right to it, they stay as they are.
 */
const WIDEN = `perl -e 'if ($^O eq "linux") { fcntl($_, 1031, 2 ** 20) for *STDIN, *STDOUT }' 2>/dev/null`;
/**
 * A shell tells only how the last program of a line has ended. Between two pipes, threads of its own only cost zstd time; before 1.5.3 it has
 * none, and does not know the word.
 */
const UNPACK_PACKED = `${PREPARE} &&
  alone=--no-asyncio && { zstd "$alone" --version >/dev/null 2>&1 || alone=--quiet; } &&
  unpacked=$({ { ${WIDEN}; zstd --decompress --stdout --quiet "$alone" && echo well >&3; } | ${EXTRACT}; } 3>&1) && [ "$unpacked" = well ]`;

/** Batches as one log, of second names: a later one knows more of the same file. Each stays as it came, for whoever goes on with this restore. */
async function joinBatches(batches: readonly string[], folder: string, into: string): Promise<void> {
  const files = new Map<string, string>();
  for (const batch of batches) for (const name of await listFolder(batch)) files.set(name, join(batch, name));
  await removeTree(into);
  await makeFolderOf(await otherOwner(folder), into);
  for (const [name, file] of files) {
    // The last one was still being written when it was kept: PostgreSQL asks for it by its whole name.
    const whole = name.replace(/\.partial$/, "");
    if (whole === name || !files.has(whole)) await link(file, join(into, whole));
  }
}

/**
 * In the copy they are folders where PostgreSQL wants links (staged-copy.ts). Inside the folder they are nobody else's; who moves it sets the
 * links anew.
 */
async function linkTablespaces(folder: string): Promise<void> {
  const links = join(folder, "pg_tblspc");
  for (const oid of await listFolder(links)) {
    await makeFolderOf(await otherOwner(folder), join(folder, TABLESPACES));
    const space = join(folder, TABLESPACES, oid);
    await rename(join(links, oid), space);
    await symlink(space, join(links, oid));
  }
}

/** While a large copy comes, the runner puts pieces of log together, and forgets those that it had told of. */
async function logsNow({ choice, repository, signal }: Omit<RestoreTask, "queries">, sinceMs: number) {
  const { backup, logs, to } = choice;
  if (to === null || clock.nowMs() - sinceMs < LOG_SPARED_MS / 2) return logs;
  return logsTo(await repository.records(backup.workload, signal), backup, to);
}

const unpackInto = (folder: string, into: string, script = UNPACK) => ({
  argv: asOrdinaryUser(["sh", "-c", script, "sh", into], folder),
});

/** One copy, as it came. */
async function unpack(record: BackupRecord, into: string, task: Omit<RestoreTask, "queries">): Promise<void> {
  const { repository, folder, signal, progress, steps = NO_STEPS } = task;
  const parts = record.parts ?? [record.snapshot];
  const file = record.parts == null ? (record.file ?? PLAIN_FILE) : PACKED_FILE;
  const isPacked = file === PACKED_FILE;
  const unpacks = isPacked && (await findProgram("zstd")) !== null; // in a third of the time
  for (const [at, snapshot] of parts.entries()) {
    const which = `part ${at + 1} of ${parts.length}`;
    await steps.once(`${which} of ${record.id}`, async () => {
      if (parts.length > 1) progress(`fetching ${which}`);
      const tell = telling(progress);
      await repository.stream(
        snapshot,
        `/${file}`,
        unpackInto(folder, into, unpacks ? UNPACK_PACKED : UNPACK),
        isPacked && !unpacks
          ? { signal, through: (packed) => unpackedTar(packed, tell) }
          : { signal, progress: tell, isStraight: true },
      );
    });
  }
}

/** Comes to the folder that has all of them. */
async function unpackLogs(
  logs: readonly BackupRecord[],
  task: Omit<RestoreTask, "queries">,
): Promise<string> {
  const { repository, folder, signal, steps = NO_STEPS } = task;
  for (const { id, snapshot } of logs)
    await steps.once(`the log ${id}`, () =>
      repository.stream(snapshot, `/${LOG_FOLDER}`, unpackInto(folder, batchFolder(folder, id)), {
        signal,
        isStraight: true,
      }),
    );
  const all = join(folder, LOGS, LOG_FOLDER);
  await joinBatches(
    logs.map(({ id }) => join(batchFolder(folder, id), LOG_FOLDER)),
    folder,
    all,
  );
  return all;
}

const batchFolder = (folder: string, id: string) => join(folder, LOGS, `batch-${encodeURIComponent(id)}`);

/** The copy and the logs after it, as files. Comes to the place that a server is started over. */
export async function unpackCopy(task: Omit<RestoreTask, "queries">): Promise<Place> {
  const { choice, folder, signal, steps = NO_STEPS } = task;
  const beganMs = clock.nowMs();
  const { version, admin, on = null } = choice.backup;
  const { programs } = orThrow(await provisionPostgresql(version.split(".")[0] ?? null, signal, task));
  const place: Place = { folder, signal, programs, logs: null, admin: admin ?? "postgres" };
  const stage = steps.inPlace()?.stage ?? null;
  // Of a server that was killed. Its number may be another process's by now.
  if (stage !== null) await rm(join(folder, "postmaster.pid"), { force: true });
  if (stage === "whole") return place;
  if (on === null) await unpack(choice.backup, folder, task);
  else await combined(task, programs, (record, into) => unpack(record, into, task));
  if ((await listFolder(join(folder, "pg_tblspc"))).length > 0)
    await steps.once("the place of each tablespace", () => linkTablespaces(folder));
  const logs = choice.logs.length === 0 ? null : await unpackLogs(await logsNow(task, beganMs), task);
  await refuseNewTablespaces({ ...place, logs }, choice);
  return { ...place, logs };
}

export const restoreCopy = (task: RestoreTask): Promise<Restored> =>
  settleAlong(task.folder, task.signal, restored(task));

async function restored(task: RestoreTask): Promise<Restored> {
  const { choice, folder, progress, steps = NO_STEPS } = task;
  const beganMs = clock.nowMs();
  const left = steps.inPlace();
  if (left?.stage === "replaying" && !(await canReplayOn(folder, left.to, choice.to)))
    await steps.beginAnew(`its replay can't go on to ${choice.to ?? "the copy's own end"}`);
  const place = await unpackCopy(task);
  const copiedMs = clock.nowMs() - beganMs;
  progress(choice.to === null || place.logs === null ? "starting it" : `rolling it forward to ${choice.to}`);
  const rolled = await rollForward({ ...task, ...place });
  await removeTree(join(folder, LOGS));
  return { ...rolled, copiedMs, replayedMs: clock.nowMs() - beganMs - copiedMs };
}
