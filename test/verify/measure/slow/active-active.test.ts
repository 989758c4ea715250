// Measures the divergence of a PostgreSQL pair that Outlast does not run, with the real command and real partitions.
import assert from "node:assert/strict";
import { globSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, test } from "node:test";
import type { DrillResultList } from "../../../../src/core/results/drill-result.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { startSilentForwarder } from "../../../engines/targets/servers/silent-forwarder.ts";
import { until } from "../../../support/until.ts";
import { LOGICAL_PAIR_PASSWORD, type LogicalPair, MACHINES, startLogicalPair } from "../logical-pair.ts";
import { startRunningOutlast } from "../running-command.ts";

const WAIT_MS = 120_000;
/** With this deadline, a busy machine fails no request, so every committed update is acknowledged. */
const LOAD = "--rate 20 --clients pool --deadline 30000 --accounts 20".split(" ");

let pair: LogicalPair;
let evidence: string;
before(async () => {
  pair = await startLogicalPair(76);
});
after(() => pair?.[Symbol.asyncDispose]());
beforeEach(async () => {
  evidence = mkdtempSync(join(tmpdir(), "outlast-active-active-"));
  await pair.waitForReplication();
  for (const machine of MACHINES) await pair.takeAudit(machine);
});
afterEach(async () => {
  rmSync(evidence, { recursive: true, force: true });
  await pair.machines.heal(2);
});

const siteOptions = (romeHost = pair.host(2)) => [
  "--site",
  `paris=${pair.url(pair.host(1))}`,
  "--site",
  `rome=${pair.url(romeHost)}`,
  "--evidence",
  evidence,
];
const outlast = (...args: string[]) => runCommand(outlastCommand(...args), { timeoutMs: WAIT_MS });
const mark = (kind: string) => runCommandOk(outlastCommand("measure", "mark", kind, "--evidence", evidence));
const evidenceFile = (name: string) =>
  globSync(join(evidence, "*", name)).map((path) => readFileSync(path, "utf8"))[0];

async function startMeasurement(options: readonly string[]) {
  const running = await startRunningOutlast(["measure", ...LOAD, ...options, "-o", "json"], {});
  const hasExited = () => running.child.process.exitCode !== null;
  await until("the clients run", WAIT_MS, () => hasExited() || evidenceFile("told.jsonl") !== undefined);
  if (hasExited()) assert.fail((await running.ended()).stderr);
  return running;
}

async function measureWhile(options: readonly string[], exercise: () => Promise<void>) {
  await using running = await startMeasurement(options);
  await exercise();
  await mark("end");
  const { code, stdout, stderr } = await running.ended();
  const [result] = (JSON.parse(stdout || "{}") as Partial<DrillResultList>).items ?? [];
  assert.ok(result?.status.divergence !== undefined, stderr);
  const text = (await outlast("drill", "show", result.metadata.id, "--evidence", evidence)).stdout;
  const { status } = result;
  return { code, status, divergence: result.status.divergence, text, output: `${stdout}${stderr}${text}` };
}

async function updatedAccounts(machine: number, since: string): Promise<Set<unknown>> {
  const rows = await pair.sql(
    machine,
    `SELECT key FROM outlast_measure.registers WHERE key ~ 'account' AND changed_at > '${since}'`,
  );
  return new Set(rows.map(({ key }) => key));
}

/** Partitions the sites, and returns once both have updated the same accounts and the partition is long enough to count. */
async function partition(): Promise<void> {
  await mark("fault");
  await pair.machines.cut(2, "peers");
  const since = new Date().toISOString();
  await until("both sites update the same accounts", WAIT_MS, async () => {
    const [paris, rome] = [await updatedAccounts(1, since), await updatedAccounts(2, since)];
    return [...paris].filter((key) => rome.has(key)).length >= 5;
  });
  await clock.sleep(3_000);
}

async function heal(): Promise<void> {
  await mark("heal");
  await pair.machines.heal(2);
  await pair.waitForReplication();
}

const testRowCounts = () =>
  Promise.all(
    MACHINES.map(
      async (machine) =>
        (
          await pair.sql(
            machine,
            "SELECT FROM outlast_measure.journal UNION ALL SELECT FROM outlast_measure.registers",
          )
        ).length,
    ),
  );

