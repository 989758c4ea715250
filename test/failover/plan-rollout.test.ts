// Checks the decisions of `outlast apply`, and how `outlast status` compares the sites' plans.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plan } from "../../src/core/plan/plan.ts";
import {
  type RoutineOperation,
  withOperationFailure,
} from "../../src/failover/state-machine/operations/operation.ts";
import {
  decidePlanAdoption,
  mustAwaitRollout,
  planForNewSite,
  planRollout,
  type RolloutInputs,
  storedPlanAfter,
  withRestartSteps,
  withSilentSite,
} from "../../src/failover/state-machine/operations/plan-rollout.ts";
import { planProblemsOf } from "../../src/failover/status/plan-differences.ts";
import type { SiteResponse } from "../../src/failover/status/site-response.ts";
import { parseSimulatedPlan } from "./simulation/scenario.ts";

const identityOf = (name: string) => ({ name, address: `192.0.2.${name.charCodeAt(0)}` });

/** Each letter is a site. */
function planOf(letters: string, strategy: object = {}, sites: Record<string, object> = {}): Plan {
  const names = letters.split("");
  const { acknowledgements = 1, ...rest } = strategy as { acknowledgements?: number };
  const spec = {
    sites: names.map((name) => ({ ...identityOf(name), region: name, ...sites[name] })),
    links: names.flatMap((a, at) => names.slice(at + 1).map((b) => ({ between: [a, b], roundTrip: "10ms" }))),
    workload: { engine: "postgresql", databases: "yours" },
    strategy: { kind: "transaction-replication", mode: "synchronous", whenReplicaLost: "continue", ...rest },
    objectives: [{ survive: "site", rto: "1h", rpo: "0s" }],
    balancer: { hostname: "shop.example.test" },
  };
  const plan = parseSimulatedPlan(
    JSON.stringify({
      apiVersion: "outlast.dev/v1alpha1",
      kind: "RecoveryPlan",
      metadata: { name: "shop" },
      spec,
    }),
  );
  // The parser would refuse these for their objective, which is irrelevant here.
  return { ...plan, strategy: { ...plan.strategy, acknowledgements, whenReplicaLost: "block" } };
}

/** The primary is a, and the sites in `down` do not respond. */
function decide(current: Plan, target: Plan, down = "", more: Partial<RolloutInputs> = {}) {
  const up = current.sites.filter(({ name }) => !down.includes(name));
  const streaming = up
    .filter(({ name, witness }) => name !== "a" && witness !== true)
    .map(({ name }) => name);
  const responding = up.map(({ name }) => name);
  return planRollout({
    current,
    target,
    revision: 1,
    primary: "a",
    responding,
    streaming,
    unfinished: null,
    ...more,
  });
}

const stepsOf = (planned: ReturnType<typeof decide> | RoutineOperation | null): string =>
  planned === null || "refused" in planned
    ? (planned?.refused ?? "")
    : planned.steps.map(({ kind, site }) => `${kind} ${site}`).join(", ");

/** Returns the operation at the first step of this kind. */
function operationAt(planned: ReturnType<typeof decide>, stepKind: string): RoutineOperation {
  assert.ok("steps" in planned);
  const length = planned.steps.findIndex(({ kind }) => kind === stepKind);
  return {
    ...planned,
    id: "1",
    request: { kind: "apply", settings: {}, revision: 0 },
    results: Array.from({ length }, () => ({ what: null })),
    summary: "",
    primary: "a",
    by: "",
    person: null,
    reason: null,
    askedAt: "",
    changedAt: "",
    ended: null,
    endedBecause: null,
  };
}

test("a change of settings goes to the sites that respond, and resets no connection", () => {
  const planned = decide(planOf("abc"), planOf("abc", { trigger: "human" }), "c");
  assert.equal(stepsOf(planned), "validate a, validate b, commit a, adopt a, adopt b, join a, finish a");
  assert.deepEqual("effects" in planned && planned.effects, ["no connection is reset"]);
});

