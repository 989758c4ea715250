// Tests a volume plan on servers set up by `outlast install`. The mount is visible to a restarted agent, the second
// server takes over the volume when the first fails, and `uninstall` leaves no mount or loop device.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";
import { createTokenCommand, startManualPageSession } from "../run-manual-page.ts";

const skip = (await volumeMountObstacle())?.message ?? false;

const ADDRESSES: Readonly<Record<string, string>> = {
  paris: "192.0.2.10",
  frankfurt: "198.51.100.10",
  london: "203.0.113.10",
};

interface Document {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly workload: object; readonly sites: readonly { readonly name: string }[] };
}

function planText(): string {
  const plan = parse(readFileSync("examples/volume.yaml", "utf8")) as Document;
  const sites = plan.spec.sites.map((site) => ({ ...site, address: ADDRESSES[site.name] }));
  return stringify({
    ...plan,
    metadata: { name: "shop" },
    spec: { ...plan.spec, sites, workload: { ...plan.spec.workload, databases: "ledger" } },
  });
}

/**
 * The servers share one kernel, which identifies loop devices by their backing file's path, so each needs a distinct
 * directory.
 */
const dataOf = (name: string): string => `/srv/${name}`;
const mountsOf = (name: string): string =>
  `findmnt --noheadings --raw --output TARGET | grep ^${dataOf(name)}/ || true`;
const loopsOf = (name: string): string =>
  `losetup --list --noheadings --raw --output BACK-FILE | grep ^${dataOf(name)}/ || true`;
const register = (name: string, more = ""): string =>
  `curl --fail --silent --retry 20 --retry-all-errors --retry-delay 1 http://${ADDRESSES[name]}:8080/v1/registers/paid${more}`;

async function servers({ network }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, ADDRESSES);
  const each = (command: (name: string) => string, names = Object.keys(ADDRESSES)) =>
    Promise.all(names.map((name) => page.type(name, command(name))));
  const status = (name: string) => page.type(name, "outlast status -f shop.yaml");
  const ask = (name: string, what: string) =>
    page.type(name, `outlast ${what} -f shop.yaml --token-file ${dataOf(name)}/token --reason "a new agent"`);
  const write = (name: string) => register(name, ` --request PUT --json '{"value":"yes"}'`);

  await each(() => `cat >shop.yaml <<'END'\n${planText()}END`);
  await each(() => "apt-get install --yes ./outlast_*.deb");
  assert.match(
    await page.try("paris", "outlast install --site paris -f shop.yaml --user daemon"),
    /USAGE .*mounting a volume requires root/,
  );
  await each(
    () =>
      "nft 'table inet closed { chain incoming { type filter hook input priority 0; iifname eth0 tcp dport 5433 drop; }; }'",
  );
  await page.type("paris", createTokenCommand("shop.yaml"));
  const [output = ""] = await each(
    (name) => `outlast install --site ${name} -f shop.yaml --data ${dataOf(name)} --join join-token`,
  );
  assert.match(output, /7410\/tcp +198\.51\.100\.10 \(frankfurt\)/);
  await status("paris");
  await page.type("paris", write("paris"));

  // A restarted agent must find the mounted volume and the running engine. Pause automatic failover, or the other site
  // would take over.
  const engine = await page.type("paris", "pgrep -o -x postgres");
  assert.match(await page.type("paris", mountsOf("paris")), /member\/disk$/m);
  await ask("paris", "pause");
  const agent = "systemctl show --value --property MainPID outlast-agent";
  const before = (await page.type("paris", agent)).trim();
  await page.type("paris", "systemctl reload outlast-agent");
  await page.type("paris", `while ${agent} | grep -qx -e 0 -e ${before}; do sleep 0.1; done`);
  await page.type("paris", write("paris"));
  await ask("paris", "resume");
  await status("paris");
  assert.equal(await page.type("paris", "pgrep -o -x postgres"), engine, "the database went on");

  await page.type("paris", "ip link set eth0 down");
  assert.match(await page.type("frankfurt", register("frankfurt")), /"yes"/);
  await page.type("paris", "ip link set eth0 up && ip route replace default dev eth0");
  await status("frankfurt");

  // The killed agent leaves its volume mounted, without the process that backs it.
  await page.type("frankfurt", "systemctl kill --signal=KILL outlast-agent && systemctl stop outlast-agent");
  assert.match(await page.type("frankfurt", mountsOf("frankfurt")), /member\/disk$/m);
  const named = await page.type("frankfurt", "outlast uninstall");
  assert.match(named, /unmount the volume in \/srv\/frankfurt/);
  assert.equal(await page.type("frankfurt", mountsOf("frankfurt")), "");
  await each(() => "outlast uninstall --with-data shop", ["paris", "frankfurt"]);
  for (const name of ["paris", "frankfurt"]) {
    assert.equal(await page.type(name, mountsOf(name)), "");
    assert.equal(await page.type(name, loopsOf(name)), "");
    assert.equal(await page.type(name, `ls -A ${dataOf(name)} 2>/dev/null || true`), "");
  }
}

if (skip !== false) test("a volume's sites on servers", { skip }, () => undefined);
else
  await testOnServers(
    import.meta.url,
    { packages: ["libnbd-bin", "fuse3", "e2fsprogs"] },
    { "a volume's sites on servers: installed, one agent replaced, one site lost, uninstalled": servers },
  );
