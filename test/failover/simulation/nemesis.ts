// Chooses faults and commands, their targets and their timing. Many strike just after a step of the protocol, at the site
// that took it, because races hide there.
import { type Cluster, type Site } from "./cluster.ts";
import { raftAt } from "./fakes/store-server.ts";
import { type FaultName, FAULTS, type Heal, SITE_FAULTS } from "./faults.ts";
import type { Operator, Request } from "./operator.ts";
import type { Oracle } from "./oracle.ts";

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
  readonly sleep: (ms: number) => Promise<void>;
  /** Resolves to the site of one of the next milestones, or to null after `ms`. */
  readonly nextMilestone: (ms: number) => Promise<Site | null>;
}

const FAULT_NAMES = Object.keys(FAULTS) as FaultName[];
const SITE_FAULT_NAMES = Object.keys(SITE_FAULTS) as FaultName[];
const LASTING_FAULT_NAMES: readonly FaultName[] = [...SITE_FAULT_NAMES, "paused database", "paused agent"];
const STEPS_MAX = 7;

/** Resolves when only the lasting faults are left. */
export async function injectFaults({
  cluster,
  oracle,
  operator,
  sleep,
  nextMilestone,
}: NemesisOptions): Promise<InjectedFault[]> {
  const { world, sites, scenario } = cluster;
  const { random } = world;
  const dataSites = sites.filter(({ isWitness }) => !isWitness);
  const faults: InjectedFault[] = [];
  const healed: Promise<void>[] = [];
  const primary = () => oracle.openings.at(-1)?.site ?? random.pick(dataSites);
  const storeLeader = () =>
    sites.find(
      ({ machine }) =>
        raftAt(machine) !== undefined && raftAt(machine)?.leader() === raftAt(machine)?.files.id,
    );

  function inject(name: FaultName, site: Site, isLasting: boolean): void {
    world.trace("fault", `${name} at ${site.name}${isLasting ? ", lasting" : ""}`);
    let end: Heal | null = FAULTS[name](site, cluster);
    const heal = () => {
      if (end !== null) world.trace("fault", `end of ${name} at ${site.name}`);
      end?.();
      end = null;
    };
    faults.push({ name, site, isLasting, heal });
    if (!isLasting) healed.push(sleep(random.below(random.pick([700, 2_500, 6_000]))).then(heal));
  }

  function injectAny(site: Site, lastingShare: number): void {
    if (random.next() < lastingShare) return inject(random.pick(LASTING_FAULT_NAMES), site, true);
    const name = random.pick(random.below(3) === 0 ? SITE_FAULT_NAMES : FAULT_NAMES);
    // No plan promises to survive the loss of two disks, or of one together with the store's only voter.
    const mayLoseDisk = scenario.layout !== "two sites" && faults.every((each) => each.name !== "lost disk");
    inject(name === "lost disk" && !mayLoseDisk ? "power loss" : name, site, false);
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

  // Each run has its own mix, which finds more than one average mix would.
  const commandShare = random.pick([0, 0.25, 0.5]);
  const lastingShare = random.pick([0, 0.15, 0.4]);
  const stepCount = 1 + random.below(STEPS_MAX);
  for (let step = 0; step < stepCount; step += 1) {
    const milestoneSite = step > 0 && random.below(3) > 0 ? await nextMilestone(6_000) : null;
    await sleep(random.below(milestoneSite === null ? random.pick([300, 3_000]) : random.pick([1, 20, 200])));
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
  await Promise.all(healed);
  // A disaster takes the store's quorum, and calls for a forced recovery.
  if (random.below(10) === 0) {
    const survivor = random.pick(dataSites);
    for (const site of sites) if (site !== survivor) inject("power loss", site, true);
  }
  return faults;
}
