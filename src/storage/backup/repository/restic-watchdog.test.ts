import assert from "node:assert/strict";
import { test } from "node:test";
import { retryLimiter } from "./restic-watchdog.ts";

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
