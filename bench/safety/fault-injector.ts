// Applies each kind of fault to a rig's sites, and heals it. Faults may overlap at one site, which recovers when the
// last is healed. Processes are found through the files that their agents wrote, which works even if a site does not
// respond.
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../src/platform/runtime/clock.ts";
import { readText, removeTree } from "../../src/platform/runtime/files/files.ts";
import type { RigAgents } from "../../test/support/rig/agents.ts";
import {
  rigAddressOf,
  isolateRigSite,
  reconnectRigSite,
  type RigSiteName,
  RIG_SITES,
} from "../../test/support/rig/sites.ts";
import { startEtcdClient } from "../../src/platform/protocols/etcd/client.ts";
import { startStoreRelay } from "../../test/support/rig/store-relay.ts";
import { leadAt, type StoreConnector, storeLeader } from "../recovery/store-leader.ts";
import type { Applied, Hands } from "./apply-faults.ts";
import type { Fault, FaultKind, Target } from "./drill.ts";
import type { Links } from "./links.ts";
import type { Openings } from "./openings.ts";

export interface HandsOptions {
  readonly agents: RigAgents;
  readonly links: Links;
  readonly openings: Openings;
  readonly clock: Clock;
  /**
   * Called before an agent restarts, because the restart recreates the fence's rules and resets the kernel's counters.
   */
  readonly beforeAgent: (site: RigSiteName) => Promise<void>;
  /**
   * Agents freeze themselves between the store's reply and the fence update (planted-agent.ts), instead of at an
   * arbitrary point.
   */
  readonly freezeAtFence: boolean;
}

type Heal = () => Promise<void>;
type PidOf = (site: RigSiteName) => Promise<SiteProcess | null>;
type Apply = (site: RigSiteName, fault: Fault) => Promise<Applied>;

const THAWED_MS = 30;
const AGAIN_MS = 100;
/** The relays end with the rig's namespaces. */
let relays: Promise<readonly { readonly port: number }[]> | null = null;
const throughRelay: StoreConnector = async (address) => {
  const started = await (relays ??= Promise.all(RIG_SITES.map(startStoreRelay)));
  return startEtcdClient(address, started[RIG_SITES.map(rigAddressOf).indexOf(address)]?.port ?? 0);
};
const LEADER_TRIES = 8;

/** A process at a site, as that site's shell sees it. */
interface SiteProcess {
  readonly pid: string;
  /** The start time from /proc/PID/stat, which guards against PID reuse. Null if the PID was just recorded. */
  readonly began: string | null;
}

const alive = ({ pid, began }: SiteProcess) =>
  began === null ? ":" : `[ "$(cut -d' ' -f22 /proc/${pid}/stat)" = ${began} ]`;
const alone = (process: SiteProcess, signal: string) => `${alive(process)} && kill -${signal} ${process.pid}`;
/** Signals a process and its descendants. The parent comes first, so that it forks no more children. */
const tree = (process: SiteProcess, signal: string) =>
  `tree() { echo $1; for c in $(cat /proc/$1/task/*/children 2>/dev/null); do tree $c; done; }; ${alone(process, signal)} && kill -${signal} $(tree ${process.pid})`;

export const siteAt = (site: RigSiteName, further: number): RigSiteName =>
  RIG_SITES[(RIG_SITES.indexOf(site) + further) % RIG_SITES.length] as RigSiteName;

