// Tests how the services are installed, restarted and stopped, under Debian 13's systemd and needrestart. Paris is a hardened server.
import assert from "node:assert/strict";
import { until } from "../../../support/until.ts";
import { type ManualPageSession, startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const ADDRESSES = { paris: "192.0.2.10", frankfurt: "198.51.100.10", london: "203.0.113.10" };

/** With this tolerance, no failover is quick enough to be mistaken for a switchover. */
const planWith = (version: string) => `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
${Object.entries(ADDRESSES)
  .map(([name, address]) => `    - { name: ${name}, region: ${name}, address: ${address} }`)
  .join("\n")}
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 10ms }
  workload: { engine: postgresql, version: "${version}", databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous, acknowledgements: 1, tolerance: 10s }
  objectives: [{ survive: site, rto: 60s, rpo: 0s }]
  backup: { external: true }
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
`;

const HARDENING = `
  mount --bind /var /var
  mount -o remount,bind,noexec,nosuid,nodev /var
  mount -o remount,hidepid=1 /proc`;
const HARDENED_SHELL = "umask 077; export PATH=/usr/bin:/bin LANG=fr_FR.UTF-8";
const INSTALL_PARIS = `${HARDENED_SHELL}; outlast install -f shop.yaml --site paris --data /srv/new/shop`;
const INSTALLED_FILES =
  "ls -d /etc/outlast /etc/systemd/system/outlast* /etc/needrestart/conf.d/outlast* /var/cache/outlast* 2>/dev/null";

async function refusesBeforeAnyChange(page: ManualPageSession, version: string): Promise<void> {
  await page.type("paris", writeCommand("shop.yaml", planWith("15")));
  const missing = await page.try("paris", INSTALL_PARIS);
  assert.match(
    missing,
    new RegExp(`ENGINE_NOT_AVAILABLE .*installed: ${version}\\.[^]*'version: "${version}"'`),
  );
  assert.match(missing, /noexec/);

  await page.each(writeCommand("shop.yaml", planWith(version)));
  assert.match(await page.try("paris", `mkdir -m 700 /srv/new; ${INSTALL_PARIS}`), /FOLDER_CLOSED/);
  const oldNft = "printf '#!/bin/sh\\necho nftables v0.9.3\\n' >/usr/local/sbin/nft";
  await page.type("paris", `rmdir /srv/new && ${oldNft} && chmod 755 /usr/local/sbin/nft`);
  assert.match(await page.try("paris", INSTALL_PARIS), /TOOL_TOO_OLD nftables 0\.9\.3/);
  await page.type("paris", "rm /usr/local/sbin/nft");
  assert.equal(await page.try("paris", `${INSTALLED_FILES}; getent passwd outlast`), "");
}

async function reportsFailingAgent(page: ManualPageSession): Promise<void> {
  const socket = `--socket-property=ListenStream=${ADDRESSES.paris}:7400`;
  await page.type("paris", `systemd-run --unit=occupant ${socket} /bin/sleep 1d`);
  // The second run has nothing to change.
  for (const run of ["first", "second"]) {
    const { code, stdout, stderr } = await page.server("paris").type(INSTALL_PARIS, 240_000);
    assert.equal(code, 3, `${run} run: ${stdout}${stderr}`);
    assert.match(stderr, /^outlast: SERVICE_FAILED outlast-agent\.service [^]*PORT_IN_USE/);
    assert.doesNotMatch(stdout, /Done/);
  }
  await page.type("paris", "systemctl stop 'occupant.*'");
}

/** Replaces a library, as an upgrade of glibc does, and runs needrestart as unattended-upgrades does on Ubuntu. */
async function survivesNeedrestart(page: ManualPageSession): Promise<void> {
  const invocation = (unit: string) => page.type("london", `systemctl show --value -p InvocationID ${unit}`);
  await page.type(
    "london",
    writeCommand("/etc/systemd/system/control.service", "[Service]\nExecStart=/bin/sleep 1d\n"),
  );
  await page.type("london", "systemctl start control");
  const [agent, control] = [await invocation("outlast-agent"), await invocation("control")];
  const replace = 'libc=$(echo /usr/lib/*/libc.so.6) && cp -p "$libc" "$libc.new" && mv "$libc.new" "$libc"';
  const output = await page.try("london", `${replace} && needrestart -l -r a`);
  assert.match(output, /deferred:[^]*systemctl restart outlast-agent\.service/);
  assert.notEqual(await invocation("control"), control, output);
  assert.equal(await invocation("outlast-agent"), agent, output);
}

async function runServices({ network, postgresqlVersion }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, ADDRESSES);
  await page.each("apt-get install --yes ./outlast_*.deb");
  await page.type("paris", HARDENING);
  await refusesBeforeAnyChange(page, postgresqlVersion);
  await reportsFailingAgent(page);

  // The first site has no quorum, and is installed all the same.
  await page.type("paris", INSTALL_PARIS);
  await Promise.all(
    ["frankfurt", "london"].map((site) =>
      page.type(site, `outlast install -f shop.yaml --site ${site} --join join-token`),
    ),
  );
  const healthyPrimary = async (): Promise<string> => {
    const { status } = JSON.parse(await page.type("london", "outlast status -f shop.yaml -o json")) as {
      status: { primary: string };
    };
    return status.primary;
  };
  const switchovers = async () =>
    (await page.type("london", "outlast history -f shop.yaml")).match(/the agent is stopping/g)?.length ?? 0;
  assert.equal(await healthyPrimary(), "paris");
  await survivesNeedrestart(page);

  const agentPid = () => page.type("paris", "systemctl show --value -p MainPID outlast-agent");
  const reloadedPid = await agentPid();
  await page.type("paris", "systemctl reload outlast-agent");
  await until("the agent is replaced", 30_000, async () => (await agentPid()) !== reloadedPid || null);
  assert.equal(await healthyPrimary(), "paris", "a reload moves nothing");

  const withToken = (command: string) =>
    page.type("paris", `outlast ${command} -f shop.yaml --token-file /srv/new/shop/token`);
  await withToken("pause --reason maintenance");
  await page.type("paris", "systemctl restart outlast-agent");
  await withToken("resume");
  await healthyPrimary();
  assert.equal(await switchovers(), 0, "a paused workload is not switched over");

  for (const [count, stop] of [
    [1, (site: string) => page.type(site, "systemctl restart outlast-agent")],
    [2, (site: string) => page.server(site).reboot()],
  ] as const) {
    const before = await healthyPrimary();
    await stop(before);
    assert.notEqual(await healthyPrimary(), before);
    assert.equal(await switchovers(), count);
  }

  // No site can take over, and each must still shut down before systemd's timeout.
  const results = await page.each(
    "systemctl stop outlast-agent && systemctl show --value -p Result outlast-agent; pgrep -x 'postgres|etcd' || true",
  );
  assert.deepEqual(results, ["success\n", "success\n", "success\n"]);
  await page.each("systemctl start outlast-agent");
  await healthyPrimary();

  await page.type("paris", `${HARDENED_SHELL}; outlast uninstall`);
  assert.equal(await page.try("paris", INSTALLED_FILES), "");
  await page.type("paris", "test -e /etc/needrestart/conf.d/README.needrestart");
}

await testOnServers(
  import.meta.url,
  { release: "13", packages: ["needrestart"] },
  { "install waits for the services, and stopping an agent moves the primary": runServices },
);
