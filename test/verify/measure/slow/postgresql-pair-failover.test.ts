// Measures a manual failover between two servers: the primary fails, an operator promotes the standby, and Outlast
// reports downtime and data loss.
import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { whyImprecise } from "../../../../src/verify/evidence/run-figures.ts";
import { until } from "../../../support/until.ts";
import { acknowledgedIds, measureWhile, type RunningExercise } from "../exercise.ts";
import { startIndependentClient } from "../independent-client.ts";
import { PAIR_PORT, type PostgresqlPair, startPostgresqlPair } from "../postgresql-pair.ts";

const RATE = ["--rate", "25"];

/** Returns each server's journal of the current run. */
async function journals(pair: PostgresqlPair): Promise<{ readonly old: string[]; readonly now: string[] }> {
  const ids = async (machine: number) => {
    const find = "SELECT nspname AS id FROM pg_namespace WHERE nspname LIKE 'outlast%'";
    const [schema] = await pair.sql(machine, find, "shop");
    const rows = await pair.sql(machine, `SELECT id FROM ${String(schema?.["id"])}.journal`, "shop");
    return rows.map(({ id }) => id as string);
  };
  return { old: await ids(1), now: await ids(2) };
}

/** Partitions the primary from its standby, and one second later from its clients too. */
async function loseThePrimary(pair: PostgresqlPair, { mark }: RunningExercise): Promise<void> {
  await mark("fault");
  await pair.machines.cut(1, "peers");
  await clock.sleep(1_000);
  await pair.machines.cut(1);
  await clock.sleep(2_000);
  await pair.promote(2);
}

test("asynchronous: exactly the acknowledged writes that only the old primary has are reported as lost", async () => {
  await using pair = await startPostgresqlPair(false);
  const hosts = [1, 2].map(pair.host);
  await pair.sql(1, "CREATE TABLE beside (at timestamptz); GRANT INSERT ON beside TO app", "shop");
  using independent = startIndependentClient(hosts, PAIR_PORT, "INSERT INTO beside VALUES (now())");
  let after = { old: [] as string[], now: [] as string[] };
  let markedMs = 0;
  const { result, history, lost, code } = await measureWhile([pair.url(), ...RATE], {}, async (watched) => {
    await clock.sleep(2_000);
    await loseThePrimary(pair, {
      mark: async (kind) => {
        await watched.mark(kind);
        markedMs = performance.now();
      },
    });
    const promotedMs = performance.now();
    const isServed = async () => (independent.isServedAgain(promotedMs) ? true : null);
    await until("another client is served again", 60_000, isServed, 500);
    await clock.sleep(3_000); // gives the measurement's clients time to recover too
    after = await journals(pair);
  });
  const acknowledged = acknowledgedIds(history);
  const now = new Set(after.now);
  const expected = after.old.filter((id) => acknowledged.has(id) && !now.has(id));
  assert.ok(expected.length > 5, `${expected.length} writes were lost`);
  assert.deepEqual(lost.toSorted(), expected.toSorted());
  assert.equal(result.status.lostAcknowledgedWrites, expected.length);
  // Exit code 5 (inconclusive) comes from a busy machine. Exit code 1 would be a missed objective.
  assert.ok(code === 0 || code === 5, `exit ${code}: ${result.status.reasons.join("; ")}`);
  if (whyImprecise(result.status) !== null) return; // the times cannot then be compared
  // Each client counts from when it learned of the fault. Those times differ by a process start-up, so compare the end
  // times.
  const marked = result.status.marks.find(({ mark }) => mark === "fault")?.atMs ?? 0;
  const measured = result.status.recoveryTimeMs.worst;
  const own = await independent.recovery(markedMs);
  assert.ok(measured !== null && own !== null, `measured ${measured}, the other client ${own}`);
  const originMs = Number(BigInt(String(history.header.meta?.["monotonicOriginNs"]))) / 1e6;
  const ownEnd = Number(clock.nowNs()) / 1e6 - performance.now() + markedMs + own - originMs;
  const late = result.status.environment?.generatorLatenessMs?.p999 ?? 0;
  const toleranceMs = 100 + late;
  // Requests are scheduled at random, so the outage ended between Outlast's last failure and its next request.
  const endMs = marked + measured;
  const nextMs = Math.min(
    ...history.operations
      .flatMap(({ profile, scheduled }) => (profile === "new-connection" ? [(scheduled ?? 0) / 1e6] : []))
      .filter((atMs) => atMs > endMs),
  );
  assert.ok(
    endMs - toleranceMs <= ownEnd && ownEnd <= nextMs + toleranceMs,
    `the outage ended between ${endMs} and ${nextMs} ms, but at ${ownEnd} ms for the other client; lateness ${late}`,
  );
});
