import assert from "node:assert/strict";
import { test } from "node:test";
import { stateProblems } from "../../../src/failover/status/remedies.ts";
import { siteResponse } from "./example-responses.ts";

test("the remedy for a database that does not answer suits the site's role, and has the required reason", () => {
  const commands = (["paris", "london"] as const).map((site) => {
    const response = siteResponse(site);
    assert.ok(response.status.kind === "known");
    const { value } = response.status;
    const member = {
      ...value.member,
      observed: { kind: "unknown", reason: "timed out", sinceMs: 0 },
    } as const;
    const status = { ...response.status, value: { ...value, member } };
    return stateProblems([{ ...response, status }], site, false)[0]?.next.match(/'outlast (.*)'/)?.[1];
  });
  assert.deepEqual(commands, [
    "failover --depose-primary --reason TEXT",
    "reinitialise london --reason TEXT",
  ]);
});
