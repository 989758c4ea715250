// Incidents in which an operator applies another plan. The seed chooses the step at which an agent is killed, and the agent.
import assert from "node:assert/strict";
import type { RoutineOperation } from "../../../src/failover/state-machine/operations/operation.ts";
import { DATA_DIRECTORY, type Site } from "./cluster.ts";
import { databaseAt } from "./fakes/database-server.ts";
import { raftAt, storeServerAt } from "./fakes/store-server.ts";
import type { Incident } from "./incidents.ts";
import type { Stage } from "./nemesis.ts";

interface Spec {
  sites: { name: string; applyDelay?: string }[];
  links: { between: string[] }[];
  strategy: Record<string, unknown>;
  objectives: { rto: string }[];
  balancer: { policy: { primarySecondary: string[] } };
}

const SYNCHRONOUS = { mode: "synchronous", acknowledgements: 1 };
const THREE_SITES = { layout: "three sites", distance: "near", strategy: SYNCHRONOUS, seedCount: 1 } as const;
const POLL_MS = 50;

function edited({ cluster }: Stage, edit: (spec: Spec) => void): string {
  const plan = JSON.parse(cluster.scenario.planText) as { spec: Spec };
  edit(plan.spec);
  return JSON.stringify(plan);
}

const withLongerLease = (stage: Stage) =>
  edited(stage, (spec) => {
    spec.objectives = spec.objectives.map((objective) => ({ ...objective, rto: "20m" }));
    spec.strategy["lease"] = { ticket: "800ms", fence: "1200ms", silence: "2s" };
  });

const withoutSite = (stage: Stage, site: string) =>
  edited(stage, (spec) => {
    spec.sites = spec.sites.filter(({ name }) => name !== site);
    spec.links = spec.links.filter(({ between }) => !between.includes(site));
    spec.balancer.policy.primarySecondary = spec.balancer.policy.primarySecondary.filter(
      (name) => name !== site,
    );
  });

const siteNamed = ({ cluster }: Stage, site: string): Site =>
  cluster.sites.find(({ name }) => name === site) ?? assert.fail(site);

const recordAt = ({ machine }: Site) =>
  JSON.parse((machine.files.get(`${DATA_DIRECTORY}/applied-plan.json`) as string | undefined) ?? "{}") as {
    revision?: number;
    settings?: unknown;
    isRemoved?: true;
  };

function runningOperation({ cluster }: Stage): RoutineOperation | null {
  const [newest] = cluster.sites
    .flatMap(({ machine }) => storeServerAt(machine) ?? [])
    .toSorted((a, b) => b.history.length - a.history.length);
  return JSON.parse(newest?.entries.get("operations/running")?.value ?? "null") as RoutineOperation | null;
}

async function expectApplied(stage: Stage, applying: Promise<number>): Promise<void> {
  assert.equal(await applying, 0, stage.operator.lastError());
}

/** Kills an agent during a step that the seed chooses, and runs the command a second time, which must succeed. */
async function applyDisturbed(stage: Stage, text: string): Promise<void> {
  const { cluster, operator, fail, sleep } = stage;
  const { random } = cluster.world;
  let hasEnded = false;
  const applying = operator.apply(text).finally(() => (hasEnded = true));
  await stage.until(() => hasEnded || runningOperation(stage) !== null);
  const index = random.below(runningOperation(stage)?.steps.length ?? 1);
  while (!hasEnded && (runningOperation(stage)?.results.length ?? index) < index) await sleep(POLL_MS);
  await sleep(random.below(random.pick([1, 300])));
  const responsible = runningOperation(stage)?.steps[index]?.site;
  fail("killed agent", random.pick([responsible ?? "paris", random.pick(cluster.sites).name]))();
  // If the agent that took the request is killed before it responds, the command cannot know the outcome.
  if ((await applying) !== 0) assert.match(operator.lastError(), /^OUTCOME_UNKNOWN the request was sent/);
  await sleep(5_000);
  await expectApplied(stage, operator.apply(text));
}

