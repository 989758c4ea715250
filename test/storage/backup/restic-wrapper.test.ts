// The restic on PATH may be a script that runs the binary as its child.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import {
  type IdlePeriod,
  withResticWatchdog,
} from "../../../src/storage/backup/repository/restic-watchdog.ts";

/** Like restic with a stuck SFTP session, it has several threads and ignores SIGINT. */
const restic = (work: string) =>
  `'${process.execPath}' -e 'process.on("SIGINT", () => {}); setTimeout(() => process.exit(), 30000); ${work}'; exit $?`;

function runWrapped(script: string) {
  const fail = (message: string) => new Error(message);
  const onIdle = (_: AbortSignal, { waitsFor }: IdlePeriod) =>
    waitsFor === "unmeasured" ? Promise.resolve() : Promise.reject(fail("idle"));
  const options = { limitMs: 1_000, fail, onIdle };
  return withResticWatchdog(options, AbortSignal.timeout(60_000), (signal, onSpawn) =>
    runCommand(["sh", "-c", script], { signal, onSpawn, graceMs: 100 }),
  );
}

test("the watchdog does not take a waiting wrapper script for an idle restic", async () => {
  const work = 'setInterval(() => console.log("x".repeat(9999)), 20); setTimeout(() => process.exit(), 3000)';
  assert.equal((await runWrapped(restic(work))).code, 0);
});

test("an idle restic is stopped, although it is the child of a wrapper script", { timeout: 25_000 }, () =>
  assert.rejects(runWrapped(restic("")), /idle/),
);
