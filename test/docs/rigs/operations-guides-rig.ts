// Runs inside the namespaces of test/support/rig/run-rig.ts: follows the guides to operations against three agents with PostgreSQL, after creating
// the situation that each section describes. Prints one JSON line for each command.
import { Resolver } from "node:dns/promises";
import { appendFile, cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { leaseTimingsOf } from "../../../src/core/failover/lease-timings.ts";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { readText, removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import { blocksOf } from "../markdown.ts";
import { textOf } from "../operations-guides.ts";
import { pathWithOutlast } from "../outlast-on-path.ts";
import { readServersPages } from "../../deploy/systemd/manual-page.ts";
import {
  administer,
  rigMemberDirectory,
  withUserDatabases,
  USER_DATABASE_AGENTS,
} from "../../support/rig/user-databases.ts";
import { type RigAgents } from "../../support/rig/agents.ts";
import { createRigRepository, createBackupRole, withRigRepository } from "../../support/rig/backups.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import { type GuideShell, guideShell, GUIDE_WAIT_MS } from "./guide-shell.ts";
import {
  rigAddressOf,
  CLIENT_ADDRESS,
  RIG_ADDRESS,
  type RigSiteName,
  RIG_SITES,
} from "../../support/rig/sites.ts";

type Chapter = (agents: RigAgents, shell: GuideShell) => Promise<void>;

const [, directory = "", postgresqlBin = ""] = process.argv.slice(2);
const PLAN = join(directory, "plan.yaml");
const atParis = { at: "paris" } as const;

const everywhere = <T>(act: (site: RigSiteName) => Promise<T>) => Promise.all(RIG_SITES.map(act));
const valueAt = async (site: RigSiteName, query: string) =>
  Object.values((await administer(directory, site, "postgres", query)).rows[0] ?? {})[0];
const primaryOf = async (agents: RigAgents) => (await agents.untilHealthy(GUIDE_WAIT_MS)).primary;
const statusText = async () => (await runCommand(outlastCommand("status", "-f", PLAN))).stdout;
const operate = (at: RigSiteName, ...args: string[]) =>
  runCommandOk(outlastCommand(...args, "-f", PLAN, "--token-file", join(directory, at, "token")), {
    timeoutMs: GUIDE_WAIT_MS,
  });

/** An observer: the status shows `pattern` after a section's first command, and no longer after the command that undoes it. */
const statusShows = (pattern: RegExp, undo: RegExp) => (line: string) =>
  until(`the status reflects ${line}`, GUIDE_WAIT_MS, async () => {
    const text = await statusText();
    return pattern.test(text) === undo.test(line) ? null : text;
  });

async function healthy(): Promise<void> {
  const isHealthy = async () => (await runCommand(outlastCommand("status", "-f", PLAN))).code === 0 || null;
  await until("the status is healthy", GUIDE_WAIT_MS, isHealthy, 1_000);
}

/** Timing is not the subject here, so a busy machine must not cause a failover. */
function change(example: Plan): Plan {
  const plan = withUserDatabases(example);
  if (plan.strategy.kind !== "transaction-replication") throw new RangeError(plan.strategy.kind);
  const lease = {
    ...leaseTimingsOf(plan.strategy),
    ticketMs: 2_000,
    fenceMs: 3_000,
    renewalMs: 500,
    silenceMs: 2_000,
  };
  return {
    ...plan,
    strategy: { ...plan.strategy, lease },
    objectives: plan.objectives.map((each) => ({ ...each, recoveryTimeMs: 60_000 })),
    regions: [{ name: "eu-west", gateway: null, prefixes: [`${RIG_ADDRESS}/32`] }],
  };
}

const firstSteps: Chapter = async (_agents, { follow }) => {
  await healthy();
  await follow("outage", "Check the status first", atParis);
  await follow("failover", "Control failover and repair standbys", atParis);
  await follow("troubleshooting", "Troubleshooting", atParis);
  await follow("operate", "Run your own databases", {
    ...atParis,
    input: "CREATE TABLE orders AS SELECT 42 AS id;\n",
    observe: () => valueAt("paris", "SELECT id FROM orders"),
  });

  // The tutorial's plan, with the keys that the guide changes.
  const ledger = parse(readServersPages().plans[0]) as { readonly spec: object };
  const edited = parse(blocksOf(textOf("failover"), "yaml")[0] ?? "") as { readonly spec: object };
  await writeFile(
    join(directory, "ledger.yaml"),
    stringify({ ...ledger, spec: { ...ledger.spec, ...edited.spec } }),
  );
  await follow("failover", "Stop short network blips from causing a failover", atParis);
};

const monitoring: Chapter = async (_agents, { follow }) => {
  const cwd = join(directory, "monitoring");
  const { backup } = await loadPlan("examples/backup.yaml");
  if (backup === undefined) throw new RangeError("examples/backup.yaml has no backups");
  const plan = withRigRepository({ ...(await loadPlan(PLAN)), backup }, directory, {
    proof: null,
    hasTestsOff: true,
    recoveryPointMs: 600_000,
  });
  await mkdir(cwd);
  await writeFile(join(cwd, "plan.yaml"), formatPlan(plan));
  await writeFile(join(directory, "vault.password"), "secret\n", { mode: 0o600 });
  await createBackupRole(directory, "paris", RIG_SITES);
  await createRigRepository(directory);
  const source = `postgres://backup:copy@${rigAddressOf("paris")}/postgres`;
  const backupRun = outlastCommand("backup", "run", source, "-f", "plan.yaml", "--work-dir", "spool");
  const archiver = await startProcess(backupRun, { cwd, stdio: ["ignore", "ignore", "inherit"] });
  const isBackedUp = async () =>
    (await runCommand(outlastCommand("backup", "status", "-f", "plan.yaml"), { cwd })).code === 0 || null;
  await until("the first backup is complete", GUIDE_WAIT_MS, isBackedUp, 2_000);
  await healthy();
  await follow("monitoring", "What is my RPO right now?", { ...atParis, cwd });
  await follow("monitoring", "Read the status", { ...atParis, cwd });
  const scrape = (line: string) =>
    until(`${line} serves metrics`, GUIDE_WAIT_MS, async () => {
      const answer = await fetch(`http://${/--listen (\S+)/.exec(line)?.[1]}/metrics`).catch(() => null);
      return answer?.ok === true ? await answer.text() : null;
    });
  await follow("monitoring", "Prometheus", { ...atParis, cwd, observe: scrape });
  await archiver.stop(10_000);
};

const routing: Chapter = async (_agents, { follow }) => {
  // Only this chapter runs balancers, and the status of a plan with gateways needs them.
  const cwd = join(directory, "routing");
  const plan = await loadPlan(PLAN);
  const { hostname } = plan.balancer;
  const regions = plan.regions.map((region) => ({ ...region, gateway: CLIENT_ADDRESS }));
  await mkdir(cwd);
  await writeFile(join(cwd, "plan.yaml"), formatPlan({ ...plan, regions }));
  const resolver = new Resolver();
  resolver.setServers([rigAddressOf("paris")]);
  const ownState = ["sh", "-c", 'mount -t tmpfs tmpfs /var/lib && exec "$@"', "sh"];
  const routesToParis = async () =>
    (
      await runCommand(outlastCommand("route", "-f", "plan.yaml", "--from", "gateway/eu-west"), { cwd })
    ).stdout.includes("paris: reachable, able to commit") || null;
  await follow("route-clients", "Run the global load balancer", {
    ...atParis,
    cwd,
    machine: (line) => [
      "ip",
      "netns",
      "exec",
      line.includes("--site paris") ? "paris" : "client",
      ...ownState,
    ],
    async observe(line) {
      if (line.includes("--region"))
        return await until("the gateway has checked paris", GUIDE_WAIT_MS, routesToParis);
      return line.startsWith("outlast route") ? await resolver.resolve4(hostname) : null;
    },
  });
};

const plannedMoves: Chapter = async (agents, { follow }) => {
  await follow("failover", "Pause automatic failover", {
    ...atParis,
    observe: statusShows(/healthy, paused/, /resume/),
  });
  await follow("failover", "Switchover and failback", { ...atParis, observe: () => primaryOf(agents) });
  const marker = join(rigMemberDirectory(directory, "london"), "data", "pg_twophase", ".old-data");
  await writeFile(marker, "");
  await follow("failover", "Reinitialise a standby", {
    ...atParis,
    async observe() {
      await agents.untilHealthy(GUIDE_WAIT_MS);
      return {
        hasOldData: (await readText(marker)) !== null,
        id: await valueAt("london", "SELECT id FROM orders"),
      };
    },
  });
};

/** Follows a section while the primary's site is down and automatic failover is paused, then brings the site back. */
async function withPrimaryDown(agents: RigAgents, { follow }: GuideShell, heading: string): Promise<void> {
  const failed = await primaryOf(agents);
  const at = failed === "london" ? "paris" : "london";
  await operate(at, "pause");
  await agents.lose(failed);
  await until(
    "the status shows the failure",
    GUIDE_WAIT_MS,
    async () => /data loss in a failover now/.test(await statusText()) || null,
  );
  await follow("outage", heading, {
    at,
    async observe() {
      await agents.comeBack(failed);
      const primary = await primaryOf(agents);
      const history = (await runCommandOk(outlastCommand("history", "-f", PLAN))).stdout;
      return { hasMoved: primary !== failed, id: await valueAt(primary, "SELECT id FROM orders"), history };
    },
  });
  await operate(at, "resume");
}

const failures: Chapter = async (agents, shell) => {
  await withPrimaryDown(agents, shell, "Accept data loss");
  await healthy();
  await shell.follow("outage", "Review a data loss", atParis);
  await shell.follow("failover", "Schedule a switchover", {
    ...atParis,
    observe: statusShows(/scheduled: /, /--cancel/),
  });
  await shell.follow("failover", "Fence a site", {
    at: "london",
    observe: statusShows(/suspended/, /unfence/),
  });
  await withPrimaryDown(agents, shell, "Fail over manually");
};

const settings: Chapter = async (agents, { follow }) => {
  const show = (name: string) => everywhere((site) => valueAt(site, `SHOW ${name}`));
  await healthy();
  await follow("operate", "Change settings", { ...atParis, observe: () => show("work_mem") });
  await everywhere((site) =>
    appendFile(
      join(rigMemberDirectory(directory, site), "yours", "postgresql.conf"),
      "temp_buffers = 16MB\n",
    ),
  );
  await follow("operate", "Edit configuration files", { ...atParis, observe: () => show("temp_buffers") });
  await follow("operate", "Rolling restart", { ...atParis, observe: () => show("shared_buffers") });
  await agents.untilHealthy(GUIDE_WAIT_MS);
  const passwords = () => everywhere((site) => readFile(join(directory, site, "engine.password"), "utf8"));
  const old = await passwords();
  await follow("operate", "Rotate credentials", {
    ...atParis,
    observe: async () => ({ unchanged: (await passwords()).filter((each) => old.includes(each)).length }),
  });
};

const store: Chapter = async (agents, { follow }) => {
  await follow("troubleshooting", "etcd is full", atParis);
  const storeOf = (site: RigSiteName) => join(directory, site, "store");
  const backupOf = (site: RigSiteName) => join(directory, "store-backup", site);
  await everywhere(agents.lose);
  await everywhere((site) => cp(storeOf(site), backupOf(site), { recursive: true }));
  await everywhere(agents.comeBack);
  await agents.untilHealthy(GUIDE_WAIT_MS); // in a new epoch, which the backup lacks
  await everywhere(agents.lose);
  await everywhere((site) => removeTree(storeOf(site)));
  await everywhere((site) => cp(backupOf(site), storeOf(site), { recursive: true }));
  await everywhere(agents.comeBack);
  // An agent restarts when it is unfenced.
  const fenced = () =>
    until("every agent answers", GUIDE_WAIT_MS, async () => {
      const states = (await everywhere(agents.status)).map((each) => each?.recovery ?? null);
      return states.includes(null)
        ? null
        : RIG_SITES.filter((_site, index) => states[index]?.distrust != null);
    });
  await until(
    "every site is fenced",
    GUIDE_WAIT_MS,
    async () => (await fenced()).length === RIG_SITES.length || null,
  );
  await until("every database has started", GUIDE_WAIT_MS, async () => {
    const statuses = await everywhere(agents.status);
    return statuses.every((each) => each?.recovery?.logEpoch != null) || null;
  });
  await follow("failover", "After restoring the consensus store", { ...atParis, observe: fenced });
  await agents.untilHealthy(GUIDE_WAIT_MS);
};

/** As after `outlast install`, each agent generates its own token. */
const agentCommand = (...args: string[]) =>
  outlastCommand("agent", ...args.toSpliced(args.indexOf("--token-file"), 2));

await runRigDrill(directory, { ...USER_DATABASE_AGENTS, change, agentCommand }, async (agents, report) => {
  const shell = guideShell(directory, `${postgresqlBin}:${await pathWithOutlast(directory)}`, report);
  if ((await primaryOf(agents)) !== "paris") await operate("paris", "failback");
  for (const chapter of [firstSteps, monitoring, routing, plannedMoves, failures, settings, store])
    await chapter(agents, shell);
  return null;
});