/** Applies a plan, and checks that the primary's fence is never closed for as long as would reset a connection. */
async function applySmoothly(stage: Stage, text: string, closedMaxMs: number): Promise<void> {
  const { cluster, oracle, operator, sleep } = stage;
  const processes = () =>
    cluster.sites.flatMap(({ children }) => [...children.values()].map(({ pid }) => pid));
  const [before, epochCount, primary] = [processes(), oracle.openings.length, oracle.openings.at(-1)?.site];
  const readers = cluster.sites.filter(({ fence }) => fence.admitsReaders());
  let hasEnded = false;
  const applying = operator.apply(text).finally(() => (hasEnded = true));
  while (!hasEnded) {
    const closedMs = cluster.world.time.nowMs() - (primary?.fence.lastOpenAtMs() ?? 0);
    assert.ok(closedMs <= closedMaxMs, `the fence has been closed for ${closedMs} ms`);
    for (const { name, fence } of readers)
      assert.ok(fence.admitsReaders(), `${name} has dropped its readers`);
    await sleep(5);
  }
  await expectApplied(stage, applying);
  assert.deepEqual([processes(), oracle.openings.length], [before, epochCount]);
}

const storeMemberOf = (stage: Stage, site: string) =>
  raftAt(siteNamed(stage, "frankfurt").machine)
    ?.members()
    .find(({ address }) => address === siteNamed(stage, site).machine.address);
const isStoreMember = (stage: Stage, site: string): boolean => storeMemberOf(stage, site) !== undefined;

/** Installs the removed machine afresh, and adds it, which restores the scenario's plan. */
async function addAgain(stage: Stage, site: string): Promise<void> {
  await stage.until(() => recordAt(siteNamed(stage, site)).isRemoved === true);
  assert.equal(databaseAt(siteNamed(stage, site).machine), undefined, "a removed site stops its database");
  assert.ok(!isStoreMember(stage, site));
  siteNamed(stage, site).isNew = true;
  stage.fail("lost disk", site)();
  await stage.sleep(5_000);
  assert.ok(!isStoreMember(stage, site), "a new site waits for the plan");
  let hasEnded = false;
  const applying = applyDisturbed(stage, stage.cluster.scenario.planText).finally(() => (hasEnded = true));
  while (!hasEnded && !isStoreMember(stage, site)) await stage.sleep(POLL_MS);
  const wasLearner = storeMemberOf(stage, site)?.isLearner;
  await applying;
  assert.deepEqual(
    [wasLearner, storeMemberOf(stage, site)?.isLearner],
    [true, false],
    "it joins as a learner",
  );
}

