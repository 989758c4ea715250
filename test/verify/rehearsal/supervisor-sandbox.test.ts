// Tests the check that a lab's sandbox keeps its capabilities.
import assert from "node:assert/strict";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { shellQuote } from "../../../src/core/text/shell-quote.ts";
import {
  provideSandboxTools,
  requireSupervisorSandbox,
} from "../../../src/platform/linux/sandbox/sandbox.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";

test("a bwrap whose children get no capabilities is refused, with the AppArmor profile that causes it", async ({
  signal,
}) => {
  const tools = await provideSandboxTools(defaultCacheDirectory(), { signal, progress: () => undefined });
  await requireSupervisorSandbox(tools, signal);
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-bwrap-"));
  const bwrap = join(directory.path, "bwrap");
  await writeFile(bwrap, `#!/bin/sh\nshift 2\nexec ${shellQuote(tools.bwrap)} --cap-drop ALL "$@"\n`, {
    mode: 0o755,
  });
  await assert.rejects(
    requireSupervisorSandbox({ ...tools, bwrap }, signal),
    /NAMESPACES_FORBIDDEN.*bwrap-userns-restrict.*mount: /,
  );
});
