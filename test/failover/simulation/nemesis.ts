// Chooses faults and commands, their targets and their timing. Many strike just after a step of the protocol, at the site
// that took it, because races hide there. A run is either a random mix, or one incident whose recovery is disturbed.
import type { EpochRecord } from "../../../src/core/failover/epoch-records.ts";
import { type Cluster, type Site } from "./cluster.ts";
import { raftAt, storeServerAt } from "./fakes/store-server.ts";
import { type FaultName, FAULTS, FILE_FAULTS, type Heal, SITE_FAULTS } from "./faults.ts";
import type { Operator, Request } from "./operator.ts";
import type { Oracle, Violate } from "./oracle.ts";

export interface InjectedFault {
  readonly name: FaultName;
  readonly site: Site;
  /** A lasting fault stays until the run heals it. */
  readonly isLasting: boolean;
  /** Idempotent. */
  readonly heal: Heal;
}

export interface NemesisOptions {
  readonly cluster: Cluster;
  readonly oracle: Oracle;
  readonly operator: Operator;
  readonly violate: Violate;
  readonly sleep: (ms: number) => Promise<void>;
  /** Resolves to the site of the next milestone of that kind, or of one of the next few, or to null after `ms`. */
  readonly nextMilestone: (ms: number, kind?: RegExp) => Promise<Site | null>;
}

export interface Injection {
  readonly faults: readonly InjectedFault[];
  /** The exit code of a `failover --allow-data-loss`, if it was the only command and no fault has begun or ended since. */
  readonly undisturbedFailover: Promise<number> | null;
}

/** What a fixed incident (incidents.ts) can do. */
export interface Stage extends Pick<NemesisOptions, "cluster" | "oracle" | "operator"> {
  /** The fault lasts until the result is called, or the run heals it. */
  readonly fail: (name: FaultName, site: string | null | undefined) => Heal;
  readonly command: (request: Request) => void;
  /** Waits for the next milestone of that kind, and throws if none comes. */
  readonly reach: (kind: RegExp) => Promise<void>;
  /** Waits for the condition, and throws if it does not come true. */
  readonly until: (holds: () => boolean) => Promise<void>;
  readonly acknowledgedCount: () => number;
  /** Whether some member of the store has that site's seal. */
  readonly hasStoredSeal: (site: string) => boolean;
  readonly epoch: () => Partial<EpochRecord>;
  readonly violate: Violate;
  readonly sleep: (ms: number) => Promise<void>;
}

/** The record of the highest epoch in any running member of the store. */
export const latestEpoch = ({ sites }: Cluster): Partial<EpochRecord> =>
  sites
    .flatMap(({ machine }) => storeServerAt(machine)?.entries.get("state/epoch") ?? [])
    .map((entry) => ({ revision: entry.revision, record: JSON.parse(entry.value) as EpochRecord }))
    .toSorted((a, b) => a.record.epoch - b.record.epoch || a.revision - b.revision)
    .at(-1)?.record ?? {};

const MILESTONE_MAX_MS = 30_000;
const CONDITION_POLL_MS = 10;
const FAULT_NAMES = Object.keys(FAULTS) as FaultName[];
const SITE_FAULT_NAMES = Object.keys(SITE_FAULTS) as FaultName[];
const LASTING_FAULT_NAMES: readonly FaultName[] = [...SITE_FAULT_NAMES, "paused database", "paused agent"];
/** About as long as an agent takes to act on it, so that some end before the handover, some during it and some after. */
const FILE_FAULT_MIN_MS = 8_000;
const STEPS_MAX = 7;
/** The stages of a recovery. Each is chosen equally often, however few milestones it has. */
const RECOVERY_STAGES = [
  /"step":"judge-loss"/,
  /"phase":"sealing"/,
  /"phase":"named"/,
  /^fence-opened/,
  /is the source of/,
];

