// `outlast check --strict` applies the last-drill rules to a plan that names a recipe.
import assert from "node:assert/strict";
import { appendFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { DrillResult } from "../../src/core/results/drill-result.ts";
import { drillLines } from "../../src/plan/analysis/output/text.ts";
import { analyseRecipePlan } from "../../src/plan/recipe/analyse.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { readDrillEvidence } from "../../src/verify/evidence/drill-records.ts";
import { sha256Digest } from "../../src/verify/evidence/write-evidence.ts";
import { GUIDE_PLAN, GUIDE_RECIPE, writeRecipePlan } from "../recipes/guide-recipe.ts";

const PASSED = "test/released/d88d707/evidence/20261225T214804-lose-site-842541138/result.json";
const template = JSON.parse(await readFile(PASSED, "utf8")) as DrillResult;

interface Drill {
  readonly passed?: boolean;
  readonly site?: string;
  readonly hitsLeader?: boolean;
  readonly applicationDigest?: string;
  readonly electionTimeout?: number;
  readonly recipe?: string;
  readonly spec?: Partial<DrillResult["spec"]>;
  readonly status?: Partial<DrillResult["status"]>;
}

/** Stores drills of the guide's plan, oldest first, under the IDs drill-0, drill-1 and so on. */
async function drilled(t: TestContext, ...drills: readonly Drill[]) {
  const recipe = drills[0]?.recipe ?? GUIDE_RECIPE;
  const { directory, file, evidence } = await writeRecipePlan(t, { recipe });
  for (const [index, drill] of drills.entries()) {
    const {
      passed = true,
      site = "paris",
      hitsLeader = true,
      applicationDigest = null,
      electionTimeout = 500,
    } = drill;
    const id = `drill-${index}`;
    const start = new Date(Date.now() - (drills.length - index) * 60_000).toISOString();
    const result: DrillResult = {
      ...template,
      metadata: {
        ...template.metadata,
        id,
        start,
        planName: "my-etcd",
        planDigest: sha256Digest(GUIDE_PLAN),
        series: null,
      },
      spec: {
        ...template.spec,
        ...drill.spec,
        site,
        recipe: {
          name: "my-etcd",
          digest: sha256Digest(recipe),
          applicationDigest,
          preset: "tuned",
          settings: { electionTimeout },
          run: "1",
        },
      },
      status: {
        ...template.status,
        ...drill.status,
        objectiveMet: passed,
        breakdownMs: { ...template.status.breakdownMs, promote: null },
        marks: [{ mark: "fault", name: "lose-site", site, atMs: 1, ...(hitsLeader ? { hitsLeader } : {}) }],
      },
    };
    await mkdir(join(evidence, id), { recursive: true });
    await writeFile(join(evidence, id, "result.json"), JSON.stringify(result));
    await writeFile(join(evidence, id, "plan.yaml"), GUIDE_PLAN);
    await writeFile(join(evidence, id, "recipe.yaml"), recipe);
  }
  const analyse = async (text: string) =>
    analyseRecipePlan(
      text,
      file,
      await readDrillEvidence(evidence, { wall: () => new Date().toISOString() }),
      async () => [],
    );
  const summary = async () => drillLines((await analyse(GUIDE_PLAN)).explanation?.drills ?? null).join("\n");
  async function check(text = GUIDE_PLAN): Promise<string> {
    const { findings } = await analyse(text);
    return findings.map(({ rule, reason }) => `${rule}: ${reason}`).join("\n");
  }
  return { directory, evidence, check, summary };
}

test("a failed drill fails a strict check, and a passing one applies", async (t) => {
  for (const [passed, exitCode, output] of [
    [false, 1, /\[drill-failed\].*failed, because --strict/s],
    [true, 0, /Last passing drill: still applies/],
  ] as const) {
    const { directory, evidence } = await drilled(t, { passed });
    const command = outlastCommand("check", "--strict", "-f", "plan.yaml", "--evidence", evidence);
    const { code, stdout } = await runCommand(command, { cwd: directory });
    assert.match(stdout, output);
    assert.equal(code, exitCode);
  }
});

test("only a fault of the leader shows recovery, or makes up for a failed one", async (t) => {
  const check = async (...drills: Drill[]) => (await drilled(t, ...drills)).check();
  assert.match(await check({ hitsLeader: false }), /^no-drill/);
  assert.match(await check({ passed: false }, { hitsLeader: false }), /drill-failed/);
  assert.match(await check({}, { passed: false }), /^drill-failed/);
  assert.equal(await check({ passed: false }, { site: "london" }), "");
});

test("changed settings, links and objectives count, but their spelling does not", async (t) => {
  const { check } = await drilled(t, {});
  for (const [from, to, finding] of [
    ["preset: tuned", "preset: default", /^plan-changed.*settings\.electionTimeout: 500 → 1000$/],
    ["preset: tuned", "preset: tuned\n    failoverTimeout: 3m", /^plan-changed.*failoverTimeout/],
    ["14ms", "80ms", /^plan-changed.*roundTrip: 14ms → 80ms$/],
    ["rto: 45s", "rto: 5s", /^plan-changed.*rto: 45s → 5s$/],
    ["preset: tuned", "settings: { electionTimeout: 500 } # as tuned", /^$/],
    ["[paris, london]", "[london, paris]", /^$/],
  ] as const)
    assert.match(await check(GUIDE_PLAN.replace(from, to)), finding);
  assert.match(await (await drilled(t, { electionTimeout: 700 })).check(), /^plan-changed.*700 → 500$/);
});

test("a changed recipe or application file counts, but a comment or description does not", async (t) => {
  const { directory, check } = await drilled(t, {});
  await appendFile(join(directory, "my-etcd.yaml"), "\n# a comment\ndescription: Other words.\n");
  assert.equal(await check(), "");
  await appendFile(join(directory, "my-etcd.yaml"), "startTimeout: 77s\n");
  assert.match(await check(), /^plan-changed.*the recipe was changed$/);
  const other = await drilled(t, { applicationDigest: sha256Digest("other") });
  assert.match(await other.check(), /^plan-changed.*application file was changed$/);
});

test("an edited or missing recipe in the evidence is damage", async (t) => {
  const { evidence, check } = await drilled(t, { passed: false });
  await appendFile(join(evidence, "drill-0", "recipe.yaml"), "# edited\n");
  assert.match(await check(), /evidence-damaged.*recipe\.yaml does not match its digest/);
  await rm(join(evidence, "drill-0", "recipe.yaml"));
  assert.match(await check(), /evidence-damaged.*recipe\.yaml is missing/);
});

test("a drill without objectives, or whose clients recovered only at the heal, has not passed", async (t) => {
  const untilHealed = { recoveryTimeMs: { ...template.status.recoveryTimeMs, onlyOnceHealed: true } };
  for (const status of [{ objectives: [] }, untilHealed]) {
    assert.equal(await (await drilled(t, { status })).summary(), "Last passing drill: none");
    assert.match(await (await drilled(t, { passed: false }, { status })).check(), /drill-failed/);
  }
});

test("lost writes are mentioned, whether or not the objective allows them", async (t) => {
  const status = { lostAcknowledgedWrites: 206 };
  assert.match(await (await drilled(t, { status })).summary(), /, 206 acknowledged writes lost/);
  assert.match(await (await drilled(t, { status, passed: false })).check(), /, 206 acknowledged writes lost/);
});

test("if the recipe names no leader, every site needs a passing drill", async (t) => {
  const recipe = GUIDE_RECIPE.replace(/^leader:\n(?: .*\n)+/m, "");
  const at = (...sites: string[]) =>
    drilled(t, ...sites.map((site) => ({ recipe, site, hitsLeader: false })));
  const one = await at("paris");
  assert.match(await one.summary(), /^Last passing drill: does not cover frankfurt, london$/m);
  assert.match(await one.check(), /^no-drill: .* frankfurt or london failed/);
  assert.match(await (await at("paris", "frankfurt", "london")).summary(), /still applies/);
});

test("a pass with another process does not make up for a failure", async (t) => {
  const killed = (process: string) => ({ hitsLeader: false, spec: { scenario: "kill-member", process } });
  const check = async (later: string) =>
    (await drilled(t, { ...killed("sentinel"), passed: false }, killed(later))).check();
  assert.match(await check("exporter"), /drill-failed: kill-member of paris \(process sentinel\)/);
  assert.doesNotMatch(await check("sentinel"), /drill-failed/);
});
