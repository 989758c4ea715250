// Tests the records of rehearsals and restore tests, and how `status` and `check` read them. The backup is a directory, for speed.
import assert from "node:assert/strict";
import { mkdir, readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { parse, stringify } from "yaml";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { missingResultProblems } from "../../../src/storage/proof/schedule-problems.ts";
import { readProofs } from "../../../src/storage/proof/store.ts";
import { until } from "../../support/until.ts";
import { createRehearsalRig, type RehearsalRig } from "../rehearsal/rig.ts";
import { NET } from "../../support/loopback.ts";

let rig: RehearsalRig;
before(async () => {
  rig = await createRehearsalRig();
  process.env["OUTLAST_STATE"] = join(rig.root, "state");
  await mkdir(join(rig.root, "media"));
  await writeFile(join(rig.root, "media", "invoice"), "invoice of Example Ltd");
  await rig.backUp(`file://${rig.root}/media`, "media");
});
after(() => rig[Symbol.asyncDispose]());

const outlast = (...args: string[]) =>
  runCommand(outlastCommand(...args), { cwd: rig.root, timeoutMs: 120_000 });

async function newLocation(name: string) {
  const path = join(rig.root, name);
  await mkdir(path);
  return { path, read: () => readProofs({ kind: "folder", path }, AbortSignal.timeout(60_000)) };
}

async function statusOf(file: string): Promise<unknown[]> {
  const { code, stdout } = await outlast("status", "-f", file, "-o", "json");
  const { status } = JSON.parse(stdout) as { status: { problems: { code: string }[] } };
  return [code, ...status.problems.map((problem) => problem.code)];
}

const rehearsalWith = (records: string, script: string) => ({
  directories: [{ name: "media", from: rig.repository, path: "/srv/media" }],
  environment: { API_TOKEN: "hunter2" },
  checks: [
    {
      name: "the invoice is there",
      command: `cat /srv/media/invoice; echo $API_TOKEN; ${script}`,
      show: true,
    },
  ],
  objectives: { rto: "10m" },
  proof: { records, schedule: { cron: "0 3 1 * *" } },
});

test("every rehearsal leaves a record without data or secrets, and the status follows it", async () => {
  const location = await newLocation("rehearsal-records");
  const passing = rehearsalWith(location.path, "true");
  const file = await rig.writeRehearsal(passing);
  assert.deepEqual(await statusOf(file), [5, "SCHEDULE_NOT_INSTALLED"]);
  assert.equal((await rig.rehearse(rehearsalWith(location.path, "false"))).code, 1);
  assert.deepEqual(await statusOf(file), [1, "PROOF_FAILED"]);
  assert.equal((await rig.rehearse(passing)).code, 0);
  assert.deepEqual(await statusOf(file), [0]);
  await rig.writeRehearsal({ ...passing, objectives: { rto: "5m" } });
  assert.deepEqual(await statusOf(file), [5, "PROOF_OUTDATED"]);
  assert.equal((await rig.rehearse({ ...passing, paths: ["/no/such/directory"] })).code, 2);
  assert.deepEqual(await statusOf(file), [5, "PROOF_INCONCLUSIVE"]);

  const proofs = await location.read();
  assert.deepEqual(
    proofs.records.map(({ result }) => [result.outcome, ...result.reasons.map(({ code }) => code)]),
    [["failed", "REHEARSAL_CHECK_FAILED"], ["passed"], ["not-started", "REHEARSAL_INVALID"]],
  );
  assert.deepEqual(proofs.records[0]?.checks[1], { name: "the invoice is there", passed: false });
  assert.equal(proofs.records[1]?.objectives[0]?.met, true);
  assert.doesNotMatch(JSON.stringify(proofs), /Example Ltd|hunter2/);
});

test("a check that reads live files of the host does not pass the rehearsal, unless they are declared replaceable", async () => {
  const location = await newLocation("live-records");
  const uploads = join(rig.root, "application", "uploads");
  await mkdir(uploads, { recursive: true });
  await writeFile(join(uploads, "contract"), "in no backup", { mode: 0o755 });
  const spec = { ...rehearsalWith(location.path, `cat ${uploads}/contract`), paths: ["application"] };
  const { code, status, page } = await rig.rehearse(spec);
  assert.deepEqual([code, ...status.problems.map((each) => each.code)], [5, "LIVE_DATA_EXPOSED"]);
  assert.ok(page.includes(`${uploads} (1 file)`));
  const hidden = await rig.rehearse({ ...spec, emptyDirectories: [uploads] });
  assert.deepEqual(
    [hidden.code, ...hidden.status.problems.map((each) => each.code)],
    [1, "REHEARSAL_CHECK_FAILED"],
  );
  assert.equal((await rig.rehearse({ ...spec, replaceablePaths: [uploads] })).code, 0);
  const limitations = (await location.read()).records.at(-1)?.limitations ?? [];
  assert.ok(limitations[0]?.startsWith(`Not from a backup: ${rig.root}/application, /usr.`));
  assert.ok(
    limitations.some((each) => each.startsWith(`Declared replaceable without a backup: ${uploads}.`)),
  );
  await outlast("report", "--records", location.path, "--from=2025-01-01", "--to=2099-12-31", "--out=audit");
  const audit = await readFile(join(rig.root, "audit", "report.html"), "utf8");
  for (const limitation of limitations) assert.ok(audit.includes(limitation), limitation);
});

test("a run without a schedule that never reaches the location fails, shows on its host, and is delivered later", async () => {
  const [records, file] = [join(rig.root, "unmounted"), join(rig.root, "rehearsal.yaml")];
  const spec = { ...rehearsalWith(records, "true"), proof: { records } };
  const { code, status, stderr } = await rig.rehearse(spec);
  assert.deepEqual([code, status.outcome], [3, "passed"]);
  assert.match(stderr, /RECORD_NOT_STORED/);
  assert.deepEqual(await statusOf(file), [5, "RECORDS_UNREADABLE"]);
  assert.match((await outlast("status", "-f", file)).stdout, /only on this host: rehearsal of shop: passed/);
  const { read } = await newLocation("unmounted");
  assert.deepEqual(await statusOf(file), [5, "RECORD_NOT_STORED"]);
  assert.equal((await rig.rehearse(spec)).code, 0);
  assert.deepEqual(
    (await read()).records.map(({ result }) => result.outcome),
    ["passed", "passed"],
  );
});

test("a failure whose record could not be stored is reported, and the next run delivers it", async () => {
  const { path, read } = await newLocation("flaky-records");
  const file = join(rig.root, "rehearsal.yaml");
  assert.equal((await rig.rehearse(rehearsalWith(path, "true"))).code, 0);
  await rename(path, `${path}.away`);
  assert.equal((await rig.rehearse(rehearsalWith(path, "false"))).code, 3);
  await rename(`${path}.away`, path);
  await rig.writeRehearsal(rehearsalWith(path, "true"));
  assert.deepEqual(await statusOf(file), [1, "PROOF_FAILED", "RECORD_NOT_STORED"]);
  const report = await outlast(
    "report",
    "--records",
    "flaky-records/",
    "--from",
    "2025-01-01",
    "--to",
    "2099-12-31",
  );
  assert.equal(report.code, 5);
  assert.match(report.stdout, /has not been delivered .*: failed/);

  const unsent = async () => (await readdir(join(rig.root, "state", "unsent-proofs"))).length;
  const kept = await unsent();
  assert.equal((await rig.rehearse(rehearsalWith(path, "true"))).code, 0);
  assert.deepEqual(await statusOf(file), [0]);
  assert.deepEqual(
    (await read()).records.map(({ result }) => result.outcome),
    ["passed", "failed", "passed"],
  );
  assert.equal(await unsent(), kept - 2, "the record and its placeholder are gone");
});

test("if the location fails during a run without a schedule, other hosts see that its result is missing", async () => {
  const { path, read } = await newLocation("interrupted-records");
  const gate = join(rig.root, "gate.conf");
  const spec = {
    ...rehearsalWith(path, `until [ -s ${gate} ]; do sleep 0.1; done; grep pass ${gate}`),
    paths: [gate],
    replaceablePaths: [gate],
    proof: { records: path },
  };
  const seenElsewhere = async (afterMs: number) =>
    missingResultProblems((await read()).records, Date.now() + afterMs).map(({ code }) => code);
  await writeFile(gate, "pass");
  assert.equal((await rig.rehearse(spec)).code, 0);
  await writeFile(gate, "");
  const running = rig.rehearse(spec);
  await until("the start is recorded", 60_000, async () => (await read()).records.length === 2);
  assert.deepEqual(await seenElsewhere(0), []);
  await rename(path, `${path}.away`);
  await writeFile(gate, "fail");
  assert.equal((await running).code, 3);
  await rename(`${path}.away`, path);
  assert.deepEqual(await seenElsewhere(3_600_000), ["PROOF_MISSING"]);
  assert.deepEqual(await statusOf(join(rig.root, "rehearsal.yaml")), [
    1,
    "PROOF_FAILED",
    "RECORD_NOT_STORED",
  ]);

  await writeFile(gate, "pass");
  assert.equal((await rig.rehearse(spec)).code, 0);
  assert.deepEqual(await seenElsewhere(3_600_000), []);
  assert.deepEqual(
    (await read()).records.map(({ result }) => result.outcome),
    ["passed", "failed", "passed"],
  );
});

test("the exporter serves a failed rehearsal as a problem", async () => {
  await rig.rehearse(rehearsalWith((await newLocation("exported-records")).path, "false"));
  const address = `127.${NET}.0.1:7440`;
  await using _exporter = await startProcess(
    outlastCommand("status", "-f", "rehearsal.yaml", "--listen", address),
    { cwd: rig.root, stdio: ["ignore", "ignore", "ignore"] },
  );
  const scrape = () =>
    fetch(`http://${address}/metrics`).then(
      (response) => response.text(),
      () => "",
    );
  await until("the exporter answers", 60_000, async () => (await scrape()) !== "");
  const metrics = await scrape();
  assert.match(
    metrics,
    /^outlast_problem\{subject="proof",code="PROOF_FAILED",severity="failing",place="rehearsal of shop"\} 1$/m,
  );
  assert.match(
    metrics,
    /^outlast_proof_passed\{type="rehearsal",test="shop",environment="isolated",data="user"\} 0$/m,
  );
});

test("the scheduler records its restore tests, and a manual restore neither counts as one nor postpones it", async () => {
  const location = await newLocation("plan-records");
  const plan = parse(await readFile("examples/etcd.yaml", "utf8")) as { metadata: object; spec: object };
  const backup = {
    source: `file://${rig.root}/media`,
    repository: rig.repository,
    passwordFile: rig.passwordFile,
    restoreTest: { every: "7d" },
  };
  const writePlan = (changes: object) =>
    writeFile(
      join(rig.root, "plan.yaml"),
      stringify({
        ...plan,
        metadata: { name: "media" },
        spec: { ...plan.spec, backup: { ...backup, ...changes }, proof: { records: location.path } },
      }),
    );
  async function findings(): Promise<string[]> {
    const check = JSON.parse((await outlast("check", "-f", "plan.yaml", "-o", "json")).stdout) as {
      findings: { rule: string }[];
    };
    return check.findings.map(({ rule }) => rule).filter((rule) => rule.startsWith("proof-"));
  }
  const run = ["backup", "run", "-f", "plan.yaml", "--work-dir", join(rig.root, "spool")];
  async function runUntil(
    what: string,
    isDone: (proofs: Awaited<ReturnType<typeof location.read>>) => boolean,
  ) {
    await using _scheduler = await startProcess(outlastCommand(...run), {
      cwd: rig.root,
      stdio: ["ignore", "ignore", "inherit"],
    });
    await until(what, 120_000, async () => isDone(await location.read()));
  }
  await writePlan({});
  assert.equal((await outlast("restore", "-f", "plan.yaml", "--to", "restored")).code, 0);
  assert.deepEqual((await location.read()).records, []);
  assert.deepEqual(await findings(), ["proof-unknown"]);

  await rename(rig.repository, `${rig.repository}.away`);
  for (let start = 0; start < 2; start += 1) assert.notEqual((await outlast(...run)).code, 0);
  await rename(`${rig.repository}.away`, rig.repository);
  await runUntil("a restore test is recorded", ({ records }) => records.length > 1);
  const { records } = await location.read();
  assert.deepEqual(
    records.map(({ type, result }) => `${type} ${result.outcome}`),
    ["restore-test not-started", "restore-test passed"],
  );
  assert.deepEqual(await findings(), []);

  await writePlan({ source: `file://${rig.root}/other` });
  assert.deepEqual(await findings(), ["proof-outdated"]);
  await writePlan({ restoreTest: undefined });
  await runUntil("the schedule has ended", ({ schedules }) => schedules.at(-1)?.schedule === null);
});
