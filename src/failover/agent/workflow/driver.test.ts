// Runs the drivers of several agents against one stored workflow, in simulated time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { BASE_LEASE_TIMINGS } from "../../../core/failover/lease-timings.ts";
import { testClusterView } from "../../state-machine/test-records.ts";
import { newWorkflow, type WorkflowRecord } from "../../state-machine/workflows/advance.ts";
import { workflowSteps } from "../../state-machine/workflows/steps.ts";
import { firstEpochRecords } from "../member/bootstrap-decision.ts";
import { driveWorkflows } from "./driver.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const SITES = ["paris", "london", "rome", "oslo"];
const ACCEPTED = { by: "ada", reason: "flood" };
const LOSS = {
  estimate: { bytes: 10, ms: 1_400, lastKnown: null },
  allowedMs: 0,
  within: false,
  complete: false,
  primaryAnswers: false,
  highest: { site: "london", position: 900 },
  leaseRevision: null,
};

const FAILOVER = newWorkflow(
  "1-x",
  { kind: "failover", from: "paris", to: null, coordinator: "london" },
  "ada",
  "flood",
  true,
);

interface Scenario {
  readonly workflow?: WorkflowRecord;
  readonly acceptedLoss?: typeof ACCEPTED;
  readonly whenReplicaLost?: string;
  readonly named?: string;
  readonly candidateSites?: readonly string[];
  readonly unpromotable?: readonly string[];
  readonly isReplaying?: boolean;
  readonly minutes?: number;
  readonly running?: readonly string[];
  readonly assessLoss?: (sleep: (ms: number) => Promise<void>) => Promise<typeof LOSS>;
}

/** Epoch 2 has begun, and never opens. Stops after two simulated minutes by default. */
async function drive({
  workflow = FAILOVER,
  running = SITES,
  assessLoss = async () => LOSS,
  ...more
}: Scenario) {
  const acceptedLoss = more.acceptedLoss ?? null;
  let stored = { value: workflow, revision: 10 };
  const first = firstEpochRecords("paris", 0, BASE_LEASE_TIMINGS).epoch;
  let epoch = {
    ...first,
    epoch: 2,
    phase: more.named === undefined ? "sealing" : "named",
    primary: more.named ?? null,
    acceptedLoss,
  };
  const clock = virtualClock();
  const stop = new AbortController();
  const shared = {
    sites: SITES,
    signal: stop.signal,
    clock,
    log: { emit: () => undefined, info: () => undefined },
    decisions: {
      state: () => ({
        distrustReason: null,
        settings: {
          acknowledgements: 1,
          candidateSites: more.candidateSites ?? SITES,
          whenReplicaLost: more.whenReplicaLost ?? "block",
        },
        view: {
          ...testClusterView(stored.revision, {}),
          epoch: { value: epoch, revision: 2 },
          runningWorkflow: stored.value.ended === null ? stored : null,
        },
      }),
      dispatch: (event: { readonly acceptedLoss: typeof ACCEPTED }) => {
        epoch = { ...epoch, epoch: epoch.epoch + 1, acceptedLoss: event.acceptedLoss };
      },
    },
    workflowStore: {
      async write({ revision }: { readonly revision: number }, value: WorkflowRecord) {
        if (revision !== stored.revision) return null;
        stored = { value, revision: revision + 1 };
        return stored;
      },
    },
    member: {},
    assessLoss: (): Promise<typeof LOSS> => assessLoss(shared.clock.sleep),
    isResponding: async (site: string) => running.includes(site),
    respondingSites: async () => running,
    brokenSites: async () => more.unpromotable ?? [],
    replicationObstacle: async () => null,
    isAnySiteReplaying: async () => more.isReplaying ?? false,
  };
  const drivers = running.map(async (site, index) => {
    await shared.clock.sleep(300 * index); // Agents in lockstep would never interrupt each other.
    await driveWorkflows({ ...shared, site } as unknown as Parameters<typeof driveWorkflows>[0]);
  });
  await waitUntil(() => stored.value.ended !== null, {
    clock,
    intervalMs: 10,
    timeoutMs: (more.minutes ?? 2) * 60_000,
  });
  stop.abort();
  await Promise.all(drivers);
  return { workflow: stored.value, epoch };
}

