// Takes one lab through the steps of bench/distance.ts. After each step, `outlast status` must report a healthy workload.
import type { Plan } from "../../src/core/plan/plan.ts";
import { provisionLab } from "../../src/verify/sessions/open-lab.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { errorMessage } from "../../src/platform/runtime/error-message.ts";
import { pollUntil, waitUntil } from "../../src/platform/runtime/poll.ts";
import { printProgress } from "../../src/platform/runtime/print.ts";
import { outlastCommand } from "../../src/platform/runtime/process.ts";
import { median } from "../../src/verify/evidence/summary.ts";
import { allLinksOf } from "../../src/verify/lab/changes.ts";
import { LAB_TOKEN_FILE } from "../../src/verify/lab/lab-config.ts";
import { LAB_PLAN_FILE } from "../../src/verify/lab/supervisor/supervisor.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";
import { seenByClients, startClients } from "../recovery/clients.ts";
import { clientDeadlineMs } from "../recovery/distances.ts";
import { newestEpoch, startWorkload } from "../recovery/workload.ts";

export interface DistanceRun {
  /** The median, with all sites up. */
  readonly commitLatencyMs: number | null;
  readonly steps: readonly {
    readonly step: string;
    readonly losesPrimary: boolean;
    /** The longest time without an acknowledged write. */
    readonly writeGapMs: number;
    readonly failure: string | null;
  }[];
  readonly lost: number | null;
}

const RATE_PER_SECOND = 20;
/** Long enough for the store's leader to be moved twice. */
const SETTLE_MS = 9_000;
const LATENCY_MS = 8_000;
/** Longer than the slowest failover. */
const LOSS_MS = 15_000;
/** A former MariaDB primary may need a clone, which takes minutes between continents. */
const HEALTHY_WITHIN_MS = 480_000;