export function handsOf(options: HandsOptions): Hands {
  const { agents, links, openings, clock, beforeAgent, freezeAtFence } = options;
  const activeFaults = new Map<string, number>();
  /** Increments or decrements the number of active faults of this kind at the site, and returns it. */
  const count = (what: string, site: RigSiteName, by: 1 | -1): number => {
    const now = (activeFaults.get(`${what} ${site}`) ?? 0) + by;
    activeFaults.set(`${what} ${site}`, now);
    return now;
  };
  const isLost = (site: RigSiteName) => (activeFaults.get(`lost ${site}`) ?? 0) > 0;
  const fileOf = (site: RigSiteName, ...end: string[]) => join(agents.directory, site, ...end);

  /** Runs a shell command at the site, unless the site is lost. */
  const sendCommand = (site: RigSiteName, line: string) => {
    if (!isLost(site)) agents.rigSites.get(site)?.runInBackground(`${line} 2>/dev/null`);
  };
  /**
   * Reads the identity file of a supervised process (member/supervise.ts): the boot ID, then its line of /proc/PID/stat.
   */
  async function supervised(site: RigSiteName, ...file: string[]): Promise<SiteProcess | null> {
    const [, stat] = ((await readText(fileOf(site, ...file))) ?? "").split("\n");
    const statFields = stat?.split(" ") ?? [];
    const [pid, began] = [statFields[0], statFields[21]];
    return pid === undefined || began === undefined ? null : { pid, began };
  }
  const engineOf: PidOf = (site) => supervised(site, "member.process");
  const storeOf: PidOf = (site) => supervised(site, "store", "member.process");
  const agentOf: PidOf = async (site) => {
    const pid = (await readText(`${fileOf(site)}.pid`))?.trim();
    return pid === undefined || pid === "" ? null : { pid, began: null };
  };

  /** The site that opened its fence for the newest epoch. Querying the agents would block on a lost site. */
  function primaryNow(): RigSiteName {
    const newest = openings.all().toSorted((a, b) => b.epoch - a.epoch)[0];
    return RIG_SITES.find((site) => site === newest?.site) ?? RIG_SITES[0];
  }
  async function siteOf(target: Target): Promise<RigSiteName> {
    if (target === "store leader") {
      const leader = await storeLeader(RIG_SITES.map(rigAddressOf), throughRelay);
      return RIG_SITES.find((site) => rigAddressOf(site) === leader) ?? primaryNow();
    }
    const primary = primaryNow();
    return siteAt(primary, target === "primary" ? 0 : target === "first standby" ? 1 : 2);
  }

  async function away(site: RigSiteName): Promise<Heal> {
    if (count("away", site, 1) === 1) await isolateRigSite(site);
    return async () => {
      if (count("away", site, -1) === 0) await reconnectRigSite(site);
    };
  }
  const losing = new Map<RigSiteName, Promise<void>>();
  const lose =
    (withDisks: boolean): Apply =>
    async (site) => {
      const isBack = await away(site);
      if (count("lost", site, 1) === 1)
        losing.set(site, agents.rigSites.get(site)?.lose() ?? Promise.resolve());
      await losing.get(site);
      if (withDisks) await removeTree(fileOf(site));
      return {
        on: site,
        heal: async () => {
          await isBack();
          if (count("lost", site, -1) > 0) return;
          await beforeAgent(site);
          await agents.startSite(site);
        },
      };
    };
  async function worse(
    how: "cut" | "lossy",
    directions: readonly (readonly [RigSiteName, RigSiteName])[],
  ): Promise<Heal> {
    const heals = await Promise.all(directions.map(([from, to]) => links.worsen(how, from, to)));
    return async () => {
      for (const each of heals) await each();
    };
  }
  const both = (a: RigSiteName, b: RigSiteName) => [[a, b] as const, [b, a] as const];
  const kill =
    (pidOf: PidOf): Apply =>
    async (site) => {
      const process = await pidOf(site);
      if (process !== null) sendCommand(site, alone(process, "KILL"));
      return { on: site, heal: null, said: process === null ? "nothing runs" : `process ${process.pid}` };
    };
  const freeze =
    (pidOf: PidOf, line: typeof tree, stop?: (site: RigSiteName) => Promise<void>): Apply =>
    async (site, { lastsMs, thaws }) => {
      const process = await pidOf(site);
      const rigSite = agents.rigSites.get(site);
      if (process === null || isLost(site)) return { on: site, heal: null, said: "nothing runs" };
      let healed = false;
      const to = (signal: "STOP" | "CONT") => {
        if (agents.rigSites.get(site) === rigSite) sendCommand(site, line(process, signal));
      };
      const thawing = async () => {
        for (let thaw = 0; thaw < thaws; thaw += 1) {
          await clock.sleep((lastsMs ?? 0) / (thaws + 1));
          if (healed) return;
          to("CONT");
          await clock.sleep(THAWED_MS);
          if (!healed) to("STOP");
        }
      };
      if (stop === undefined) to("STOP");
      else await stop(site);
      const thawed = thawing();
      return {
        on: site,
        said: `process ${process.pid}`,
        heal: async () => {
          healed = true;
          to("CONT");
          await clock.sleep(AGAIN_MS); // let earlier commands to the site finish
          to("CONT");
          await thawed;
        },
      };
    };
  const operator =
    (verb: string, ...more: string[]): Apply =>
    async (site, { other }) => {
      const to = siteAt(site, other);
      const { code, stdout, stderr } = await agents
        .runCli(null, verb, "--to", to, ...more)
        .catch((cause: unknown) => ({ code: null, stdout: "", stderr: String(cause) }));
      return { on: site, heal: null, said: `to ${to}: ${code} ${(stderr || stdout).slice(0, 300)}` };
    };

  const askToFreeze = (site: RigSiteName) => writeFile(`${fileOf(site)}.freeze`, "");

  const APPLY: Readonly<Record<FaultKind, Apply>> = {
    "lose-site": lose(false),
    "lose-site-with-disks": lose(true),
    "cut-off": async (site) => ({ on: site, heal: await away(site) }),
    "cut-from-sites": async (site) => ({
      on: site,
      heal: await worse(
        "cut",
        RIG_SITES.filter((other) => other !== site).flatMap((other) => both(site, other)),
      ),
    }),
    "cut-pair": async (site, { other }) => ({
      on: site,
      heal: await worse("cut", both(site, siteAt(site, other))),
    }),
    "cut-one-way": async (site, { other }) => ({
      on: site,
      heal: await worse("cut", [[siteAt(site, other), site]]),
    }),
    "lossy-link": async (site, { other }) => ({
      on: site,
      heal: await worse("lossy", both(site, siteAt(site, other))),
    }),
    "kill-engine": kill(engineOf),
    "freeze-engine": freeze(engineOf, tree),
    "kill-agent": async (site) => {
      const hold = `${fileOf(site)}.hold`;
      count("held", site, 1);
      await writeFile(hold, "");
      const process = await agentOf(site);
      if (process !== null) sendCommand(site, alone(process, "KILL"));
      return {
        on: site,
        said: `process ${process?.pid}`,
        heal: async () => {
          if (count("held", site, -1) > 0) return;
          await beforeAgent(site);
          await rm(hold, { force: true });
        },
      };
    },
    // Freezes only the agent. Its child processes keep running.
    "freeze-agent": freeze(agentOf, alone, freezeAtFence ? askToFreeze : undefined),
    "kill-store-member": kill(storeOf),
    "freeze-store-member": freeze(storeOf, alone),
    "move-store-leader": async (site) => {
      const others = RIG_SITES.filter((other) => other !== site);
      const refusals: string[] = [];
      const moved = await leadAt(
        [site, ...others].map(rigAddressOf),
        LEADER_TRIES,
        (what) => refusals.push(what),
        throughRelay,
      );
      return { on: site, heal: null, said: moved ? "it leads there" : `it does not: ${refusals.at(-1)}` };
    },
    switchover: operator("switchover"),
    failover: operator("failover", "--depose-primary", "--reason", "a drill"),
  };
  return {
    apply: async (fault) => APPLY[fault.kind](await siteOf(fault.target), fault),
    opening: openings.next,
  };
}
