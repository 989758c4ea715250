// Checks that a bucket with versioning and object lock loses nothing to an attacker who has the repository's access
// keys.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { extendObjectLock, readDeletionProtection } from "../../../../src/storage/backup/s3/object-lock.ts";
import { formatRepositoryLocation } from "../../../../src/core/backup.ts";
import { backupReaches } from "../../../../src/storage/backup/catalogue/catalogue.ts";
import { openResticRepository } from "../../../../src/storage/backup/repository/restic-repository.ts";
import { defaultCacheDirectory, LAUNCHER_FILE } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { type S3Server, startS3Server } from "../s3-server.ts";
import { NET } from "../../../support/loopback.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";

const DAYS = 14;
const DAY_MS = 86_400_000;
const signal = AbortSignal.timeout(600_000);
let root: string;
let s3: S3Server;
let server: PostgresqlServer;
let env: Record<string, string>;

const outlast = (...args: string[]) => [LAUNCHER_FILE, ...args];
const source = () => `postgres://admin@${server.host}:${server.port}/postgres?sslmode=disable`;

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-backup-s3-"));
  s3 = await startS3Server(`127.${NET}.8.1`, DAYS);
  server = await startPostgresqlServer(`127.${NET}.8.2`);
  await writeFile(join(root, "password"), `${randomBytes(30).toString("base64")}\n`, { mode: 0o600 });
  env = {
    OUTLAST_REPOSITORY: formatRepositoryLocation(s3.location),
    OUTLAST_REPOSITORY_PASSWORD_FILE: join(root, "password"),
    AWS_SHARED_CREDENTIALS_FILE: s3.location.credentialsFile ?? "",
    PGPASSWORD: POSTGRESQL_PASSWORD,
  };
  await runCommandOk(outlast("backup", "init"), { env, signal });
});
after(async () => {
  await server?.[Symbol.asyncDispose]();
  await s3?.[Symbol.asyncDispose]();
  await removeTree(root);
});

/** Deletes whatever the repository's access keys permit. Returns the number of versions deleted permanently. */
async function deleteAll(): Promise<number> {
  const versions = await s3.bucket.versions(signal);
  assert.ok(versions.length > 5);
  for (const { key, id } of versions) {
    await Promise.allSettled([s3.deleteObject(key, id)]); // the caller checks that the server refused
    await s3.deleteObject(key);
  }
  const left = await s3.bucket.versions(signal);
  assert.deepEqual(
    left.filter(({ isLatest }) => isLatest),
    [],
  );
  return versions.length - left.length;
}

test("the database is restored after an attacker with the access keys deletes everything", async () => {
  await runCommandOk(outlast("backup", "now", source()), { env, signal });
  const verified = await runCommandOk(outlast("backup", "verify"), { env, signal });
  const until = /deletion protection: until (\S+)/.exec(verified.stdout)?.[1] ?? verified.stdout;
  assert.ok(Date.parse(until) > Date.parse(clock.wall()) + (DAYS - 1) * DAY_MS, until);
  assert.equal(await deleteAll(), 0);
  const plain = await runCommand(outlast("backup", "list"), { env, signal });
  assert.match(plain.stderr, /REPOSITORY_MISSING[\s\S]*--with-deleted/);
  await clock.sleep(1_100, signal); // S3 timestamps have a resolution of one second
  const deleted = clock.wall();
  await runCommandOk(outlast("backup", "init"), { env, signal }); // a later repository at the same path must not interfere
  const restore = outlast("restore", "--to", join(root, "back"), "--with-deleted", deleted);
  const { stdout } = await runCommandOk([...restore, "--query", "shop: select count(*) from orders"], {
    env,
    signal,
  });
  assert.match(stdout, /select count\(\*\) from orders {2}1/);
});

test("the retention of objects that backups still need is extended before it expires", async () => {
  await runCommandOk(outlast("backup", "now", source()), { env, signal });
  async function lockedUntil() {
    const found = await readDeletionProtection(s3.bucket, clock, signal);
    return found.kind === "locked" ? (found.until ?? "") : "";
  }
  const first = Date.parse(await lockedUntil());
  await extendObjectLock(s3.bucket, clock, signal);
  assert.equal(Date.parse(await lockedUntil()), first, "there is time");
  const later = { ...clock, wall: () => new Date(Date.now() + 6 * DAY_MS).toISOString() };
  await extendObjectLock(s3.bucket, later, signal);
  assert.ok(Date.parse(await lockedUntil()) > first + 5 * DAY_MS);
});

test("an expired backup can be removed, although its objects stay until their retention ends", async () => {
  const tools = orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal));
  const repository = openResticRepository(
    { storage: s3.location, passwordFile: join(root, "password") },
    { restic: tools.paths["restic"] ?? "", cacheDirectory: defaultCacheDirectory() },
  );
  await runCommandOk(outlast("backup", "now", source()), { env, signal });
  const copies = backupReaches(await repository.records(null, signal));
  assert.equal(copies.length, 2);
  await repository.drop([copies[1]?.backup.id ?? ""], true, signal);
  const left = backupReaches(await repository.records(null, signal));
  assert.deepEqual(
    left.map(({ backup }) => backup.id),
    [copies[0]?.backup.id],
  );
  await repository.check("100%", signal);
});
