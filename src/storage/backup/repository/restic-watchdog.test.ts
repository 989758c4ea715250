import assert from "node:assert/strict";
import { test } from "node:test";
import { isIdleTooLong } from "./restic-calls.ts";
import { classifyWait, retryLimiter } from "./restic-watchdog.ts";

const retry = (pack: string, delay: string) =>
  `Save(<data/${pack}>) returned error, retrying after ${delay}: Storage full`;

test("retries count for each request until it succeeds", () => {
  const limiter = retryLimiter(120_000);
  for (const line of [
    retry("a", "552.3ms"),
    retry("a", "1m2.5s"),
    retry("b", "1m2.5s"),
    "Save(<data/b>) operation successful after 1 retries",
    retry("b", "59s"),
  ])
    assert.equal(limiter(line), null, line);
  assert.equal(limiter(retry("a", "57s")), "Save(<data/a>): Storage full");
});

test("every wait of a transfer has a limit, whatever /proc hides", () => {
  const limitMs = 300_000;
  function minutes(wchan: string, isPeerAwaited?: boolean, state = "S", bytes: number | null = 1): number {
    const waitsFor = classifyWait({ bytes, cpuMs: 0, threads: [{ state, wchan }] }, isPeerAwaited);
    let idleMs = limitMs;
    while (!isIdleTooLong({ waitsFor, idleMs }, { limitMs, isTransfer: true, isRemote: true }))
      idleMs += limitMs;
    return idleMs / 60_000;
  }
  assert.deepEqual(
    [minutes("futex_wait"), minutes("0", false), minutes("", false)],
    [5, 5, 5],
    "the connection",
  );
  assert.equal(minutes("0"), 20, "the connection or a local process");
  const local = [
    minutes("pipe_write"),
    minutes("0", true),
    minutes("0", false, "D"),
    minutes("0", false, "S", null),
  ];
  assert.deepEqual(local, [1_440, 1_440, 1_440, 1_440]);
});
