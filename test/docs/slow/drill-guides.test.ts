// Runs the commands of the first-drill tutorial and of the guides to drills and `outlast measure`, in each page's order.
// Only hosts, names and ids are replaced, and durations are shortened.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type TestContext, test } from "node:test";
import type { DrillResult } from "../../../src/core/results/drill-result.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import { openShell, readPage, type Shell, substituted } from "../page-runner.ts";
import { NET } from "../../support/loopback.ts";
import { startRunningOutlast, type RunningOutlast } from "../../verify/measure/running-command.ts";
import {
  MYSQL_PASSWORD as MYSQL_PWD,
  MYSQL_GRANTS,
  startMysqlServer,
} from "../../engines/targets/servers/mysql-server.ts";
import { startOrdersApplication, TOKEN } from "../../engines/targets/servers/orders-application.ts";
import {
  POSTGRESQL_PASSWORD as PGPASSWORD,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { withRelaxedRto } from "../../support/shortest-tolerance.ts";
import { defaultToleranceMs } from "../../../src/core/failover/lease-timings.ts";
import { loadPlan } from "../../../src/plan/load.ts";

const SHORT_DRILL = "--before 1 --hold 5 --after 2";

/** Appends options, and accepts exit code 5 (inconclusive), which a busy machine causes. */
const shortened = (command: string, options: string) => `${command} ${options} || [ $? = 5 ]`;

/** A directory like a clone. Its plans keep their default timings, but have a generous RTO objective. */
async function workDirectory(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "outlast-manual-"));
  t.after(() => removeTree(directory));
  await symlink(resolve("bin"), join(directory, "bin"));
  await mkdir(join(directory, "examples"));
  for (const plan of globSync("examples/*.yaml"))
    await writeFile(
      join(directory, plan),
      withRelaxedRto(await readFile(plan, "utf8"), defaultToleranceMs(await loadPlan(plan))),
    );
  return directory;
}

/** A lab name for this process. The lab is removed even if the test fails before the page's `lab down`. */
function labName(t: TestContext, name: string): string {
  const lab = `${name}-${process.pid}`;
  t.after(() => runCommand(outlastCommand("lab", "down", "--lab", lab)));
  return lab;
}

/** Runs `lab up`, then repeats `status` until it reports healthy, as the pages say. Returns the block's other commands. */
async function startLab(shell: Shell, [up = "", status = "", ...rest]: readonly string[]): Promise<string[]> {
  await shell.type([up]);
  await until("a healthy lab", 60_000, async () => {
    const { output } = await shell.type([`${status} || echo "exit code $?"`]);
    return /^.*, healthy\n/.test(output);
  });
  return rest;
}

async function assertLabIsGone(lab: string): Promise<void> {
  const { stderr } = await runCommand(outlastCommand("lab", "status", "--lab", lab));
  assert.match(stderr, /^outlast: LAB_NOT_FOUND /);
}

/** Returns a function that reads the results added to the evidence directory since its last call. */
function newResultsIn(directory: string): () => Promise<DrillResult[]> {
  const seen = new Set<string>();
  return () => {
    const files = globSync(join(directory, "evidence/*/result.json")).filter((file) => !seen.has(file));
    for (const file of files) seen.add(file);
    return Promise.all(files.map(async (file) => JSON.parse(await readFile(file, "utf8")) as DrillResult));
  };
}

/** Checks that there is one result, that it is complete, and that it lost none of its writes. */
function lossless(results: readonly DrillResult[]): DrillResult {
  const [result] = results;
  assert.ok(result !== undefined && results.length === 1, `${results.length} results`);
  const { phase, acknowledgedWrites, lostAcknowledgedWrites, reasons } = result.status;
  assert.deepEqual([phase, lostAcknowledgedWrites], ["complete", 0], reasons.join("; "));
  assert.ok((acknowledgedWrites ?? 0) > 0);
  return result;
}

