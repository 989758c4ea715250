import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentStatus } from "../../../core/api/agent.ts";
import { nextSteps } from "./next-steps.ts";
import type { SiteResponse } from "../site-response.ts";

const GB = 1e9;
const WALL = "2026-05-01T12:00:00Z";
type Store = NonNullable<AgentStatus["recovery"]>["store"];

/** A response for an etcd workload. */
function answer(
  site: string,
  {
    database,
    alarms = [],
    asksPerson: operatorAction = null,
  }: Pick<Store, "database" | "alarms" | "asksPerson"> = {},
): SiteResponse {
  const observed = {
    kind: "known" as const,
    value: { role: "leader" as const, term: 1, position: 1, leader: site, quorum: true, alarms, database },
    atMs: 0,
  };
  const status: AgentStatus = {
    site,
    engine: { kind: "etcd", version: "3.6.16", source: "cache" },
    member: {
      state: "running",
      because: "",
      pid: 1,
      attached: false,
      data: "present",
      observed,
      asksPerson: operatorAction,
    },
    frontend: { pid: null, report: null },
  };
  return {
    site,
    status: { kind: "known", value: status, atMs: 0 },
    report: { kind: "unknown", reason: "", sinceMs: 0 },
  };
}
const database = (bytes: number, inUseBytes: number) => ({ bytes, inUseBytes, quotaBytes: 8 * GB });

test("there is no advice while space is available, or about a silent agent", () => {
  const silent: SiteResponse = {
    site: "london",
    status: { kind: "unknown", reason: "no answer", sinceMs: 0 },
    report: { kind: "unknown", reason: "no answer", sinceMs: 0 },
  };
  assert.deepEqual(nextSteps([answer("paris", { database: database(4 * GB, GB) }), silent], WALL), []);
});

test("a forced recovery is not advised while clients are served", () => {
  const unknown = { kind: "unknown", reason: "timed out", sinceMs: 0 } as const;
  const recovery = { role: "standby", store: { id: "1", readAgeMs: 30_000 } };
  const adviceWith = (report: object) =>
    nextSteps(
      [
        ...["paris", "london"].map((site) => ({ site, status: unknown, report: unknown })),
        {
          site: "frankfurt",
          status: { kind: "known", value: { recovery }, atMs: 0 },
          report: { kind: "known", value: { ableToCommit: false, ...report }, atMs: 0 },
        } as SiteResponse,
      ],
      WALL,
    ).join();
  assert.match(adviceWith({ ableToRead: false }), /--lost paris,london/);
  assert.match(adviceWith({ ableToRead: true, isStale: true }), /--lost paris,london/);
  assert.equal(adviceWith({ ableToRead: true }), "");
  assert.equal(adviceWith({ ableToCommit: true }), "");
});

test("a full etcd is reported once, with the command that frees space", () => {
  const full = { alarms: ["NOSPACE"], database: database(8 * GB, 7 * GB) };
  const [step, ...more] = nextSteps([answer("paris", full), answer("london", full)], WALL);
  assert.match(step ?? "", /^run 'outlast store free-space'/);
  assert.deepEqual(more, []);
});

test("near the quota, live data must be deleted, while the command alone reclaims free pages", () => {
  const [live] = nextSteps(
    [answer("paris"), answer("london", { database: database(7.9 * GB, 7 * GB) })],
    WALL,
  );
  assert.match(live ?? "", /^delete keys that are not needed.*87 % .*london/);
  const [long] = nextSteps([answer("paris", { database: database(7 * GB, GB) })], WALL);
  assert.match(long ?? "", /^run 'outlast store free-space' when the load is low.*paris/);
});

test("whatever keeps a member from starting is listed with the other operator actions", () => {
  const operatorAction = "give paris etcd 3.6";
  const steps = nextSteps(
    [answer("paris", { asksPerson: operatorAction }), answer("london", { asksPerson: operatorAction })],
    WALL,
  );
  assert.deepEqual(steps, ["give paris etcd 3.6"]);
});

test("the first certificate's expiry date is reported from 30 days before", () => {
  const ending = (site: string, endsAt: string): SiteResponse => {
    const { status, ...rest } = answer(site);
    return status.kind === "known"
      ? { ...rest, status: { ...status, value: { ...status.value, certificate: { endsAt } } } }
      : assert.fail();
  };
  const london = ending("london", "2027-01-01T00:00:00Z");
  assert.deepEqual(nextSteps([ending("paris", "2026-05-31T12:00:00Z"), london], WALL), []);
  assert.deepEqual(nextSteps([london, ending("paris", "2026-05-31T11:59:59Z")], WALL), [
    "run 'outlast certificates renew': the certificate of paris is the first to expire, on 2026-05-31",
  ]);
});
