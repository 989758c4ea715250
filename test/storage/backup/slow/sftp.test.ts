// Takes and restores backups on an SSH server, and checks that failures have helpful messages.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, readdir, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { LAUNCHER_FILE } from "../../../../src/platform/runtime/directories.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { type SftpServer, startSftpServer } from "../sftp-server.ts";
import { NET } from "../../../support/loopback.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";

/** The first backup on a machine may have to build restic. */
const BUILT_WITHIN_MS = 600_000;
const signal = AbortSignal.timeout(2 * BUILT_WITHIN_MS);
let root: string;
let sftp: SftpServer;
let server: PostgresqlServer;
let env: Record<string, string>;

const outlast = (...args: string[]) => [LAUNCHER_FILE, ...args];

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-backup-sftp-"));
  sftp = await startSftpServer(`127.${NET}.9.1`, signal);
  server = await startPostgresqlServer(`127.${NET}.9.2`);
  await writeFile(join(root, "password"), `${randomBytes(30).toString("base64")}\n`, { mode: 0o600 });
  env = {
    PATH: sftp.path,
    OUTLAST_REPOSITORY: sftp.address(join(root, "repository")),
    OUTLAST_REPOSITORY_PASSWORD_FILE: join(root, "password"),
    PGPASSWORD: POSTGRESQL_PASSWORD,
  };
});
after(async () => {
  await server?.[Symbol.asyncDispose]();
  await sftp?.[Symbol.asyncDispose]();
  await removeTree(root);
});

test("a backup is stored on an SSH server and restored from it", async () => {
  await runCommandOk(outlast("backup", "init"), { env, signal, timeoutMs: BUILT_WITHIN_MS });
  const keys = join(root, "repository", "keys");
  const [key = "", ...others] = await readdir(keys);
  assert.deepEqual([JSON.parse(await readFile(join(keys, key), "utf8")).N, others], [4_096, []]);
  const source = `postgres://admin@${server.host}:${server.port}/postgres?sslmode=disable`;
  await runCommandOk(outlast("backup", "now", source), { env, signal });
  const restore = outlast(
    "restore",
    "--to",
    join(root, "back"),
    "--query",
    "shop: select count(*) from orders",
  );
  const { stdout } = await runCommandOk(restore, { env, signal });
  assert.match(stdout, /select count\(\*\) from orders {2}1/);
});

test("an unknown host key, an unreachable server and an empty directory have different errors", async () => {
  const errorOutput = async (location: string, path = sftp.path) =>
    (
      await runCommand(outlast("backup", "list", "--repository", location), {
        env: { ...env, PATH: path },
        signal,
      })
    ).stderr;
  assert.match(await errorOutput(sftp.address("/nowhere")), /REPOSITORY_MISSING/);
  assert.match(await errorOutput(`sftp:nobody@${server.host}:/x`), /REPOSITORY_UNREACHABLE.*refused/);
  const stranger = join(root, "stranger");
  await mkdir(stranger);
  const forgetful = `#!/bin/sh\nexec ${sftp.path.split(":")[0]}/ssh -o UserKnownHostsFile=/dev/null -o BatchMode=yes "$@"\n`;
  await writeFile(join(stranger, "ssh"), forgetful, { mode: 0o755 });
  assert.match(
    await errorOutput(sftp.address("/nowhere"), `${stranger}:${sftp.path}`),
    /SSH host key verification failed/,
  );
});
