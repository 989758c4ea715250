// Incidents that fix a run's plan, faults and commands. The seed still chooses all timing. Any change to the agent changes what a
// random seed does, whereas an incident keeps leading to the same corner of the protocol.
import type { Stage } from "./nemesis.ts";
import { type Setup, SHORTEST } from "./scenario.ts";
import { APPLY_INCIDENTS } from "./apply-incidents.ts";
import { STORE_INCIDENTS } from "./store-incidents.ts";

export interface Incident extends Setup {
  /** CI runs the seeds from 1 to this. A race needs more than one. */
  readonly seedCount: number;
  /** Begins when the cluster is healthy, with paris as the primary. */
  play(stage: Stage): Promise<void>;
}

const DEFAULTS = { mode: "synchronous", acknowledgements: 1 };
const BLOCKING = { ...DEFAULTS, ...SHORTEST, whenReplicaLost: "block", trigger: "automatic" };
const MANUAL = { ...SHORTEST, mode: "asynchronous", trigger: "human" };
const THREE_SITES = { layout: "three sites", distance: "near", strategy: BLOCKING, seedCount: 1 } as const;
const WITNESS = { ...THREE_SITES, layout: "two sites and a witness" } as const;

const SEALING = /"phase":"sealing"/;
const NAMED = /"phase":"named"/;
const ACCEPT_LOSS = { kind: "failover", allowDataLoss: true, to: "frankfurt" } as const;

/** Several times what an agent needs to find damage and to hand over. */
const WATCH_MS = 40_000;

/** Waits, and requires that this site is then the primary, after so many changes since the bootstrap. */
async function expectPrimary(
  { epoch, sleep, violate }: Stage,
  site: string,
  changeCount: number,
): Promise<void> {
  await sleep(WATCH_MS);
  const { phase, primary, epoch: number } = epoch();
  if (phase !== "opened" || primary !== site || number !== 1 + changeCount)
    violate("wrong primary", `epoch ${number} is ${phase} at ${primary}, not ${1 + changeCount} at ${site}`);
}

/** Pauses the primary's machine and its network. A fence that stays open resets no connection. */
async function rideOutPauses(stage: Stage): Promise<void> {
  const { cluster, fail, sleep, violate } = stage;
  for (const name of ["frozen machine", "isolation"] as const)
    for (const lengthMs of [1_000, 3_000]) {
      const heal = fail(name, "paris");
      void sleep(lengthMs).then(heal);
      for (let waitedMs = 0; waitedMs < lengthMs + 3_000; waitedMs += 50) {
        await sleep(50);
        if (cluster.sites[0]?.fence.openEpoch() !== 1)
          violate("fence closed", `by ${name} of ${lengthMs} ms`);
      }
    }
  await expectPrimary(stage, "paris", 0);
}

/** A certain failure waits for neither the tolerance nor the lease. */
async function recoverFromCrash({ cluster, fail, sleep, violate }: Stage): Promise<void> {
  fail("killed database", "paris");
  await sleep(2_000);
  if (!cluster.sites.some(({ fence }) => fence.openEpoch() === 2))
    violate("slow failover", "no fence is open");
}

