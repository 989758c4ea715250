import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { runEngineTool } from "../../src/engines/shared/stopped-member.ts";

test("a tool's error is reported even after days of progress reports", async () => {
  const script = "{ yes '1/2 kB (50%)' | head -n 500000; echo 'No space left on device'; } >&2; exit 1";
  const member = { name: "paris", memberDirectory: join(tmpdir(), "outlast-absent-member") };
  const outcome = await runEngineTool(["sh", "-c", script], member, {}, AbortSignal.timeout(60_000));
  assert.match(outcome.kind === "failed" ? outcome.failure.what : "", /No space left on device$/);
});