/** Walks back from each account's final value through the servers' own audit trails. What is left was overwritten. */
async function overwrittenByAudit(): Promise<{
  readonly updateCount: number;
  readonly overwritten: string[];
}> {
  const [paris = [], rome = []] = await Promise.all(MACHINES.map(pair.takeAudit));
  const finalValues = (entries: typeof paris) =>
    new Map(entries.filter(({ to }) => to === null).map(({ key, from }) => [key, from]));
  assert.deepEqual(finalValues(paris), finalValues(rome));
  const updates = [...paris, ...rome].filter(({ to }) => to !== null);
  const predecessors = new Map(updates.map(({ key, from, to }) => [`${key}=${to}`, `${key}=${from}`]));
  for (const [key, value] of finalValues(paris))
    for (let at: string | undefined = `${key}=${value}`; at !== undefined; ) {
      const previous = predecessors.get(at);
      predecessors.delete(at);
      at = previous;
    }
  return { updateCount: updates.length, overwritten: [...predecessors.keys()].sort() };
}

test("both sites serve during a partition, and exactly the writes that the servers' audit trails lack are overwritten", async () => {
  const { code, status, divergence, text, output } = await measureWhile(siteOptions(), async () => {
    await partition();
    await heal();
  });
  assert.equal(code, 0, text);
  assert.deepEqual([status.rtoMs, status.errors, status.lostAcknowledgedWrites], [0, [], 0]);
  for (const site of ["paris", "rome"]) assert.ok((divergence.meanwhile?.[site] ?? 0) >= 5, text);
  assert.ok(divergence.differed.length >= 5, text);
  const healAtMs = status.marks.find((each) => each.mark === "heal")?.atMs ?? Number.NaN;
  assert.ok((divergence.apartAtMs ?? Number.NaN) < healAtMs && healAtMs < (divergence.agreedAtMs ?? 0), text);

  const { updateCount, overwritten } = await overwrittenByAudit();
  assert.ok(overwritten.length >= 5);
  assert.deepEqual([divergence.acknowledged, divergence.overwritten], [updateCount, overwritten.length]);
  const listed = [...(evidenceFile("writes.csv") ?? "").matchAll(/^overwritten,([^,]+),/gm)].map(
    ([, id = ""]) => id,
  );
  assert.deepEqual(listed.sort(), overwritten);
  for (const shown of [text, evidenceFile("report.html") ?? ""]) {
    assert.match(shown, /They converged .* after the fault was healed/);
    assert.match(
      shown,
      new RegExp(`${overwritten.length} of [\\d\\s]+ acknowledged purchases were overwritten`),
    );
  }

  assert.deepEqual(await testRowCounts(), [0, 0]);
  const files = globSync(join(evidence, "**")).filter((path) => statSync(path).isFile());
  for (const content of [output, ...files.map((path) => readFileSync(path, "utf8"))])
    assert.ok(!content.includes(LOGICAL_PAIR_PASSWORD));
});

test("overwritten writes miss an RPO objective", async () => {
  const { code, status, divergence, text } = await measureWhile(
    [...siteOptions(), "--objective", "rpo 0"],
    async () => {
      await partition();
      await heal();
    },
  );
  assert.equal(code, 1, text);
  assert.equal(status.lostAcknowledgedUpdates, divergence.overwritten);
});

test("without conflict resolution, the sites swap their values and the exit code is 1", async (t) => {
  await pair.sqlAtBoth("ALTER TABLE outlast_measure.registers DISABLE TRIGGER newest_wins");
  t.after(() => pair.sqlAtBoth("ALTER TABLE outlast_measure.registers ENABLE REPLICA TRIGGER newest_wins"));
  await using running = await startMeasurement([...siteOptions(), "--settle", "20"]);
  await partition();
  await mark("heal");
  await pair.machines.heal(2);
  // New connections do not wait for TCP's retransmission timer.
  await pair.sqlAtBoth(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type ~ 'walsender|logical replication.*worker'",
  );
  await pair.waitForReplication();
  // The load continues, but must not hide the swap by overwriting the accounts.
  const [rowsAtHeal = 0] = await testRowCounts();
  await until("further load", WAIT_MS, async () => ((await testRowCounts())[0] ?? 0) > rowsAtHeal + 200);
  await mark("end");
  const { code, stdout } = await running.ended();
  const { divergence, lostAcknowledgedWrites } =
    (JSON.parse(stdout) as DrillResultList).items[0]?.status ?? {};
  assert.equal(code, 1);
  assert.deepEqual([divergence?.agreedAtMs, lostAcknowledgedWrites], [null, 0]);
  assert.ok((divergence?.different.length ?? 0) >= 5);
  assert.doesNotMatch(evidenceFile("writes.csv") ?? "", /^overwritten/m);
});

