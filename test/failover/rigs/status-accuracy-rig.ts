// Runs inside the namespaces of test/support/rig/run-rig.ts: three sites with certificates and a disk each. For each named
// mishap, it waits for a green status, applies the mishap, reads the status 10 s later, applies the remedy if the
// status is red, and kills the primary site. Prints one JSON line for each.
import { cp, mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import pg from "pg";
import { ensureUserCertificate } from "../../../src/platform/certificates/ensure-user-certificate.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { parseUserHolder } from "../../../src/platform/certificates/users.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { createEngine } from "../../../src/strategies/wiring/engine-drivers.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { readText } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import {
  type ApplicationWrite,
  administer,
  USER_DATABASES,
  createUserDatabases,
  rigMemberDirectory,
  startApplication,
  withUserDatabases,
} from "../../support/rig/user-databases.ts";
import { type RigAgents } from "../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { until } from "../../support/until.ts";
import { SCENARIO_DISK_OPTIONS, FAULT_SCENARIOS, type FaultScenarioContext } from "./fault-scenarios.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";

const [, directory = "", ...names] = process.argv.slice(2);
const certificates = join(directory, "certificates");
const READ_AFTER_MS = 10_000;
const RTO_MS = 15_000;
const GREEN_WITHIN_MS = 90_000;

export interface FaultScenarioOutcome {
  readonly name: string;
  readonly code: number | null;
  readonly printed: string;
  readonly moved: boolean;
  /** From the kill to the first acknowledged write at another site. */
  readonly downtimeMs: number;
  readonly rtoMs: number;
  readonly lost: number;
}

function change(example: Plan): Plan {
  if (example.strategy.kind !== "transaction-replication") throw new RangeError(example.strategy.kind);
  return {
    ...withUserDatabases(example),
    strategy: { ...example.strategy, toleranceMs: 3_000 },
    objectives: example.objectives.map((each) => ({ ...each, recoveryTimeMs: RTO_MS })),
    certificates: "required",
  };
}

async function issue(into: string, days: number, daysAgo: number) {
  const example = await loadPlan("examples/postgresql-synchronous.yaml");
  const sites = example.sites.map((site) => ({ ...site, address: rigAddressOf(site.name as RigSiteName) }));
  const now = new Date(Date.parse(clock.wall()) - daysAgo * 86_400_000);
  const certificateOptions = {
    plan: { ...example, sites },
    directory: into,
    caDirectory: join(directory, "authority"),
  };
  const making = {
    ...certificateOptions,
    days,
    dueWithinDays: 1_000,
    missingCaHint: null,
    withSharedCertificate: true,
    now,
  };
  await ensureCertificates(making);
  return making;
}

const outlast = (...args: string[]) =>
  runCommand(
    outlastCommand(
      ...args,
      "-f",
      join(directory, "plan.yaml"),
      "--certificates",
      join(certificates, "persons/ada"),
    ),
  );
const readStatus = () => outlast("status", "--timeout", "3000");
const primaryIn = (printed: string) => /, primary (\w+),/.exec(printed)?.[1] as RigSiteName;

/** Waits for a green status, and returns the primary. */
async function green(why: string): Promise<RigSiteName> {
  let last = "";
  const checkStatus = async () => {
    const { code, stdout, stderr } = await readStatus();
    last = stdout + stderr;
    return code === 0 ? primaryIn(stdout) : null;
  };
  return await until(`the status is green ${why}`, GREEN_WITHIN_MS, checkStatus, 500).catch(
    (cause: unknown) => {
      throw new Error(`${String(cause)}\n${last}`);
    },
  );
}

/** While this file exists, the site starts closed-fence-agent.ts instead of its agent. */
const defectFileOf = (site: string) => join(directory, `${site}.closed-fence`);

let commands = 0;
async function shell(agents: RigAgents, site: RigSiteName, command: string): Promise<void> {
  const result = join(directory, `command-${(commands += 1)}`);
  agents.rigSites.get(site)?.runInBackground(`{ ${command}; } >${result}.out 2>&1; echo $? >${result}`);
  const code = await until(command, 20_000, async () => (await readText(result))?.trim() || null);
  if (code !== "0") throw new Error(`${command}: exit ${code}: ${await readText(`${result}.out`)}`);
}

async function exhaustConnections(site: RigSiteName): Promise<() => Promise<void>> {
  const sessions: pg.Client[] = [];
  for (;;) {
    const client = new pg.Client({
      host: join(rigMemberDirectory(directory, site), "socket"),
      user: "postgres",
    });
    client.on("error", () => undefined); // The site is killed later.
    try {
      await client.connect();
    } catch (cause) {
      if ((cause as { code?: string }).code !== "53300") throw cause;
      return async () => void (await Promise.all(sessions.map((session) => session.end())));
    }
    sessions.push(client);
  }
}

