// Runs Debian's Redis on an asynchronous volume under systemd, with the plan of the volume guide, and changes its plan.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { btrfsDiskObstacle } from "../../../../src/storage/volumes/asynchronous/disk.ts";
import { blocksIn } from "../../../docs/markdown.ts";
import { until } from "../../../support/until.ts";
import { createTokenCommand, startManualPageSession, writeCommand } from "../run-manual-page.ts";
import { type ServerLab, testOnServers } from "../test-on-servers.ts";

const skip = (await btrfsDiskObstacle())?.message ?? false;
const ADDRESSES: Readonly<Record<string, string>> = {
  paris: "192.0.2.10",
  frankfurt: "198.51.100.10",
  london: "203.0.113.10",
};

const guideBlock = (text: string): string =>
  blocksIn(readFileSync("docs/how-to/volumes.md", "utf8")).find(({ body }) => body.includes(text))?.body ??
  assert.fail(`the guide has no block with ${text}`);

function planText(interval: string, ...moreArguments: string[]): string {
  const plan = parse(readFileSync("examples/any-program.yaml", "utf8"));
  const { workload } = parse(guideBlock("engine: program"));
  workload.program.command.push(...moreArguments);
  Object.assign(plan.spec, {
    sites: plan.spec.sites.map((site: { name: string }) => ({ ...site, address: ADDRESSES[site.name] })),
    workload,
    backup: { external: true },
    strategy: { kind: "volume-replication", mode: "asynchronous", size: "512MiB", interval },
    objectives: [{ survive: "site", rto: "30s", rpo: "20s" }],
  });
  return stringify(plan);
}

async function servers({ network }: ServerLab): Promise<void> {
  await using page = await startManualPageSession(network, ADDRESSES);
  const redis = async (name: string, command: string) =>
    (await page.type(name, `redis-cli -e -h ${ADDRESSES[name]} ${command}`)).trim();
  const status = () => page.type("london", "outlast status -f plan.yaml");
  const pending = async () =>
    [...(await status()).matchAll(/at this site: (.*) \(VOLUME_RESTART_PENDING\)/g)].map(
      ([, settings]) => settings,
    );
  const untilPending = (...expected: string[]) =>
    until(
      `pending: ${expected.join("; ")}`,
      60_000,
      async () => String(await pending()) === String(expected),
    );
  // Loop devices are identified by their file's path, so each server needs a distinct directory.
  async function install(plan: string): Promise<void> {
    await page.each(writeCommand("plan.yaml", plan));
    await page.type("paris", createTokenCommand("plan.yaml"));
    await Promise.all(
      Object.keys(ADDRESSES).map((name) =>
        page.type(name, `outlast install --site ${name} -f plan.yaml --data /srv/${name} --join join-token`),
      ),
    );
  }
  const ask = (what: string) =>
    page.type("paris", `outlast ${what} -f plan.yaml --token-file /srv/paris/token --reason "a new plan"`);

  await page.each("apt-get install --yes ./outlast_*.deb && systemctl disable --now redis-server");
  await install(planText("2s"));
  await status();
  assert.equal((await page.type("paris", "ps -o user= -C redis-server")).trim(), "redis");
  await redis("paris", "set paid yes");

  await install(planText("1s", "--maxmemory", "99000000"));
  await ask("pause");
  const agent = "systemctl show --value --property MainPID outlast-agent";
  for (const name of ["frankfurt", "paris"]) {
    await page.type(
      name,
      `old=$(${agent}); systemctl reload outlast-agent; while ${agent} | grep -qx -e 0 -e $old; do sleep 0.1; done`,
    );
    await page.type(name, "until systemctl is-active --quiet outlast-agent; do sleep 0.1; done");
    await page.type(name, "systemctl restart outlast-balancer");
  }
  await ask("resume");
  await untilPending("the application's command, the snapshot interval", "the snapshot interval");

  // The other site still has its old volume host, but starts the new command.
  await page.type("paris", "systemctl restart outlast-agent");
  await untilPending("the snapshot interval");
  assert.equal(await redis("frankfurt", "config get maxmemory"), "maxmemory\n99000000");
  await page.type("frankfurt", "systemctl restart outlast-agent");
  await untilPending();
  assert.equal(await redis("paris", "get paid"), "yes");
  await page.each("outlast uninstall --with-data sessions");
}

if (skip !== false) test("an application on servers", { skip }, () => undefined);
else
  await testOnServers(
    import.meta.url,
    { packages: ["redis-server", "btrfs-progs", "e2fsprogs"] },
    { "an unprivileged application runs on a volume, and a changed plan is applied or reported": servers },
  );
