// Runs inside the namespaces of test/support/rig/run-rig.ts: three sites with certificates, and users with different
// permissions. Unauthorised clients try every listening port of a site, then an authorised operator switches over.
// Prints one JSON line.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { certificateHolders } from "../../../src/platform/certificates/holders.ts";
import { ensureUserCertificate } from "../../../src/platform/certificates/ensure-user-certificate.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { parseUserHolder } from "../../../src/platform/certificates/users.ts";
import { revokeCertificates } from "../../../src/platform/certificates/revoke.ts";
import { querySites } from "../../../src/failover/client/query-sites.ts";
import { loadTlsIdentity } from "../../../src/platform/certificates/load-identity.ts";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import {
  unauthorizedClients,
  type TlsTestClient,
  requestStatusAs,
} from "../../platform/certificates/tls-clients.ts";
import { type RigAgents, printKeys } from "../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";

const [role = "main", directory = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const certificates = join(directory, "certificates");
const authorityDirectory = join(directory, "authority");
const plan = join(directory, "plan.yaml");

const secured = (example: Plan): Plan => ({ ...example, certificates: "required" });

/** Issues all certificates. Every user except ada and grace is read-only or revoked. */
async function makeEverybody(): Promise<void> {
  const example = await loadPlan("examples/postgresql-synchronous.yaml");
  const sites = example.sites.map((site) => ({ ...site, address: rigAddressOf(site.name as RigSiteName) }));
  const certificateOptions = {
    plan: { ...example, sites },
    directory: certificates,
    caDirectory: authorityDirectory,
  };
  const now = new Date(clock.wall());
  const making = {
    ...certificateOptions,
    days: 10,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: true,
    now,
  };
  await ensureCertificates(making);
  await ensureUserCertificate(making, parseUserHolder("ada", ["operate"]));
  await ensureUserCertificate(making, parseUserHolder("grace", ["accept-loss"]));
  await ensureUserCertificate(making, parseUserHolder("linus", ["look"]));
  await ensureUserCertificate(making, parseUserHolder("mallory", ["operate"]));
  await revokeCertificates(certificateOptions, "people", now);
  await revokeCertificates(certificateOptions, "mallory", now);
}

const shownBy = (who: string, of: string): TlsTestClient => ({
  who,
  tls: {
    cert: readFileSync(join(certificates, of, "tls.crt"), "utf8"),
    key: readFileSync(join(certificates, of, "tls.key"), "utf8"),
  },
});

async function visitors(): Promise<readonly TlsTestClient[]> {
  const [paris] = certificateHolders(await loadPlan(plan));
  if (paris === undefined) throw new RangeError("the plan has no site");
  const [certificate, key] = ["ca.crt", "ca.key"].map((name) =>
    readFileSync(join(authorityDirectory, name), "utf8"),
  ) as [string, string];
  return [
    ...(await unauthorizedClients("ledger-synchronous", { certificate, key }, paris)),
    shownBy("withdrawn", "people"),
    shownBy("a person who was withdrawn", "persons/mallory"),
    shownBy("a person who may look", "persons/linus"),
  ];
}

/** Returns the TCP ports that listen on the site's address or the wildcard address. */
async function listening(site: RigSiteName): Promise<readonly number[]> {
  const { stdout } = await runCommandOk(["ip", "netns", "exec", site, "cat", "/proc/net/tcp"]);
  const own = rigAddressOf(site)
    .split(".")
    .toReversed()
    .map((part) => Number(part).toString(16).padStart(2, "0"))
    .join("")
    .toUpperCase();
  const ports = [...stdout.matchAll(/^ *\d+: ([0-9A-F]{8}):([0-9A-F]{4}) \S+ 0A /gm)]
    .filter(([, address]) => address === own || address === "00000000")
    .map(([, , port = ""]) => Number.parseInt(port, 16));
  return [...new Set(ports)].toSorted((a, b) => a - b);
}

async function drill(agents: RigAgents): Promise<unknown> {
  const common = ["-f", plan, "--certificates"];
  const types = async (as: string, verb: string, ...args: string[]) => {
    const argv = outlastCommand(verb, ...common, join(certificates, as), ...args);
    const { code, stdout, stderr } = await runCommand(argv, { timeoutMs: 60_000 });
    logProgress(`${as}: ${verb} ${args.join(" ")}: ${code}\n${stdout}${stderr}`);
    return { code, stdout, refused: /^outlast: (\w+)/m.exec(stderr)?.[1] ?? null };
  };
  const site: RigSiteName = "paris";
  const nameServer = outlastCommand("balancer", "--site", site, ...common, certificates);
  const quoted = nameServer.map((word) => `'${word}'`).join(" ");
  agents.rigSites.get(site)?.runInBackground(`${quoted} >${join(directory, "name-server")} 2>&1`);

  // Poll from this process, because a new process for each query would slow down the starting agents.
  const written = await loadPlan(plan);
  await loadTlsIdentity(written, { certificates: join(certificates, "persons/linus") }, null, clock);
  const untilHealthy = () =>
    until("the workload is as promised", 130_000, async () => {
      const signal = AbortSignal.timeout(10_000);
      const answers = await querySites(written, { timeoutMs: 5_000, clock, signal });
      const { asPromised, primary } = aggregateStatus(written, answers, { wall: clock.wall() });
      return asPromised === true ? primary : null;
    });
  const primary = await untilHealthy();
  const to = RIG_SITES.find((each) => each !== primary) ?? "";

  const ports = await listening(site);
  const answers: Record<string, Record<string, number | null>> = {};
  for (const port of ports) {
    const of: Record<string, number | null> = {};
    for (const visitor of await visitors())
      of[visitor.who] = await requestStatusAs(visitor, rigAddressOf(site), port, "/v1/workflows", "POST");
    answers[port] = of;
  }

  const token = ["--token-file", join(directory, "token")];
  const refused = {
    looks: (await types("persons/linus", "switchover", "--to", to, ...token)).refused,
    site: (await types("sites/paris", "switchover", "--to", to, ...token)).refused,
    loss: (await types("persons/ada", "failover", "--allow-data-loss", "--reason", "a drill")).refused,
  };
  const switchover = await types("persons/ada", "switchover", "--to", to, "--by", "the night shift");
  await untilHealthy();
  const history = (await types("persons/linus", "history")).stdout;
  const status = (await types("persons/linus", "status")).stdout;
  return { ports, answers, refused, moved: switchover.code, history, status };
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  async main() {
    await makeEverybody();
    const agentCommand = (...args: string[]) =>
      outlastCommand("agent", ...args, "--certificates", certificates);
    const listRole = [process.execPath, self, "list"];
    await runRigDrill(directory, { frontend: false, listRole, change: secured, agentCommand }, drill);
  },
  list: () => printKeys(process.argv[3] ?? ""),
};
await ROLES[role]?.();
