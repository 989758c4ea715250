// The store's ports admit the plan's sites and nobody else, in network namespaces with the real nftables.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { removeSiteFence } from "../../../src/failover/fence/remove-site-fence.ts";
import { startStoreFilter } from "../../../src/failover/fence/store-filter.ts";
import { acceptsConnections } from "../../../src/platform/protocols/tcp/accepts-connections.ts";
import { startSocketServer } from "../../../src/platform/protocols/tcp/listen.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { rerunInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";
import { until } from "../../support/until.ts";

const [FIRST_ADDRESS, SITE, PEER, STRANGER] = ["10.9.0.1", "10.9.0.2", "10.9.0.3", "10.9.0.4"];
const STORE_PORTS = [PORTS.storeClient, PORTS.storePeer];
const shell = async (script: string) => (await runCommandOk(["sh", "-ec", script])).stdout;
const remotely = (script: string) => ["ip", "netns", "exec", "remote", process.execPath, "-e", script];
const connects = async (source: string, port: number) =>
  (
    await runCommand(
      remotely(`net.connect({ host: "${SITE}", port: ${port}, localAddress: "${source}" }, process.exit)`),
    )
  ).code === 0;

if (await rerunInPrivateNamespaces(import.meta.url, async () => undefined)) {
  await shell(`mount -t tmpfs tmpfs /run; ip link set lo up; ip netns add remote
    ip link add here type veth peer name there netns remote; ip link set here up; ip -n remote link set there up
    for address in ${FIRST_ADDRESS} ${SITE}; do ip address add $address/24 dev here; done
    for address in ${PEER} ${STRANGER}; do ip -n remote address add $address/24 dev there; done`);
  await using servers = new AsyncDisposableStack();
  for (const port of STORE_PORTS)
    servers.use(await startSocketServer({ host: SITE, port }, (socket) => void socket.destroy()));
  const options = { workload: "shop", address: SITE, peers: [PEER], cacheDirectory: "/run/cache", clock };
  const filter = await startStoreFilter(options);

  await test("only the sites and this machine can connect", async () => {
    assert.deepEqual(filter.problems(), []);
    for (const port of STORE_PORTS) {
      assert.deepEqual([await connects(PEER, port), await connects(STRANGER, port)], [true, false]);
      assert.equal(await acceptsConnections(SITE, port, 5_000), true);
    }
  });

  await test("a server with several addresses connects from the one in the plan", async () => {
    const script = `net.createServer((socket) => { console.log(socket.remoteAddress); process.exit(); }).listen(${PORTS.storePeer}, "${PEER}")`;
    const source = runCommandOk(remotely(script), { timeoutMs: 30_000 });
    await until("the peer accepts", 30_000, () => acceptsConnections(PEER, PORTS.storePeer, 1_000));
    assert.equal((await source).stdout.trim(), SITE);
  });

  await test("the rules return after a firewall has flushed them", async () => {
    await shell("nft flush ruleset");
    await until(
      "the stranger is refused",
      30_000,
      async () => !(await connects(STRANGER, PORTS.storeClient)),
    );
  });

  await test("the rules outlive the agent, and are removed with the site", async () => {
    await filter[Symbol.asyncDispose]();
    assert.equal(await connects(STRANGER, PORTS.storeClient), false);
    await removeSiteFence("shop", "/run/data", "/run/cache", AbortSignal.timeout(30_000));
    assert.equal(await shell("nft list tables"), "");
  });

  await test("rules that cannot be installed are a problem, and no error", async () => {
    await using failing = await startStoreFilter({ ...options, peers: ["fd00::1"] });
    assert.deepEqual(
      failing.problems().map(({ code }) => code),
      ["STORE_NOT_FILTERED"],
    );
  });
}
