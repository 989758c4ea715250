// Measures the CPU time of Patroni and its etcd, with their default settings and no clients.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { loadPlan } from "../../src/plan/load.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { ifProcessHidden } from "../../src/platform/runtime/files/expected-errors.ts";
import { PLAN_FILE, recoveryTools } from "../recovery/workload.ts";
import { providePeerPrograms, startPeerCluster } from "./one-run.ts";
import { PEERS } from "./settings.ts";

const SETTLE_MS = 10_000;

/** The user and system time of each such process, with that of the commands that it ran, in hundredths of a second. */
async function ticksIn(procDirectory: string): Promise<number[]> {
  const ticks: number[] = [];
  for (const pid of (await readdir(procDirectory)).filter((name) => /^\d+$/.test(name))) {
    const stat = await readFile(join(procDirectory, pid, "stat"), "utf8").catch(ifProcessHidden(""));
    const fields = /\((?:etcd|python[\d.]*)\) (.*)/.exec(stat)?.[1]?.split(" ");
    if (fields !== undefined) ticks.push(fields.slice(11, 15).reduce((sum, each) => sum + Number(each), 0));
  }
  return ticks;
}

/** Returns the mean of the sites in each of several consecutive periods, in percent of one core. */
export async function idlePatroniShares(periods: number, seconds: number): Promise<number[]> {
  const { signal } = new AbortController();
  const plan = await loadPlan(PLAN_FILE);
  const settings = PEERS.find(({ name }) => name === "default");
  if (settings === undefined) throw new RangeError("Patroni has no default settings");
  const software = { programs: await providePeerPrograms(plan, signal), tools: await recoveryTools(signal) };
  await using cluster = await startPeerCluster(plan, settings, software, 1, signal);
  const { lab, observer, sites } = cluster;
  await lab.call("stopProcess", { host: observer.name, name: "roles" });
  await clock.sleep(SETTLE_MS);
  async function totalTicks(): Promise<number> {
    const ticks = await ticksIn(lab.pathOf("/proc"));
    if (ticks.length < 2 * sites.length) throw new Error("a site lacks Patroni or etcd");
    return ticks.reduce((sum, each) => sum + each);
  }
  const shares: number[] = [];
  while (shares.length < periods) {
    const before = await totalTicks();
    await clock.sleep(seconds * 1_000);
    shares.push(Number((((await totalTicks()) - before) / seconds / sites.length).toFixed(2)));
  }
  return shares;
}
