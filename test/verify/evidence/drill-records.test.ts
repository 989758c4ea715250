import assert from "node:assert/strict";
import { appendFile, cp, mkdir, mkdtempDisposable, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { passesCheck } from "../../../src/plan/analysis/analyse.ts";
import { readDrillEvidence, SITE_FAILURE_SCENARIOS } from "../../../src/verify/evidence/drill-records.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { describeLastDrill } from "../../../src/verify/sessions/past-drills.ts";
import { DRILL_SCENARIOS } from "../../../src/verify/sites/lab/scenarios.ts";
import { analyseText } from "../../plan/analysis/plans.ts";

/** A passing drill that an earlier release recorded. */
const RELEASED = "test/released/d88d707/evidence";
const ID = "20261225T214804-lose-site-842541138";
/** Today's example, with the version that it named when the drill ran. */
const text = (await readFile("examples/postgresql-synchronous.yaml", "utf8")).replace(
  "engine: postgresql\n",
  'engine: postgresql\n    version: "15"\n',
);
const clock = { wall: () => "2027-01-04T22:00:00.000Z" };

test("a released drill applies to today's example, whose comments and key spellings differ", async () => {
  const { explanation } = await analyseText(text, {
    evidence: await readDrillEvidence(RELEASED, clock),
  });
  const { applies, lastPassed, measuredRtoMs } = explanation?.drills ?? {};
  assert.deepEqual([applies, lastPassed?.id, lastPassed?.ageDays, lastPassed?.inLab], [true, ID, 10, true]);
  assert.ok((measuredRtoMs ?? 0) > 0);
});

const editResult = (from: RegExp, to: string) => async (drill: string) => {
  const file = join(drill, "result.json");
  await writeFile(file, (await readFile(file, "utf8")).replace(from, to));
};

test("evidence still opens if its events have a field that has since been renamed", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-records-"));
  await cp(RELEASED, directory.path, { recursive: true });
  await editResult(/"event": "replicas-changed",/g, `$& "degraded": true,`)(join(directory.path, ID));
  const { drills, damaged } = await readDrillEvidence(directory.path, clock);
  assert.deepEqual([drills.length, damaged], [1, []]);
});

for (const [what, damage, because] of [
  ["an edited plan", (drill: string) => appendFile(join(drill, "plan.yaml"), "# edited\n"), /digest/],
  ["a missing plan", (drill: string) => rm(join(drill, "plan.yaml")), /plan\.yaml is missing/],
  ["a missing result", (drill: string) => rm(join(drill, "result.json")), /result\.json is missing/],
  ["a truncated result", editResult(/"status".*/s, ""), /JSON/],
  ["a pass with a missed objective", editResult(/"met": true/, '"met": false'), /contradicts/],
  ["a positive control", editResult(/"scenario":/, '"controls": ["no-fence"], "scenario":'), /^$/],
  ["an aborted drill", editResult(/"phase": "complete"/, '"phase": "aborted"'), /^$/],
] as const)
  test(`${what} yields no drill`, async () => {
    await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-records-"));
    await cp(RELEASED, directory.path, { recursive: true });
    await damage(join(directory.path, ID));
    const { drills, damaged } = await readDrillEvidence(directory.path, clock);
    assert.deepEqual(drills, []);
    assert.match(damaged.map((each) => each.because).join(), because);
  });

test("damaged evidence fails a strict check beside an intact pass, unless it is of another plan", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-records-"));
  await cp(RELEASED, directory.path, { recursive: true });
  await mkdir(join(directory.path, "lost+found"));
  const later = join(directory.path, "later");
  async function check(): Promise<unknown> {
    const analysis = await analyseText(text, { evidence: await readDrillEvidence(directory.path, clock) });
    return [passesCheck(analysis, true), analysis.explanation?.drills?.applies];
  }
  await cp(join(RELEASED, ID), later, { recursive: true });
  await rm(join(later, "plan.yaml"));
  assert.deepEqual(await check(), [false, false]);
  await editResult(/"planName": "[^"]*"/, '"planName": "shop"')(later);
  assert.deepEqual(await check(), [true, true]);
  await editResult(/"status".*/s, "")(later);
  assert.deepEqual(await check(), [false, false]);
});

test("a file in place of the directory is reported, and a missing directory is empty", async () => {
  assert.match((await readDrillEvidence("package.json", clock)).damaged[0]?.because ?? "", /ENOTDIR/);
  const { drills, damaged } = await readDrillEvidence("no-such-directory", clock);
  assert.deepEqual([drills, damaged], [[], []]);
});

test("every fault that makes a site unreachable counts as a site failure", () => {
  for (const [name, { effect, domain, sparesOneSite }] of DRILL_SCENARIOS)
    if (effect === "site-unreachable" && domain === undefined && sparesOneSite !== true)
      assert.ok(SITE_FAILURE_SCENARIOS.includes(name), name);
  for (const name of SITE_FAILURE_SCENARIOS) assert.ok(DRILL_SCENARIOS.has(name), name);
});

test("status reports a failed drill until the same scenario passes in another series", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-records-"));
  const parsed = parsePlan(text, "plan.yaml");
  assert.ok("plan" in parsed);
  for (const [day, series, scenario, isMet, isFailed] of [
    [25, "a", "lose-site", false, true],
    [26, "a", "lose-site", true, true],
    [27, "b", "slow-link", true, true],
    [28, "c", "lose-site", true, false],
  ] as const) {
    const drill = join(directory.path, `drill-${day}`);
    await cp(join(RELEASED, ID), drill, { recursive: true });
    await editResult(/2026-12-25/g, `2026-12-${day}`)(drill);
    await editResult(/"series": \{\s*"id": "/, `$&${series}`)(drill);
    await editResult(/"scenario": "lose-site"/, `"scenario": "${scenario}"`)(drill);
    await editResult(/"objectiveMet": true/, `"objectiveMet": ${isMet}`)(drill);
    assert.equal((await describeLastDrill(directory.path, parsed.plan, clock))?.failed, isFailed, scenario);
  }
});
