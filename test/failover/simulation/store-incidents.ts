// Incidents in which the consensus store fails while the databases and the agents are healthy.
import assert from "node:assert/strict";
import { DATABASE_PORTS } from "./fakes/database-server.ts";
import { blockPorts } from "./faults.ts";
import type { Incident } from "./incidents.ts";
import type { Stage } from "./nemesis.ts";

const SYNCHRONOUS = { mode: "synchronous", acknowledgements: 1 };
const ASYNCHRONOUS = { mode: "asynchronous", trigger: "automatic" };
const THREE_SITES = { layout: "three sites", distance: "near", strategy: SYNCHRONOUS, seedCount: 1 } as const;

/** Longer than every timeout that could start a failover. */
const OUTAGE_MS = 40_000;
const STEP_MS = 250;

function pauseStore({ fail }: Stage, sites = ["frankfurt", "london"]): () => void {
  const heals = sites.map((site) => fail("paused store member", site));
  return () => heals.forEach((heal) => heal());
}

/** Requires that paris acknowledges writes throughout, and that its fence never closes. */
async function expectWrites({ cluster, acknowledgedCount, sleep, violate }: Stage, forMs: number) {
  for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += STEP_MS) {
    const count = acknowledgedCount();
    await sleep(STEP_MS);
    if (cluster.sites[0]?.fence.openEpoch() !== 1 || acknowledgedCount() === count)
      return violate("needless outage", `paris has stopped serving after ${elapsedMs} ms`);
  }
}

async function rideOut(stage: Stage, sites?: string[]): Promise<void> {
  const heal = pauseStore(stage, sites);
  await expectWrites(stage, OUTAGE_MS);
  const { phase, asPromised, conditions } = await stage.operator.status();
  assert.deepEqual({ phase, asPromised }, { phase: "serving", asPromised: false });
  assert.match(conditions.find(({ type }) => type === "PeerReady")?.message ?? "", /failover is unavailable/);
  heal();
  await expectWrites(stage, OUTAGE_MS / 2);
}

/** The primary fails while it serves on grants. The oracle checks the predicted loss. */
async function losePrimaryOnGrants(stage: Stage, beforeLoss: () => Promise<void>): Promise<void> {
  const heal = pauseStore(stage);
  await expectWrites(stage, 10_000);
  await beforeLoss();
  stage.fail("power loss", "paris");
  heal();
}

export const STORE_INCIDENTS = {
  "stalled-store": { ...THREE_SITES, play: rideOut },
  "stalled-store-with-shortest-tolerance": {
    ...THREE_SITES,
    strategy: { ...SYNCHRONOUS, tolerance: "500ms" },
    play: (stage) => rideOut(stage, ["paris", "frankfurt", "london"]),
  },
  "stalled-store-between-continents": { ...THREE_SITES, distance: "intercontinental", play: rideOut },
  "stalled-store-with-asynchronous-standby": {
    ...THREE_SITES,
    layout: "two sites and a witness",
    strategy: ASYNCHRONOUS,
    play: rideOut,
  },
  "primary-lost-on-grants": {
    ...THREE_SITES,
    async play(stage) {
      await losePrimaryOnGrants(stage, async () => {});
      await stage.reach(/^fence-opened/);
    },
  },
  "standbys-fall-behind-on-grants": {
    ...THREE_SITES,
    strategy: ASYNCHRONOUS,
    async play(stage) {
      await losePrimaryOnGrants(stage, async () => {
        const { cluster, sleep } = stage;
        const heal = blockPorts(cluster.sites[0] ?? assert.fail(), cluster, DATABASE_PORTS.replication);
        await sleep(10_000);
        void sleep(1).then(heal);
      });
      await stage.reach(/^fence-opened/);
    },
  },
  "primary-cannot-reach-store": {
    ...THREE_SITES,
    async play(stage) {
      stage.fail("blocked store ports", "paris");
      await expectWrites(stage, 12_000);
      await stage.reach(/^fence-opened/);
    },
  },
  "stalled-store-without-a-site": {
    ...THREE_SITES,
    async play(stage) {
      stage.fail("paused store member", "frankfurt");
      stage.fail("isolation", "london");
      await stage.until(() => stage.cluster.sites[0]?.fence.openEpoch() === null);
    },
  },
} as const satisfies Record<string, Incident>;
