// Which restic is used when its release cannot be downloaded, and that an upgrade keeps existing backups restorable.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { providePinnedRestic, provideRestic } from "../../../src/storage/backup/repository/restic-binary.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { condaForgeProblem } from "../../../src/platform/provisioning/conda-forge.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { progress } from "../../support/provisioning.ts";

const signal = AbortSignal.timeout(240_000);
const { restic: distributions = "" } = orThrow(
  await provideSystemTools(["restic"], defaultCacheDirectory(), signal, progress),
).paths;

test("without releases and micromamba, the distribution's restic is used", async (t) => {
  const cache = await mkdtemp(join(tmpdir(), "outlast-restic-"));
  t.after(() => removeTree(cache));
  const findProgram = async (name: string) => (name === "restic" ? distributions : null);
  const wanted = { cacheDirectory: cache, signal, progress: assert.fail, releases: "off", findProgram };
  assert.equal(await provideRestic(wanted), distributions);
});

test("conda-forge's restic restores a backup that the distribution's restic has taken", {
  skip: (await condaForgeProblem()) ?? false,
}, async (t) => {
  const root = await mkdtemp(join(tmpdir(), "outlast-restic-"));
  t.after(() => removeTree(root));
  const findProgram = async (name: string) => (name === "micromamba" ? name : null);
  const messages: string[] = [];
  const newer = await providePinnedRestic({
    cacheDirectory: defaultCacheDirectory(),
    signal,
    progress: (line) => void messages.push(line),
    releases: "off",
    mayBuild: true, // Ignores a failed attempt that another process has recorded in the shared cache.
    findProgram,
  });
  assert.ok(newer !== null, messages.join("\n"));
  assert.match((await runCommandOk([newer, "version"])).stdout, /^restic 0\.18\./);
  await mkdir(join(root, "data"));
  await writeFile(join(root, "data/file"), "contents");
  const options = { cwd: root, signal, env: { RESTIC_REPOSITORY: "repository", RESTIC_PASSWORD: "test" } };
  await runCommandOk([distributions, "--no-cache", "init"], options);
  await runCommandOk([distributions, "--no-cache", "backup", "data"], options);
  await runCommandOk([newer, "--no-cache", "restore", "latest", "--target", "restored"], options);
  assert.equal(await readFile(join(root, "restored/data/file"), "utf8"), "contents");
});