test("a change of the tolerance is among the effects", () => {
  const planned = decide(planOf("abc", { tolerance: "1s" }), planOf("abc", { tolerance: "2s" }));
  assert.deepEqual("effects" in planned && planned.effects.slice(1), [
    "a silent primary is tolerated for 2s, instead of 1s",
  ]);
});

test("the primary renews its lease less often only after the standbys have learnt to wait", () => {
  const slow = planOf("abc", { lease: { ticket: "4s", fence: "6s", renewal: "2s", silence: "7s" } });
  assert.match(stepsOf(decide(planOf("abc"), slow)), /adopt b, adopt c, adopt a/);
  assert.match(stepsOf(decide(slow, planOf("abc"))), /adopt a, adopt b, adopt c/);
});

test("the primary's site is replaced after a switchover, and leaves before the new site is admitted", () => {
  assert.equal(
    stepsOf(decide(planOf("abc"), planOf("bcd"))),
    "validate b, validate c, handover b, withdraw b, commit b, evict b, adopt b, adopt c, admit b, join b, finish b",
  );
});

test("a change that would cost the quorum or stop commits is refused", () => {
  const withWitness = { c: { witness: true } };
  for (const [planned, reason] of [
    [decide(planOf("abc"), planOf("ab", { trigger: "human" })), /keep at least three/],
    [decide(planOf("ab", { trigger: "human" }), planOf("abc")), /two-site plan needs 'outlast install'/],
    [decide(planOf("abc"), planOf("ade")), /only 1 of the 1 sites that stay/],
    [decide(planOf("abcde"), planOf("abcd"), "cd"), /lose its quorum/],
    [decide(planOf("abcd"), planOf("abc"), "c"), /lose its quorum/],
    [decide(planOf("abcd"), planOf("abef")), /lose its quorum/],
    [decide(planOf("abcdef"), planOf("abc")), /lose its quorum/],
    [decide(planOf("abc"), planOf("abcd"), "c"), /c does not answer/],
    [decide(planOf("abc"), planOf("abc", { acknowledgements: 2 }), "c"), /commits would stop/],
    [decide(planOf("abc", {}, withWitness), planOf("adc", {}, withWitness)), /commits would stop/],
    [decide(planOf("abc"), planOf("abc", {}, withWitness)), /between a witness and a data site/],
    [
      decide(planOf("abc"), planOf("abc", {}, { a: { promote: "never" } }), "", { streaming: [] }),
      /a cannot stay/,
    ],
  ] as const)
    assert.match(stepsOf(planned), reason);
});

test("a lost standby can be replaced although commits already wait for it", () => {
  const withWitness = { c: { witness: true } };
  assert.match(
    stepsOf(decide(planOf("abc", {}, withWitness), planOf("adc", {}, withWitness), "b")),
    /evict a/,
  );
});

test("only a delay or the end of synchronous replication restarts a database", () => {
  const restarts = (target: Plan) =>
    /join a, (.*)finish/.exec(
      stepsOf(withRestartSteps(operationAt(decide(planOf("abc"), target), "join"), "a")),
    )?.[1];
  assert.equal(restarts(planOf("abc", { acknowledgements: 2 })), "");
  assert.equal(restarts(planOf("abc", {}, { c: { applyDelay: "1h" } })), "check c, restart c, verify c, ");
  assert.equal(
    restarts(planOf("abc", { acknowledgements: 0 })),
    "check a, switchover a, restart a, verify a, ",
  );
});

test("a removed site stays barred, a new one until its admission, and each site adopts in its turn", () => {
  const planned = decide(planOf("abc"), planOf("abd"));
  const stored = storedPlanAfter("commit", operationAt(planned, "commit"), null);
  assert.deepEqual(stored?.barred, [identityOf("c"), identityOf("d")]);
  assert.deepEqual(storedPlanAfter("admit", operationAt(planned, "admit"), stored)?.barred, [
    identityOf("c"),
  ]);
  const adoptions = (running: RoutineOperation | null) =>
    ["a", "b", "c", "d"].map((name) =>
      decidePlanAdoption(identityOf(name), name === "d" ? null : 0, stored, running),
    );
  assert.deepEqual(adoptions(operationAt(planned, "evict")), ["wait", "wait", "leave", "wait"]);
  assert.deepEqual(adoptions(operationAt(planned, "adopt")), ["adopt", "wait", "leave", "adopt"]);
  assert.deepEqual(adoptions(null), ["catch-up", "catch-up", "leave", "ask-peers"]);
});