async function tutorial(t: TestContext): Promise<void> {
  const page = readPage("docs/tutorials/first-drill.md");
  const directory = await workDirectory(t);
  const lab = labName(t, "tutorial");
  await using shell = openShell(directory, { "--lab tutorial": `--lab ${lab}` });

  page.coveredBy("Run the demo", "test/verify/drills/slow/demo.test.ts", "the demo matches the tutorial");
  await shell.type(page.next("Read the report"));

  const commands = page.next("Drill a PostgreSQL failover");
  const drilled = await shell.type(
    commands.map((line) => (line.includes(" drill run ") ? shortened(line, SHORT_DRILL) : line)),
  );
  assert.match(drilled.results[1]?.stdout ?? "", /^lose-site +yes /m);
  assert.equal(lossless(await newResultsIn(directory)()).spec.site, "paris");

  assert.deepEqual(await startLab(shell, page.next("Explore the lab")), []);
  const { results } = await shell.type(page.next("Explore the lab"));
  assert.match(results[1]?.stdout ?? "", /switchover.*paris.*london/);
  await assertLabIsGone(lab);
  assert.deepEqual(page.remaining(), []);
}

async function drillsGuide(t: TestContext): Promise<void> {
  const page = readPage("docs/how-to/drills.md");
  const directory = await workDirectory(t);
  const newResults = newResultsIn(directory);
  const lab = labName(t, "test");
  await using shell = openShell(directory, { "--runs 3": "--runs 1", "--lab test": `--lab ${lab}` });

  const [list = "", drill = "", ...rest] = page.next("Run a drill in a lab");
  assert.match((await shell.type([list])).output, /^isolate-site +yes /m);
  await shell.type([shortened(drill, SHORT_DRILL), ...rest]);
  const { id } = lossless(await newResults()).metadata;

  const { results } = await shell.type(page.next("Evidence and reports"), { ID: id });
  for (const { stdout } of results) assert.ok(stdout.includes(id), stdout);
  assert.match(results.at(-1)?.stdout ?? "", /report\.html$/m);
  const judged = await shell.type(page.next("Evidence and reports"), { ID: id });
  assert.match(judged.output, /linearizable-register.*\bvalid\b.*journal.*\bvalid\b/s);

  await shell.type(page.next("Run drills in CI").map((line) => shortened(line, SHORT_DRILL)));
  lossless(await newResults());
  assert.match(await readFile(join(directory, "drill.xml"), "utf8"), /<testsuite .*<property name="RTO"/s);

  const [status, log] = (await shell.type(await startLab(shell, page.next("Keep a lab running")))).results;
  assert.match(status?.stdout ?? "", /gateway\/eu-west/);
  assert.notEqual(log?.stdout ?? "", "");
  await assertLabIsGone(lab);

  page.coveredBy(
    "Run drills on Kubernetes clusters",
    "test/verify/kubernetes/slow/cluster-faults.test.ts",
    "survive a failed or deleted cluster",
  );
  page.coveredBy(
    "Run a drill on servers",
    "test/verify/drills/slow/servers-failover.test.ts",
    "isolates the primary's site",
  );
  page.coveredBy(
    "Test every network partition",
    "test/verify/drills/slow/partition-table.test.ts",
    "etcd reads without a quorum",
  );
  assert.deepEqual(page.remaining(), []);
}

