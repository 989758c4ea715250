// Inspects and changes this machine's users, directories and files. The decisions are made in changes.ts and
// removals.ts.
import { chmod, chown, lstat, mkdir, readdir, realpath, rmdir, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { OutlastError } from "../../core/outcome.ts";
import { listDirectory, readText, removeTree, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../platform/runtime/process.ts";
import type { InstallChange, MachineState, DirectoryState } from "./changes.ts";
import { INSTALL_PATHS } from "./layout.ts";
import { type InstallRecord, parseInstallRecord, formatInstallRecord } from "./install-record.ts";
import { readServiceStates } from "./systemctl.ts";
import type { DesiredFile, DesiredInstall } from "./desired-state.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";

const READABLE = 0o644;
const GROUP_READABLE = 0o640;
const TRAVERSABLE = 0o755;
const FIND_TIMEOUT_MS = 60_000;
const CHOWN_TIMEOUT_MS = 600_000;
/** File systems that are not on a local disk. */
const SKIPPED_FILE_SYSTEMS = ["proc", "sysfs", "cgroup2", "nfs", "nfs4", "cifs", "ceph"];

const nullIfMissing = (cause: unknown): null => {
  if ((cause as NodeJS.ErrnoException).code === "ENOENT") return null;
  throw cause;
};

export const accountIds = async (
  account: string,
): Promise<{ readonly user: number; readonly group: number } | null> => {
  const [, , user, group] = (await runCommand(["getent", "passwd", account])).stdout.split(":");
  return user === undefined ? null : { user: Number(user), group: Number(group) };
};

export const accountNameForUid = async (user: number): Promise<string> =>
  (await runCommand(["getent", "passwd", String(user)])).stdout.split(":")[0] || `user ${user}`;

async function inspectDirectory(path: string): Promise<DirectoryState | null> {
  const stats = await stat(path).catch(nullIfMissing);
  if (stats === null) return null;
  return {
    mode: stats.mode & 0o7777,
    owner: await accountNameForUid(stats.uid),
    // An unreadable directory counts as not empty.
    isEmpty: (await readdir(path).catch(ifMissingOrForbidden([""]))).every((name) => name === "lost+found"),
  };
}

export const loadInstallRecord = async (): Promise<InstallRecord | null> =>
  parseInstallRecord(await readText(INSTALL_PATHS.record));

export async function readExistingFiles(paths: readonly string[]): Promise<Readonly<Record<string, string>>> {
  const texts: Record<string, string> = {};
  for (const path of paths) {
    const text = await readText(path);
    if (text !== null) texts[path] = text;
  }
  return texts;
}

export async function existingDirectories(paths: readonly string[]): Promise<string[]> {
  const existing: string[] = [];
  for (const path of paths) if ((await stat(path).catch(nullIfMissing)) !== null) existing.push(path);
  return existing;
}

export async function inspectMachine(desired: DesiredInstall): Promise<MachineState> {
  const directories: Record<string, DirectoryState> = {};
  for (const { path } of desired.directories) {
    const state = await inspectDirectory(path);
    if (state !== null) directories[path] = state;
  }
  return {
    record: await loadInstallRecord(),
    hasAccount: desired.account !== null && (await accountIds(desired.account)) !== null,
    directories,
    files: await readExistingFiles(desired.files.map(({ path }) => path)),
    services: await readServiceStates(desired.units.map(({ name }) => name)),
  };
}

const fileMode = ({ reader }: DesiredFile): number => (reader === undefined ? READABLE : GROUP_READABLE);

export async function setFileAccess(file: DesiredFile): Promise<void> {
  if (file.reader !== undefined) await chown(file.path, 0, (await accountIds(file.reader))?.group ?? 0);
  await chmod(file.path, fileMode(file));
}

/** Applies any change except those to services. */
export async function applyInstallChange(change: InstallChange): Promise<void> {
  switch (change.action) {
    case "account":
      await runCommandOk(
        ["useradd", "--system", "--user-group", "--no-create-home", "--home-dir", INSTALL_PATHS.cache].concat(
          ["--shell", "/usr/sbin/nologin", "--comment", "Outlast", change.name],
        ),
      );
      return;
    case "folder": {
      const { path, mode, owner } = change.directory;
      if (change.isNew) {
        // Missing parents stay root's, so they must let the directory's owner through.
        await mkdir(dirname(path), { recursive: true, mode: TRAVERSABLE });
        await mkdir(path, { recursive: true, mode });
      }
      const ids = owner === null ? { user: 0, group: 0 } : await accountIds(owner);
      if (ids === null) throw new RangeError(`user ${owner} does not exist`);
      await chown(path, ids.user, ids.group);
      await chmod(path, mode); // Independent of the umask.
      return;
    }
    case "hand over": {
      const { path, mode, owner } = change.directory;
      const ids = await accountIds(owner ?? "root");
      if (ids === null) throw new RangeError(`user ${owner} does not exist`);
      // Do not follow symlinks, because one points to the data of an adopted server.
      await runCommandOk(["chown", "-R", "--no-dereference", `${ids.user}:${ids.group}`, path], {
        timeoutMs: CHOWN_TIMEOUT_MS,
      });
      await chmod(path, mode);
      return;
    }
    case "file": {
      const { path, text } = change.file;
      await mkdir(dirname(path), { recursive: true });
      await writeFileAtomic(path, text, fileMode(change.file));
      return await setFileAccess(change.file);
    }
    case "enable":
    case "start":
      return;
    default:
      change satisfies never;
  }
}

export async function saveInstallRecord(record: InstallRecord | null): Promise<void> {
  if (record === null) return await removeTree(INSTALL_PATHS.record);
  await mkdir(INSTALL_PATHS.state, { recursive: true });
  await writeFileAtomic(INSTALL_PATHS.record, formatInstallRecord(record), READABLE);
}

/** An unreadable directory counts as having content. */
export const directoryHasContent = (path: string): Promise<boolean> =>
  listDirectory(path).then(
    (names) => names.length > 0,
    (cause: NodeJS.ErrnoException) => {
      if (cause.code === "EACCES") return true;
      throw cause;
    },
  );

/** Keeps the directory itself, which may be a mount point. */
export async function emptyDirectory(path: string): Promise<void> {
  for (const name of await listDirectory(path)) await removeTree(`${path}/${name}`);
}

/** Does nothing if the directory has content or is a mount point. */
export async function removeIfEmpty(path: string): Promise<void> {
  await rmdir(path).catch((cause: NodeJS.ErrnoException) => {
    if (!["ENOENT", "ENOTEMPTY", "EEXIST", "EBUSY"].includes(cause.code ?? "")) throw cause;
  });
}

/**
 * Returns a file on a local disk that the account owns, or null if there is none and the account is no longer needed.
 */
export async function findFileOwnedBy(account: string): Promise<string | null> {
  const ids = await accountIds(account);
  if (ids === null) return null;
  const pruneArgs = SKIPPED_FILE_SYSTEMS.flatMap((type, at) => [
    ...(at === 0 ? [] : ["-o"]),
    "-fstype",
    type,
  ]);
  const find = [
    "find",
    "/",
    "(",
    ...pruneArgs,
    ")",
    "-prune",
    "-o",
    "-uid",
    String(ids.user),
    "-print",
    "-quit",
  ];
  const search = await runCommand(find, { timeoutMs: FIND_TIMEOUT_MS }).catch((cause: unknown) => {
    if (cause instanceof OutlastError && cause.failure.code === "PROGRAM_TIMED_OUT") return null;
    throw cause;
  });
  return search === null ? "an unknown file (the search timed out)" : search.stdout.trim() || null;
}

export const removeAccount = async (account: string): Promise<void> => {
  if ((await accountIds(account)) !== null) await runCommandOk(["userdel", account]);
};

/** The user that stands in for an account that does not exist yet, and so has no permissions of its own. */
const NOBODY = "65534";

/**
 * Returns the closest existing parent of `path` if the account cannot enter it, and otherwise null. The directories in `managed`
 * do not count, because install sets their permissions.
 */
export async function closedParentDirectory(
  path: string,
  account: string,
  managed: readonly string[],
): Promise<string | null> {
  let parent = dirname(path);
  while (managed.includes(parent) || (await stat(parent).catch(nullIfMissing)) === null)
    parent = dirname(parent);
  const ids = await accountIds(account);
  const identityArgs =
    ids === null
      ? [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"]
      : [`--reuid=${ids.user}`, `--regid=${ids.group}`, "--init-groups"];
  const { stdout } = await runCommandOk(
    ["setpriv", ...identityArgs, "--", "sh", "-c", 'test -x "$1" || echo closed', "sh", parent],
    { cwd: "/" },
  );
  return stdout === "" ? null : parent;
}

/** Returns a component of the program's path that denies access to other users, or null if they can run it. */
export async function firstInaccessibleComponent(program: string): Promise<string | null> {
  const real = await realpath(program);
  if (((await stat(real)).mode & 0o005) !== 0o005) return real;
  for (let directory = dirname(real); directory !== "/"; directory = dirname(directory))
    if (((await lstat(directory)).mode & 0o001) === 0) return directory;
  return null;
}
