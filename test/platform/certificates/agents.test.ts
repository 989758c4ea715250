// Tests agents and balancers with certificates: they interoperate, every port accepts only clients with a valid
// certificate, and a process without a usable certificate does not start.
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { certificateHolders } from "../../../src/platform/certificates/holders.ts";
import { issueCertificate } from "../../../src/platform/certificates/issue.ts";
import { ensureUserCertificate } from "../../../src/platform/certificates/ensure-user-certificate.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { parseUserHolder } from "../../../src/platform/certificates/users.ts";
import { revokeCertificates } from "../../../src/platform/certificates/revoke.ts";
import { etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { openProcessLog, removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  type ManagedProcess,
  type CommandResult,
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import { rerunInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";
import { until } from "../../support/until.ts";
import { authorizedClient, unauthorizedClients, type TlsTestClient, requestStatusAs } from "./tls-clients.ts";

async function provisionEtcd() {
  const driver = etcdEngine({ ...etcdProvisioningOptions(), progress: () => undefined });
  return orThrow(await driver.provision(null, AbortSignal.timeout(280_000)));
}
// Without root, the DNS servers can listen on port 53 only in a namespace of their own.
if (!(await rerunInPrivateNamespaces(import.meta.url, provisionEtcd))) process.exit();
await runCommandOk(["ip", "link", "set", "lo", "up"]);

const root = await mkdtemp(join(tmpdir(), "outlast-secure-agents-"));
const certificates = join(root, "certificates");
const planFile = join(root, "plan.yaml");
const now = new Date(clock.wall());
const example = await loadPlan("examples/etcd.yaml");
const plan: Plan = {
  ...example,
  certificates: "required",
  sites: example.sites.map((site, at) => ({ ...site, address: `127.${NET}.61.${at + 1}` })),
  regions: example.regions.map((region, at) => ({ ...region, gateway: `127.${NET}.62.${at + 1}` })),
};
const [paris, frankfurt] = certificateHolders(plan);
const region = plan.regions[0];
/** A gateway that is not running and whose key was lost. */
const lost = certificateHolders(plan).findLast(({ name }) => name.startsWith("gateway/"));
assert.ok(paris !== undefined && frankfurt !== undefined && region !== undefined && lost !== undefined);
const children: ManagedProcess[] = [];
let engine = "";

const outlast = (verb: string, directory: string, ...args: string[]): string[] =>
  outlastCommand(verb, "-f", planFile, "--certificates", directory, ...args);
const runCli = (directory: string, ...args: string[]): Promise<CommandResult> => {
  const [verb = "", ...rest] = args;
  return runCommand(outlast(verb, directory, ...rest));
};
const agent = (site: string, directory: string): string[] =>
  outlast("agent", directory, "--site", site, "--data", join(root, site), "--engine", engine);

async function keepRunning(name: string, argv: readonly string[]): Promise<void> {
  const log = await openProcessLog(join(root, `${name}.log`), 1e7);
  children.push(await startProcess(argv, { stdio: ["ignore", log.fd, log.fd] }));
  await log.close();
}

before(async () => {
  const directories = { plan, directory: certificates, caDirectory: join(root, "authority") };
  const making = {
    ...directories,
    days: 20,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: true,
    now,
  };
  await ensureCertificates(making);
  await ensureUserCertificate(making, parseUserHolder("linus", ["look"]));
  await revokeCertificates(directories, lost.name, now);
  await writeFile(planFile, formatPlan(plan));
  engine = JSON.stringify(await provisionEtcd());
});
after(async () => {
  await Promise.all(children.map((child) => child.stop(6_000)));
  await removeTree(root);
});

const authority = () => ({
  certificate: readFileSync(join(root, "authority/ca.crt"), "utf8"),
  key: readFileSync(join(root, "authority/ca.key"), "utf8"),
});

/** Starts the process with modified files, expects it to fail, and returns its message. */
async function refusal(change: (directory: string) => void | Promise<void>): Promise<string> {
  const directory = join(root, "machine");
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory);
  for (const name of ["ca.crt", "tls.crt", "tls.key"])
    copyFileSync(join(certificates, paris?.directory ?? "", name), join(directory, name));
  await change(directory);
  const { code, stderr } = await runCommand(agent("paris", directory), { timeoutMs: 20_000 });
  assert.equal(code, 2, stderr);
  return /^outlast: (\w+)/m.exec(stderr)?.[1] ?? stderr;
}

test("an agent without a valid certificate does not start, and gives the reason", async () => {
  const bring = (directory: string, from: string) => {
    for (const name of ["tls.crt", "tls.key"])
      copyFileSync(join(certificates, from, name), join(directory, name));
  };
  assert.equal(await refusal((directory) => rmSync(join(directory, "tls.crt"))), "CERTIFICATE_MISSING");
  assert.equal(await refusal((directory) => bring(directory, frankfurt.directory)), "CERTIFICATE_OF_ANOTHER");
  const other = join(root, "other");
  const common = { plan, days: 20, dueWithinDays: 0, missingCaHint: null, withSharedCertificate: true, now };
  await ensureCertificates({ ...common, directory: other, caDirectory: join(other, "authority") });
  const foreign = join(other, "authority/ca.crt");
  assert.equal(
    await refusal((directory) => copyFileSync(foreign, join(directory, "ca.crt"))),
    "CERTIFICATE_FOREIGN",
  );
  const ended = await issueCertificate(paris, plan.name, authority(), {
    from: new Date(now.getTime() - 3 * 86_400_000),
    days: 1,
  });
  assert.equal(
    await refusal(async (directory) => {
      await writeFile(join(directory, "tls.crt"), ended.certificate);
      await writeFile(join(directory, "tls.key"), ended.key);
    }),
    "CERTIFICATE_EXPIRED",
  );
});

test("three sites with certificates serve, and an operator with a certificate sees their status", async () => {
  for (const { name } of plan.sites) await keepRunning(name, agent(name, certificates));
  for (const { name } of plan.sites)
    await keepRunning(`balancer-${name}`, outlast("balancer", certificates, "--site", name));
  const status = await until("the workload is as promised", 60_000, async () => {
    const { code, stdout } = await runCli(certificates, "status", "--timeout", "5000");
    return code === 0 ? stdout : null;
  }).catch(async (cause: unknown) => {
    process.stderr.write(await readFile(join(root, "paris.log"), "utf8"));
    process.stderr.write((await runCli(certificates, "status")).stdout);
    throw cause;
  });
  assert.match(status, /certificate.* is the first to expire, on/, "it ends in 20 days");
});

test("a gateway reports to the DNS servers, and an operator queries them", async () => {
  await keepRunning(
    "gateway",
    outlast("balancer", certificates, "--region", region.name, "--no-kernel-path"),
  );
  await until("a name server has a route", 20_000, async () => {
    const { code, stdout } = await runCli(certificates, "route", "--from", "paris");
    return code === 0 && stdout.includes(`health report from ${region.name}`) ? true : null;
  }).catch(async (cause: unknown) => {
    process.stderr.write(await readFile(join(root, "gateway.log"), "utf8"));
    throw cause;
  });
});

/**
 * Endpoints that sites and gateways call on each other, or that register applications. A user needs the operate role
 * for them.
 */
const MACHINE_PATHS: Readonly<Record<number, readonly string[]>> = {
  [PORTS.agent]: ["/v1/peers/returned"],
  [PORTS.balancer]: ["/v1/rows", "/v1/look", "/v1/offers"],
};

const shownBy = (who: string, directory: string): TlsTestClient => ({
  who,
  tls: {
    cert: readFileSync(join(certificates, directory, "tls.crt"), "utf8"),
    key: readFileSync(join(certificates, directory, "tls.key"), "utf8"),
  },
});

test("no port responds to a client without a valid certificate", async () => {
  const strangers = await unauthorizedClients(plan.name, authority(), frankfurt);
  const friend = await authorizedClient(plan.name, authority());
  const withdrawn = shownBy("with one that was withdrawn", lost.directory);
  const user = shownBy("who may look", "persons/linus");
  const doors = [
    [PORTS.agent, "/v1/status"],
    [PORTS.balancer, "/v1/status"],
    [ETCD_PORTS.client, "/version"],
    [ETCD_PORTS.peer, "/members"],
  ] as const;
  const endpoints = [
    ...plan.sites.flatMap(({ address }) => doors.map((door) => [address ?? "", ...door] as const)),
    [region.gateway ?? "", PORTS.balancer, "/v1/status"] as const,
  ];
  for (const [address, port, path] of endpoints) {
    for (const stranger of strangers) {
      const answer = await requestStatusAs(stranger, address, port, path);
      assert.ok(answer === null || answer === 400, `${address}:${port} ${stranger.who}: ${answer}`);
    }
    const ofStore = port === ETCD_PORTS.client || port === ETCD_PORTS.peer;
    const refused = ofStore ? null : 403;
    const where = `${address}:${port}`;
    assert.equal(await requestStatusAs(withdrawn, address, port, path), refused, `${where} ${withdrawn.who}`);
    assert.equal(
      await requestStatusAs(user, address, port, path),
      ofStore ? null : 200,
      `${where} ${user.who}`,
    );
    for (const requestLine of MACHINE_PATHS[port] ?? [path])
      assert.equal(
        await requestStatusAs(user, address, port, requestLine, "POST"),
        refused,
        `${where}${requestLine} ${user.who}`,
      );
    assert.equal(await requestStatusAs(friend, address, port, path), 200, `${where} ${friend.who}`);
  }
});

test("an operator without a certificate is told what is missing", async () => {
  const { code, stderr } = await runCli(join(root, "nowhere"), "status", "--timeout", "5000");
  assert.equal(code, 2);
  assert.match(stderr, /CERTIFICATE_MISSING/);
});