async function measureGuide(t: TestContext): Promise<void> {
  const page = readPage("docs/how-to/measure.md");
  const directory = await workDirectory(t);
  const newResults = newResultsIn(directory);
  const host = `127.${NET}.83.1`;
  await using postgresql = await startPostgresqlServer(host);
  const untouched = await postgresql.contents();
  const env = { PGPASSWORD, MYSQL_PWD, SHOP_TOKEN: TOKEN };
  const hosts = {
    "db.example.com": host,
    "pg1,pg2,pg3": host,
    "@pg2": `@${host}`,
    "db1,db2,db3": host,
    "10.0.0.5": host,
  };
  await using shell = openShell(directory, hosts, env);
  await using running = new AsyncDisposableStack();

  /** Starts a measurement that has no set end, and waits until it accepts marks. */
  async function begin(command: string, machine = directory): Promise<RunningOutlast> {
    const evidence = join(machine, "evidence");
    const accepting = () => globSync("**/told.jsonl", { cwd: evidence }).length;
    const before = accepting();
    const [, ...args] = substituted(command, hosts).split(" ");
    const measurement = running.use(await startRunningOutlast(args, { ...env, OUTLAST_EVIDENCE: evidence }));
    const hasExited = () => measurement.child.process.exitCode !== null;
    await until(command, 60_000, () => hasExited() || accepting() > before);
    if (hasExited()) assert.fail((await measurement.ended()).stderr);
    return measurement;
  }
  async function assertSucceeds(measurement: RunningOutlast): Promise<void> {
    const { code, stdout, stderr } = await measurement.ended();
    assert.ok(code === 0 || code === 5, `exit ${code}\n${stdout}${stderr}`);
  }

  const [measure = ""] = page.next("Measure the RTO and RPO of a database");
  const marked = await begin(measure);
  await shell.type(page.next("Mark the fault"));
  await assertSucceeds(marked);
  assert.equal(lossless(await newResults()).status.marks.length, 2);

  // Killing the WAL writer makes PostgreSQL drop every connection and run crash recovery.
  const [writer] = await postgresql.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'");
  const scripts = {
    "stop-primary.sh": `kill -KILL ${Number(writer?.["pid"])}`,
    "start-primary.sh": "touch healed",
  };
  for (const [name, text] of Object.entries(scripts))
    await writeFile(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  const scripted = page.next("Mark the fault").map((line) => shortened(line, "--before 1 --after 2"));
  await shell.type(scripted, { "--hold 2m": "--hold 4s" });
  assert.notDeepEqual(lossless(await newResults()).status.errors ?? [], []);
  assert.ok((await readdir(directory)).includes("healed"));
  assert.match(await readFile(join(directory, "recovery.xml"), "utf8"), /<testsuite .*<property name="RTO"/s);

  const [listen = "", joining = ""] = page.next("Measure from several locations");
  const paris = await begin(listen);
  const [, token = ""] = await paris.waitForOutput(/--token (\w+)$/m);
  const london = await begin(joining.replace(/--token \w+/, `--token ${token}`), join(directory, "london"));
  await london.waitForOutput(/requests are (succeeding|failing)/); // A location without any request is not in the report.
  await shell.type(["outlast measure mark end"]);
  await Promise.all([paris, london].map(assertSucceeds));
  const { byRegion } = lossless(await newResults()).status.recoveryTimeMs;
  assert.deepEqual(Object.keys(byRegion), ["london", "paris"]);

  // Two runs are killed: one is finished, and the other is cleaned up.
  for (const killed of [await begin(measure), await begin(measure)]) {
    killed.child.process.kill("SIGKILL");
    await killed.ended();
  }
  const id = (await newResults())[0]?.metadata.id ?? "";
  const [list = "", finish = "", ...clean] = page.next("Finish or clean up an interrupted run");
  assert.match((await shell.type([list])).output, new RegExp(`${id}.*aborted`));
  assert.match((await shell.type([shortened(finish, "")], { ID: id })).output, /acknowledged writes? lost/);
  assert.notDeepEqual(await postgresql.contents(), untouched);
  await shell.type(clean);
  assert.deepEqual(await postgresql.contents(), untouched);

  // One server stands for the whole cluster here. test/verify/measure/slow/patroni.test.ts and test/verify/measure/slow/galera.test.ts fail over real ones.
  await shell.type(page.next("PostgreSQL").map((line) => shortened(line, "--duration 2s")));
  assert.equal(lossless(await newResults()).status.replicas?.length, 1);

  await using mariadb = await startMysqlServer(host);
  await mariadb.sql(`REVOKE ${MYSQL_GRANTS} FROM app@'%'`, ...page.next("MySQL, MariaDB and Galera"));
  await shell.type(page.next("MySQL, MariaDB and Galera").map((line) => shortened(line, "--duration 2s")));
  lossless(await newResults());

  await using shop = await startOrdersApplication(host);
  await writeFile(join(directory, "shop.yaml"), page.yaml);
  await shell.type(
    page.next("HTTP applications").map((line) => shortened(line, "")),
    { "https://shop.example.com": shop.url(shop.host, shop.port), "--duration 5m": "--duration 2s" },
  );
  lossless(await newResults());
  assert.deepEqual(await shop.contents(), ["of a customer"]);
  assert.deepEqual(page.remaining(), []);
}

// One at a time: while a lab starts on two cores, the clients of a short measurement time out.
test("how-to/measure.md", measureGuide);
test("tutorials/first-drill.md", tutorial);
test("how-to/drills.md", drillsGuide);
