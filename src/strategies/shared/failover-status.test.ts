import assert from "node:assert/strict";
import { test } from "node:test";
import type { Site } from "../../core/plan/plan.ts";
import {
  examplePostgresPlan,
  withEpochRecord,
  siteResponse,
  EXAMPLE_SITES,
} from "../../../test/failover/status/example-responses.ts";
import { aggregateStatus } from "../status.ts";

/** London streams, and only frankfurt is synchronous. */
function healthy(
  london: Partial<Site>,
  applyDelayMs?: number,
  whenReplicaLost: "block" | "continue" = "block",
) {
  const sites = examplePostgresPlan().sites.map((each) =>
    each.name === "london" ? { ...each, ...london } : each,
  );
  const responses = EXAMPLE_SITES.map((name) =>
    siteResponse(name, {
      ...withEpochRecord({ standbys: ["frankfurt"] }),
      ...(name === "london" && applyDelayMs !== undefined ? { applyDelayMs } : {}),
    }),
  );
  return aggregateStatus(examplePostgresPlan({ sites }, { whenReplicaLost }), responses, {
    wall: "2026-11-22T10:00:00.000Z",
  }).asPromised;
}

test("a site that is delayed or never promoted does not count as protection", () => {
  assert.equal(healthy({}), true);
  assert.equal(healthy({ promote: "never" }), false);
  assert.equal(healthy({ applyDelayMs: 1_000 }), false);
  assert.equal(healthy({}, 1_000), false);
});

test("the status is healthy if the plan's objectives are met without that site", () => {
  assert.equal(healthy({ applyDelayMs: 1_000 }, 1_000, "continue"), true);
});

test("the objective for a region is at risk while a standby in the primary's region can acknowledge", () => {
  const statusWith = (standbys: string[], strategy: { readonly acknowledgeFrom?: "other-regions" }) => {
    const base = examplePostgresPlan();
    const region = base.sites[0]?.region ?? "";
    const sites = base.sites.map((site) => (site.name === "frankfurt" ? { ...site, region } : site));
    const objectives = [{ survive: "region" as const, recoveryTimeMs: 5_000, recoveryPointMs: 0 }];
    const plan = examplePostgresPlan({ sites, objectives }, { whenReplicaLost: "continue", ...strategy });
    const enforcement = strategy.acknowledgeFrom === undefined ? {} : { neighbours: [] };
    const responses = EXAMPLE_SITES.map((name) =>
      siteResponse(name, { ...withEpochRecord({ standbys }), ...enforcement }),
    );
    const { conditions } = aggregateStatus(plan, responses, { wall: "2026-11-22T10:00:00.000Z" });
    const { status, message } = conditions.find(({ type }) => type === "Protected") ?? assert.fail();
    return `${status}: ${message}`;
  };
  const enforced = { acknowledgeFrom: "other-regions" } as const;
  assert.match(statusWith(["london"], enforced), /^True/);
  assert.match(
    statusWith(["frankfurt"], enforced),
    /^False: the objective for a region is at risk.*has caught up/,
  );
  assert.match(
    statusWith(["frankfurt", "london"], {}),
    /^False: .*frankfurt can.*set spec.strategy.acknowledgeFrom/,
  );
});
