// Runs inside the namespaces of test/support/rig/run-rig.ts: three sites start with agents of the last release, and the given
// steps run while two clients write. Prints one line for each step, and finally which acknowledged writes each site
// has.
//   upgrade:SITE     replace only the site's agent with this release, as an operator would
//   downgrade:SITE   go back to the last release
//   takeover         the primary site fails and rejoins
//   switchover:SITE
import { fileURLToPath } from "node:url";
import { type RigAgents, printKeys, type ServingSite, startRigAgents } from "../../support/rig/agents.ts";
import { auditWrites, startRigClients } from "../../support/rig/clients.ts";
import { logProgress } from "../../support/rig/rig-drill.ts";
import { type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";
import { writeBothWays } from "../../support/rig/two-clients.ts";
import { until } from "../../support/until.ts";
import { type Release, twoReleases } from "./two-releases.ts";

const [role = "main", directory = "", released = "", ...steps] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const PER_SECOND = 10;
const HEALTHY_WITHIN_MS = 90_000;
const printLine = (what: unknown) => process.stdout.write(`${JSON.stringify(what)}\n`);

const { options, replaceAgent } = twoReleases(released);

const replace = (release: Release) => async (agents: RigAgents, site: RigSiteName) => ({
  awayMs: await replaceAgent(agents, site, release),
});

async function loseAndReturn(
  agents: RigAgents,
  _site: RigSiteName,
  { primary }: ServingSite,
): Promise<object> {
  await agents.lose(primary);
  const others = RIG_SITES.filter((site) => site !== primary);
  await until("another site serves", 20_000, async () => {
    const all = await Promise.all(others.map(agents.status));
    return all.some((each) => each?.recovery?.fenceOpenFor != null) ? true : null;
  });
  await agents.comeBack(primary);
  return {};
}

async function switchOver(agents: RigAgents, to: RigSiteName): Promise<object> {
  const { code, stdout, stderr } = await agents.runCli(null, "switchover", "--to", to);
  logProgress(stdout);
  if (code !== 0) throw new Error(`the switchover to ${to} ended with ${code}: ${stderr}`);
  return {};
}

const STEPS: Readonly<
  Record<string, (agents: RigAgents, site: RigSiteName, before: ServingSite) => Promise<object>>
> = {
  upgrade: replace("this"),
  downgrade: replace("last"),
  takeover: loseAndReturn,
  switchover: switchOver,
};

async function carryOut(agents: RigAgents, step: string): Promise<void> {
  const [kind = "", site = ""] = step.split(":");
  const act = STEPS[kind];
  if (act === undefined) throw new RangeError(`no step ${step}`);
  const before = await agents.untilHealthy(HEALTHY_WITHIN_MS);
  logProgress(`${step}, while ${before.primary} serves epoch ${before.epoch}`);
  const what = await act(agents, site as RigSiteName, before);
  printLine({ step, before, after: await agents.untilHealthy(HEALTHY_WITHIN_MS), ...what });
}

async function main(): Promise<void> {
  const agents = await startRigAgents(directory, {
    frontend: true,
    listRole: [process.execPath, self, "list"],
    ...options,
  });
  try {
    await agents.untilHealthy(HEALTHY_WITHIN_MS);
    const clients = await startRigClients([process.execPath, self, "write"]);
    for (const step of steps) await carryOut(agents, step);
    await clients.end();
    for (const audit of await auditWrites(agents, clients.writes)) printLine(audit);
    process.exit(0); // this also kills every other process in the namespace
  } catch (cause) {
    logProgress(await agents.diagnostics());
    throw cause;
  }
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => writeBothWays(PER_SECOND),
  list: () => printKeys(directory),
};
await ROLES[role]?.();
