// Tests the records that `outlast drill run` leaves, with a real lab.
import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { readProofs, writeProof } from "../../../../src/storage/proof/store.ts";
import { exampleDrill } from "../../../support/example-proofs.ts";

test("a drill that does not pass and one that cannot begin are recorded, and the lab's failover is not", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-drill-proof-"));
  const path = join(directory.path, "records");
  await mkdir(path);
  const plan = parse(await readFile("examples/postgresql-synchronous.yaml", "utf8")) as { spec: object };
  // The lease alone takes 850 ms to expire.
  const spec = {
    ...plan.spec,
    objectives: [{ survive: "site", rto: "860ms", rpo: "0s" }],
    proof: { records: path },
  };
  await writeFile(join(directory.path, "plan.yaml"), stringify({ ...plan, spec }));
  const outlast = (line: string) =>
    runCommand(outlastCommand(...line.split(" "), "-f", "plan.yaml"), {
      cwd: directory.path,
      timeoutMs: 300_000,
    });

  // The fault lasts until after the agents' next poll of their history.
  const drill = await outlast("drill run lose-site --rate 10 --before 1 --hold 20 --after 6");
  // On a busy machine, the drill is inconclusive.
  assert.ok(drill.code === 1 || drill.code === 5, drill.stdout + drill.stderr);
  assert.equal((await outlast("drill run lose-site --site nowhere")).code, 2);
  assert.equal((await outlast("drill run isolate-site --on servers")).code, 4);

  const { records } = await readProofs({ kind: "folder", path }, AbortSignal.timeout(60_000));
  assert.deepEqual(
    records.map(({ type, scope, result }) => [
      type,
      scope.subject,
      scope.environment,
      scope.data,
      result.outcome,
    ]),
    [
      ["drill", "lose-site", "lab", "sample", drill.code === 1 ? "failed" : "inconclusive"],
      ["drill", "isolate-site", "production", "sample", "not-started"],
    ],
  );
  const [record] = records;
  assert.deepEqual(
    record?.versions.engines.map(({ engine }) => engine),
    ["postgresql"],
  );
  assert.ok(record?.objectives.some(({ limit, met }) => limit === 860 && met !== true));
  assert.match(
    (await outlast("check --strict")).stdout,
    /drill lose-site of \S+ (?:it failed|the attempt) at/,
  );
});

test("a drill that passes is recorded with its conditions, and the retest that the check prints clears a failure", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-drill-proof-"));
  const location = { kind: "folder", path: join(directory.path, "records") } as const;
  await mkdir(location.path);
  const plan = parse(await readFile("examples/postgresql-synchronous.yaml", "utf8")) as { spec: object };
  const spec = {
    ...plan.spec,
    objectives: [{ survive: "site", rto: "30s", rpo: "0s" }],
    proof: { records: location.path },
  };
  await writeFile(
    join(directory.path, "plan.yaml"),
    stringify({ ...plan, metadata: { name: "shop" }, spec }),
  );
  const outlast = (line: string) =>
    runCommand(outlastCommand(...line.split(" ")), { cwd: directory.path, timeoutMs: 300_000 });
  const signal = AbortSignal.timeout(400_000);
  const failure = exampleDrill("2025-01-01", "failed", { ratePerSecond: 10, holdSeconds: 12 });
  const objectives = failure.objectives.map((each) => ({ ...each, limit: 30_000, measured: 40_000 }));
  await writeProof(location, { ...failure, objectives }, signal);

  const { stdout } = await outlast("check -f plan.yaml");
  const [, retest = assert.fail(stdout)] =
    /'outlast (drill run lose-site -f PLAN --site .*?)'/.exec(stdout) ?? [];
  const drill = await outlast(retest.replace("PLAN", "plan.yaml"));
  assert.equal(drill.code, 0, drill.stdout + drill.stderr);
  const record = (await readProofs(location, signal)).records.at(-1) ?? assert.fail();
  assert.deepEqual(
    [record.scope, record.result.outcome, record.result.lostWrites],
    [failure.scope, "passed", 0],
  );
  assert.deepEqual({ ...record.conditions, sites: [] }, { ...failure.conditions, sites: [] });
  assert.ok((record.result.rtoMs ?? 0) > 0 && record.objectives.every(({ met }) => met === true));
  assert.doesNotMatch((await outlast("check -f plan.yaml -o json")).stdout, /"proof-/);
});

test("the drill of a recipe is recorded, and an operator can clear a failure with it", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-drill-proof-"));
  const location = { kind: "folder", path: join(directory.path, "records") } as const;
  await mkdir(location.path);
  const plan = parse(await readFile("examples/recipes/valkey-sentinel.yaml", "utf8")) as { spec: object };
  const proof = { records: location.path, schedule: { cron: "0 3 1 1 *" } };
  const writePlan = (rto: string) =>
    writeFile(
      join(directory.path, "plan.yaml"),
      stringify({
        ...plan,
        metadata: { name: "shop" },
        spec: { ...plan.spec, objectives: [{ survive: "site", rto, rpo: "10s" }], proof },
      }),
    );
  const outlast = (line: string) =>
    runCommand(outlastCommand(...line.split(" "), "-f", "plan.yaml"), {
      cwd: directory.path,
      timeoutMs: 400_000,
    });
  const signal = AbortSignal.timeout(500_000);
  await writePlan("60s");
  await writeProof(location, exampleDrill("2025-01-01", "failed", { recipe: { process: null } }), signal);
  const failed = await outlast("status");
  assert.equal(failed.code, 1, failed.stderr);
  assert.match(failed.stdout, /--clients /);
  assert.match((await outlast("check --strict")).stdout, /\[proof-failed\]/);
  assert.match((await outlast("install --schedule --dry-run")).stdout, /outlast-drill-shop\.timer/);

  const drill = await outlast("drill run lose-site --rate 5 --before 2 --clear-failures");
  assert.equal(drill.code, 0, drill.stdout + drill.stderr);
  const record = (await readProofs(location, signal)).records.at(-1) ?? assert.fail();
  assert.deepEqual(
    [record.scope.data, record.result.outcome, record.versions.engines[0]?.engine],
    ["sample", "passed", "valkey-sentinel"],
  );
  assert.equal((await outlast("status")).code, 0);
  await writePlan("50s");
  assert.match((await outlast("status")).stdout, /PROOF_OUTDATED/);
});
