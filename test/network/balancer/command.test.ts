// Tests the commands `outlast balancer` and `outlast route`, in a private network namespace so that port 53 is free.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";

const PLAN = `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: ledger }
spec:
  sites:
    - { name: paris, region: eu-west, address: 127.77.1.1 }
    - { name: frankfurt, region: eu-central, address: 127.77.2.1 }
    - { name: london, region: eu-north, address: 127.77.3.1 }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 14ms }
  clientRoundTrip: 2ms
  workload: { engine: etcd, replicas: 3 }
  strategy: { kind: distributed, consistency: strong }
  objectives:
    - { survive: site, rto: 5s, rpo: 0s }
  balancer:
    hostname: ledger.example.test
    policy: latency
    dns: { ttl: 1s }
    health: { http: { path: /health/ready }, interval: 250ms, timeout: 200ms, fall: 2, rise: 3 }
`;

let directory = "";
before(async () => {
  directory = await mkdtemp(join(tmpdir(), "outlast-balancer-"));
  await writeFile(join(directory, "plan.yaml"), PLAN);
});
after(() => removeTree(directory));

const outlast = (...args: string[]) =>
  runCommand(outlastCommand(...args), { cwd: directory, timeoutMs: 20_000 });

test("a missing, ambiguous or unknown site or region is a usage error with exit code 2", async () => {
  for (const targetArgs of [[], ["--site", "paris", "--region", "eu-west"], ["--site", "pari"]]) {
    const finished = await outlast("balancer", "-f", "plan.yaml", ...targetArgs);
    assert.equal(finished.code, 2, finished.stderr);
    assert.match(finished.stderr, /^outlast: \S+ .+\nat: .+\ndo: .+\n$/);
  }
});

test("a DNS server starts, answers 'outlast route' and exits within 1 s of SIGTERM", async () => {
  const quote = (args: readonly string[]) => args.map((word) => `'${word}'`).join(" ");
  const balancer = quote(
    outlastCommand("balancer", "-f", "plan.yaml", "--site", "paris", "--state", directory),
  );
  const route = quote(outlastCommand("route", "-f", "plan.yaml", "-o", "json"));
  const script = `
    ip link set lo up
    ${balancer} > events.jsonl & pid=$!
    for attempt in $(seq 100); do grep -q '"event":"started"' events.jsonl && break; sleep 0.1; done
    ${route} > route.json; echo "route $?"
    began=$(date +%s%N)
    kill -TERM $pid; wait $pid; echo "ended $? $(( ($(date +%s%N) - began) / 1000000 ))"
    cat route.json`;
  const { env, unshare } = await privateNamespaces();
  const finished = await runCommand([...unshare, "sh", "-c", script], {
    cwd: directory,
    env,
    timeoutMs: 30_000,
  });
  const [routed = "", ended = "", ...json] = finished.stdout.split("\n");
  assert.equal(routed, "route 5", `${finished.stderr}: no row has come, so there is no route`);
  const [, code, elapsedMs] = ended.split(" ");
  assert.equal(code, "0");
  assert.ok(Number(elapsedMs) < 1_000, `${elapsedMs} ms`);
  const status = JSON.parse(json.join("\n")) as { place: string; route: unknown };
  assert.deepEqual([status.place, status.route], ["paris", null]);
});

test("querying a balancer that is not running gives a three-line error and exit code 3", async () => {
  const finished = await outlast("route", "-f", "plan.yaml");
  assert.equal(finished.code, 3);
  assert.match(finished.stderr, /^outlast: BALANCER_SILENT .+\nat: .+\ndo: .+\n$/);
});
