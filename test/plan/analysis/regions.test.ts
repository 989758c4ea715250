// Checks plans with `acknowledgeFrom: other-regions`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePlan } from "../../../src/plan/parse.ts";
import { type Edits, editedExample, findingsOf } from "./plans.ts";

const errorsOf = (edits: Edits): string => {
  const parsed = parsePlan(editedExample("two-regions", edits), "plan.yaml");
  return "plan" in parsed ? "" : JSON.stringify(parsed.errors);
};
const rulesOf = async (edits: Edits) =>
  (await findingsOf(editedExample("two-regions", edits))).map(({ rule }) => rule);

test("a layout that cannot meet the objective for a region is refused, with the change that would meet it", () => {
  const cases: readonly (readonly [Edits, RegExp, Edits])[] = [
    [
      { "strategy.whenReplicaLost": undefined },
      /after the loss of eu-west.*set whenReplicaLost: continue/,
      { "strategy.whenReplicaLost": "continue" },
    ],
    [
      { "strategy.acknowledgements": 3 },
      /only 2 sites outside it: set acknowledgements: 2/,
      { "strategy.acknowledgements": 2 },
    ],
    [
      { "objectives.0.rpo": "5s" },
      /would accept a data loss of up to 5s.*lower that to 0s/,
      { "objectives.0.rpo": "0s" },
    ],
    [
      { "sites.2.region": "eu-west", "sites.3.region": "eu-west" },
      /add a data site in another region/,
      { "sites.2.region": "eu-central", "sites.3.region": "eu-central" },
    ],
    [
      { "sites.4.region": "eu-west" },
      /needs a quorum of 3: move the witness london from eu-west/,
      { "sites.4.region": "eu-north" },
    ],
    [
      { "sites.2.region": "eu-west" },
      /add 2 witnesses .* than the 3 of eu-west/,
      { "sites.2.region": "eu-central" },
    ],
  ];
  for (const [mistake, message, remedy] of cases) {
    assert.match(errorsOf(mistake), message);
    assert.equal(errorsOf({ ...mistake, ...remedy }), "");
  }
  assert.match(errorsOf({ "strategy.mode": "asynchronous" }), /acknowledgeFrom/);
});

test("the warning about a region's RPO ends with the key that it recommends", async () => {
  const findings = await findingsOf(editedExample("two-regions", { "strategy.acknowledgeFrom": undefined }));
  assert.match(
    findings.find(({ rule }) => rule === "objective-loses-data")?.remedy ?? "",
    /acknowledgeFrom: other-regions/,
  );
  assert.deepEqual(
    (await rulesOf({})).filter((rule) => rule.startsWith("objective-")),
    [],
  );
});

test("with block, the plan is accepted with a warning that writes stop", async () => {
  assert.ok((await rulesOf({ "strategy.whenReplicaLost": "block" })).includes("writes-block-after-failure"));
});
