// Runs the waits of a lab drill's workloads against scripted event logs, in simulated time.
import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { EventBody } from "../../../src/core/event.ts";
import type { SiteLayout } from "../../../src/core/plan/plan.ts";
import type { RecipePlan } from "../../../src/core/plan/recipe-plan.ts";
import { loadLabPlan, loadPlan } from "../../../src/plan/load.ts";
import { engineWorkload } from "../../../src/verify/sites/engine/engine-workload.ts";
import type { InjectedFault } from "../../../src/verify/sites/lab/inject-fault.ts";
import type { LabDrillContext, LabDrillRequest } from "../../../src/verify/sites/lab/request.ts";
import { scenarioNamed } from "../../../src/verify/sites/lab/scenarios.ts";
import type { OpenLabWorkload } from "../../../src/verify/sites/lab/workload.ts";
import { recipeWorkload } from "../../../src/verify/sites/recipe/recipe-workload.ts";

const STEP_MS = 500;
const TARGET = { site: "london", peer: null, process: "" };
const REQUEST: LabDrillRequest = {
  fault: scenarioNamed("lose-site"),
  site: TARGET.site,
  peer: null,
  load: { ratePerSecond: 20, deadlineMs: 1_000, profiles: ["dns"] },
  seed: 1,
  phasesMs: { before: 0, hold: 0, after: 0 },
  series: null,
};

/** Opens a workload 10 s into a lab. `eventsAt` is asked for each half second, and its time 0 is that moment. */
function scriptedWorkload<P extends SiteLayout>(
  t: TestContext,
  plan: P,
  open: (context: LabDrillContext<P>) => OpenLabWorkload,
  eventsAt: (ms: number) => readonly EventBody[],
) {
  const directory = mkdtempSync(join(tmpdir(), "outlast-waits-"));
  const START_MS = 10_000;
  let nowMs = 0;
  function step() {
    nowMs += STEP_MS;
    for (const body of eventsAt(nowMs - START_MS)) {
      const event = { at: String(nowMs * 1e6), component: "test", place: "paris", ...body };
      appendFileSync(join(directory, "events.jsonl"), `${JSON.stringify(event)}\n`);
    }
    workload.watch.logs.drain();
  }
  const context = {
    plan,
    lab: { pathOf: () => directory },
    clock: {
      nowMs: () => nowMs,
      async sleep(ms: number, signal: AbortSignal) {
        for (let leftMs = ms; leftMs >= STEP_MS && !signal.aborted; leftMs -= STEP_MS) step();
      },
    },
    signal: t.signal,
    onProgress: () => undefined,
  } as unknown as LabDrillContext<P>;
  const workload = open(context)(0n, () => undefined);
  t.after(() => {
    workload[Symbol.dispose]();
    rmSync(directory, { recursive: true });
  });
  for (let count = 0; count < START_MS / STEP_MS; count++) step();
  return { workload, waitedMs: () => nowMs - START_MS };
}

const synchronous = await loadPlan("examples/postgresql-synchronous.yaml");

/** A standby has stalled, and is back from `redundantAtMs` on. */
async function beforeFault(t: TestContext, redundantAtMs: number, plan = synchronous) {
  const { workload, waitedMs } = scriptedWorkload(
    t,
    plan,
    (context) => engineWorkload(REQUEST, context),
    (ms) => [
      { event: "epoch-changed", epoch: 1, phase: "opened", coordinator: "paris", primary: "paris" },
      { event: "able-changed", able: true, because: "", term: 1 },
      {
        event: "replicas-changed",
        primary: "paris",
        epoch: 1,
        keepingUp: [],
        behind: ms < redundantAtMs ? ["london"] : [],
      },
    ],
  );
  await workload.afterSteadyPhase?.(TARGET);
  const { reportNotes, inconclusiveReasons = [] } = workload.criteria(TARGET);
  return { waitedMs: waitedMs(), notes: reportNotes.join(), doubts: inconclusiveReasons.join() };
}

test("the fault is not postponed if the sites are redundant", async (t) => {
  assert.deepEqual(await beforeFault(t, 0), { waitedMs: 0, notes: "", doubts: "" });
});

test("the fault waits for redundancy that was lost under load, and the result says so", async (t) => {
  const { waitedMs, notes, doubts } = await beforeFault(t, 4_000);
  assert.deepEqual([waitedMs, doubts], [4_000, ""]);
  assert.match(notes, /postponed by 4(\.0)? s/);
});

