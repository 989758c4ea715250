import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../../../../core/api/site-problem.ts";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  silentResponse,
  siteResponse,
  withEpochRecord,
} from "../../../../../test/failover/status/example-responses.ts";
import { unverified } from "../../../../core/problem.ts";
import { unprotectedProblems } from "../../../../failover/agent/lease/unprotected-writes.ts";
import { aggregateStatus } from "../../../../strategies/status.ts";
import { isBeingDrained, whySiteIsNeeded } from "./eviction.ts";

const plan = examplePostgresPlan();
const statusWithout = (...silent: readonly string[]) =>
  aggregateStatus(
    plan,
    EXAMPLE_SITES.map((site) => (silent.includes(site) ? silentResponse(site) : siteResponse(site))),
    { wall: "2026-01-01T00:00:00Z" },
  );
const reasons = (status: ReturnType<typeof statusWithout> | null) =>
  EXAMPLE_SITES.map((site) => whySiteIsNeeded(site, status)?.reason);

test("no site may be evicted while another is silent, or while the status is unknown", () => {
  assert.deepEqual(reasons(statusWithout("london")), ["NoRedundancy", "NoRedundancy", "NoRedundancy"]);
  assert.deepEqual(reasons(null), ["StatusUnknown", "StatusUnknown", "StatusUnknown"]);
});

test("a node is being drained if it is cordoned, or has an autoscaler's taint", () => {
  const taints = (key: string) => ({ taints: [{ key }] });
  const specs = [{}, taints("dedicated"), { unschedulable: true }, taints("karpenter.sh/disrupted")];
  assert.deepEqual(
    specs.map((spec) => isBeingDrained({ apiVersion: "v1", kind: "Node", metadata: { name: "a" }, spec })),
    [false, false, true, true],
  );
});

test("no site may be evicted during an operation, and the primary only if it has a successor", () => {
  const healthy = statusWithout();
  const why = (change: Partial<typeof healthy>) =>
    EXAMPLE_SITES.map((site) => whySiteIsNeeded(site, { ...healthy, ...change })?.reason);
  const everySite = EXAMPLE_SITES.map(() => "OperationRunning");
  assert.deepEqual(why({ phase: "taking-over" }), everySite);
  assert.deepEqual(why({ running: { workflow: "switchover" } as typeof healthy.running }), everySite);
  const sites = healthy.sites.map((each) => ({ ...each, canTakeOver: "no" as const }));
  assert.deepEqual(why({ sites, conditions: [] }), ["NoStandbyReady", undefined, undefined]);
});

test("a primary whose application was evicted may follow it, even if the plan tolerates no loss", () => {
  const unhealthy = { ...statusWithout(), survives: [], asPromised: false };
  assert.deepEqual(reasons(unhealthy), ["NoRedundancy", "NoRedundancy", "NoRedundancy"]);
  const problems = [{ code: "CLAIMS_NOT_SERVED", what: "", next: "" }] as const;
  const sites = unhealthy.sites.map((each) =>
    each.site === unhealthy.primary ? { ...each, problems } : each,
  );
  assert.deepEqual(reasons({ ...unhealthy, sites }), [undefined, "NoRedundancy", "NoRedundancy"]);
});

test("a standby whose cordon fails its start check may be evicted while the other sites are healthy", () => {
  const status = { ...statusWithout(), survives: [], asPromised: false };
  const problems = [{ code: "CLAIMS_NOT_READY", what: "", next: "" }] as const;
  const sites = status.sites.map((each) => (each.site === "london" ? { ...each, problems } : each));
  assert.deepEqual(reasons({ ...status, sites }), ["NoRedundancy", "NoRedundancy", undefined]);
  const lagging = sites.map((each) => (each.site === "frankfurt" ? { ...each, data: "no" as const } : each));
  assert.equal(whySiteIsNeeded("london", { ...status, sites: lagging })?.reason, "NoRedundancy");
});

test("an unknown RPO holds up only the eviction of a primary with unprotected tables", () => {
  const reasonsWith = (unprotected: string[], ...others: ReturnType<typeof unprotectedProblems>) => {
    const readiness = {
      ageMs: 0,
      problems: [...unprotectedProblems(unprotected, []), ...others].map(siteProblemJson),
    };
    const responses = EXAMPLE_SITES.map((site) =>
      siteResponse(site, { ...withEpochRecord({ unprotected }), ...(site === "paris" ? { readiness } : {}) }),
    );
    return reasons({ ...aggregateStatus(plan, responses, { wall: "2026-01-01T00:00:00Z" }), survives: [] });
  };
  assert.deepEqual(reasonsWith(["role app", "subscription feed"]), [undefined, undefined, undefined]);
  assert.deepEqual(reasonsWith(["role app", "table shop.carts"]), ["UnprotectedRows", undefined, undefined]);
  const doubt = unverified("CHECK_FAILED", "", "");
  assert.deepEqual(reasonsWith(["role app"], doubt), ["NoRedundancy", "NoRedundancy", "NoRedundancy"]);
});

test("a finding about the data holds up only a switchover from a site without it to a site with it", () => {
  for (const code of ["PAGE_CORRUPT", "COLLATION_VERSION_DIFFERS"] as const) {
    const readiness = {
      ageMs: 0,
      problems: [siteProblemJson(unverified(code, "", ""))],
    };
    const reasonsWith = (...affected: readonly string[]) => {
      const responses = EXAMPLE_SITES.map((site) =>
        siteResponse(site, affected.includes(site) ? { readiness } : {}),
      );
      return reasons({ ...aggregateStatus(plan, responses, { wall: "2026-01-01T00:00:00Z" }), survives: [] });
    };
    assert.deepEqual(reasonsWith(...EXAMPLE_SITES), [undefined, undefined, undefined]);
    assert.deepEqual(reasonsWith("paris"), [undefined, undefined, undefined]);
    assert.deepEqual(reasonsWith("london"), ["NoRedundancy", undefined, undefined]);
  }
});
