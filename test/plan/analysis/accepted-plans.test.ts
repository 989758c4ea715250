// Every valid plan must pass a check without --strict, however unusual it is.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { basename } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import { parseDocument } from "yaml";
import { passesCheck } from "../../../src/plan/analysis/analyse.ts";
import { explanationLines, findingLines } from "../../../src/plan/analysis/output/text.ts";
import { analyseText, editedExample, evidenceOf } from "./plans.ts";

const VALUES: Readonly<Record<string, readonly unknown[]>> = {
  "sites.1.region": ["eu-west"],
  "sites.1.promote": ["never"],
  "sites.1.applyDelay": ["1h"],
  "sites.0.zones": [[{ name: "a", nodes: ["m", "n"] }, { name: "b" }]],
  regions: [[{ name: "eu-west" }], [{ name: "elsewhere" }]],
  "links.0.roundTrip": ["0s", "1us", "90ms"],
  "links.0.loss": ["100%"],
  "links.0.bandwidth": ["1bit/s", "999Gbit/s"],
  clientRoundTrip: ["0s"],
  "workload.dataSize": ["1B", "8000TiB"],
  "workload.changeRate": ["1B/d", "8000TiB/s"],
  "strategy.trigger": ["human"],
  "strategy.whenReplicaLost": ["block", "continue"],
  "strategy.whenBehind": ["block", "throttle"],
  "objectives.0.survive": ["node", "zone", "region"],
  "objectives.0.rto": ["1.3s", "999d"],
  "objectives.0.rpo": ["1us", "999d"],
  "balancer.policy": ["latency", { weighted: { paris: 1 } }, { primarySecondary: ["paris"] }],
  "balancer.health": [{ tcp: {} }],
  "balancer.dns": [{ ttl: "0s" }, { ttl: "1d" }],
  "backup.bandwidth": ["1bit/s"],
  "backup.schedule": [{ cron: "0 0 29 2 *" }],
  mtbf: [{}, { node: "0.001h", zone: "1h", site: "1y", region: "100000y" }],
};

const edit = fc.constantFrom(
  ...Object.entries(VALUES).flatMap(([key, values]) => values.map((value) => [key, value] as const)),
);
const example = fc.constantFrom(
  ...globSync("examples/*.yaml")
    .map((file) => basename(file, ".yaml"))
    .toSorted(),
);

test("a valid plan passes, its figures are numbers, and its own drills apply to it", async () => {
  let valid = 0;
  await fc.assert(
    fc.asyncProperty(example, fc.array(edit, { maxLength: 4 }), async (name, edits) => {
      const text = editedExample(name, Object.fromEntries(edits));
      const planName = String(parseDocument(text).getIn(["metadata", "name"]));
      const evidence = evidenceOf(
        { planName, planText: text },
        { planName, planText: text, scenario: "lose-region", failsSite: false, failsRegion: true },
      );
      const { explanation, findings } = await analyseText(text, { evidence });
      if (explanation === null) return;
      valid += 1;
      assert.ok(passesCheck({ findings }, false));
      assert.ok(explanation.drills?.applies);
      const printed = [...explanationLines(explanation), ...findingLines("plan.yaml", findings)].join("\n");
      assert.doesNotMatch(printed, /undefined|NaN|Infinity|\[object Object/);
    }),
    { numRuns: 120 },
  );
  assert.ok(valid > 30, `only ${valid} plans were valid`);
});
