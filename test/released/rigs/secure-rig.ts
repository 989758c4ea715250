// Runs inside the namespaces of test/support/rig/run-rig.ts: a cluster of an earlier release is upgraded and secured
// while an application writes. 'outlast secure' is killed in the middle of every step. Prints one JSON line.
import { copyFile, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { dataSites, type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { newJoinToken } from "../../../src/platform/certificates/join-token.ts";
import { readRecordedStage } from "../../../src/platform/certificates/stage-file.ts";
import { writeJoinToken } from "../../../src/platform/certificates/token-directory.ts";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { printKeys, type RigAgents } from "../../support/rig/agents.ts";
import { startClientRegion, withClientRegion } from "../../support/rig/client-region.ts";
import { type ClientProcess, startClientProcess } from "../../support/rig/client-process.ts";
import { type WriteAttempt, writeAtAll } from "../../support/rig/two-clients.ts";
import { patient } from "../../support/rig/patient-plan.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName } from "../../support/rig/sites.ts";
import {
  administer,
  type ApplicationWrite,
  createUserDatabases,
  longestGapMs,
  startApplication,
  USER_DATABASES,
  withUserDatabases,
} from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";
import { twoReleases } from "./two-releases.ts";

export interface SecureReport {
  readonly storeBefore: boolean;
  readonly storeAfterUpgrade: boolean;
  readonly statusBefore: string;
  readonly withoutToken: string;
  readonly kills: number;
  readonly primaries: readonly string[];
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
const releases = twoReleases(released);
const WITHIN_MS = 120_000;
const planFile = join(directory, "plan.yaml");
const certificatesOf = (holder: string) => join(directory, `certificates-${holder}`);
const cli = (...args: string[]) =>
  outlastCommand(...args, "-f", planFile, "--certificates", certificatesOf("shared"));

async function run(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(cli(...args), { timeoutMs: 2 * WITHIN_MS });
  return `${code} ${stdout}${stderr}`;
}

async function untilStatusPasses(): Promise<void> {
  let last = "";
  await until("status passes", WITHIN_MS, async () => (last = await run("status")).startsWith("0 ")).catch(
    (cause: unknown) => {
      throw new Error(last, { cause });
    },
  );
}

/** Whether the port answers a request in clear text, from the rig or from inside a site. */
async function answers(address: string, port: number, from?: RigSiteName): Promise<boolean> {
  const script = `fetch("http://${address}:${port}/version", { signal: AbortSignal.timeout(10000) }).then(({ status }) => process.exit(status === 400 ? 1 : 0))`;
  const inside = from === undefined ? [] : ["ip", "netns", "exec", from];
  return (await runCommand([...inside, process.execPath, "-e", script])).code === 0;
}

const passwordAt = (site: RigSiteName) => readFile(join(directory, site, "engine.password"), "utf8");

/** Returns how often the command was killed. Once, an agent is killed with it. */
async function secureWithKills(
  agents: RigAgents,
  sites: readonly RigSiteName[],
  standby: RigSiteName,
): Promise<number> {
  const stages = () => Promise.all(sites.map((site) => readRecordedStage(join(directory, site))));
  for (let kills = 0; ; kills += 1) {
    const before = await stages();
    const command = await startProcess(cli("secure"), { stdio: ["ignore", "ignore", "inherit"] });
    let code: number | null | undefined;
    void command.exited.then((exit) => (code = exit.code));
    const hasAdvanced = async () => String(await stages()) !== String(before);
    await until(
      "the next step begins",
      2 * WITHIN_MS,
      async () => code !== undefined || (await hasAdvanced()),
      10,
    );
    if (code === 0) return kills;
    if (code !== undefined) throw new Error(`outlast secure exited with ${code}`);
    command.process.kill("SIGKILL");
    const after = await stages();
    logProgress(`killed at ${String(after)}`);
    const index = sites.indexOf(standby);
    if (after[index] === "connect" && before[index] !== "connect")
      await releases.replaceAgent(agents, standby, "this");
    await command.exited;
  }
}

type Write = Pick<ApplicationWrite, "id" | "site" | "atMs">;

/** A volume runs the sample ledger, and the other plans run user databases. */
async function startWriting(primary: RigSiteName, onWritten: (write: Write) => void): Promise<ClientProcess> {
  if (isVolume)
    return await startClientProcess<WriteAttempt>([process.execPath, self, "write"], (attempt) => {
      if (attempt.outcome === "ok") onWritten({ id: attempt.key, site: attempt.site, atMs: attempt.doneMs });
    });
  await createUserDatabases(directory, primary);
  return await startApplication(onWritten);
}

async function missingAt(agents: RigAgents, site: RigSiteName, writes: readonly Write[]): Promise<number> {
  if (isVolume)
    return (
      await agents.missing(
        site,
        writes.map(({ id }) => id),
      )
    ).length;
  const results = await Promise.all(
    USER_DATABASES.map((name) => administer(directory, site, name, "TABLE notes")),
  );
  const ids = new Set(results.flatMap(({ rows }) => rows.map(({ id }) => String(id))));
  return writes.filter(({ id }) => !ids.has(id)).length;
}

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
  const application = await startWriting(first, (write) => writes.push(write));
  await until("the application writes", WITHIN_MS, () => writes.length > 0);
  const isStoreOpen = async () =>
    (await Promise.all(sites.map((site) => answers(rigAddressOf(site), PORTS.storeClient)))).includes(true);
  const [storeBefore, oldPassword] = [await isStoreOpen(), await passwordAt(first)];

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
  const kills = await secureWithKills(agents, sites, first);
  await untilStatusPasses();
  const whileSecuring = writes.slice(securingFrom);

  const ports = [
    PORTS.agent,
    PORTS.storeClient,
    PORTS.storePeer,
    ...(withBalancers === undefined ? [] : [PORTS.balancer]),
  ];
  const clearTextPorts: string[] = [];
  for (const site of sites)
    for (const port of ports)
      if (await answers(rigAddressOf(site), port, site)) clearTextPorts.push(`${site}:${port}`);
  const senders = "SELECT ssl FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)";
  const { rows } = isVolume ? { rows: [] } : await administer(directory, primary, "postgres", senders);
  const passwords = await Promise.all(withData.map(passwordAt));

  // The secured cluster survives the loss of a site's processes, and still switches over.
  await agents.lose(first);
  await agents.comeBack(first);
  await untilStatusPasses();
  const oldTokenResult = await run("switchover", "--to", first, "--token-file", oldToken);
  const switchover = await run("switchover", "--to", first);
  if (!switchover.startsWith("0 ")) throw new Error(switchover);
  await untilStatusPasses();
  await until("the application writes at the new primary", WITHIN_MS, () => writes.at(-1)?.site === first);
  await application.stop(0);
  await application.read;
  const running = isVolume ? [first] : withData;
  await until("the standbys have caught up", 20_000, async () =>
    (await Promise.all(running.map((site) => missingAt(agents, site, writes.slice(-1))))).every(
      (count) => count === 0,
    ),
  );
  return {
    storeBefore,
    storeAfterUpgrade,
    statusBefore,
    withoutToken,
    kills,
    primaries: [...new Set(whileSecuring.map(({ site }) => site))],
    clearTextPorts,
    replicationIsEncrypted: rows.map(({ ssl }) => ssl === true),
    sitesWithOldPassword: passwords.filter((password) => password === oldPassword).length,
    oldToken: oldTokenResult,
    acknowledged: writes.length,
    missing: await Promise.all(running.map((site) => missingAt(agents, site, writes))),
    longestGapMs: longestGapMs(whileSecuring),
  };
}

async function main(): Promise<void> {
  const change = ({ certificates: _unknownToTheRelease, ...plan }: Plan) => {
    const withClients = withBalancers === undefined ? plan : withClientRegion(plan);
    return patient(isVolume ? withClients : withUserDatabases(withClients), 2);
  };
  const agentCommand = (...args: string[]) =>
    releases.options.agentCommand(
      ...args,
      "--certificates",
      certificatesOf(args[args.indexOf("--site") + 1] ?? ""),
    );
  const listRole = [process.execPath, self, "list"];
  await runRigDrill(
    directory,
    { ...releases.options, frontend: false, listRole, example, change, agentCommand },
    drill,
  );
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => writeAtAll(["paris", "frankfurt"], 10),
  list: () => printKeys(directory),
};
await ROLES[role]?.();
