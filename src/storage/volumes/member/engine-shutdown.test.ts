import assert from "node:assert/strict";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { startProcess } from "../../../platform/runtime/process.ts";
import { beginShutdown } from "./engine-shutdown.ts";

/** Runs a script until it prints something. `output` is the rest, once no process has the pipe any more. */
async function shutDown(...argv: string[]) {
  const child = await startProcess(["sh", "-c", ...argv], {
    stdio: ["pipe", "pipe", "ignore"],
    detached: true,
  });
  const { stdout } = child.process;
  assert.ok(stdout !== null);
  await once(stdout, "data");
  const output = text(stdout);
  return { ...beginShutdown(child, "SIGTERM", clock, child.pid), output, exited: child.exited };
}
const server = (onSignal: string) =>
  `trap '${onSignal}' TERM; echo ready; for i in $(seq 200); do sleep 0.05; done`;

test("a server gets the signal although its start script does not pass it on, but its success is unknown", async () => {
  const { ended, output } = await shutDown('sh -c "$0"; exit $?', server("echo saved; exit"));
  assert.deepEqual([await ended, await output], [false, "saved\n"]);
});

test("a server that ignores the signal is killed, although its start script has exited", async () => {
  const { ended, kill, output, exited } = await shutDown('sh -c "$0"; exit $?', server(""));
  await exited;
  assert.equal(await Promise.race([ended, setImmediate()]), undefined);
  kill();
  await Promise.all([ended, output]);
});

test("only an exit code for success or for the signal is clean", async () => {
  const results = [];
  for (const onSignal of ["exit 0", "exit 143", "exit 1", "kill -KILL $$"])
    results.push(await (await shutDown(server(onSignal))).ended);
  assert.deepEqual(results, [true, true, false, false]);
});

for (const [behaviour, script, isClean] of [
  [
    "kills its server and dies of the signal, like runuser",
    "trap 'kill -KILL $!; wait; trap - TERM; kill $$' TERM",
    false,
  ],
  ["exits with 0 before its server", "trap 'exit 0' TERM", false],
  ["waits for its server but drops its exit code", "trap 'kill $!; wait' TERM", false],
  ["waits for its server and exits with its code", "trap 'kill $!; wait $!; exit $?' TERM", true],
] as const)
  test(`the shutdown is ${isClean ? "clean" : "unconfirmed"} if the start script ${behaviour}`, async () => {
    const { ended } = await shutDown(`${script}; sh -c "$0" & wait`, server("exit 0"));
    assert.equal(await ended, isClean);
  });

test("a leftover process that has no shutdown of its own is stopped, and does not matter", async () => {
  const { ended, output } = await shutDown(`trap 'exit 0' TERM; sh -c 'echo ready; exec sleep 600' & wait`);
  assert.deepEqual([await ended, await output], [true, ""]);
});

test("a process that is started during the shutdown is waited for, and its success is unknown", async () => {
  const { ended, output } = await shutDown(server("(sleep 0.5; echo saved) & exit 0"));
  assert.deepEqual([await ended, await output], [false, "saved\n"]);
});

test("a server whose parent exited earlier gets the signal", async () => {
  const { ended, output } = await shutDown('(sh -c "$0" &); exec sleep 600', server("echo saved; exit"));
  assert.deepEqual([await ended, await output], [false, "saved\n"]);
});

test("a helper that ignores the signal and exits after its parent does not matter", async () => {
  const helper = `trap '' TERM; echo ready; while kill -0 $PPID; do sleep 0.05; done`;
  assert.equal(await (await shutDown(`trap 'exit 0' TERM; sh -c "$0" & wait`, helper)).ended, true);
});
