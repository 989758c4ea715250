// Measures what clients see of one disturbance, and the CPU time of an idle cluster.
import { fileURLToPath } from "node:url";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { until } from "../../test/support/until.ts";
import { labProcesses } from "../recovery/lab-processes.ts";
import type { WriterProgress, WriterReport } from "./client-role.ts";
import type { Cluster } from "./clusters.ts";
import { type Row, ROWS, type RowName } from "./rows.ts";
import { hasExited, siteProcesses, totalTicks } from "./site-processes.ts";

export interface RowResult extends Omit<WriterReport, "acknowledgedAtMs"> {
  /** The longest time without an acknowledged write. */
  readonly writeGapMs: number;
  /** What shows that the fault took effect. */
  readonly evidence: string;
}

const CLIENT_ROLE = fileURLToPath(new URL("client-role.ts", import.meta.url));
/** Patroni's loop_wait. A reaction can take a whole cycle, so the clients write for that long after a disturbance. */
const CYCLE_MS = 10_000;
const WARM_UP_MS = 1_000;
const IN_FLIGHT_MS = 500;
const STEADY_MS = 2_000;
const WRITES_WITHIN_MS = 180_000;
const POLL_MS = 250;
const IDLE_SETTLE_MS = 10_000;
const IDLE_MS = 2 * CYCLE_MS;

/** `phase`, between 0 and 1, delays the fault by that part of a cycle if the result depends on it. */
export async function measureRow(cluster: Cluster, name: RowName, phase: number): Promise<RowResult> {
  const { lab, sites, observer } = cluster;
  const row: Row = ROWS[name];
  const clients = labProcesses(lab, CLIENT_ROLE);
  async function nextWrite(): Promise<void> {
    const sinceMs = clock.nowMs();
    const hasWritten = async () => {
      if (await hasExited(lab, observer, "write")) await clients.ended(observer, "write"); // throws its error
      // Until the new process prints, the last line is the report of the row before.
      const atMs = (await clients.lastOutputOf<WriterProgress>(observer, "write"))?.acknowledgedAtMs;
      return typeof atMs === "number" && atMs > sinceMs;
    };
    await until(`a write succeeds in the row ${name}`, WRITES_WITHIN_MS, hasWritten, POLL_MS);
  }

  const primary = await cluster.protectedPrimary();
  await clients.beginRole(observer, "write", name, ...sites.map(({ address }) => address));
  await nextWrite();
  await clock.sleep(WARM_UP_MS + (row.dependsOnCycle ? phase * CYCLE_MS : 0));
  const faultAtMs = clock.nowMs();
  const evidence = await row.inject({ cluster, primary, clients });
  const watched = clock.sleep(row.endsPrimary ? 0 : CYCLE_MS);
  // A commit that was in flight at the fault is no recovery.
  await clock.sleep(IN_FLIGHT_MS);
  await nextWrite();
  await Promise.all([watched, clock.sleep(STEADY_MS)]);
  await nextWrite();
  await lab.call("stopProcess", { host: observer.name, name: "write" });
  await clients.ended(observer, "write");
  const report = await clients.lastOutputOf<WriterReport>(observer, "write");
  if (report === null) throw new Error("the clients printed no report");
  const { acknowledgedAtMs, ...counts } = report;
  if (row.endsPrimary && counts.resets < counts.sessions)
    throw new Error(`the fault had no effect: a session survived the row ${name}`);
  const gapsMs = acknowledgedAtMs.map((atMs, index) =>
    atMs > faultAtMs ? atMs - (acknowledgedAtMs[index - 1] ?? atMs) : 0,
  );
  return { writeGapMs: Math.round(Math.max(...gapsMs)), ...counts, evidence };
}

/** Returns the mean of the sites, in percent of one core: the database, the store's member and their manager. */
export async function measureIdleCpu(cluster: Cluster): Promise<number> {
  const { lab, sites } = cluster;
  const clusterTicks = async () =>
    totalTicks((await Promise.all(sites.map((site) => siteProcesses(lab, site)))).flat());
  await cluster.protectedPrimary();
  return await cluster.unobserved(async () => {
    await clock.sleep(IDLE_SETTLE_MS);
    const [before, fromMs] = [await clusterTicks(), clock.nowMs()];
    await clock.sleep(IDLE_MS);
    const ticks = (await clusterTicks()) - before;
    return Number(((ticks * 1_000) / (clock.nowMs() - fromMs) / sites.length).toFixed(2));
  });
}
