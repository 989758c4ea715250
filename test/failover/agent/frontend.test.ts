// Tests a front-end that outlives its agent, as happens when only the agent is replaced.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import {
  adoptSupervisedProcess,
  startSupervisedProcess,
} from "../../../src/failover/agent/member/supervise.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { startProcess } from "../../../src/platform/runtime/process.ts";

const STUB_AGENT = fileURLToPath(new URL("frontend-stub-agent.ts", import.meta.url));
const directory = await mkdtemp(join(tmpdir(), "outlast-frontend-"));
const plan = join(directory, "plan.yaml");
const identityFile = join(directory, "frontend.process");
const argv = ["sh", "-c", "exec sleep 60", "sh", plan];
after(async () => {
  await (await adoptSupervisedProcess(identityFile, clock))?.stop(100);
  await removeTree(directory);
});

/** Runs a new stub agent, and returns the pid of its front-end. */
async function runNextAgent(): Promise<number> {
  const agent = await startProcess([process.execPath, STUB_AGENT, identityFile, ...argv], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const [line] = (await once(agent.process.stdout as NodeJS.ReadableStream, "data")) as [Buffer];
  agent.process.kill("SIGKILL");
  await agent.exited;
  return Number(line);
}

test("a front-end without a record is replaced; others are adopted until their plan or binary changes", async () => {
  await writeFile(plan, "one");
  const unrecorded = await startSupervisedProcess({
    argv,
    env: {},
    identityFile,
    stdio: ["ignore", "inherit", "inherit"],
  });
  const first = await runNextAgent();
  assert.notEqual(first, unrecorded.pid);
  await unrecorded.exited;
  assert.equal(await runNextAgent(), first);
  await writeFile(plan, "two");
  assert.notEqual(await runNextAgent(), first);
});

test("a front-end is replaced if the record is that of its predecessor", async () => {
  await runNextAgent();
  await (await adoptSupervisedProcess(identityFile, clock))?.stop(100);
  const unrecorded = await startSupervisedProcess({
    argv: ["sleep", "60"],
    env: {},
    identityFile,
    stdio: ["ignore", "inherit", "inherit"],
  });
  assert.notEqual(await runNextAgent(), unrecorded.pid);
});