test("the next rollout completes one that has stopped", () => {
  const { rollout = null } = operationAt(decide(planOf("abc"), planOf("abd")), "evict");
  assert.match(
    stepsOf(decide(planOf("abd"), planOf("abd"), "", { unfinished: rollout })),
    /evict a.*admit a/,
  );
});

test("a silent site ends a change of the sites only until the plan is stored", () => {
  const planned = decide(planOf("abc"), planOf("abd"));
  assert.equal(withSilentSite(operationAt(planned, "commit"), "b"), null);
  assert.match(stepsOf(withSilentSite(operationAt(planned, "evict"), "b")), /evict b/);
  const adopting = operationAt(planned, "adopt");
  assert.equal(withSilentSite(adopting, "b")?.results.length, adopting.results.length + 1);
});

test("a new site waits for all sites during a rollout, and for one if the plan is installed by hand", () => {
  const self = identityOf("d");
  const waits = (isApplying: boolean, ...knows: boolean[]) =>
    mustAwaitRollout(
      self,
      knows.map((isKnown) => ({ sites: isKnown ? [self] : [], isApplying })),
    );
  assert.deepEqual(
    [
      waits(false, false, false),
      waits(true, true, false),
      waits(true, true, true),
      waits(false, true, false),
    ],
    [true, true, false, false],
  );
});

test("the status reports the site whose plan is older than another's, or else differs from the primary's", () => {
  const differing = (...plans: readonly (readonly [revision: number, digest: string])[]) => {
    const responses = plans.map(([revision, digest], at) => ({
      site: "abc"[at],
      status: { kind: "known", value: { plan: { revision, digest, sites: [] } } },
    })) as unknown as SiteResponse[];
    return ["a", "b", "c"].filter((site) => planProblemsOf(responses, site, "b").length > 0);
  };
  assert.deepEqual(differing([1, "x"], [1, "x"], [1, "x"]), []);
  assert.deepEqual(differing([1, "y"], [1, "x"], [1, "x"]), ["a"]);
  assert.deepEqual(differing([2, "y"], [1, "x"], [2, "y"]), ["b"]);
});

test("a site that is down can be removed, as can sites that have failed to join", () => {
  assert.match(stepsOf(decide(planOf("abcd"), planOf("abc"), "d")), /evict a/);
  const { rollout = null } = operationAt(decide(planOf("abc"), planOf("abcdef")), "join");
  assert.match(stepsOf(decide(planOf("abcdef"), planOf("abc"), "def", { unfinished: rollout })), /evict a/);
});

test("a failure while the plan is stored does not claim that nothing was changed", () => {
  const messageAt = (step: string) =>
    withOperationFailure(operationAt(decide(planOf("abc"), planOf("bcd")), step), "failed").endedBecause;
  assert.deepEqual(["validate", "commit"].map(messageAt), ["failed; nothing was changed", "failed"]);
});

test("a newly installed site keeps its settings only if the store or a peer has the same", () => {
  const applied = (revision: number, mtbf: string) => ({ revision, settings: { mtbf } });
  const taken = (mtbf: string, ...published: ReturnType<typeof applied>[]) =>
    planForNewSite({ mtbf }, applied(2, "stored"), published)?.settings["mtbf"];
  assert.equal(taken("stored"), "stored");
  assert.equal(taken("installed", applied(2, "stored"), applied(2, "installed")), "installed");
  assert.equal(taken("stale", applied(1, "stale"), applied(2, "installed")), "installed");
  assert.equal(taken("stale", applied(1, "stale")), undefined);
});
