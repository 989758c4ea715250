// Installs examples/east-west.yaml on three servers and a workstation whose firewalls pass only the tunnel's UDP port.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";
import { startManualPageSession } from "../run-manual-page.ts";

const SITES = ["paris", "frankfurt", "london"];
const ADDRESSES = {
  paris: "192.0.2.10",
  frankfurt: "198.51.100.10",
  london: "203.0.113.10",
  admin: "192.0.2.99",
};
const SECRET = "/etc/outlast/east-west.secret";
const FIREWALL =
  "table inet closed { chain incoming { type filter hook input priority 0; udp dport 7420 accept; ct state established accept; iifname eth0 drop; }; }";

async function servers({ network }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, ADDRESSES);
  const each = (command: (name: string) => string, names = Object.keys(ADDRESSES)) =>
    Promise.all(names.map((name) => page.type(name, command(name))));
  const status = (name: string) => page.type(name, "outlast status -f plan.yaml");

  const plan = readFileSync("examples/east-west.yaml", "utf8").replace(
    "  workload:\n",
    "  certificates: none\n  workload:\n    databases: ledger\n",
  );
  await each(() => `cat >plan.yaml <<'END'\n${plan}END`);
  await each(() => `apt-get install --yes ./outlast_*.deb && nft '${FIREWALL}'`);
  assert.match(await page.try("paris", "outlast install --site paris -f plan.yaml"), /TUNNEL_SECRET_INVALID/);
  await page.type("admin", "outlast eastwest init -f plan.yaml");
  const secret = await page.type("admin", `cat ${SECRET}`);
  await each(() => `mkdir -p /etc/outlast && cat >${SECRET} <<'END'\n${secret}END`, SITES);
  assert.match(
    await page.try("paris", "outlast install --site paris -f plan.yaml"),
    /readable by nobody else/,
  );
  await each(() => `chmod 600 ${SECRET}`);
  assert.match(
    await page.try("paris", "outlast install --site london -f plan.yaml"),
    /has the endpoint of paris/,
  );

  const [output = ""] = await each((name) => `outlast install --site ${name} -f plan.yaml`, SITES);
  assert.match(output, /7420\/udp +the other members/);
  assert.match(await page.try("admin", "outlast eastwest status -f plan.yaml"), /EAST_WEST_NOT_RUNNING/);
  await page.type("admin", "outlast install --host admin -f plan.yaml");
  assert.match(await status("admin"), /paris: primary/);
  assert.match(await page.type("admin", "outlast eastwest rotate -f plan.yaml"), /host\/admin: rotated/);

  // A restart of the service leaves the device and its key alone.
  const key = "wg show all public-key";
  const before = await page.type("paris", key);
  await page.type("paris", "systemctl restart outlast-eastwest");
  assert.equal(await page.type("paris", key), before);
  await status("admin");

  // The site leaves the consensus store through the tunnel, before the tunnel is removed.
  assert.match(
    await page.type("london", "outlast uninstall --with-data ledger-east-west"),
    /removed london from/,
  );
  await page.type("admin", "outlast uninstall");
  for (const name of ["london", "admin"]) {
    const left = await page.type(
      name,
      "ip -brief link; nft list tables; ls -A /var/lib/outlast /run/wireguard 2>/dev/null; ps -e -o comm",
    );
    assert.doesNotMatch(left, /outlast[\w-]|wireguard-go|east-west/);
  }
}

async function withJoinToken({ network }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, ADDRESSES);
  const plan = readFileSync("examples/east-west.yaml", "utf8").replace(
    "  workload:\n",
    "  workload:\n    databases: ledger\n",
  );
  for (const name of SITES) await page.type(name, `cat >plan.yaml <<'END'\n${plan}END`);
  await Promise.all(
    SITES.map((name) => page.type(name, `apt-get install --yes ./outlast_*.deb && nft '${FIREWALL}'`)),
  );
  assert.match(
    await page.type("paris", "outlast install --site paris -f plan.yaml"),
    /derived from the join token/,
  );
  for (const name of SITES.slice(1))
    await page.type(name, `outlast install --site ${name} -f plan.yaml --join join-token`);
  assert.match(await page.type("london", "outlast status -f plan.yaml"), /paris: primary/);
}

await testOnServers(
  import.meta.url,
  { packages: ["wireguard-tools", "wireguard-go"] },
  {
    "sites and a workstation with a tunnel: installed, rotated, restarted, uninstalled": servers,
    "sites that have only the join token share a tunnel": withJoinToken,
  },
);
