// Inside the namespaces of test/support/rig/run-rig.ts: three agents whose plan has host names, which a private /etc/hosts resolves. Prints one
// JSON line.
import { X509Certificate } from "node:crypto";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { formatPlan } from "../../../src/plan/format.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { administer, withUserDatabases } from "../../support/rig/user-databases.ts";
import { type RigAgents, rigAgentStatus } from "../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";

const [, directory = ""] = process.argv.slice(2);
const plan = join(directory, "named.yaml");
const WAIT_MS = 90_000;

function setHosts(changed: Partial<Record<RigSiteName, readonly string[]>> = {}): void {
  const lines = RIG_SITES.flatMap((site) =>
    (changed[site] ?? [rigAddressOf(site)]).map((address) => `${address} ${site}.test\n`),
  );
  writeFileSync(join(directory, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
}

/** Runs the CLI with an empty cache, as on a machine that has never resolved the names. */
async function outlast(...args: string[]) {
  const env = { OUTLAST_CACHE: await mkdtemp(join(directory, "cache-")) };
  const { code, stdout, stderr } = await runCommand(outlastCommand(...args, "-f", plan), {
    env,
    timeoutMs: WAIT_MS,
  });
  logProgress(`${args.join(" ")}: ${code}\n${stdout}${stderr}`);
  return { code, text: stdout + stderr };
}

const hostProblems = (site: RigSiteName, expected: string) =>
  until(`${site} reports "${expected}"`, WAIT_MS, async () => {
    const problems = (await rigAgentStatus(site))?.recovery?.readiness?.problems;
    const found = problems?.filter(({ code }) => code.startsWith("HOST_NAME"));
    return found?.map(({ code }) => code).join() === expected ? found : null;
  });

async function drill(agents: RigAgents): Promise<unknown> {
  const first = await agents.untilHealthy(WAIT_MS);
  await administer(directory, "paris", "postgres", "CREATE TABLE notes AS SELECT 'kept' AS id");
  const made = await outlast("certificates", "issue", "--certificates", join(directory, "certificates"));
  const certified = globSync(join(directory, "certificates/sites/paris/*"))
    .map((file) => readFileSync(file, "utf8"))
    .filter((text) => text.includes("BEGIN CERTIFICATE"))
    .map((text) => new X509Certificate(text).subjectAltName)
    .join();

  setHosts({ paris: [], frankfurt: ["127.0.1.1"], london: ["10.77.3.1", "10.77.3.2"] });
  const check = await outlast("check");
  const fresh = await outlast("agent", "--site", "london", "--data", join(directory, "fresh"));
  await hostProblems("paris", "HOST_NAME_UNRESOLVED,HOST_NAME_LOOPBACK,HOST_NAME_AMBIGUOUS");

  // London restarts while its own name is gone and the primary's has changed.
  setHosts({ paris: ["10.77.5.5"], london: [] });
  await agents.lose("london");
  await agents.comeBack("london");
  const restarted = await hostProblems("london", "HOST_NAME_CHANGED,HOST_NAME_UNRESOLVED");
  const afterRestart = await agents.untilHealthy(WAIT_MS);
  setHosts();
  await hostProblems("london", "");

  await agents.lose("paris");
  setHosts({ paris: [] });
  const status = await outlast("status");
  const failover = await outlast(
    "failover",
    "--token-file",
    join(directory, "token"),
    "--reason",
    "paris is lost",
  );
  const next = await until("another site serves", WAIT_MS, async () => {
    const all = await Promise.all((["frankfurt", "london"] as const).map(rigAgentStatus));
    return (
      (all.find((each) => each?.recovery?.fenceOpenFor != null)?.site as RigSiteName | undefined) ?? null
    );
  });
  const { rows } = await administer(directory, next, "postgres", "SELECT id FROM notes");
  return { first, made, certified, check, fresh, restarted, afterRestart, status, failover, rows };
}

setHosts();
writeFileSync(join(directory, "host.conf"), "multi on\n");
writeFileSync(join(directory, "nsswitch.conf"), "passwd: files\ngroup: files\nhosts: files\n");
for (const name of ["hosts", "host.conf", "nsswitch.conf"])
  if (existsSync(`/etc/${name}`))
    await runCommandOk(["mount", "--bind", join(directory, name), `/etc/${name}`]);

await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    agentCommand: (...args) => outlastCommand("agent", ...args, "-f", plan),
    change: (example) => {
      const { strategy, sites, ...rest } = withUserDatabases(example);
      if (strategy.kind !== "transaction-replication") throw new RangeError(strategy.kind);
      const named = {
        ...rest,
        certificates: "none" as const,
        strategy: { ...strategy, trigger: "human" as const, toleranceMs: 3_000 },
        sites: sites.map((site) => ({ ...site, address: `${site.name}.test` })),
      };
      writeFileSync(plan, formatPlan(named));
      return named;
    },
  },
  drill,
);