/** Resolves when only the lasting faults are left. */
export async function injectFaults(
  { cluster, oracle, operator, violate, sleep, nextMilestone }: NemesisOptions,
  style: "mix" | "incident" | ((stage: Stage) => Promise<void>),
): Promise<Injection> {
  const { world, sites, scenario } = cluster;
  const { random } = world;
  const dataSites = sites.filter(({ isWitness }) => !isWitness);
  const faults: InjectedFault[] = [];
  const healed: Promise<void>[] = [];
  let undisturbedFailover: Injection["undisturbedFailover"] = null;
  const primary = () => oracle.openings.at(-1)?.site ?? random.pick(dataSites);
  const storeLeader = () =>
    sites.find(
      ({ machine }) =>
        raftAt(machine) !== undefined && raftAt(machine)?.leader() === raftAt(machine)?.files.id,
    );

  function inject(name: FaultName, site: Site, isLasting: boolean, minMs = 0): Heal {
    world.trace("fault", `${name} at ${site.name}${isLasting ? ", lasting" : ""}`);
    const recordEnd = oracle.onFault(name, site);
    let end: Heal | null = FAULTS[name](site, cluster);
    const heal = () => {
      if (end !== null) world.trace("fault", `end of ${name} at ${site.name}`);
      end?.();
      recordEnd();
      end = null;
    };
    faults.push({ name, site, isLasting, heal });
    if (!isLasting) healed.push(sleep(minMs + random.below(random.pick([700, 2_500, 6_000]))).then(heal));
    return heal;
  }

  function injectAny(site: Site, lastingShare: number): Heal {
    if (random.next() < lastingShare) return inject(random.pick(LASTING_FAULT_NAMES), site, true);
    const name = random.pick(random.below(3) === 0 ? SITE_FAULT_NAMES : FAULT_NAMES);
    // No plan promises to survive the loss of two disks, or of one together with the store's only voter.
    const mayLoseDisk = scenario.layout !== "two sites" && faults.every((each) => each.name !== "lost disk");
    return inject(
      name === "lost disk" && !mayLoseDisk ? "power loss" : name,
      site,
      false,
      name in FILE_FAULTS ? FILE_FAULT_MIN_MS : 0,
    );
  }

  function chooseRequest(): Request {
    const standby = random.pick(dataSites.filter((each) => each !== primary())).name;
    const site = random.pick(dataSites).name;
    return random.pick<Request>([
      { kind: "switchover", to: standby },
      { kind: "switchover", to: standby },
      { kind: "switchover" },
      { kind: "failback" },
      { kind: "failover" },
      { kind: "failover", allowDataLoss: true },
      { kind: "failover", allowDataLoss: true, to: standby },
      { kind: "failover", deposePrimary: true, to: standby },
      { kind: "reinitialise", site: standby },
      { kind: random.pick(["pause", "resume"] as const) },
      { kind: random.pick(["fence", "unfence"] as const), site },
    ]);
  }

  async function injectMix(): Promise<void> {
    // Each run has its own mix, which finds more than one average mix would.
    const commandShare = random.pick([0, 0.25, 0.5]);
    const lastingShare = random.pick([0, 0.15, 0.4]);
    const stepCount = 1 + random.below(STEPS_MAX);
    for (let step = 0; step < stepCount; step += 1) {
      const milestoneSite = step > 0 && random.below(3) > 0 ? await nextMilestone(6_000) : null;
      await sleep(
        random.below(milestoneSite === null ? random.pick([300, 3_000]) : random.pick([1, 20, 200])),
      );
      if (random.next() < commandShare) {
        const request = chooseRequest();
        void operator.run(request);
        if (random.below(4) === 0) void sleep(random.below(500)).then(() => operator.run(request));
      } else {
        const site =
          random.pick([milestoneSite, milestoneSite, primary(), primary(), storeLeader() ?? null, null]) ??
          random.pick(sites);
        injectAny(site, lastingShare);
      }
      if (random.below(2) === 0) void sleep(random.below(2_000)).then(operator.status);
    }
  }

  /** The primary fails, perhaps with another site. An operator may react at once, and another fault may hit the recovery. */
  async function injectIncident(): Promise<void> {
    await sleep(random.below(1_000));
    const failed = primary();
    const standbys = dataSites.filter((each) => each !== failed);
    // Half of the later faults leave the agent running, so that the site responds but makes no progress.
    const laterFault = () => (random.below(2) === 0 ? "paused database" : random.pick(LASTING_FAULT_NAMES));
    const isLasting = random.below(2) === 0;
    inject(random.pick(LASTING_FAULT_NAMES), failed, isLasting, 2_000);
    const hasSecondFault = isLasting && random.below(2) === 0;
    if (hasSecondFault) inject(laterFault(), random.pick(standbys), true);
    const failover =
      isLasting && random.below(4) > 0
        ? sleep(random.below(random.pick([100, 1_500]))).then(() =>
            operator.run({ kind: "failover", allowDataLoss: true, to: random.pick(standbys).name }),
          )
        : null;
    const site = hasSecondFault ? null : await nextMilestone(10_000, random.pick(RECOVERY_STAGES));
    if (site === null) {
      undisturbedFailover = failover;
      // The command must have begun before the run goes on.
      return await sleep(1_500);
    }
    await sleep(random.below(random.pick([1, 20, 200])));
    inject(laterFault(), random.pick([site, site, random.pick(standbys)]), true);
    await sleep(1_500);
  }

  // A disaster takes the store's quorum, and calls for a forced recovery. All other sites return together afterwards.
  function injectDisaster(): void {
    const survivor = random.pick(dataSites);
    for (const site of sites) if (site !== survivor) inject("power loss", site, true);
  }

  async function playIncident(play: (stage: Stage) => Promise<void>): Promise<void> {
    await sleep(random.below(1_000));
    await play({
      cluster,
      oracle,
      operator,
      fail(name, siteName) {
        const site = sites.find((each) => each.name === siteName);
        if (site === undefined) throw new RangeError(`the incident names no site of the plan: ${siteName}`);
        undisturbedFailover = null;
        const heal = inject(name, site, true);
        const index = faults.length - 1;
        return () => {
          undisturbedFailover = null;
          faults[index] = { name, site, isLasting: false, heal };
          heal();
        };
      },
      command(request) {
        const exitCode = operator.run(request);
        const isOnlyCommand = operator.requests.length === 1;
        undisturbedFailover = isOnlyCommand && request.allowDataLoss === true ? exitCode : null;
      },
      async reach(kind) {
        if ((await nextMilestone(MILESTONE_MAX_MS, kind)) === null)
          throw new Error(`the incident did not reach ${kind} within ${MILESTONE_MAX_MS} ms`);
      },
      async until(holds) {
        for (let waitedMs = 0; !holds(); waitedMs += CONDITION_POLL_MS) {
          if (waitedMs >= MILESTONE_MAX_MS)
            throw new Error(`${String(holds)} was false for ${MILESTONE_MAX_MS} ms`);
          await sleep(CONDITION_POLL_MS);
        }
      },
      acknowledgedCount: oracle.acknowledgedCount,
      hasStoredSeal: (name) =>
        sites.some(({ machine }) => storeServerAt(machine)?.entries.has(`state/seal/${name}`)),
      epoch: () => latestEpoch(cluster),
      violate,
      sleep,
    });
  }

  if (typeof style === "function") await playIncident(style);
  else if (style === "mix") await injectMix();
  // The more sites return, the more their joins can interfere.
  else if (random.below(12) < sites.length - 1) injectDisaster();
  else await injectIncident();
  await Promise.all(healed);
  if (style === "mix" && random.below(10) === 0) injectDisaster();
  return { faults, undisturbedFailover };
}
