// Object Lock on MinIO, with a user who has exactly the policy that the backup guide prints, in a region other than us-east-1.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { NET } from "../../../support/loopback.ts";
import { MINIO_KEYS, startMinio } from "../minio-server.ts";

const signal = AbortSignal.timeout(900_000);
const ADDRESS = `127.${NET}.7.1:9000`;

test("with the guide's policy, locks are renewed and deleted backups restore", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "outlast-minio-"));
  t.after(() => removeTree(root));
  await using minio = await startMinio(ADDRESS, root, signal);
  const { mc } = minio;
  const period = (days: string) => mc("retention", "set", "--default", "COMPLIANCE", days, "m/backups");

  await writeFile(join(root, "password"), "a long password for the repository\n", { mode: 0o600 });
  await mkdir(join(root, "files"));
  await writeFile(join(root, "files", "one"), "data");
  const env = {
    ...MINIO_KEYS,
    OUTLAST_REPOSITORY: `s3:http://${ADDRESS}/backups/shop`,
    OUTLAST_REPOSITORY_PASSWORD_FILE: join(root, "password"),
  };
  async function outlast(exitCode: number, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await runCommand(outlastCommand(...args), {
      signal,
      env,
      timeoutMs: 300_000,
    });
    assert.equal(code, exitCode, `${args.join(" ")}: ${stdout}${stderr}`);
    return stdout + stderr;
  }
  const backUp = () => outlast(0, "backup", "now", `file://${join(root, "files")}`);
  const status = (exitCode: number) =>
    outlast(exitCode, "backup", "status", "--rpo", "1d", "--restore-test-every", "never");

  await period("1d");
  await outlast(0, "backup", "init");
  await backUp();
  await period("14d");
  assert.match(await status(1), /OBJECT_LOCK_ENDING/);
  await backUp();
  const lockedUntil = /deletion protection: until (\S+)/.exec(await status(0))?.[1] ?? "";
  assert.ok(Date.parse(lockedUntil) > Date.now() + 13 * 86_400_000, lockedUntil);

  await mc("retention", "clear", "--default", "m/backups");
  assert.match(await status(1), /no longer has a default retention/);
  await mc("rm", "--recursive", "--force", "m/backups/shop");
  await outlast(0, "restore", "--with-deleted", "--to", join(root, "restored"), "--query", "files: one");
});
