// Tests the commands that take a plan that consists of a balancer alone. The running balancer has a private network
// namespace, so that port 53 is free and nothing outside it is probed.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";

/** The DNS server's own control port stands in for the application. */
const PLAN = `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: eu, address: 127.77.1.1 }
    - { name: virginia, region: us }
  certificates: required
  balancer:
    hostname: www.shop.test
    port: 7500
    policy: { primarySecondary: [virginia, paris] }
    targets: { virginia: [127.77.2.1] }
    health: { tcp: {}, interval: 200ms, timeout: 200ms, fall: 1, rise: 1 }
`;

const directory = await mkdtemp(join(tmpdir(), "outlast-balancer-only-"));
await writeFile(join(directory, "plan.yaml"), PLAN);
after(() => removeTree(directory));

const command = (...args: string[]): readonly string[] => outlastCommand(...args, "-f", "plan.yaml");
const outlast = (...args: string[]) => runCommand(command(...args), { cwd: directory, timeoutMs: 60_000 });

test("check explains the plan, and fails a strict check for its single DNS server", async () => {
  const { code, stdout } = await outlast("check", "--strict");
  assert.equal(code, 1);
  assert.match(stdout, /ns-paris\.shop\.test at 127\.77\.1\.1/);
  assert.match(stdout, /\[single-dns-server\]/);
});

test("a command that needs agents is refused", async () => {
  const { code, stderr } = await outlast("pause");
  assert.equal(code, 2);
  assert.match(stderr, /^outlast: PLAN_HAS_NO_WORKLOAD .+\nat: .+\ndo: .+\n$/);
});

test("with certificates, status reports the failed site and the answer of a running DNS server", async () => {
  const issued = await outlast("certificates", "issue", "--certificates", "pki", "--people");
  assert.equal(issued.code, 0, issued.stderr);
  const line = (...args: string[]): string =>
    command(...args)
      .map((word) => `'${word}'`)
      .join(" ");
  const script = `
    ip link set lo up
    ${line("balancer", "--site", "paris", "--certificates", "pki/sites/paris")} > events.jsonl & pid=$!
    for attempt in $(seq 300); do grep -q '"event":"route-applied"' events.jsonl && break; sleep 0.1; done
    ${line("status", "-o", "json", "--timeout", "10000", "--certificates", "pki/people")}; code=$?
    kill -TERM $pid; wait $pid; exit $code`;
  const { env, unshare } = await privateNamespaces();
  const { code, stdout, stderr } = await runCommand([...unshare, "sh", "-c", script], {
    cwd: directory,
    env,
    timeoutMs: 90_000,
  });
  assert.equal(code, 1, stderr);
  const { kind, status } = JSON.parse(stdout);
  assert.equal(kind, "BalancerStatus");
  assert.deepEqual(status.balancers, [
    { place: "paris", responds: true, dns: { kind: "answered", targets: ["127.77.1.1"] } },
  ]);
  assert.deepEqual(
    status.problems.map(({ place: location }: { place: string }) => location),
    ["virginia"],
  );
});