async function lostAt(site: RigSiteName, acknowledged: readonly ApplicationWrite[]): Promise<number> {
  const upTo = [...acknowledged];
  const presentKeys = new Set<unknown>();
  for (const database of USER_DATABASES)
    for (const { id } of (await administer(directory, site, database, "SELECT id FROM notes")).rows)
      presentKeys.add(id);
  return upTo.filter(({ id }) => !presentKeys.has(id)).length;
}

async function drill(agents: RigAgents, report: (line: unknown) => void): Promise<unknown> {
  const engine = await createEngine("postgresql", {
    cacheDirectory: defaultCacheDirectory(),
    progress: logProgress,
  });
  const { programs } = orThrow(await engine.provision(null, AbortSignal.timeout(60_000)));
  await createUserDatabases(directory, await green("at the start"));
  const acknowledged: ApplicationWrite[] = [];
  await startApplication((one) => acknowledged.push(one));

  for (const [at, name] of names.entries()) {
    const scenario = FAULT_SCENARIOS[name];
    if (scenario === undefined) throw new RangeError(name);
    const primary = await green(`before "${name}"`);
    const others = RIG_SITES.filter((site) => site !== primary);
    const [standby, otherStandby] = (at % 2 === 0 ? others : others.toReversed()) as [
      RigSiteName,
      RigSiteName,
    ];
    const scene: FaultScenarioContext = {
      directory,
      primary,
      standby,
      otherStandby,
      programs,
      sql: async (site, database, ...statements) =>
        (await administer(directory, site, database, ...statements)).rows,
      shell: (site, command) => shell(agents, site, command),
      outlast: async (...args) => {
        const { code, stderr } = await outlast(...args);
        if (code !== 0) throw new Error(stderr);
      },
      replaceAgent: async (site, kind) => {
        await (kind === "intact" ? rm(defectFileOf(site)) : writeFile(defectFileOf(site), ""));
        const pid = () => readText(join(directory, `${site}.pid`));
        const before = await pid();
        agents.killAgent(site);
        await until(`a new agent at ${site}`, GREEN_WITHIN_MS, async () =>
          (await pid()) === before ? null : true,
        );
        await green(`with the new agent at ${site}`);
      },
      expiredCertificates: async () => {
        const expired = join(directory, "expired");
        await cp(certificates, expired, { recursive: true });
        await issue(expired, 1, 2);
        return expired;
      },
      exhaustConnections,
    };
    const remedy = await scenario.apply(scene);
    await clock.sleep(READ_AFTER_MS);
    const { code, stdout: printed } = await readStatus();
    logProgress(`${name}: exit ${code}\n${printed}`);
    // An early remedy must not prevent a failover that is due.
    if (scenario.primary === "moves")
      await until("another site takes writes", RTO_MS, () =>
        acknowledged.at(-1)?.site === primary ? null : true,
      );
    if (code !== 0) await remedy?.(printed);
    const serving = code === 0 ? primaryIn(printed) : await green(`after the remedy for "${name}"`);

    const killedAtMs = clock.nowMs();
    await agents.lose(serving);
    const write = await until(`a write after "${name}"`, GREEN_WITHIN_MS, () => {
      const last = acknowledged.at(-1);
      return last !== undefined && last.atMs > killedAtMs && last.site !== serving ? last : null;
    });
    const lost = await lostAt(write.site as RigSiteName, acknowledged);
    const downtimeMs = Math.round(write.atMs - killedAtMs);
    report({
      name,
      code,
      printed,
      moved: serving !== primary,
      downtimeMs,
      rtoMs: RTO_MS,
      lost,
    } satisfies FaultScenarioOutcome);
    if (code === 0) await remedy?.(printed);
    await agents.comeBack(serving);
  }
  await green("at the end");
  return { acknowledged: acknowledged.length };
}

for (const site of RIG_SITES) {
  await mkdir(join(directory, site));
  await runCommandOk(["mount", "-t", "tmpfs", "-o", SCENARIO_DISK_OPTIONS, "tmpfs", join(directory, site)]);
}
await ensureUserCertificate(await issue(certificates, 100, 3), parseUserHolder("ada", ["operate"]));
function agentCommand(...args: string[]): string[] {
  const defectFile = defectFileOf(args[args.indexOf("--site") + 1] ?? "");
  const defective = `${process.execPath} ${join(import.meta.dirname, "closed-fence-agent.ts")}`;
  const script = `if [ -e ${defectFile} ]; then exec ${defective} "$@"; fi; exec ${outlastCommand("agent").join(" ")} "$@"`;
  return ["sh", "-c", script, "sh", ...args, "--certificates", certificates];
}
await runRigDrill(directory, { frontend: false, listRole: [], change, serviced: true, agentCommand }, drill);
