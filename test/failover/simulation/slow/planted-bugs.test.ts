// Plants each old bug in turn, and requires that the seeds of `npm test` find it. Each needs a process, because the source is changed as it loads.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommand } from "../../../../src/platform/runtime/process.ts";
import { PLANTED_BUGS } from "../planted-bugs.ts";

const FIND = new URL("../find-planted-bug.ts", import.meta.url).pathname;
const FIND_MAX_MS = 300_000;

for (const [name, { incident }] of Object.entries(PLANTED_BUGS))
  test(`the incident ${incident} finds the bug ${name}`, async () => {
    const { code, stdout, stderr } = await runCommand([process.execPath, FIND, name], {
      timeoutMs: FIND_MAX_MS,
    });
    assert.equal(code, 0, stdout + stderr);
  });
