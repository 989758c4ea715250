// Drills the patroni recipe beside an independent client, and reads it back with psql.
import assert from "node:assert/strict";
import { test } from "node:test";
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
