// Tests that `outlast status` notices a firewall in front of a DNS server. The two sites have private network namespaces,
// joined by a veth pair, so that a server's own queries take the loopback interface as they do on a real machine.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { AUTHORITATIVE_ANSWER, encode, type Packet, RECURSION_AVAILABLE } from "dns-packet";
import { balancerStatusSchema, type PeerDnsStatus } from "../../../src/core/api/balancer.ts";
import { planBalancers } from "../../../src/network/balancer/balancer-client.ts";
import { exampleBalancerPlan } from "../../../src/network/balancer/plan-example.ts";
import { assessBalancers, localBalancerProblems } from "../../../src/network/balancer/status/assess.ts";
import { balancerFindings } from "../../../src/network/balancer/status/workload-findings.ts";
import { probeDnsServer } from "../../../src/platform/protocols/dns/probe.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";

const directory = await mkdtemp(join(tmpdir(), "outlast-dns-port-"));
after(() => removeTree(directory));

/** The DNS servers' control port stands in for the application. */
const planText = (secondSite: string): string => `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: eu, address: 192.0.2.10 }
    - { name: frankfurt, region: eu${secondSite} }
  balancer:
    hostname: www.shop.test
    port: 7500
    policy: { primarySecondary: [paris, frankfurt] }
    ${secondSite === "" ? "targets: { frankfurt: [192.0.2.10] }" : ""}
    health: { tcp: {}, interval: 1s, timeout: 1s, fall: 3, rise: 1 }
`;

const OUTLAST = outlastCommand()
  .map((word) => `'${word}'`)
  .join(" ");

/** The script runs at paris. `expect CODE PATTERN` repeats `outlast status` there, or with the prefix `$from`, until both match. */
const PRELUDE = `
  ip link set lo up
  unshare --net sleep 600 & frankfurt=$!
  while [ "$(readlink /proc/$frankfurt/ns/net)" = "$(readlink /proc/$$/ns/net)" ]; do sleep 0.05; done
  at_frankfurt="nsenter --net=/proc/$frankfurt/ns/net"
  ip link add eth0 type veth peer name eth0 netns $frankfurt
  ip address add 192.0.2.10/24 dev eth0; ip link set eth0 up
  $at_frankfurt sh -ec 'ip link set lo up; ip address add 192.0.2.20/24 dev eth0; ip link set eth0 up'
  firewall() { nft "flush ruleset; table inet host { chain input { type filter hook input priority 0; $1; }; }"; }
  expect() {
    deadline=$(($(date +%s) + 60))
    while [ $(date +%s) -lt $deadline ]; do
      code=0; $from ${OUTLAST} status -f plan.yaml --timeout 3000 > status.txt || code=$?
      [ $code = $1 ] && grep -Eq "$2" status.txt && return
    done
    echo "expected exit code $1 and $2, but got $code"; cat status.txt; exit 1
  }
  ${OUTLAST} balancer -f plan.yaml --site paris > paris.log &`;

/** Returns the last status. The processes end with their namespace. */
async function runAtParis(plan: string, script: string): Promise<string> {
  await writeFile(join(directory, "plan.yaml"), plan);
  const { env, unshare } = await privateNamespaces();
  const { code, stdout, stderr } = await runCommand([...unshare, "sh", "-ec", PRELUDE + script], {
    cwd: directory,
    env,
    timeoutMs: 400_000,
  });
  assert.equal(code, 0, stdout + stderr);
  return await readFile(join(directory, "status.txt"), "utf8");
}

test("status on a server reports that server's own firewall, and does not take a stopped peer for one", async () => {
  const last = await runAtParis(
    planText(", address: 192.0.2.20"),
    `
    $at_frankfurt ${OUTLAST} balancer -f plan.yaml --site frankfurt > frankfurt.log & peer=$!
    expect 0 'shop: healthy'
    firewall 'iifname eth0 udp dport 53 drop'
    expect 1 'problem paris: .* from frankfurt to UDP port 53 .*DNS_PORT_BLOCKED'
    firewall 'iifname eth0 tcp dport 53 drop'
    expect 1 'problem paris: .* from frankfurt to TCP port 53 .*DNS_PORT_BLOCKED'
    firewall accept
    expect 0 'shop: healthy'
    kill $peer; wait $peer
    sleep 12 # Paris probes the stopped server within this time, and has nothing to show for it.
    expect 1 'frankfurt: .*BALANCER_SILENT'`,
  );
  assert.doesNotMatch(last, /DNS_PORT_BLOCKED/);
});

