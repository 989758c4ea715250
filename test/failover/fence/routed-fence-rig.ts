// Runs inside private namespaces: a fenced server whose client is behind a router with a small MTU. The argument is the
// address family. Prints one JSON line.
//
//    server (this namespace) ── 1500 ── router ── 1280 ── client
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { fencedEngineAddress } from "../../../src/core/plan/site-address.ts";
import { BASE_LEASE_TIMINGS } from "../../../src/core/failover/lease-timings.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { buildFenceSpec } from "../../../src/failover/fence/build-spec.ts";
import { startKernelFence } from "../../../src/failover/fence/kernel/fence.ts";
import { fenceRemovalRules, fenceTable } from "../../../src/failover/fence/kernel/rules.ts";
import { TOOLS_ON_PATH as tools } from "../../../src/platform/linux/network-tools.ts";
import { applyNftScript } from "../../../src/platform/linux/nftables.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { runCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";

const isIpv6 = process.argv[2] === "6";
const address = (link: number, host: number) => (isIpv6 ? `fd77:${link}::${host}` : `10.77.${link}.${host}`);
const onLink = (link: number, host: number) => `${address(link, host)}/${isIpv6 ? "64 nodad" : "24"}`;
const [SITE, PORT, RESULT_BYTES, LEASE_MS] = [address(1, 1), 5432, 100_000, 60_000];
const ENGINE = fencedEngineAddress(SITE);

const ip = (namespace: readonly string[], ...commands: readonly string[]) =>
  runCommandOk(["ip", ...namespace, "-batch", "-"], { input: commands.join("\n") });
const shellIn = (namespace: string, script: string) => [
  "ip",
  "netns",
  "exec",
  namespace,
  "bash",
  "-c",
  script,
];
await runCommandOk(["mount", "-t", "tmpfs", "tmpfs", "/run"]);
await ip([], "netns add router", "netns add client");
await runCommandOk(
  shellIn(
    "router",
    "cd /proc/sys/net; echo 0 >ipv6/conf/default/accept_dad; echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding",
  ),
);
await ip(
  [],
  "link set lo up",
  "link add e0 type veth peer name e0 netns router",
  `address add ${onLink(1, 1)} dev e0`,
  "link set e0 up",
  `route add ${address(2, 1)} via ${address(1, 2)}`,
);
await ip(
  ["-n", "router"],
  "link add e1 mtu 1280 type veth peer name e0 mtu 1500 netns client",
  `address add ${onLink(1, 2)} dev e0`,
  `address add ${onLink(2, 2)} dev e1`,
  "link set e0 up",
  "link set e1 up",
);
await ip(
  ["-n", "client"],
  `address add ${onLink(2, 1)} dev e0`,
  "link set e0 up",
  `route add ${SITE} via ${address(2, 2)}`,
);

const spec = buildFenceSpec({
  workload: "shop",
  address: SITE,
  engineAddress: ENGINE,
  peers: [],
  ports: { readWrite: PORT, readOnly: PORT + 1, replication: PORT + 2 },
  timings: { ...BASE_LEASE_TIMINGS, ticketMs: LEASE_MS, fenceMs: LEASE_MS, holdMs: LEASE_MS },
  engineUser: null,
});
const fence = await startKernelFence({ spec, tools, clock: systemClock });
orThrow(await fence.beginEpoch(1));
orThrow(await fence.ticket(1));
orThrow(await fence.confirm(1, 1));

let received = "";
const server = createServer((socket) => {
  socket.on("error", () => socket.destroy());
  socket.setEncoding("utf8").on("data", (text: string) => {
    if (text === "select") socket.end(Buffer.alloc(RESULT_BYTES));
    else received += text;
  });
});
await once(server.listen(PORT, ENGINE), "listening");
const OPEN = `exec 3<>/dev/tcp/${SITE}/${PORT}`;
await until(
  "the client connects",
  20_000,
  async () => (await runCommand(shellIn("client", OPEN))).code === 0 || null,
);

const query = `${OPEN}; printf select >&3; timeout 5 cat <&3 | wc -c`;
const resultBytes = Number((await runCommandOk(shellIn("client", query))).stdout);

const connectsFrom = (localAddress: string, host: string): Promise<boolean> => {
  const socket: Socket = connect({ host, port: PORT, localAddress });
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.resetAndDestroy());
};
const local = {
  client: await connectsFrom(SITE, SITE),
  agent: await connectsFrom(ENGINE, ENGINE),
  clientFromEngineAddress: await connectsFrom(ENGINE, SITE),
};

const resetPassed = async () => {
  const argv = [tools.nft, "reset", "counter", "inet", fenceTable(spec), "to_engine_passed"];
  return Number(/packets (\d+)/.exec((await runCommandOk(argv)).stdout)?.[1]);
};
await ip(
  ["-n", "router"],
  `address add ${ENGINE} dev e0 ${isIpv6 ? "nodad" : ""}`,
  `route add ${SITE} dev e0 src ${ENGINE}`,
);
await resetPassed();
await runCommand(shellIn("router", `timeout 0.3 bash -c '${OPEN}'`));
const passedFromEngineAddress = await resetPassed();

// Another NAT table, such as Docker's, keeps existing connections translated when the fence's rules are gone.
await applyNftScript(
  tools,
  `table inet other { chain translate { type nat hook prerouting priority dstnat; tcp dport 9 redirect to :10; }; }\n`,
);
const session = await startProcess(shellIn("client", `${OPEN}; cat >&3`), {
  stdio: ["pipe", "ignore", "ignore"],
});
for (const text of ["a", "b"]) {
  session.process.stdin?.write(text);
  await until("the server receives data", 20_000, async () => received.endsWith(text) || null);
}
await applyNftScript(tools, fenceRemovalRules(spec));
session.process.stdin?.write("c");
await systemClock.sleep(500);

const result = { resultBytes, local, passedFromEngineAddress, received };
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