test("a failover whose seals never arrive is refused, although other agents take its slow step over", async () => {
  const { workflow } = await drive({ acceptedLoss: ACCEPTED });
  assert.equal(workflow.ended, "refused");
  assert.match(workflow.endedBecause ?? "", /did not report their final log position/);
});

test("an accepted loss is stored even if an automatic failover began before the swap", async () => {
  const { epoch } = await drive({});
  assert.deepEqual([epoch.epoch, epoch.acceptedLoss?.by], [3, "ada"]);
});

test("agents that finish the swap of a silent coordinator do not discard each other's refusal", async () => {
  const { workflow } = await drive({
    workflow: { ...FAILOVER, id: "2-x", at: 1, allowsLoss: false },
    running: ["rome", "oslo"],
    assessLoss: (sleep) => sleep(1_020).then(() => LOSS),
  });
  assert.match(workflow.endedBecause ?? "", /--allow-data-loss/);
});

test("a switchover that waits for lost sites ends, so that an operator can accept their loss", async () => {
  const request = { kind: "switchover", from: "paris", to: "london", coordinator: "london" } as const;
  for (const step of ["seal", "promote", "protect", "open"])
    for (const complete of [false, true]) {
      const at = workflowSteps(request).findIndex(({ kind }) => kind === step);
      const { workflow } = await drive({
        workflow: { ...newWorkflow("1-x", request, "ada", null), at },
        running: ["rome"],
        assessLoss: async () => ({ ...LOSS, complete }),
      });
      assert.equal(workflow.ended, complete ? null : "refused", step);
    }
});

test("a failover ends with the reason if no standby is left for the new primary, and waits if one is", async () => {
  const endOf = async (running: readonly string[]) =>
    (await drive({ named: "london", acceptedLoss: ACCEPTED, running })).workflow.endedBecause;
  assert.match((await endOf(["london"])) ?? "", /^london was promoted, but refuses clients/);
  assert.equal(await endOf(["london", "rome"]), null);
});

test("a failover ends if the only standby has stopped replaying, so that it can be reinitialised", async () => {
  const { workflow } = await drive({ named: "london", running: ["london", "rome"], unpromotable: ["rome"] });
  assert.match(workflow.endedBecause ?? "", /refuses clients.*outlast reinitialise/);
});

test("a slow step is not ended while the old primary may still seal, or if the new one needs no standby", async () => {
  const request = { kind: "switchover", from: "paris", to: "london", coordinator: "london" } as const;
  const at = workflowSteps(request).findIndex(({ kind }) => kind === "seal");
  const slowShutdown = await drive({ workflow: { ...newWorkflow("1-x", request, "ada", null), at } });
  const slowMount = await drive({ named: "london", running: ["london"], whenReplicaLost: "continue" });
  assert.deepEqual([slowShutdown.workflow.ended, slowMount.workflow.ended], [null, null]);
});

test("a site that can never be a synchronous standby does not keep a failover waiting", async () => {
  const { workflow } = await drive({
    named: "london",
    running: ["london", "oslo"],
    candidateSites: ["paris", "london", "rome"],
  });
  assert.match(workflow.endedBecause ?? "", /^london was promoted, but refuses clients/);
});

test("a promotion that is stuck for ten minutes ends its workflow, unless a site is replaying", async () => {
  const scenario = { named: "london", running: ["london"], whenReplicaLost: "continue", minutes: 11 };
  assert.match((await drive(scenario)).workflow.endedBecause ?? "", /outlast fence --site london/);
  assert.equal((await drive({ ...scenario, isReplaying: true })).workflow.ended, null);
});

test("a failover ends soon if the database of the chosen primary does not answer", async () => {
  const { workflow } = await drive({
    named: "london",
    running: ["london", "rome"],
    unpromotable: ["london"],
  });
  assert.match(workflow.endedBecause ?? "", /does not answer.*outlast fence --site london/);
});
