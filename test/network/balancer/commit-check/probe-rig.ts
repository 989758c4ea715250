// Runs the commit check against one database, with a password file of its own.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { CommitFailureCode } from "../../../../src/core/routing/commit-failure.ts";
import type { CommitAcknowledgement } from "../../../../src/engines/contracts/commit-check.ts";
import { openDatabaseProbe } from "../../../../src/network/balancer/health/commit/database-probe.ts";
import type { DatabaseFailure } from "../../../../src/network/balancer/health/commit/explain-failure.ts";
import { type Clock, systemClock } from "../../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { eventually } from "../../../support/until.ts";

export const RECORD = "shop/london/paris";
export const WRONG_PASSWORD = "not the password";
/** For a probe whose write is expected to hang. */
export const IMPATIENT = { timeoutMs: 1_000 };

export async function startProbe(
  url: string,
  password: string | null,
  { timeoutMs = 30_000, clock = systemClock }: { timeoutMs?: number; clock?: Clock } = {},
) {
  const stack = new AsyncDisposableStack();
  const directory = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-commit-")), removeTree);
  const file = join(directory, "password");
  const setPassword = (text: string) => writeFile(file, `${text}\n`);
  if (password !== null) await setPassword(password);
  const passwordFile = password === null ? null : file;
  const options = { site: "paris", url, passwordFile, record: RECORD, timeoutMs, clock };
  const probe = stack.use(await openDatabaseProbe(options));
  async function run(): Promise<DatabaseFailure | null> {
    const result = await probe.run(AbortSignal.timeout(timeoutMs));
    const failure = "code" in result ? result : null;
    for (const secret of [password, WRONG_PASSWORD])
      if (secret !== null) assert.ok(!`${failure?.cause} ${failure?.remedy}`.includes(secret));
    return failure;
  }
  async function failsWith(code: CommitFailureCode, cause = /./): Promise<DatabaseFailure> {
    const failure = await run();
    assert.ok(failure?.code === code && cause.test(failure.cause), JSON.stringify(failure));
    return failure;
  }
  async function passes(times = 1): Promise<true> {
    for (let count = 0; count < times; count += 1) assert.deepEqual(await run(), null);
    return true;
  }
  return {
    setPassword,
    passes,
    acknowledges: async (expected: CommitAcknowledgement) =>
      assert.deepEqual(await probe.run(AbortSignal.timeout(timeoutMs)), expected),
    failsWith,
    eventuallyPasses: () => eventually("the check passes", 120_000, () => passes()),
    eventuallyFailsWith: (code: CommitFailureCode, cause?: RegExp) =>
      eventually(code, 120_000, () => failsWith(code, cause)),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Returns the statements that a remedy tells an administrator to run. */
export const statementsOf = ({ remedy }: DatabaseFailure): string[] =>
  (remedy.split("run: ")[1] ?? "").split(/; ?/).filter((statement) => statement !== "");
