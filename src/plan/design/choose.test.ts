import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { parse } from "yaml";
import { passesCheck } from "../analysis/analyse.ts";
import { parsePlan } from "../parse.ts";
import { withBackups } from "./commented-plan.ts";
import { choosePlan } from "./choose.ts";
import { type InitReport, noPlanError, planText, reportLines } from "./describe-choice.ts";
import { pairsOf } from "./distances.ts";
import { collectRequirements, INIT_ENGINES, type RequirementOptions } from "./requirements.ts";
import { VARIANT_IDS, type VariantId, variantOf } from "./variants.ts";
import { analyseText } from "../../../test/plan/analysis/plans.ts";

const OPTIONS: RequirementOptions = {
  name: "shop",
  survive: "site",
  decisionTime: "10m",
  sites: "paris,frankfurt,london",
  distance: ["10ms"],
  engine: "postgresql",
  rto: "30s",
  rpo: "0",
};

async function init(options: Partial<RequirementOptions>, wanted?: VariantId): Promise<InitReport> {
  const silent = { prompt: async (question: string) => assert.fail(question), print: () => undefined };
  const requirements = await collectRequirements({ ...OPTIONS, ...options }, null, silent);
  return { ...(await choosePlan(requirements, wanted)), requirements, survey: null, file: "plan.yaml" };
}

const reasonOf = ({ variants }: InitReport, id: VariantId): string =>
  variants.find((each) => each.id === id)?.reasons.join("; ") ?? "";

/** Includes names that YAML would read as other types. */
const NAMES = ["paris", "no", "null", "true", "e1", "x-1", "y", "on", "london"];

const anyOptions = fc
  .record({
    names: fc.shuffledSubarray(NAMES, { minLength: 2, maxLength: 6 }),
    regions: fc.option(fc.array(fc.constantFrom("a", "b", "c", "d"), { minLength: 6, maxLength: 6 }), {
      freq: 2,
    }),
    witness: fc.option(fc.nat(2), { freq: 2 }),
    roundTrips: fc.array(fc.constantFrom("0.3ms", "2ms", "10ms", "35ms", "900km", "140ms", "500ms"), {
      minLength: 15,
      maxLength: 15,
    }),
    name: fc.constantFrom(...NAMES),
    engine: fc.constantFrom(...INIT_ENGINES),
    survive: fc.constantFrom("site", "site", "region" as const),
    rto: fc.constantFrom("2s", "5s", "12s", "30s", "2m", "15m", "4h", "30d"),
    allowUnprotectedWrites: fc.boolean(),
    rpo: fc.constantFrom("0", "1s", "3s", "11s", "1m", "1h", "7d"),
    amounts: fc.record(
      { dataSize: fc.constantFrom("1MB", "20GiB", "3TB"), changeRate: fc.constantFrom("1kB/s", "80MiB/s") },
      { requiredKeys: [] },
    ),
  })
  .map(
    ({ names, regions, witness, roundTrips, amounts, ...rest }): Partial<RequirementOptions> => ({
      ...rest,
      ...amounts,
      sites: names.map((name, index) => `${name}:${regions?.[index] ?? name}`).join(),
      distance: pairsOf(names).map((pair, index) => `${pair.join()}=${roundTrips[index]}`),
      ...(witness === null || names.length < 3 ? {} : { witness: names[witness] ?? "" }),
    }),
  );

