// Starts an unprivileged SSH server on a high port, with its own keys, to host SFTP repositories.
import { chmod, mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { asUnprivilegedUser } from "../../../src/platform/linux/unprivileged-user.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  findExecutable,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { systemTool } from "../../support/provisioning.ts";

const PORT = 2222;

export interface SftpServer extends AsyncDisposable {
  /** Returns the repository address of a directory on the server. */
  address(folder: string): string;
  /** With this PATH, `ssh` knows the host and the client key, as it would from a user's ~/.ssh. */
  readonly path: string;
  /** Like `address`, but with the port, for a client that is configured with the next two files. */
  url(folder: string): string;
  readonly clientKeyFile: string;
  readonly knownHostsFile: string;
}

export const provideSshd = (signal: AbortSignal): Promise<string> => systemTool("sshd", signal);

export async function startSftpServer(host: string, signal: AbortSignal): Promise<SftpServer> {
  const program = await provideSshd(signal);
  const root = await mkdtemp(join(tmpdir(), "outlast-sftp-"));
  const file = (name: string) => join(root, name);
  for (const key of ["host", "own"])
    await runCommandOk(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", file(key)], { signal });
  const settings = [
    `ListenAddress ${host}:${PORT}`,
    `HostKey ${file("host")}`,
    `AuthorizedKeysFile ${file("own.pub")}`,
    `PidFile ${file("pid")}`,
    "StrictModes no",
    "UsePAM no",
    "PasswordAuthentication no",
    "Subsystem sftp internal-sftp",
    "ForceCommand internal-sftp",
    "LogLevel ERROR",
  ];
  await writeFile(file("server"), `${settings.join("\n")}\n`);
  const server = await startProcess(asUnprivilegedUser([program, "-D", "-e", "-f", file("server")]), {
    stdio: ["ignore", "ignore", "inherit"],
  });
  const { stdout: user } = await runCommandOk(asUnprivilegedUser(["id", "-un"]));
  await writeFile(file("known"), `[${host}]:${PORT} ${await readFile(file("host.pub"), "utf8")}`);
  await writeFile(
    file("client"),
    `Port ${PORT}\nIdentityFile ${file("own")}\nIdentitiesOnly yes\nUserKnownHostsFile ${file("known")}\n`,
  );
  await mkdir(file("bin"));
  const ssh = (await findExecutable("ssh")) ?? "ssh";
  await writeFile(file("bin/ssh"), `#!/bin/sh\nexec ${ssh} -F ${file("client")} "$@"\n`);
  await chmod(file("bin/ssh"), 0o755);
  const name = `${user.trim()}@${host}`;
  for (let tried = 0; ; tried += 1) {
    const { code, stderr } = await runCommand([file("bin/ssh"), "-s", name, "sftp"], { signal });
    if (code === 0) break;
    if (tried === 100 || !stderr.includes("refused"))
      throw new Error(`the SSH server lets nobody in: ${stderr}`);
    await systemClock.sleep(50, signal);
  }
  return {
    address: (folder) => `sftp:${name}:${folder}`,
    url: (folder) => `sftp://${name}:${PORT}/${folder}`,
    clientKeyFile: file("own"),
    knownHostsFile: file("known"),
    path: `${file("bin")}:${process.env["PATH"]}`,
    async [Symbol.asyncDispose]() {
      await server.stop();
      await removeTree(root);
    },
  };
}
