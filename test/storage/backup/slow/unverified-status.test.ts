// `backup status` must not succeed after an unfinished search, or after damage that could not be recorded in the repository.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { systemTool } from "../../../support/provisioning.ts";
import { createQuickRepository } from "../quick-repository.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";

test("backup status", async (t) => {
  const signal = AbortSignal.timeout(240_000);
  const root = await mkdtemp(join(tmpdir(), "outlast-unverified-"));
  t.after(() => removeTree(root));
  const [path, passwordFile, files] = [join(root, "repository"), join(root, "password"), join(root, "files")];
  await writeFile(passwordFile, "a password\n", { mode: 0o600 });
  await createQuickRepository(path, passwordFile);
  await mkdir(files);
  const env = {
    OUTLAST_REPOSITORY: path,
    OUTLAST_REPOSITORY_PASSWORD_FILE: passwordFile,
    OUTLAST_STATE: join(root, "state"),
    PATH: `${dirname(await systemTool("restic"))}:${process.env["PATH"]}`,
  };
  async function backup(expectedCode: number, ...args: string[]): Promise<string> {
    const untested = args[0] === "status" ? ["--restore-test-every", "never"] : [];
    const { code, stdout, stderr } = await runCommand(
      asUnprivilegedUser(outlastCommand("backup", ...args, ...untested)),
      {
        signal,
        env,
        timeoutMs: 200_000,
      },
    );
    assert.equal(code, expectedCode, stdout + stderr);
    return stdout + stderr;
  }
  await writeFile(join(files, "data"), randomBytes(100_000));
  await backup(0, "now", `file://${files}`);

  await t.test("is unknown after an unfinished search", async () => {
    assert.match(await backup(5, "status", "--search-timeout", "1ms"), /BACKUP_CHECK_UNFINISHED/);
    await backup(0, "status", "--search-timeout", "10m");
  });

  await t.test("fails after verify has found a read-only repository damaged", async () => {
    let pack = "";
    for (const name of await readdir(join(path, "data"), { recursive: true }))
      if ((await stat(join(path, "data", name))).size > 100_000) pack = join(path, "data", name);
    const intact = await readFile(pack);
    await rm(pack);
    await writeFile(pack, Buffer.from(intact).fill(0, 100, 200));
    await runCommandOk(["chmod", "500", join(path, "locks")]);
    const verified = await backup(3, "verify");
    assert.match(await backup(1, "status"), /found damaged/);
    assert.match(verified, /recorded only under OUTLAST_STATE/);
    await runCommandOk(["chmod", "700", join(path, "locks")]);
    await backup(1, "status");
    env.OUTLAST_STATE = join(root, "another-host");
    assert.match(await backup(1, "status"), /found damaged/);
    await writeFile(pack, intact);
    await backup(0, "verify");
    await backup(0, "status");
  });
});