test("every plan that is written passes a strict check, and states what was asked for", async () => {
  const written = new Set<VariantId>();
  await fc.assert(
    fc.asyncProperty(anyOptions, async (options) => {
      const first = await init(options);
      // A variant that is seldom preferred is reached with --strategy.
      const rare = first.variants.find(({ id, verdict }) => verdict === "meets" && !written.has(id));
      const report = rare === undefined ? first : await init(options, rare.id);
      const { chosen, variants, requirements } = report;
      assert.equal(
        chosen === null,
        variants.every(({ verdict }) => verdict !== "meets"),
      );
      for (const { verdict, reasons } of variants) assert.equal(reasons.length === 0, verdict === "meets");
      assert.doesNotMatch(reportLines(report).join("\n"), /undefined|NaN|Infinity/);
      if (chosen === null) return;
      written.add(chosen.id);
      const analysis = await analyseText(planText(chosen, report));
      assert.ok(passesCheck(analysis, true), JSON.stringify(analysis.findings));
      assert.ok(analysis.plan !== null);
      const { plan, explanation } = analysis;
      assert.deepEqual(plan, withBackups(chosen.plan));
      assert.ok(plan.strategy.whenReplicaLost !== "continue" || options.allowUnprotectedWrites);
      assert.deepEqual([variantOf(plan), plan.workload.engine], [chosen.id, requirements.engine]);
      assert.deepEqual(plan.objectives.at(-1), requirements.objective);
      const allowedMs = requirements.objective.recoveryTimeMs;
      assert.ok((explanation.estimate.rto.dns.worstMs ?? Number.POSITIVE_INFINITY) <= allowedMs);
      const witness = plan.sites.find(({ name }) => name === options.witness);
      assert.ok(witness === undefined || witness.witness === true);
    }),
    { numRuns: 100 },
  );
  assert.ok(written.size >= VARIANT_IDS.length - 1, [...written].join());
});

test("the simplest strategy that meets the objectives is chosen", async () => {
  const cases: readonly (readonly [Partial<RequirementOptions>, VariantId])[] = [
    [{}, "transaction-synchronous"],
    [{ rpo: "10s" }, "transaction-asynchronous"],
    [{ rto: "4h", rpo: "1h", dataSize: "100GiB" }, "backup-restore"],
    [{ rto: "4h", rpo: "1h", dataSize: "100TiB" }, "transaction-asynchronous"],
    [{ rto: "4h", rpo: "1h" }, "transaction-asynchronous"],
    [{ sites: "a,b", rto: "15m", allowUnprotectedWrites: true }, "transaction-synchronous"],
    [{ sites: "a:x,b:x,c:y,d:z,e:z", survive: "region" }, "transaction-synchronous"],
    [{ engine: "etcd" }, "distributed-strong"],
    [{ engine: "cassandra" }, "distributed-strong"],
    // Eventual consistency would usually meet this RPO, but nothing bounds its lag.
    [{ engine: "cassandra", rpo: "5s" }, "distributed-strong"],
  ];
  for (const [options, id] of cases)
    assert.equal((await init(options)).chosen?.id, id, JSON.stringify(options));
});

test("writes continue without a standby only on request", async () => {
  const refused = await init({ witness: "london" });
  assert.equal(refused.chosen, null);
  for (const id of ["transaction-synchronous", "volume-synchronous"] as const)
    assert.match(reasonOf(refused, id), /--allow-unprotected-writes/);
  const { chosen } = await init({ witness: "london", allowUnprotectedWrites: true });
  assert.equal(chosen?.plan.strategy.whenReplicaLost, "continue");
});

test("a plan has user databases and TLS wherever they are supported", async () => {
  const backups = { rto: "4h", rpo: "1h", dataSize: "1GB" };
  for (const options of [{}, { engine: "mariadb" }, { rpo: "10s" }, backups]) {
    const report = await init(options);
    const text = planText(report.chosen ?? assert.fail("no plan"), report);
    assert.match(text, /^ {4}databases: yours .*^ {2}certificates: required /ms, JSON.stringify(options));
  }
  const eventual = await init({ engine: "cassandra", rpo: "1m" }, "distributed-eventual");
  assert.match(reportLines(eventual).join("\n"), /only the sample ledger.*do not support TLS/s);
});

test("no strategy is said to meet an RPO unless its lag is bounded", async () => {
  for (const engine of ["postgresql", "mariadb", "cassandra"] as const) {
    const { variants } = await init({ engine, rpo: "15m" });
    const unbounded = variants.filter(({ estimate }) => estimate?.worstRpoMs === null);
    assert.deepEqual(
      unbounded.filter(({ verdict }) => verdict === "meets"),
      [],
    );
  }
  assert.equal((await init({ rpo: "15m" })).chosen?.plan.strategy.whenBehind, "block");
});

