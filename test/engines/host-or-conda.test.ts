// Provides a rehearsal's programs from PATH, and refuses if no source has them.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { hostOrCondaServers } from "../../src/engines/shared/copy-servers/host-or-conda.ts";
import { provisionCopyFrom } from "../../src/engines/shared/copy-servers/provision.ts";
import { INSTALL_STAMP } from "../../src/platform/provisioning/atomic-install.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import { findExecutable } from "../../src/platform/runtime/process.ts";

const directory = await mkdtemp(join(tmpdir(), "outlast-programs-"));
after(() => removeTree(directory));
await writeFile(join(directory, "server"), "#!/bin/sh\necho v8.10.2\n", { mode: 0o755 });

const provide = (version: string | null, orLater: boolean, ...tools: readonly string[]) =>
  provisionCopyFrom(
    hostOrCondaServers({
      title: "Example",
      programs: ["server", ...tools],
      versionOutputPattern: /^v(\S+)/,
      condaPackages: () => ["example"],
      hostPackages: "example-server",
    }),
  )({ version, orLater }, AbortSignal.timeout(30_000), {
    cacheDirectory: directory,
    progress: () => undefined,
    findProgram: (name) => findExecutable(name, [directory]),
  });

test("the host's server is used if it is of the wanted series, or of a later one where that will do", async () => {
  for (const [version, orLater] of [
    [null, false],
    ["8.10.7", false],
    ["8.9", true],
  ] as const)
    assert.equal((await provide(version, orLater)).version, "8.10.2");
});

test("the wanted series is preferred to the host's later one", async () => {
  const cached = join(directory, "engines", "conda-server-8.4");
  await mkdir(cached, { recursive: true });
  await writeFile(join(cached, INSTALL_STAMP), '{"version": "8.4.1"}');
  assert.equal((await provide("8.4", true)).version, "8.4.1");
});

test("without a suitable server, a tool or micromamba, the host cannot test the backup", async () => {
  await assert.rejects(provide("8.9", false), {
    exitCode: 3,
    message: /the version is 8\.10\.2; conda-forge: /,
  });
  await assert.rejects(provide("9.0", true), {
    exitCode: 3,
    message: /Example 9\.0 or later is not available/,
  });
  await assert.rejects(provide(null, true, "client"), { exitCode: 3, message: /there is no client/ });
});
