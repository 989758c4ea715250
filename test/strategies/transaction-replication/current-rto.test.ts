import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Plan, TransactionReplication } from "../../../src/core/plan/plan.ts";
import type { ReportedEpoch } from "../../../src/failover/status/current-epoch.ts";
import type { SiteResponse } from "../../../src/failover/status/site-response.ts";
import type { WorkloadStatus } from "../../../src/failover/status/workload-status.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { predictCurrentRto } from "../../../src/strategies/transaction-replication/current-rto.ts";
import { transactionReplication } from "../../../src/strategies/transaction-replication/strategy.ts";
import { silentResponse, siteResponse } from "../../failover/status/example-responses.ts";
import { withShortestTolerance } from "../../support/shortest-tolerance.ts";

const parsed = parsePlan(readFileSync("examples/postgresql-synchronous.yaml", "utf8"), "plan.yaml");
assert.ok("plan" in parsed);
const example = withShortestTolerance(parsed.plan) as Plan<TransactionReplication>;

function predict(
  replayMs: Record<string, number | null>,
  standbys: string[],
  change: Partial<TransactionReplication> = {},
  senders?: readonly object[],
) {
  const responses = Object.entries(replayMs).map(([site, remainingMs]) => ({
    site,
    status: { kind: "known", value: { recovery: { replay: { backlog: 1, remainingMs } } } },
  })) as unknown as SiteResponse[];
  if (senders !== undefined)
    responses.push({
      site: "paris",
      status: { kind: "known", value: { recovery: { standbys: senders } } },
    } as unknown as SiteResponse);
  const epoch = { primary: "paris", standbys, acknowledgements: 1 } as ReportedEpoch;
  return predictCurrentRto(
    { ...example, strategy: { ...example.strategy, ...change } },
    responses,
    epoch,
    1_000,
  );
}
const BOTH = ["frankfurt", "london"];

test("replay that ends while the failure is being detected adds nothing", () => {
  assert.deepEqual(predict({ frankfurt: 0, london: 600 }, BOTH), {
    ms: 1_000,
    replayMs: 0,
    replaySite: null,
  });
});

test("a failover waits for every voter that must seal, and for the standby that must acknowledge afterwards", () => {
  const slowLondon = { frankfurt: 0, london: 30_700 };
  const waits = { ms: 31_000, replayMs: 30_000, replaySite: "london" };
  assert.deepEqual(predict(slowLondon, BOTH, { whenReplicaLost: "continue" }), waits);
  assert.deepEqual(predict(slowLondon, ["frankfurt"]), waits);
  assert.equal(predict(slowLondon, ["frankfurt"], { whenReplicaLost: "continue" }).ms, 1_000);
});

test("the RTO is unknown if a standby that is needed does not respond or does not advance", () => {
  assert.deepEqual(predict({ frankfurt: 0 }, BOTH), { ms: null, replayMs: null, replaySite: "london" });
  assert.equal(predict({ frankfurt: null, london: 0 }, BOTH).ms, null);
});

test("a standby that has replayed all that it has still delays a failover until it has received the rest", () => {
  const withLondon = (...london: object[]) =>
    predict({ london: 0, frankfurt: 0 }, ["frankfurt"], {}, [
      { site: "frankfurt", state: "streaming" },
      ...london,
    ]);
  assert.equal(withLondon({ site: "london", state: "streaming" }).ms, 1_000);
  assert.equal(withLondon({ site: "london", state: "catchup", catchUpMs: 30_700 }).ms, 31_000);
  assert.deepEqual(withLondon(), { ms: null, replayMs: null, replaySite: "london" });
});

test("no RTO is predicted unless the store is known to keep its quorum without the primary", () => {
  const plan = { ...example, strategy: { ...example.strategy, whenReplicaLost: "continue" as const } };
  const idle = { replay: { backlog: 0, remainingMs: 0 } };
  const rtoWith = (london: SiteResponse) =>
    transactionReplication(plan)
      .assessStatus([siteResponse("paris"), siteResponse("frankfurt", idle), london])
      .amend({} as WorkloadStatus).rto;
  assert.equal(rtoWith(siteResponse("london", idle))?.replayMs, 0);
  assert.equal(rtoWith(silentResponse("london")), undefined);
});