test("the tolerance is the default one, and only a distributed plan has to state it", async () => {
  for (const [rto, toleranceMs] of [
    ["10s", 2_000],
    ["30s", 5_000],
    ["1h", 5_000],
  ] as const) {
    const { chosen } = await init({ rto });
    assert.deepEqual([chosen?.toleranceMs, chosen?.plan.strategy.toleranceMs], [toleranceMs, undefined]);
  }
  assert.equal((await init({ engine: "etcd", rto: "20s" })).chosen?.plan.workload.electionTimeoutMs, 4_000);
});

test("each strategy that misses the objectives says why", async () => {
  const report = await init({ sites: "a,b", rto: "30s", rpo: "0" });
  assert.equal(report.chosen, null);
  assert.match(reasonOf(report, "transaction-synchronous"), /10m for an operator.*third site/);
  assert.match(reasonOf(report, "transaction-asynchronous"), /RPO of 0s/);
  assert.match(reasonOf(report, "distributed-strong"), /postgresql has no such mode/);
  assert.equal(noPlanError(report, undefined).exitCode, 1);
  assert.match(
    reasonOf(await init({ sites: "a:x,b:x,c:y", survive: "region" }), "transaction-synchronous"),
    /region/,
  );
});

test("backup and restore uses a cold site and a witness, and every usable strategy holds user databases", async () => {
  const report = await init({
    sites: "a,b,c,d",
    rto: "4h",
    rpo: "1h",
    dataSize: "1GB",
    allowUnprotectedWrites: true,
  });
  assert.deepEqual(
    report.chosen?.plan.sites.map(({ witness }) => witness === true),
    [false, false, true],
  );
  assert.deepEqual(
    report.variants.map(({ userDatabases }) => userDatabases),
    [true, true, true, true, true, null, null],
  );
});

test("a restore of an unknown amount of data is unknown, not a success", async () => {
  const report = await init({ rto: "4h", rpo: "1h" }, "backup-restore");
  assert.equal(report.chosen, null);
  assert.equal(noPlanError(report, "backup-restore").exitCode, 5);
});

test("text from a database stays in the comments", async () => {
  const report = await init({});
  assert.ok(report.chosen !== null);
  const hostile = "x\nkind: Other\r---\u2028\u001b[2J";
  const survey = {
    source: "postgres://db",
    product: hostile,
    series: "15",
    role: "primary",
    dataBytes: null,
    sampledBytesPerSecond: null,
    sampleMs: 1,
    averageBytesPerSecond: null,
    replicas: [{ name: hostile, isSynchronous: null }],
    missing: [hostile],
  } as const;
  const text = planText(report.chosen, { ...report, survey });
  assert.deepEqual(parsePlan(text, "plan.yaml"), { plan: withBackups(report.chosen.plan), findings: [] });
  assert.doesNotMatch(reportLines({ ...report, survey }).join(""), /\p{C}/u);
});

test("a plan means the same in YAML 1.1, which kubectl and Ansible read", async () => {
  const report = await init({ name: "on", sites: "no,off:y,n" });
  const text = planText(report.chosen ?? assert.fail("no plan"), report);
  assert.deepEqual(parse(text, { version: "1.1" }), parse(text));
});

test("a witness that adds no fault tolerance is left out, and does not rule out the engine's replication", async () => {
  for (const engine of ["postgresql", "mariadb"]) {
    const report = await init({ engine, sites: "tokyo,osaka,seoul,taipei", witness: "taipei" });
    assert.equal(report.chosen?.id, "transaction-synchronous");
    assert.deepEqual(
      report.chosen.plan.sites.map(({ name }) => name),
      ["tokyo", "osaka", "seoul"],
    );
  }
});
