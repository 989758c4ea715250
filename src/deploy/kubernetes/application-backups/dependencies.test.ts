import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { inDependencyOrder } from "../../../core/backup.ts";
import { dependencyRefusal, whyPlanUnavailable } from "./dependencies.ts";

const object = (name: string, fields: object) => ({
  apiVersion: "",
  kind: "",
  metadata: { name },
  ...fields,
});

test("no application is refused exactly if all of them can be put in order", () => {
  const lists = fc.array(fc.array(fc.nat(5).map(String), { maxLength: 2 }), { minLength: 5, maxLength: 6 });
  fc.assert(
    fc.property(lists, (afters) => {
      const members = afters.map((after, at) => ({ name: String(at), after }));
      const all = members.map((member) =>
        object(member.name, { spec: { after: member.after.map((name) => ({ name })) } }),
      );
      assert.equal(
        members.every(({ name }) => dependencyRefusal(name, all) === null),
        inDependencyOrder(members) !== null,
      );
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("a plan counts as available only while the operator keeps its status current", () => {
  const plan = (status: string) =>
    object("db", {
      status: {
        conditions: [
          { type: "Available", status },
          { type: "Observed", lastTransitionTime: "2027-01-01T10:00:00Z" },
        ],
      },
    });
  assert.equal(whyPlanUnavailable(plan("True"), "2027-01-01T10:03:00Z"), null);
  assert.match(whyPlanUnavailable(plan("Unknown"), "2027-01-01T10:03:00Z") ?? "", /not available/);
  assert.match(whyPlanUnavailable(plan("True"), "2027-01-01T10:05:00Z") ?? "", /operator/);
  assert.match(whyPlanUnavailable(object("db", {}), "2027-01-01T10:00:00Z") ?? "", /operator/);
});
