// Performs a rolling upgrade from the last release while two clients write, with real agents, engines, stores,
// front-ends and fences in network namespaces. A failover and switchovers run with mixed releases.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import type { ServingSite } from "../../support/rig/agents.ts";
import type { SiteWriteAudit } from "../../support/rig/clients.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import { earlierRelease, LAST_RELEASE } from "../earlier-release.ts";

interface Line extends Partial<SiteWriteAudit> {
  readonly step?: string;
  readonly before?: ServingSite;
  readonly after?: ServingSite;
}

const STEPS = [
  "upgrade:frankfurt",
  "downgrade:frankfurt",
  "upgrade:frankfurt",
  "takeover",
  "switchover:paris",
  "switchover:frankfurt",
  "upgrade:london",
  "upgrade:paris",
];

describe("release 0.1.0 is upgraded", () => {
  let lines: readonly Line[] = [];
  const of = (kind: string) => lines.filter(({ step }) => step?.startsWith(kind) === true);
  before(async () => {
    lines = await runRig<Line>(
      "test/released/rigs/upgrade-rig.ts",
      [await earlierRelease(LAST_RELEASE), ...STEPS],
      290_000,
    );
  });

  test("a standby's agent is upgraded and downgraded while the primary keeps serving", () => {
    const replaced = [...of("upgrade"), ...of("downgrade")];
    assert.equal(replaced.length, 5);
    for (const { before: then, after } of replaced) assert.deepEqual(after, then);
  });

  test("with mixed releases, a failed primary is replaced and rejoins", () => {
    const [{ before: then, after } = {}] = of("takeover");
    assert.equal(then?.primary, "paris");
    assert.notEqual(after?.primary, "paris");
  });

  test("a switchover goes to a site of either release", () => {
    const taken = of("switchover").map(({ after }) => after?.primary);
    assert.deepEqual(taken, ["paris", "frankfurt"]);
  });

  test("no site lacks an acknowledged write, or has a refused one", () => {
    const sites = lines.filter(({ acknowledged }) => acknowledged !== undefined);
    assert.equal(sites.length, 3);
    for (const { acknowledged = 0, missing, refusedButThere } of sites) {
      assert.ok(acknowledged > 0);
      assert.deepEqual([missing, refusedButThere], [0, 0]);
    }
  });
});
