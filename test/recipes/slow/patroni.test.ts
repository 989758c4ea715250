// Drills the patroni recipe beside an independent client, and reads it back with psql. Also tests its ready probes.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { loadRecipePlan } from "../../../src/plan/recipe/load.ts";
import * as recipeLab from "../../../src/verify/sessions/recipe-lab.ts";
import type { DrillProgress } from "../../../src/verify/sites/contract.ts";
import { scenarioNamed } from "../../../src/verify/sites/lab/scenarios.ts";
import { descendantsMatching } from "../descendants.ts";
import { drillRecipe } from "../drill-recipe.ts";
import { softwareEnvironment } from "../software.ts";

/** One region of clients. Each of their requests starts a backend at up to three sites, and three regions saturate two cores. */
const editPlan = (text: string) => text.replaceAll(/region: [\w-]+/g, "region: europe");
/** Any site may become the primary. Naming the profile makes the harness compare its region too. */
const LOAD = { rate: 20, profile: "new-connection", editPlan } as const;

test("with quorum commit, Patroni loses no write when the primary's site fails", async (t) => {
  const client = { options: { env: await softwareEnvironment("patroni", t.signal) } };
  const drill = { recipe: "patroni", preset: "tuned", scenario: "lose-site", ...LOAD, client } as const;
  const { status, lost } = await drillRecipe(t, drill);
  assert.deepEqual(lost, []);
  assert.notEqual(status.rtoMs, null);
});

test("by default, an isolated primary acknowledges writes that are lost, and Outlast lists exactly those", async (t) => {
  const client = { options: { env: await softwareEnvironment("patroni", t.signal) } };
  const drill = { recipe: "patroni", preset: "default", scenario: "isolate-site", ...LOAD, client } as const;
  const { status, lost } = await drillRecipe(t, drill);
  assert.ok(lost.length > 0);
  assert.notEqual(status.objectiveMet, true);
});

test("a standby whose WAL receiver is stalled is not ready, and postpones the fault until it resumes", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-patroni-stall-"));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const file = join(directory, "plan.yaml");
  await writeFile(file, editPlan(await readFile("examples/recipes/patroni.yaml", "utf8")));
  const plan = await loadRecipePlan(file, { preset: "tuned" });
  const session = await recipeLab.prepareRecipeSession(plan, { evidence: directory }, t.signal);
  const stalledPids: number[] = [];
  function onProgress(update: DrillProgress): void {
    const isPostponed = update.kind === "phase" && /^postponing the fault: .*latest WAL/.test(update.phase);
    if (isPostponed || update.kind === "fault")
      for (const pid of stalledPids.splice(0)) process.kill(pid, "SIGCONT");
  }
  await using lab = await recipeLab.openRecipeLab({ ...session, onProgress }, { seed: 7 });
  const { status } = await recipeLab.drillRecipe(lab, {
    fault: scenarioNamed("freeze-member"),
    seed: 7,
    load: { ratePerSecond: 10, profiles: ["new-connection"] },
    // The probes run every 2 s, and a standby has 1 s to receive the WAL.
    phasesMs: { before: 8_000, hold: 1_000, after: 1_000 },
    async onPrepared() {
      const [receiver] = descendantsMatching(/^postgres: .*walreceiver/);
      assert.ok(receiver !== undefined, "no standby has a WAL receiver");
      process.kill(receiver, "SIGSTOP");
      stalledPids.push(receiver);
    },
  });
  assert.equal(status.phase, "complete", status.reasons.join("; "));
  assert.match(status.reasons.join("\n"), /^the fault was postponed by .*latest WAL/m);
});
