import assert from "node:assert/strict";
import { test } from "node:test";
import { startProcess } from "../../../platform/runtime/process.ts";
import { newToken } from "../../../platform/runtime/random.ts";
import { killWireGuardGoIfHung } from "./wireguard-go.ts";

/** Has the daemon's arguments, and waits for input that never comes. */
const startDaemon = (name: string) =>
  startProcess(["sh", "-c", "read line", "--foreground", name], { stdio: "pipe" });
const NO_WAIT = { sleep: async () => undefined };

test("a daemon that does not answer is killed, but no other, and none that has answered", {
  timeout: 30_000,
}, async () => {
  const name = newToken();
  await using hung = await startDaemon(name);
  await using _other = await startDaemon(`${name}2`);
  let kills = 0;
  const onKill = () => void (kills += 1);
  await assert.rejects(
    killWireGuardGoIfHung(name, Promise.reject(new Error("refused")), onKill, NO_WAIT),
    /refused/,
  );
  assert.equal(await killWireGuardGoIfHung(name, Promise.resolve("answer"), onKill, NO_WAIT), "answer");
  assert.equal(kills, 0);
  const { signal } = await killWireGuardGoIfHung(name, hung.exited, onKill, NO_WAIT);
  assert.deepEqual([signal, kills], ["SIGKILL", 1]);
});
