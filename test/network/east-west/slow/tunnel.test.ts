// Runs real tunnels between network namespaces, through a router that plays firewall and NAT gateway.
import assert from "node:assert/strict";
import { cp, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { tunnelInterfaceName } from "../../../../src/network/east-west/member.ts";
import { newTunnelSecret } from "../../../../src/network/east-west/secret.ts";
import { measureTunnelPath, rotateTunnelKey } from "../../../../src/network/east-west/tunnel-client.ts";
import { until } from "../../../support/until.ts";
import {
  type Host,
  inTunnelNamespaces,
  launchMember,
  memberOn,
  NETWORK,
  PORT,
  prepareRouter,
  type RunningMember,
  SECRET_FILE,
  setRouterRules,
  shell,
  startHost,
  WAIT_MS,
} from "../tunnel-rig.ts";

const [A, B, C] = ["198.19.0.1", "198.19.0.2", "198.19.0.3"];
const signal = new AbortController().signal;

/** Asks the kernel instead of Outlast: a TCP connection to a closed port is refused only if packets pass both ways. */
const reaches = async (host: Host, address: string): Promise<boolean> =>
  /refused/.test(await host.shell(`LC_ALL=C timeout 3 bash -c 'echo > /dev/tcp/${address}/9' 2>&1 || true`));

const becomes = (member: RunningMember, state: string) =>
  until(`the member is ${state}`, WAIT_MS, async () => (await member.status()).state === state);

if (await inTunnelNamespaces(import.meta.url)) {
  await prepareRouter();

  test("a member behind NAT joins, and its link outlives the process, wireguard-go and the rules", async () => {
    await using a = await startHost();
    await using b = await startHost();
    await setRouterRules({
      forward: `ct state established accept\nip daddr ${a.ipv4} udp dport ${PORT} accept\ndrop`,
      postrouting: `ip saddr ${b.ipv4} masquerade random`,
    });
    const members = [memberOn(a, "a", A), { name: "b", address: B, endpoint: null }];
    const first = await launchMember(a, "a", members, { mtu: 1_280 });
    await first.status();
    assert.match(await a.shell(`ip link show ${tunnelInterfaceName(NETWORK, "a")}`), / mtu 1280 /);
    const behind = await launchMember(b, "b", members);
    assert.doesNotMatch((await first.link("b", "up")).endpoint ?? b.ipv4, new RegExp(b.ipv4));
    const { publicKey } = await first.status();

    await first.kill();
    assert.ok(await reaches(b, A), "the data path works without the process");
    const second = await launchMember(a, "a", members);
    await second.link("b", "up");
    assert.equal((await second.status()).publicKey, publicKey);

    await a.shell("nft flush ruleset; rm /run/wireguard/*.sock"); // wireguard-go exits when its socket is deleted
    await until("a new key", WAIT_MS, async () => (await behind.link("a", "up")).publicKey !== publicKey);
    await until("traffic passes", WAIT_MS, () => reaches(b, A));
  });

  test("a frozen wireguard-go is replaced, also by a process that did not start it", async () => {
    await setRouterRules({});
    await using a = await startHost();
    await using b = await startHost();
    const members = [memberOn(a, "a", A), memberOn(b, "b", B)];
    const first = await launchMember(a, "a", members);
    const peer = await launchMember(b, "b", members);
    await peer.link("a", "up");
    const { implementation } = await first.status();
    if (implementation === "kernel") return;
    await first.kill();
    const freeze = (host: Host) =>
      host.shell(
        `for p in /proc/[0-9]*; do if grep -qsxz -e --foreground $p/cmdline; then kill -STOP \${p#/proc/}; fi; done`,
      );
    await freeze(a);
    await freeze(b);
    assert.equal(await reaches(b, A), false);
    const second = await launchMember(a, "a", members);
    await second.link("b", "up");
    for (const member of [second, peer]) assert.match(member.output(), /wireguard-go did not answer/);
  });

  test("a neighbour cannot reach a member's address around the tunnel", async () => {
    await setRouterRules({});
    await using a = await startHost();
    await using b = await startHost();
    await using neighbour = await startHost();
    const members = [{ ...memberOn(a, "a", A), tunnelOnly: true }, memberOn(b, "b", B)];
    await launchMember(a, "a", members);
    await (await launchMember(b, "b", members)).link("a", "up");
    await shell(`ip route add ${A} via ${a.ipv4}; ip route add ${B} via ${b.ipv4}`);
    try {
      assert.deepEqual([await reaches(neighbour, A), await reaches(neighbour, B)], [false, true]);
      assert.ok(await reaches(b, A));
    } finally {
      await shell(`ip route del ${A}; ip route del ${B}`);
    }
  });

  test("a key rotates while a site is away, and a new or cloned volume replaces the old instance", async () => {
    await setRouterRules({});
    await using a = await startHost();
    await using b = await startHost();
    await using old = await startHost();
    await using fresh = await startHost();
    await using clone = await startHost();
    const members = [memberOn(a, "a", A), memberOn(b, "b", B), { name: "c", address: C, endpoint: null }];
    const [atA, atB] = [await launchMember(a, "a", members), await launchMember(b, "b", members)];
    const atOld = await launchMember(old, "c", members);
    await Promise.all([atA.link("b", "up"), atA.link("c", "up"), atB.link("c", "up")]);

    await setRouterRules({ forward: `ip saddr ${b.ipv4} drop\nip daddr ${b.ipv4} drop` });
    await atA.link("b", "TUNNEL_NO_RESPONSE");
    const { publicKey } = orThrow(await rotateTunnelKey(atA.at, SECRET_FILE, signal));
    assert.ok(await reaches(old, A));
    await setRouterRules({});
    assert.equal((await atB.link("a", "up")).publicKey, publicKey);

    const atFresh = await launchMember(fresh, "c", members);
    await Promise.all([becomes(atOld, "retired"), atFresh.link("a", "up"), atFresh.link("b", "up")]);
    assert.equal(await reaches(old, A), false);

    await cp(`${fresh.volume}/identity.json`, `${clone.volume}/identity.json`);
    const atClone = await launchMember(clone, "c", members);
    await Promise.all([becomes(atFresh, "superseded"), atClone.link("a", "up")]);
    await atFresh.kill();
    assert.equal((await (await launchMember(fresh, "c", members)).status()).state, "superseded");
    assert.deepEqual([await reaches(fresh, A), await reaches(clone, A)], [false, true]);
  });

  test("a successor on the same volume disconnects an instance that keeps running", async () => {
    await setRouterRules({});
    await using a = await startHost();
    await using old = await startHost();
    await using successor = await startHost();
    const members = [memberOn(a, "a", A), { name: "c", address: C, endpoint: null }];
    await launchMember(a, "a", members);
    const atOld = await launchMember(old, "c", members);
    await atOld.link("a", "up");

    const atSuccessor = await launchMember(successor, "c", members, { directory: old.volume });
    await until("the successor is connected", WAIT_MS, () => reaches(successor, A));
    assert.equal(await reaches(old, A), false);
    await atOld.kill("TERM");
    await atSuccessor.link("a", "up");
  });

  test("each broken link names its cause, and recovers without a restart", async () => {
    await using a = await startHost();
    await using b = await startHost();
    await setRouterRules({ forward: "meta l4proto udp drop" });
    const members = [
      { name: "a", address: "fd19::1", endpoint: null },
      { name: "b", address: "fd19::2", endpoint: { host: "balancer.test", port: PORT } },
    ];
    const secretFile = `${b.volume}/secret`;
    await writeFile(secretFile, newTunnelSecret());
    const [atA, atB] = [
      await launchMember(a, "a", members),
      await launchMember(b, "b", members, { secretFile }),
    ];
    await atA.link("b", "TUNNEL_ENDPOINT_UNRESOLVED");
    await writeFile(a.hostsFile, `${b.ipv6} balancer.test\n`);
    await atA.link("b", "TUNNEL_NO_RESPONSE");

    await setRouterRules({ forward: "meta length > 1376 drop" });
    await Promise.all([atA.link("b", "TUNNEL_SECRET_MISMATCH"), atB.link("a", "TUNNEL_SECRET_MISMATCH")]);
    const refused = await rotateTunnelKey(atA.at, secretFile, signal);
    assert.equal(refused.kind === "failed" && refused.failure.code, "TUNNEL_SECRET_MISMATCH");

    await cp(SECRET_FILE, secretFile);
    await atA.link("b", "TUNNEL_MTU_EXCEEDED");
    assert.equal(orThrow(await measureTunnelPath(atA.at, "b", signal)).largestPacketBytes, 1376 - 80);
    await setRouterRules({});
    await atA.link("b", "up");

    atA.process.process.stdin?.write(
      `${JSON.stringify([members[0], { ...members[1], prefixes: ["10.5.0.0/16"] }])}\n`,
    );
    const device = tunnelInterfaceName(NETWORK, "a");
    await until("the prefix is routed", WAIT_MS, async () => {
      const shown = await a.shell(`ip route show dev ${device}; wg show ${device} allowed-ips`);
      return shown.match(/10\.5\.0\.0\/16/g)?.length === 2;
    });
  });
}
