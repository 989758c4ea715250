// Runs inside the namespaces of test/support/rig/run-rig.ts: three sites whose agents are started through the CLI, and a client
// that writes continuously. Injects the faults in turn, and prints one JSON line for each.
import { fileURLToPath } from "node:url";
import type { EngineKind } from "../../../src/core/plan/plan.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { type RigAgents } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { isolateRigSite, reconnectRigSite, type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";
import { type AcknowledgedWrite, printWrittenIds, runWriter } from "../../support/rig/writer.ts";
import { until } from "../../support/until.ts";

const [role = "main", engine = "postgresql", directory = "", wanted = "lose", runs = "1"] =
  process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const acknowledged: AcknowledgedWrite[] = [];

/** Runs a CLI command against the agent of `via`, and throws if it fails. */
async function ask(agents: RigAgents, via: RigSiteName, verb: string, ...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await agents.runCli(via, verb, ...args);
  logProgress(stdout);
  if (code !== 0) throw new Error(`${verb} ended with ${code}: ${stderr}`);
}

const after = (site: RigSiteName, steps: number) =>
  RIG_SITES[(RIG_SITES.indexOf(site) + steps) % RIG_SITES.length] ?? "paris";

/** Faults of the primary site. Each returns a function that undoes it. */
const FAULTS: Readonly<
  Record<string, (agents: RigAgents, site: RigSiteName) => Promise<() => Promise<void>>>
> = {
  cut: async (_agents, site) => {
    await isolateRigSite(site);
    return async () => void (await reconnectRigSite(site));
  },
  switchover: async (agents, site) => {
    await ask(agents, site, "switchover", "--to", after(site, 1));
    return async () => undefined;
  },
  /** A manual failover from a healthy primary, coordinated by another site. */
  failover: async (agents, site) => {
    const to = after(site, 2);
    const request = ["--to", to, "--reason", "a drill"];
    const { code, stderr } = await agents.runCli(to, "failover", ...request, "--allow-data-loss");
    if (code !== 4 || !stderr.includes("--depose-primary"))
      throw new Error(`a failover from a serving primary was not refused: exit code ${code}, ${stderr}`);
    await ask(agents, to, "failover", ...request, "--depose-primary");
    return async () => undefined;
  },
  /**
   * While automatic failover is paused, no site replaces a fenced primary. After `resume` one does, and the old primary
   * is unfenced.
   */
  fence: async (agents, site) => {
    const other = after(site, 1);
    await ask(agents, other, "pause");
    await ask(agents, site, "fence", "--site", site, "--reason", "a drill");
    await clock.sleep(2_500); // twice as long as a failover takes
    const isStillPrimary = (await agents.status(other))?.recovery?.primaryship?.primary === site;
    if (!isStillPrimary) throw new Error("somebody took over although takeovers are paused");
    await ask(agents, other, "resume");
    return async () => await ask(agents, site, "unfence", "--site", site);
  },
  /** Kills only the engine's process. */
  engine: async (agents, site) => {
    const pid = (await agents.status(site))?.member.pid;
    agents.rigSites.get(site)?.runInBackground(`kill -9 ${pid}`);
    return async () => undefined;
  },
  lose: async (agents, site) => {
    await agents.lose(site);
    return async () => await agents.comeBack(site);
  },
};

async function once(agents: RigAgents, fault: string): Promise<unknown> {
  const { primary, epoch } = await agents.untilHealthy(120_000);
  await clock.sleep(1_000 + (epoch % 5) * 37); // vary the offset between two lease renewals
  const atMs = clock.nowMs();
  const last = acknowledged.findLast(({ site }) => site === primary);
  logProgress(`${fault} of ${primary}, epoch ${epoch}`);
  const back = await FAULTS[fault]?.(agents, primary);
  const first = await until(
    "another site acknowledges",
    20_000,
    () => acknowledged.find(({ site, atMs: then }) => site !== primary && then > atMs) ?? null,
  );
  const oldLast = acknowledged.findLast(({ site }) => site === primary);
  await clock.sleep(1_000);
  const lateOld = acknowledged.findLast(({ site }) => site === primary);
  const ids = () => acknowledged.map(({ id }) => id);
  const counted = ids();
  const lostAtNew = await agents.missing(first.site as RigSiteName, counted);
  await back?.();
  const again = await agents.untilHealthy(120_000);
  const lostAnywhere: string[] = [];
  const upToNow = ids();
  for (const site of RIG_SITES) {
    const missing = await agents.missing(site, upToNow);
    logProgress(`${site} lacks ${missing.length} of ${upToNow.length}: ${missing.slice(0, 3).join(" ")}`);
    lostAnywhere.push(...missing);
  }
  return {
    fault,
    primary,
    next: first.site,
    epoch: again.epoch,
    recoveryMs: Math.round(first.atMs - atMs),
    oldAcknowledgedForMs: oldLast === undefined ? null : Math.round(oldLast.atMs - atMs),
    overlapMs: lateOld === undefined ? 0 : Math.max(0, Math.round(lateOld.atMs - first.atMs)),
    acknowledged: counted.length,
    lostAtNew: lostAtNew.length,
    lostAnywhere: lostAnywhere.length,
    back: again.primary,
    before: last?.atMs === undefined ? null : Math.round(atMs - last.atMs),
  };
}

async function drill(agents: RigAgents, printLine: (what: unknown) => void): Promise<unknown> {
  const startedMs = clock.nowMs();
  const { primary } = await agents.untilHealthy(240_000);
  const started = { fault: "start", primary, tookMs: Math.round(clock.nowMs() - startedMs) };
  await startClientProcess<AcknowledgedWrite>([process.execPath, self, "write", engine], (one) => {
    acknowledged.push(one);
  });
  await until("writes are acknowledged", 10_000, () => acknowledged[0] ?? null);
  for (let run = 0; run < Number(runs); run += 1)
    for (const fault of wanted.split(",")) printLine(await once(agents, fault));
  return started;
}

const main = () =>
  runRigDrill(
    directory,
    {
      frontend: false,
      listRole: [process.execPath, self, "list", engine],
      example: `${engine}-synchronous`,
    },
    drill,
  );

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => runWriter(engine as EngineKind),
  list: () => printWrittenIds(engine as EngineKind, directory),
};
await ROLES[role]?.();