export const APPLY_INCIDENTS = {
  "plan-applied-smoothly": {
    ...THREE_SITES,
    async play(stage) {
      // After a failover, the epoch's record names a lease that had to expire.
      const heal = stage.fail("power loss", "paris");
      await stage.reach(/^fence-opened/);
      heal();
      await stage.sleep(15_000);
      const withObjective = edited(
        stage,
        (spec) => void (spec.objectives = spec.objectives.map((each) => ({ ...each, rto: "16m" }))),
      );
      await applySmoothly(stage, withObjective, 0);
      await applySmoothly(stage, withLongerLease(stage), 200);
      await applySmoothly(stage, stage.cluster.scenario.planText, 200);
    },
  },
  "plan-applied-on-slow-servers": {
    ...THREE_SITES,
    seedCount: 2,
    async play(stage) {
      for (const site of stage.cluster.sites) site.slowStartMs = 12_000;
      await applySmoothly(stage, withLongerLease(stage), 200);
      for (const site of stage.cluster.sites) delete site.slowStartMs;
    },
  },
  "primary-lost-while-agent-is-replaced": {
    ...THREE_SITES,
    seedCount: 3,
    async play(stage) {
      const { cluster, operator } = stage;
      const slow = cluster.world.random.pick(cluster.sites);
      slow.slowStartMs = 4_000;
      const applying = operator.apply(withLongerLease(stage));
      await stage.until(() => recordAt(slow).revision === 1);
      await stage.sleep(cluster.world.random.below(8_000));
      delete slow.slowStartMs;
      const heal = stage.fail("isolation", "paris");
      await stage.reach(/^fence-opened/);
      heal();
      await expectApplied(stage, applying);
    },
  },
  "tolerance-applied-smoothly": {
    ...THREE_SITES,
    strategy: { ...SYNCHRONOUS, tolerance: "500ms" },
    seedCount: 2,
    async play(stage) {
      await applySmoothly(
        stage,
        edited(stage, (spec) => void delete spec.strategy["tolerance"]),
        200,
      );
      await applySmoothly(stage, stage.cluster.scenario.planText, 200);
    },
  },
  "plan-applied-without-a-site": {
    ...THREE_SITES,
    layout: "two sites and a witness",
    strategy: { ...SYNCHRONOUS, whenReplicaLost: "continue" },
    async play(stage) {
      const heal = stage.fail("power loss", "frankfurt");
      await stage.sleep(5_000);
      const applying = stage.operator.apply(withLongerLease(stage));
      await stage.until(() => runningOperation(stage) !== null);
      assert.equal(
        await stage.operator.apply(stage.cluster.scenario.planText),
        4,
        "a second change is refused",
      );
      await expectApplied(stage, applying);
      heal();
      await stage.until(() => stage.cluster.sites.every((site) => recordAt(site).revision === 1));
    },
  },
  "agent-killed-in-apply": {
    ...THREE_SITES,
    seedCount: 4,
    play: (stage) => applyDisturbed(stage, withLongerLease(stage)),
  },
  "plan-needs-restarts": {
    ...THREE_SITES,
    async play(stage) {
      const text = edited(stage, (spec) => {
        spec.strategy["mode"] = "asynchronous";
        delete spec.strategy["acknowledgements"];
        spec.objectives = spec.objectives.map((objective) => ({ ...objective, rpo: "3s" }));
      });
      await expectApplied(stage, stage.operator.apply(text));
      assert.notEqual(stage.epoch().primary, "paris");
      await expectApplied(stage, stage.operator.apply(stage.cluster.scenario.planText));
    },
  },
  "primary-removed-and-added": {
    ...THREE_SITES,
    layout: "five sites",
    seedCount: 3,
    async play(stage) {
      await applyDisturbed(stage, withoutSite(stage, "paris"));
      await addAgain(stage, "paris");
    },
  },
  "fenced-standby-removed": {
    ...THREE_SITES,
    layout: "five sites",
    async play(stage) {
      assert.equal(await stage.operator.run({ kind: "fence", site: "oslo" }), 0);
      await expectApplied(stage, stage.operator.apply(withoutSite(stage, "oslo")));
      await addAgain(stage, "oslo");
    },
  },
  "broken-standby-removed": {
    ...THREE_SITES,
    layout: "five sites",
    async play(stage) {
      const heal = stage.fail("paused database", "oslo");
      await stage.sleep(5_000);
      const applying = stage.operator.apply(withoutSite(stage, "oslo"));
      await stage.until(() => runningOperation(stage)?.results.some(({ what }) => what !== null) === true);
      heal();
      await expectApplied(stage, applying);
      await addAgain(stage, "oslo");
    },
  },
  "site-installed-from-outdated-plan": {
    ...THREE_SITES,
    async play(stage) {
      await expectApplied(stage, stage.operator.apply(withLongerLease(stage)));
      const { settings } = recordAt(siteNamed(stage, "paris"));
      stage.fail("lost disk", "london")();
      await stage.until(() => recordAt(siteNamed(stage, "london")).revision === 1);
      assert.deepEqual(recordAt(siteNamed(stage, "london")).settings, settings);
    },
  },
  "lost-site-removed": {
    ...THREE_SITES,
    layout: "five sites",
    async play(stage) {
      const heal = stage.fail("isolation", "oslo");
      await stage.sleep(3_000);
      await expectApplied(stage, stage.operator.apply(withoutSite(stage, "oslo")));
      heal();
      await addAgain(stage, "oslo");
    },
  },
} as const satisfies Record<string, Incident>;