export const INCIDENTS = {
  "pauses-on-defaults": { ...THREE_SITES, strategy: DEFAULTS, seedCount: 3, play: rideOutPauses },
  /** The site may lead the store, whose election must end before the fence closes. */
  "lost-standbys-on-defaults": {
    ...THREE_SITES,
    strategy: DEFAULTS,
    seedCount: 2,
    async play({ cluster, fail, sleep, violate }) {
      for (const site of ["frankfurt", "london"]) {
        const powerOn = fail("power loss", site);
        for (let waitedMs = 0; waitedMs < 8_000; waitedMs += 50) {
          await sleep(50);
          if (cluster.sites[0]?.fence.openEpoch() !== 1) violate("fence closed", `by the loss of ${site}`);
        }
        powerOn();
        await sleep(20_000);
      }
    },
  },
  "crash-on-defaults": { ...THREE_SITES, strategy: DEFAULTS, play: recoverFromCrash },
  "crash-with-manual-trigger": {
    ...THREE_SITES,
    strategy: { ...DEFAULTS, trigger: "human" },
    play: recoverFromCrash,
  },
  "asynchronous-crash-on-defaults": {
    ...THREE_SITES,
    strategy: { mode: "asynchronous", trigger: "automatic" },
    play: recoverFromCrash,
  },
  "damaged-primary": {
    ...THREE_SITES,
    async play(stage) {
      stage.fail("damaged database", "paris");
      await expectPrimary(stage, "frankfurt", 1);
    },
  },
  "unreadable-asynchronous-primary": {
    ...WITNESS,
    distance: "160 ms",
    strategy: { mode: "asynchronous", trigger: "automatic" },
    async play(stage) {
      stage.fail("unreadable catalog", "paris");
      await expectPrimary(stage, "frankfurt", 1);
    },
  },
  /** The only standby could not commit without the damaged site, so the other databases would stop too. */
  "damaged-primary-without-spare": {
    ...WITNESS,
    async play(stage) {
      stage.fail("damaged database", "paris");
      await expectPrimary(stage, "paris", 0);
    },
  },
  "two-damaged-sites": {
    ...THREE_SITES,
    async play(stage) {
      for (const site of ["paris", "frankfurt"]) stage.fail("damaged database", site);
      await expectPrimary(stage, "london", 1);
    },
  },
  "all-sites-damaged": {
    ...THREE_SITES,
    async play(stage) {
      for (const site of ["paris", "frankfurt", "london"]) stage.fail("damaged database", site);
      await expectPrimary(stage, "paris", 0);
    },
  },
  /** Only a primary notices this fault, so each site is tried once. */
  "no-site-can-write": {
    ...THREE_SITES,
    async play(stage) {
      for (const site of ["paris", "frankfurt", "london"]) stage.fail("failing table writes", site);
      await expectPrimary(stage, "london", 2);
    },
  },
  "damaged-primary-with-manual-trigger": {
    ...THREE_SITES,
    strategy: MANUAL,
    async play(stage) {
      stage.fail("damaged database", "paris");
      await expectPrimary(stage, "paris", 0);
      stage.command({ kind: "failover" });
      await expectPrimary(stage, "frankfurt", 1);
    },
  },
  /** Only an epoch that no handover began waits for the previous lease. */
  "deposed-damaged-primary": {
    ...THREE_SITES,
    strategy: MANUAL,
    async play(stage) {
      stage.fail("damaged database", "paris");
      await expectPrimary(stage, "paris", 0);
      stage.command({ kind: "failover", deposePrimary: true, to: "frankfurt" });
      await stage.until(() => stage.epoch().after != null);
      await expectPrimary(stage, "frankfurt", 1);
    },
  },
  "damaged-primary-in-pause": {
    ...THREE_SITES,
    async play(stage) {
      stage.command({ kind: "pause" });
      stage.fail("unreadable catalog", "paris");
      await expectPrimary(stage, "paris", 0);
      stage.command({ kind: "switchover", to: "london" });
      await expectPrimary(stage, "london", 1);
    },
  },
  ...APPLY_INCIDENTS,
  ...STORE_INCIDENTS,
  "distant-deposition": {
    ...THREE_SITES,
    distance: "160 ms",
    async play({ command, sleep }) {
      command({ kind: "failover", deposePrimary: true, to: "frankfurt" });
      await sleep(1_500);
    },
  },
  "target-lost-in-switchover": {
    ...WITNESS,
    async play({ command, fail, reach }) {
      command({ kind: "switchover", to: "frankfurt" });
      await reach(SEALING);
      fail("power loss", "frankfurt");
    },
  },
  "primary-hangs-in-switchover": {
    ...THREE_SITES,
    strategy: MANUAL,
    async play({ command, fail, reach }) {
      command({ kind: "switchover", to: "frankfurt" });
      await reach(/^workflow-asked/);
      fail("paused database", "paris");
    },
  },
  "reporter-isolated-in-switchover": {
    ...THREE_SITES,
    async play({ command, fail, reach }) {
      command({ kind: "switchover", to: "frankfurt" });
      await reach(SEALING);
      fail("isolation", "paris");
    },
  },
  "loss-accepted-early": {
    ...THREE_SITES,
    strategy: { ...BLOCKING, tolerance: "2s" },
    async play({ command, fail, sleep }) {
      fail("paused agent", "paris");
      fail("paused agent", "london");
      // The delay is the scenario: the command comes within the tolerance, just before the automatic failover.
      await sleep(500);
      command(ACCEPT_LOSS);
    },
  },
  "loss-accepted-before-hang-is-noticed": {
    ...THREE_SITES,
    async play({ command, fail }) {
      fail("paused agent", "paris");
      fail("paused database", "london");
      command(ACCEPT_LOSS);
    },
  },
  "distant-restart": {
    ...THREE_SITES,
    distance: "intercontinental",
    async play({ command, fail, reach }) {
      fail("power loss", "paris");
      fail("paused database", "london");
      await reach(SEALING);
      command(ACCEPT_LOSS);
    },
  },
  "successor-hangs-in-promotion": {
    ...THREE_SITES,
    strategy: MANUAL,
    async play({ command, epoch, fail, reach, sleep }) {
      fail("power loss", "paris");
      await sleep(3_000);
      command(ACCEPT_LOSS);
      await reach(NAMED);
      fail("paused database", epoch().primary);
    },
  },
  "successor-hangs-at-opening": {
    ...THREE_SITES,
    seedCount: 4,
    async play({ epoch, fail, reach, sleep }) {
      const heal = fail("paused agent", "paris");
      await reach(/^fence-opened/);
      fail("paused database", epoch().primary);
      await sleep(1_000);
      heal();
    },
  },
  "source-lost-in-rewind": {
    ...THREE_SITES,
    async play({ epoch, fail, reach }) {
      const heal = fail("paused database", "paris");
      await reach(/^fence-opened/);
      heal();
      await reach(/is the source of a rewind/);
      fail("isolation", epoch().primary);
    },
  },
  "coordinator-loses-disk": {
    ...THREE_SITES,
    async play({ fail, hasStoredSeal, reach, sleep, until }) {
      const resumeParis = fail("paused agent", "paris");
      const resumeLondon = fail("paused agent", "london");
      await until(() => hasStoredSeal("frankfurt"));
      fail("lost disk", "frankfurt")();
      await reach(SEALING);
      resumeLondon();
      await sleep(3_000);
      resumeParis();
    },
  },
  /** The primary is off while its successor commits alone, and then loses its disk. */
  "epoch-destroyed": {
    ...WITNESS,
    strategy: { ...BLOCKING, whenReplicaLost: "continue" },
    async play({ acknowledgedCount, fail, reach, sleep, until }) {
      const powerOn = fail("power loss", "paris");
      await reach(/^fence-opened/);
      const countAtOpening = acknowledgedCount();
      await until(() => acknowledgedCount() > countAtOpening);
      fail("lost disk", "frankfurt")();
      powerOn();
      await sleep(8_000);
    },
  },
  "four-sites-return": {
    ...THREE_SITES,
    layout: "five sites",
    distance: "160 ms",
    seedCount: 3,
    async play({ fail }) {
      for (const site of ["paris", "london", "madrid", "oslo"]) fail("power loss", site);
    },
  },
} as const satisfies Record<string, Incident>;

export type IncidentName = keyof typeof INCIDENTS;
