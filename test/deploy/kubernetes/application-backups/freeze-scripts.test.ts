// Runs the scripts that an ApplicationBackup sends to a container.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  freezeCommand,
  thawCommand,
} from "../../../../src/deploy/kubernetes/application-backups/hooks/scripts.ts";
import { runCommand } from "../../../../src/platform/runtime/process.ts";
import { until } from "../../../support/until.ts";

const HOOK = { freeze: "echo frozen >>log", thaw: "echo thawed >>log" };

async function container(t: TestContext) {
  const cwd = await mkdtemp(join(tmpdir(), "outlast-freeze-"));
  t.after(() => rm(cwd, { recursive: true }));
  return {
    run: async (argv: string[]) => (await runCommand(argv, { cwd })).code,
    log: () => readFileSync(join(cwd, "log"), "utf8").trim().replaceAll("\n", " "),
    hasMarker: () => existsSync(join(cwd, "marker")),
  };
}

test("a freeze expires without the controller, even if its command failed halfway", async (t) => {
  const { run, log } = await container(t);
  assert.notEqual(
    await run(freezeCommand({ ...HOOK, freeze: `${HOOK.freeze}; false; true` }, "marker", 2_000)),
    0,
  );
  await until("the timer thaws", 30_000, () => log().endsWith("frozen thawed"));
});

test("a freeze that completes after its limit undoes itself", async (t) => {
  const { run, log } = await container(t);
  const freeze = `until [ -s log ]; do sleep 0.1; done; ${HOOK.freeze}`;
  assert.equal(await run(freezeCommand({ ...HOOK, freeze }, "marker", 1)), 1);
  assert.equal(log(), "thawed frozen thawed");
});

test("only a successful thaw cancels the timer", async (t) => {
  const { run, hasMarker } = await container(t);
  await run(["mkdir", "marker"]);
  assert.equal(await run(thawCommand({ ...HOOK, thaw: "exit 7" }, "marker")), 7);
  assert.ok(hasMarker());
  assert.equal(await run(thawCommand(HOOK, "marker")), 0);
  assert.ok(!hasMarker());
});