test("a single DNS server is queried over TCP too, and status admits that it has not passed the firewall", async () => {
  await runAtParis(
    planText(""),
    `
    expect 5 'unknown paris: port 53 was checked only locally.*DNS_PORT_UNCHECKED'
    from=$at_frankfurt; expect 0 'shop: healthy'; from=
    firewall 'tcp dport 53 reject with tcp reset'
    expect 1 'problem paris: .* from this machine to TCP port 53 .*DNS_PORT_BLOCKED'
    firewall 'tcp dport 53 drop'
    expect 5 'unknown paris: .*DNS_PORT_BLOCKED'`,
  );
});

const workloadPlan = exampleBalancerPlan();

/** The replies of paris, which is the subject, and of frankfurt, which probes it. */
const repliesWith = (result: Omit<PeerDnsStatus, "site"> | null) =>
  planBalancers(workloadPlan)
    .filter(({ name }) => name === "paris" || name === "frankfurt")
    .map((balancer) => ({
      kind: "answered" as const,
      balancer,
      value: balancerStatusSchema.parse({
        place: balancer.name,
        route: null,
        routeFrom: "",
        health: [],
        rows: [],
        settings: {},
        drains: { saved: true, sites: [] },
        planes: [],
        ...(balancer.name === "paris" || result === null ? {} : { peerDns: [{ site: "paris", ...result }] }),
      }),
    }));

const portCodes = (problems: readonly { readonly code: string }[]): string[] =>
  problems.map(({ code }) => code).filter((code) => code.startsWith("DNS_PORT_"));

test("a port that no peer has tested yet is unknown, unless no peer probes", () => {
  const codesOf = (result: Parameters<typeof repliesWith>[0]) =>
    portCodes(
      assessBalancers(
        workloadPlan,
        repliesWith(result).map((reply) => ({ reply, dns: null })),
      ).problems,
    );
  assert.deepEqual(codesOf({ failures: null }), ["DNS_PORT_UNCHECKED"]);
  assert.deepEqual(codesOf({ failures: [] }), []);
  assert.deepEqual(codesOf(null), []);
});

test("a workload warns of a blocked port, in its status and in the balancers' metrics", () => {
  const failures = ["udp", "tcp"].map((transport) => ({ transport, because: "ECONNREFUSED" }));
  const replies = repliesWith({ failures });
  const found = balancerFindings(workloadPlan, replies);
  const warnings = found.filter(({ severity }) => severity === "warning");
  const exported = replies.flatMap(({ value }) => localBalancerProblems(workloadPlan, value));
  assert.deepEqual(portCodes(found), portCodes(warnings));
  assert.match(warnings.map(({ next }) => next).join(), /outbound rules of frankfurt.*NAT rule/);
  assert.deepEqual(portCodes(warnings), ["DNS_PORT_BLOCKED", "DNS_PORT_BLOCKED"]);
  assert.deepEqual(portCodes(exported.filter(({ severity }) => severity === "warning")), portCodes(warnings));
});

test("another server that has taken the port over fails the probe, even if it is authoritative for the zone", async () => {
  await using server = createSocket("udp4");
  server.bind(0, "127.0.0.1");
  await once(server, "listening");
  const probeWith = (flags: number, records: Packet = {}) => {
    server.removeAllListeners("message").on("message", (query, { port, address }) => {
      server.send(encode({ type: "response", id: query.readUInt16BE(0), flags, ...records }), port, address);
    });
    const target = {
      address: "127.0.0.1",
      port: server.address().port,
      zone: "shop.test",
      serverName: "own.shop.test",
    };
    return probeDnsServer(target, "udp", 10_000, AbortSignal.timeout(10_000));
  };
  assert.equal((await probeWith(AUTHORITATIVE_ANSWER)).kind, "reached");
  assert.equal((await probeWith(AUTHORITATIVE_ANSWER | RECURSION_AVAILABLE)).kind, "failed");
  const soa = (name: string, mname: string) => [
    { type: "SOA" as const, name, data: { mname, rname: `hostmaster.${name}` } },
  ];
  const kindWith = async (records: Packet) => (await probeWith(AUTHORITATIVE_ANSWER, records)).kind;
  assert.equal(await kindWith({ answers: soa("shop.test", "OWN.shop.test") }), "reached");
  assert.equal(await kindWith({ answers: soa("shop.test", "ns1.shop.test") }), "failed");
  assert.equal(await kindWith({ authorities: soa("test", "ns1.test") }), "failed");
});
