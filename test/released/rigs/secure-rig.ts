// Runs inside the namespaces of test/support/rig/run-rig.ts: a cluster of an earlier release is upgraded and secured
// while an application writes. 'outlast secure' is killed in the middle of every step. Prints one JSON line.
import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { dataSites, type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { newJoinToken } from "../../../src/platform/certificates/join-token.ts";
import { writeJoinToken } from "../../../src/platform/certificates/token-directory.ts";
import { printKeys, type RigAgents } from "../../support/rig/agents.ts";
import { startClientRegion, withClientRegion } from "../../support/rig/client-region.ts";
import { writeAtAll } from "../../support/rig/two-clients.ts";
import { patient } from "../../support/rig/patient-plan.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName } from "../../support/rig/sites.ts";
import { longestGapMs, withUserDatabases } from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";
import {
  mariadbWorkload,
  passwordFileAt,
  postgresqlWorkload,
  volumeWorkload,
  type Write,
} from "./secured-workloads.ts";
import { answers, clearTextPortsOf, securingRig, WITHIN_MS } from "./securing.ts";

export interface SecureReport {
  readonly storeBefore: boolean;
  readonly storeAfterUpgrade: boolean;
  readonly statusBefore: string;
  readonly withoutToken: string;
  readonly kills: number;
  /** While the command ran. */
  readonly epochsOpened: number;
  readonly clearTextPorts: readonly string[];
  readonly replicationIsEncrypted: readonly boolean[];
  readonly sitesWithOldPassword: number;
  readonly oldToken: string;
  readonly acknowledged: number;
  readonly missing: readonly number[];
  readonly longestGapMs: number;
}

const [role = "", directory = "", released = "", example = "", withBalancers] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const isVolume = example === "volume";
const { releases, planFile, certificatesOf, agentOptions, run, untilStatusPasses, secureWithKills } =
  securingRig(directory, released);

/** A volume's host outlives its agent, so the whole site restarts. */
async function upgrade(agents: RigAgents, site: RigSiteName): Promise<void> {
  await releases.replaceAgent(agents, site, "this");
  if (isVolume && site !== "london") {
    await agents.lose(site);
    await agents.comeBack(site);
    await agents.reviveAgent(site);
  }
  await agents.untilHealthy(WITHIN_MS);
}

async function drill(agents: RigAgents): Promise<SecureReport> {
  const plan = await loadPlan(planFile);
  const sites = plan.sites.map(({ name }) => name as RigSiteName);
  const withData = dataSites(plan).map(({ name }) => name as RigSiteName);
  const { primary: first } = await agents.untilHealthy(2 * WITHIN_MS);
  const primary = first === "paris" ? "frankfurt" : "paris";
  const writes: Write[] = [];
  const workload = isVolume
    ? volumeWorkload(agents, [process.execPath, self, "write"])
    : (plan.workload.engine === "mariadb" ? mariadbWorkload : postgresqlWorkload)(agents);
  const missingAt = (site: RigSiteName, wanted: readonly Write[]) =>
    workload.missingAt(
      site,
      wanted.map(({ id }) => id),
    );
  const application = await workload.startWriting(first, (write) => writes.push(write));
  await until("the application writes", WITHIN_MS, () => writes.length > 0);
  const isStoreOpen = async () =>
    (await Promise.all(sites.map((site) => answers(rigAddressOf(site), PORTS.storeClient)))).includes(true);
  const [storeBefore, oldPassword] = [await isStoreOpen(), await passwordFileAt(directory, first)];

  for (const site of sites.filter((each) => each !== first)) await upgrade(agents, site);
  await agents.moveTo(primary);
  await upgrade(agents, first);
  if (withBalancers !== undefined)
    await startClientRegion(agents, "--certificates", certificatesOf("shared"));
  const [storeAfterUpgrade, statusBefore] = [await isStoreOpen(), await run("status")];

  const token = newJoinToken(plan.name);
  for (const holder of ["shared", ...sites.filter((site) => site !== primary)])
    await writeJoinToken(certificatesOf(holder), token);
  // A stored token must not change what a restarted agent speaks.
  await releases.replaceAgent(agents, first, "this");
  await agents.untilHealthy(WITHIN_MS);
  const withoutToken = await run("secure");
  await writeJoinToken(certificatesOf(primary), token);
  const oldToken = join(directory, "old-token");
  await copyFile(join(directory, "token"), oldToken);
  const securingFrom = writes.length;
  const currentEpoch = async () => Number(/"epoch": ?(\d+)/.exec(await run("status", "-o", "json"))?.[1]);
  const epochBefore = await currentEpoch();
  // MariaDB has switched over by the time that an agent is killed, and killing the new primary's would cause a failover.
  const kills = await secureWithKills(agents, sites, plan.workload.engine === "mariadb" ? primary : first);
  await untilStatusPasses();
  const epochsOpened = (await currentEpoch()) - epochBefore;
  const whileSecuring = writes.slice(securingFrom);

  const ports = [
    PORTS.agent,
    PORTS.storeClient,
    PORTS.storePeer,
    ...(withBalancers === undefined ? [] : [PORTS.balancer]),
  ];
  const clearTextPorts = await clearTextPortsOf(sites, ports);
  const securedPrimary = writes.at(-1)?.site as RigSiteName;
  const standbys = withData.filter((site) => site !== securedPrimary);
  const replicationIsEncrypted = await workload.replicationIsEncrypted(securedPrimary, standbys);
  const hasOldPassword = await Promise.all(withData.map((site) => workload.hasPassword(site, oldPassword)));

  // The secured cluster survives the loss of a site's processes, and still switches over.
  const [standby = first] = standbys;
  await agents.lose(standby);
  await agents.comeBack(standby);
  await untilStatusPasses();
  const oldTokenResult = await run("switchover", "--to", standby, "--token-file", oldToken);
  const switchover = await run("switchover", "--to", standby);
  if (!switchover.startsWith("0 ")) throw new Error(switchover);
  await untilStatusPasses();
  await until("the application writes at the new primary", WITHIN_MS, () => writes.at(-1)?.site === standby);
  await application.stop(0);
  await application.read;
  const running = isVolume ? [standby] : withData;
  await until("the standbys have caught up", 20_000, async () =>
    (await Promise.all(running.map((site) => missingAt(site, writes.slice(-1))))).every(
      (count) => count === 0,
    ),
  );
  return {
    storeBefore,
    storeAfterUpgrade,
    statusBefore,
    withoutToken,
    kills,
    epochsOpened,
    clearTextPorts,
    replicationIsEncrypted,
    sitesWithOldPassword: hasOldPassword.filter(Boolean).length,
    oldToken: oldTokenResult,
    acknowledged: writes.length,
    missing: await Promise.all(running.map((site) => missingAt(site, writes))),
    longestGapMs: longestGapMs(whileSecuring),
  };
}

async function main(): Promise<void> {
  const change = ({ certificates: _unknownToTheRelease, ...plan }: Plan) => {
    const withClients = withBalancers === undefined ? plan : withClientRegion(plan);
    return patient(example.startsWith("postgresql") ? withUserDatabases(withClients) : withClients, 2);
  };
  const listRole = [process.execPath, self, "list"];
  await runRigDrill(directory, { ...agentOptions, frontend: false, listRole, example, change }, drill);
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => writeAtAll(["paris", "frankfurt"], 10),
  list: () => printKeys(directory),
};
await ROLES[role]?.();