test("if the partition outlasts the wait, the sites did not converge, and writes on their way are not lost", async () => {
  const { code, status, text } = await measureWhile([...siteOptions(), "--settle", "10"], async () => {
    await partition();
    await mark("heal");
  });
  assert.equal(code, 1, text);
  assert.match(text, /did not converge/);
  assert.equal(status.lostAcknowledgedWrites, null);
  await pair.machines.heal(2);
  await pair.waitForReplication();
  assert.deepEqual(await testRowCounts(), [0, 0]);
});

test("if a site cannot be read back, convergence and the overwritten writes are unknown", async () => {
  await using door = await startSilentForwarder(pair.host(3), 5432, pair.socketFile(2));
  const { code, status, divergence, text, output } = await measureWhile(
    [...siteOptions(pair.host(3)), "--settle", "10"],
    async () => {
      await partition();
      await heal();
      await door[Symbol.asyncDispose]();
    },
  );
  assert.equal(code, 5, text);
  assert.deepEqual(
    [divergence.unread, divergence.overwritten, divergence.agreedAtMs, status.lostAcknowledgedWrites],
    [["rome"], null, null, null],
  );
  assert.match(text, /Rome could not be read back/);
  assert.match(output, /NOT REMOVED/);
  assert.equal((await outlast("measure", "clean", ...siteOptions())).code, 0);
});

test("a URL that moves to the other site's server is not followed, and the run is inconclusive", async () => {
  await using doors = new AsyncDisposableStack();
  const door = doors.use(await startSilentForwarder(pair.host(3), 5432, pair.socketFile(2)));
  const { code, text } = await measureWhile([...siteOptions(pair.host(3)), "--settle", "10"], async () => {
    await partition();
    await heal();
    await door[Symbol.asyncDispose]();
    doors.use(await startSilentForwarder(pair.host(3), 5432, pair.socketFile(1)));
  });
  assert.equal(code, 5, text);
  assert.match(text, /the URLs of paris and rome led to the same server during the run/);
  assert.equal((await outlast("measure", "clean", ...siteOptions())).code, 0);
});

test("a run without a marked fault is inconclusive", async () => {
  const { code, text } = await measureWhile(siteOptions(), () => Promise.resolve());
  assert.equal(code, 5, text);
  assert.match(text, /both must be marked/);
});

test("a run ends when an account is empty, and is inconclusive if that is before the heal", async () => {
  const options = "--accounts 1 --rate 200 --before 600 --fault true --heal true".split(" ");
  const { code, stdout } = await outlast("measure", ...LOAD, ...siteOptions(), ...options);
  assert.equal(code, 5, stdout);
  assert.match(stdout, /balance ran out before the fault was healed/);
});

test("a table that does not replicate in one direction is refused before the load", async (t) => {
  await pair.sql(2, "ALTER PUBLICATION shop SET TABLE orders, outlast_measure.registers");
  t.after(() => pair.sql(2, "ALTER PUBLICATION shop SET TABLE orders, TABLES IN SCHEMA outlast_measure"));
  const { code, stderr } = await outlast("measure", ...siteOptions(), "--settle", "2");
  assert.equal(code, 3);
  assert.match(stderr, /SITES_NOT_REPLICATING paris did not receive the writes of rome/);
  await pair.waitForReplication();
  assert.deepEqual(await testRowCounts(), [0, 0]);
});

test("a killed run cannot be finished, and `clean` removes its rows only once it is no longer running", async () => {
  await using running = await startMeasurement(siteOptions());
  assert.match((await outlast("measure", "clean", ...siteOptions())).stdout, /still in progress/);
  running.child.process.kill("SIGKILL");
  await running.ended();
  const [id = ""] = globSync("*-measure-*", { cwd: evidence });
  const finished = await outlast("measure", "finish", id, "--evidence", evidence);
  assert.equal(finished.code, 2);
  assert.match(finished.stderr, /SITES_NOT_FINISHED/);
  assert.notDeepEqual(await testRowCounts(), [0, 0]);
  assert.match((await outlast("measure", "clean", ...siteOptions())).stdout, /removed run/);
  await pair.waitForReplication();
  assert.deepEqual(await testRowCounts(), [0, 0]);
});
