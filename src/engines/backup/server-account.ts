// Chooses the operating system user that a restored server runs as, so that it does not run as root.
import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { isRealRoot } from "../../platform/linux/real-root.ts";
import type { FileOwner } from "../../platform/runtime/files/file-owner.ts";
import { findExecutable, runCommand, runCommandOk } from "../../platform/runtime/process.ts";

export interface ServerAccount {
  /** The user name that the server sees in peer authentication. */
  readonly name: string;
  /** Put before a command to run it as that user. */
  readonly prefix: readonly string[];
  /** The owner to which root must transfer its files. Null if the files remain the caller's. */
  readonly owner: FileOwner | null;
}

/** As during the restore (src/platform/linux/unprivileged-user.ts): the files stay the caller's. */
const IN_NAMESPACE = ["unshare", "--user", "--map-user=1", "--map-group=1", "--"];
const CHOWN_WITHIN_MS = 3_600_000;

async function accountOf(user: string | number, signal: AbortSignal) {
  const { code, stdout } = await runCommand(["getent", "passwd", String(user)], { signal });
  const [name = "", , uid = "", gid = ""] = stdout.split(":");
  return code === 0 ? { name, uid: Number(uid), gid: Number(gid) } : null;
}

/** Under root: the directory's owner, else the owner of the directory that it replaces, else `usualUser` if that user can reach it. */
export async function chooseAccount(
  directory: string,
  replacedDirectory: string | null,
  { program, usualUser }: { readonly program: string; readonly usualUser: string },
  signal: AbortSignal,
): Promise<ServerAccount> {
  if (isRealRoot()) {
    const owner = (await stat(directory)).uid;
    const previousOwner = replacedDirectory === null ? 0 : (await stat(replacedDirectory)).uid;
    const account = await accountOf(owner || previousOwner || usualUser, signal);
    if (account !== null) {
      const { name, uid, gid } = account;
      const runuser = await findExecutable("runuser");
      const prefix =
        runuser === null
          ? ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--init-groups", "--"]
          : [runuser, "-u", name, "--"];
      const accessCheck = [
        ...prefix,
        "sh",
        "-c",
        'test -x "$1" && test -x "$2"',
        "sh",
        dirname(directory),
        program,
      ];
      if (owner !== 0 || (await runCommand(accessCheck, { signal, cwd: "/" })).code === 0)
        return { name, prefix, owner: { uid, gid } };
    }
  } else if (process.getuid?.() !== 0) {
    const { code, stdout } = await runCommand(["id", "-un"], { signal });
    if (code === 0) return { name: stdout.trim(), prefix: [], owner: null };
  }
  return { name: (await accountOf(1, signal))?.name ?? "daemon", prefix: IN_NAMESPACE, owner: null };
}

/** Returns whether the directory had another owner. Symbolic links are not followed. */
export async function chownToAccount(
  directory: string,
  { owner }: ServerAccount,
  signal: AbortSignal,
): Promise<boolean> {
  if (owner === null) return false;
  const { uid } = await stat(directory);
  const argv = [
    "find",
    `${directory}/`,
    "-depth",
    "-user",
    "0",
    "-execdir",
    "chown",
    "-h",
    `${owner.uid}:${owner.gid}`,
    "{}",
    "+",
  ];
  await runCommandOk(argv, { signal, timeoutMs: CHOWN_WITHIN_MS, cwd: "/", env: { PATH: "/usr/bin:/bin" } });
  return uid !== owner.uid;
}
