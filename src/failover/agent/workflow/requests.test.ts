import assert from "node:assert/strict";
import { test } from "node:test";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import { firstEpochRecords } from "../member/bootstrap-decision.ts";
import { buildWorkflowRequest } from "./requests.ts";
import { testClusterView } from "../../state-machine/test-records.ts";

const sites = ["a", "b", "c"];
const { epoch } = firstEpochRecords("a", 1, BASE_LEASE_TIMINGS);
assert.ok(epoch !== undefined);
const view = (phase: "named" | "opened") =>
  testClusterView(5, { epoch: { value: { ...epoch, phase }, revision: 5 } });
const ask = (body: Partial<Parameters<typeof buildWorkflowRequest>[0]>, site = "b") =>
  buildWorkflowRequest({ kind: "switchover", by: "ada", ...body }, view("opened"), site, sites);
const FAILOVER_BY_B = { kind: "failover", from: "a", to: null, coordinator: "b" };

test("a switchover is coordinated by its target, which must not be the primary", () => {
  assert.deepEqual(ask({ to: "c" }), { kind: "switchover", from: "a", to: "c", coordinator: "c" });
  for (const refused of [ask({}), ask({ to: "a" }), ask({ to: "d" })]) assert.ok("refused" in refused);
});

test("a failback targets the plan's preferred site, unless that is the primary", () => {
  const served = {
    ...view("opened"),
    epoch: { value: { ...epoch, phase: "opened", primary: "c" }, revision: 5 },
  };
  const body = { kind: "failback", by: "ada" } as const;
  const back = buildWorkflowRequest(body, served as ClusterView, "b", sites, "a");
  assert.deepEqual(back, { kind: "failback", from: "c", to: "a", coordinator: "a" });
  assert.ok("refused" in buildWorkflowRequest(body, view("opened"), "b", sites, "a"));
});

test("a reinitialisation needs a site that is neither the primary nor the last synchronous standby", () => {
  const opened = { epoch: 1, primary: "a", standbys: ["b", "c"], acknowledgements: 1 };
  const by = (standbys: readonly string[], site?: string) =>
    buildWorkflowRequest(
      { kind: "reinitialise", by: "ada", ...(site === undefined ? {} : { site }) },
      { ...view("opened"), opened: { value: { ...opened, standbys }, revision: 5 } },
      "c",
      sites,
    );
  assert.deepEqual(by(["b", "c"], "b"), { kind: "reinitialise", from: "b", to: null, coordinator: "b" });
  for (const refused of [by(["b", "c"]), by(["b", "c"], "a"), by(["b"], "b")])
    assert.ok("refused" in refused);
});

test("a failover that names the last epoch is refused once a later one has opened", () => {
  const opened = { value: { epoch: 2, primary: "a", standbys: ["b"], acknowledgements: 1 }, revision: 5 };
  const after = (lastEpoch: number) =>
    buildWorkflowRequest(
      { kind: "failover", by: "ada", lastEpoch },
      { ...view("opened"), opened },
      "b",
      sites,
    );
  assert.deepEqual(after(2), FAILOVER_BY_B);
  assert.deepEqual(after(1), { refused: "a has meanwhile become the primary of epoch 2" });
});

test("a failover is coordinated by a site that is not the primary", () => {
  assert.deepEqual(ask({ kind: "failover" }), FAILOVER_BY_B);
  assert.deepEqual(ask({ kind: "failover" }, "a"), FAILOVER_BY_B);
  assert.ok("refused" in ask({ kind: "failover", to: "a" }));
});

test("no second failover starts during a failover, but a site can be unfenced", () => {
  const requestOf = (kind: "switchover" | "unfence" | "pause") =>
    buildWorkflowRequest({ kind, by: "ada", site: "c", to: "c" }, view("named"), "b", sites);
  assert.ok("refused" in requestOf("switchover"));
  assert.deepEqual(requestOf("unfence"), { kind: "unfence", from: "c", to: null, coordinator: "c" });
  assert.deepEqual(requestOf("pause"), { kind: "pause", from: "a", to: null, coordinator: "b" });
});

test("a failover that waits for seals can be continued only by another failover", () => {
  const opened = { epoch: 1, primary: "a", standbys: ["b", "c"], acknowledgements: 1 };
  const sealing: ClusterView = {
    ...view("opened"),
    epoch: { value: { ...epoch, epoch: 2, phase: "sealing", primary: null }, revision: 7 },
    opened: { value: opened, revision: 5 },
  };
  const body = { kind: "failover", by: "ada", reason: "flood" } as const;
  assert.deepEqual(buildWorkflowRequest(body, sealing, "b", sites), { ...FAILOVER_BY_B, isRestart: true });
  assert.ok(
    "refused" in buildWorkflowRequest({ kind: "switchover", by: "ada", to: "c" }, sealing, "b", sites),
  );
});