/** Stops after the first step that fails. Throws if the workload does not start. */
export async function oneDistanceRun(
  plan: Plan,
  stepKinds: readonly string[],
  signal: AbortSignal,
): Promise<DistanceRun> {
  const { tools } = await provisionLab(plan, signal);
  await using workload = await startWorkload({ plan, tools, seed: 1, hasBalancers: true, signal });
  const { lab, sites, processes, observer } = workload;
  // mariadb-dump needs well over a thousand round trips for the schema, which would take many minutes.
  const isShortened = plan.workload.engine === "mariadb";
  if (isShortened) {
    const changes = sites.map(
      ({ name }) => ({ kind: "links", ends: allLinksOf(name), set: { delayMs: 1 } }) as const,
    );
    await lab.call("apply", {
      id: "clone",
      fault: "short-links",
      target: plan.name,
      changes,
      deadlineMs: 300_000,
    });
  }
  let primary = await workload.protectedPrimary();
  if (isShortened) await lab.call("heal", { id: "clone", because: "the standbys have been cloned" });
  const [first, second, third] = sites;
  if (first === undefined || second === undefined || third === undefined)
    throw new RangeError("three sites are needed");
  const load = { ratePerSecond: RATE_PER_SECOND, deadlineMs: clientDeadlineMs(plan), seed: 1 };
  const clients = await startClients(lab, processes, [observer], load, 1_000);
  const nowNs = () => Number(clock.nowNs() - clients.originNs);

  let commandCount = 0;
  /** Returns null if the command exits with 0. */
  async function outlast(...args: readonly string[]): Promise<string | null> {
    commandCount += 1;
    const name = `command-${commandCount}`;
    await processes.begin(first as LabHost, name, outlastCommand(...args, "-f", LAB_PLAN_FILE));
    return await processes.ended(first as LabHost, name).then(
      () => null,
      async (cause: unknown) => `${errorMessage(cause)}${await processes.logOf(first as LabHost, name)}`,
    );
  }

  const windows: {
    step: string;
    losesPrimary: boolean;
    fromNs: number;
    toNs: number;
    failure: string | null;
  }[] = [];
  async function step(
    name: string,
    newEpochs: number,
    action: () => Promise<string | null>,
    losesPrimary = false,
  ) {
    if (windows.some(({ failure }) => failure !== null)) return;
    const [fromNs, epoch] = [nowNs(), await newestEpoch(workload)];
    const wait = { clock, intervalMs: 1_000, timeoutMs: HEALTHY_WITHIN_MS, signal };
    let failure =
      (await action()) ??
      (await pollUntil(
        () => outlast("status"),
        (problem) => problem === null,
        wait,
      ));
    const toNs = nowNs();
    if (failure === null) primary = await workload.protectedPrimary();
    const begun = (await newestEpoch(workload)) - epoch;
    if (begun !== newEpochs) failure ??= `${begun} epochs began instead of ${newEpochs}`;
    printProgress(`  ${name}: ${failure ?? `healthy after ${Math.round((toNs - fromNs) / 1e9)} s`}`);
    windows.push({ step: name, losesPrimary, fromNs, toNs, failure });
  }

  const elect = (site: LabHost) =>
    step(`${site.name} wins a store election`, 0, async () => {
      await processes.runRole(
        site,
        "lead",
        site.address,
        ...sites.filter((other) => other !== site).map(({ address }) => address),
      );
      await clock.sleep(SETTLE_MS, signal);
      return null;
    });
  const switchOver = ({ name }: LabHost) =>
    step(`switchover to ${name}`, 1, () =>
      outlast("switchover", "--to", name, "--token-file", LAB_TOKEN_FILE),
    );
  const lose = (site: LabHost) =>
    step(
      `loss of ${site.name}`,
      Number(site === primary),
      async () => {
        const id = `loss of ${site.name}`;
        const changes = [{ kind: "lose-host", host: site.name, wipeDisks: false } as const];
        await lab.call("apply", {
          id,
          fault: "lose-site",
          target: site.name,
          changes,
          deadlineMs: 10 * LOSS_MS,
        });
        await clock.sleep(LOSS_MS, signal);
        const isServed = async () =>
          Object.values(await workload.statuses()).some((status) => status?.recovery?.fenceOpenFor != null);
        const survives = await waitUntil(isServed, { clock, intervalMs: 200, timeoutMs: LOSS_MS, signal });
        await lab.call("heal", { id, because: "the step has ended" });
        return survives ? null : "no site serves";
      },
      site === primary,
    );

  await clock.sleep(SETTLE_MS, signal);
  const latencyFromNs = nowNs();
  await clock.sleep(LATENCY_MS, signal);
  const latencyToNs = nowNs();
  if (stepKinds.includes("elections")) for (const site of [third, second, first]) await elect(site);
  if (stepKinds.includes("switchovers")) for (const site of [third, first]) await switchOver(site);
  if (stepKinds.includes("losses")) for (const site of [third, second, first]) await lose(site);

  const operations = await clients.stop();
  const writes = operations.filter(({ op, outcome }) => op !== "read" && outcome === "ok");
  const within = (fromNs: number, toNs: number) =>
    writes.filter(({ completed = 0 }) => completed > fromNs && completed <= toNs);
  function writeGapMs(fromNs: number, toNs: number): number {
    const timesNs = [fromNs, ...within(fromNs, toNs).map(({ completed = 0 }) => completed), toNs].toSorted(
      (a, b) => a - b,
    );
    return Math.round(Math.max(...timesNs.map((atNs, index) => atNs - (timesNs[index - 1] ?? atNs))) / 1e6);
  }
  const hasFailed = windows.some(({ failure }) => failure !== null);
  const run = {
    commitLatencyMs: median(
      within(latencyFromNs, latencyToNs).map(({ invoked, completed = 0 }) => (completed - invoked) / 1e6),
    ),
    steps: windows.map(({ fromNs, toNs, ...rest }) => ({ ...rest, writeGapMs: writeGapMs(fromNs, toNs) })),
    lost: hasFailed
      ? null
      : seenByClients(operations, 0, load.deadlineMs, await workload.keysAt(primary)).lost,
  };
  printProgress(JSON.stringify(run));
  return run;
}