test("a fault that hits sites without redundancy makes the run inconclusive", async (t) => {
  const { waitedMs, doubts } = await beforeFault(t, Infinity);
  assert.equal(waitedMs, 30_000);
  assert.match(doubts, /london is lagging behind paris/);
});

test("the fault does not wait for an asynchronous standby, whose lag the RPO measures", async (t) => {
  const plan = await loadPlan("examples/postgresql-asynchronous.yaml");
  assert.deepEqual(await beforeFault(t, Infinity, plan), { waitedMs: 0, notes: "", doubts: "" });
});

const HEALED = { target: TARGET, healedNs: 0n } as InjectedFault;

/** Each region's report for half a second, with `ok` successes and the given failures of each profile. */
const progress = ({ regions }: SiteLayout, ok: number, failures: Record<string, number>): EventBody[] =>
  regions.map(({ name: region }) => ({
    event: "load-progress",
    region,
    windowMs: STEP_MS,
    profiles: Object.entries(failures).map(([profile, fail]) => ({
      profile,
      ok,
      fail,
      unknown: 0,
      p50Ms: null,
      p99Ms: null,
    })),
  }));

test("a late outage within the RTO objective is followed by the service that shows the recovery", async (t) => {
  const waitedMsIfFailingUntil = async (untilMs: number) => {
    const { workload, waitedMs } = scriptedWorkload(
      t,
      synchronous,
      (context) => engineWorkload(REQUEST, context),
      (ms) => progress(synchronous, 10, { dns: Number(ms >= 0 && ms <= untilMs) }),
    );
    assert.equal(workload.criteria(TARGET).objectives.recoveryTimeMs, 5_000);
    await workload.waitUntilServedAgain(HEALED);
    return waitedMs();
  };
  assert.equal(await waitedMsIfFailingUntil(4_000), 6_500);
  assert.equal(await waitedMsIfFailingUntil(Infinity), 7_500);
});

const recipePlan = (await loadLabPlan("examples/recipes/patroni.yaml")) as RecipePlan;

async function recipeWaitMs(t: TestContext, ratePerSecond: number, eventsAt: (ms: number) => EventBody[]) {
  const load = { ratePerSecond, deadlineMs: 1_000, profiles: ["new-connection", "pool"] } as const;
  const { workload, waitedMs } = scriptedWorkload(
    t,
    recipePlan,
    (context) => recipeWorkload({ ...REQUEST, process: null, load }, context),
    eventsAt,
  );
  await workload.waitUntilServedAgain(HEALED);
  return waitedMs();
}

test("a recipe's drill does not stop at the first failure of an outage, unless the client does not count", async (t) => {
  const failsOnce = (profile: string) => (ms: number) =>
    progress(recipePlan, 10, { "new-connection": 0, pool: 0, [profile]: Number(ms === 0) });
  assert.equal(await recipeWaitMs(t, 20, failsOnce("new-connection")), 2_500);
  assert.equal(await recipeWaitMs(t, 20, failsOnce("pool")), 0);
});

test("at a low rate, a recipe's clients run until their requests span the checker's window", async (t) => {
  const failsUntilNow = (ms: number) => progress(recipePlan, 1, { "new-connection": Number(ms <= 0) });
  assert.equal(await recipeWaitMs(t, 1, failsUntilNow), 6_000);
});

test("a recipe's fault waits for a member that is no longer ready, and the run is inconclusive without it", async (t) => {
  async function beforeRecipeFault(readyAtMs: number) {
    const load = { ratePerSecond: 20, deadlineMs: 1_000, profiles: ["pool"] } as const;
    const fault = { ...REQUEST.fault, changes: () => [] };
    const { workload, waitedMs } = scriptedWorkload(
      t,
      recipePlan,
      (context) => recipeWorkload({ ...REQUEST, fault, process: null, load }, context),
      (ms) =>
        recipePlan.sites.map(({ name }, index) => ({
          event: "readiness-changed",
          place: name,
          ready: index > 0 || ms >= readyAtMs,
          because: "stalled",
        })),
    );
    await workload.afterSteadyPhase?.(TARGET);
    return [waitedMs(), /not redundant/.test(workload.criteria(TARGET).inconclusiveReasons?.join() ?? "")];
  }
  assert.deepEqual(await beforeRecipeFault(-Infinity), [0, false]);
  assert.deepEqual(await beforeRecipeFault(4_000), [4_000, false]);
  assert.deepEqual(await beforeRecipeFault(Infinity), [30_000, true]);
});
