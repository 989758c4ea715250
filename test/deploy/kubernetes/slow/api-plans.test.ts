// Tests the RecoveryPlan resource on a real API server: what is accepted, what is rejected, and what a user sees.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { parse, stringify } from "yaml";
import { parsePlan } from "../../../../src/plan/parse.ts";
import { type RealApiServer, startRealApiServer } from "../real-api-server.ts";

let cluster: RealApiServer;
before(async () => {
  cluster = await startRealApiServer();
  const applied = await cluster.kubectl(["apply", "-f", "deploy/crd.yaml"]);
  assert.equal(applied.code, 0, applied.stderr);
  const known = ["wait", "--for=condition=Established", "crd/recoveryplans.outlast.dev", "--timeout=30s"];
  assert.equal((await cluster.kubectl(known)).code, 0);
});
after(() => cluster?.[Symbol.asyncDispose]());

interface Written {
  readonly metadata: { readonly name: string };
  readonly spec: Record<string, unknown>;
}
const etcdPlan = () => parse(readFileSync("examples/etcd.yaml", "utf8")) as Written;

test("every example is accepted unchanged, and read back as the same plan", async () => {
  for (const file of globSync("examples/*.yaml")) {
    const applied = await cluster.kubectl(["apply", "-f", file]);
    assert.equal(applied.code, 0, `${file}: ${applied.stderr}`);
    const text = readFileSync(file, "utf8");
    const { name } = (parse(text) as Written).metadata;
    const back = await cluster.kubectl(["get", "recoveryplan", name, "-o", "yaml"]);
    const read = parsePlan(back.stdout, file);
    assert.ok("plan" in read, JSON.stringify(read));
    const own = parsePlan(text, file);
    assert.deepEqual(read.plan, "plan" in own ? own.plan : null);
  }
});

/** Plans that `outlast check` rejects for their structure, each with one error. */
const WRONG: Readonly<Record<string, (spec: Record<string, never>) => void>> = {
  "an unknown key": (spec) => Object.assign(spec, { sties: [] }),
  "an unknown key within": (spec) => Object.assign(spec["workload"] ?? {}, { replica: 3 }),
  "a key that belongs to another strategy": (spec) =>
    Object.assign(spec["strategy"] ?? {}, { mode: "synchronous" }),
  "no such engine": (spec) => Object.assign(spec["workload"] ?? {}, { engine: "oracle" }),
  "a strategy without its key": (spec) =>
    Object.assign(spec, { strategy: { kind: "transaction-replication" } }),
  "another engine's strategy": (spec) =>
    Object.assign(spec, { strategy: { kind: "transaction-replication", mode: "synchronous" } }),
  "a duration without a unit": (spec) => Object.assign(spec, { clientRoundTrip: "10" }),
  "a number for a duration": (spec) => Object.assign(spec, { clientRoundTrip: 10 }),
  "a duration of nothing": (spec) =>
    Object.assign(spec, { objectives: [{ survive: "site", rto: "0s", rpo: "0s" }] }),
  "no objective": (spec) => Object.assign(spec, { objectives: [] }),
  "a policy that is no word": (spec) => Object.assign(spec["balancer"] ?? {}, { policy: "nearest" }),
  "a policy that is a number": (spec) => Object.assign(spec["balancer"] ?? {}, { policy: 7 }),
  "a policy that is true": (spec) => Object.assign(spec["balancer"] ?? {}, { policy: true }),
  "a policy that is a list": (spec) => Object.assign(spec["balancer"] ?? {}, { policy: ["paris"] }),
  "a policy of two kinds": (spec) =>
    Object.assign(spec["balancer"] ?? {}, {
      policy: { primarySecondary: ["paris"], weighted: { paris: 1 } },
    }),
  "a policy of no kind": (spec) => Object.assign(spec["balancer"] ?? {}, { policy: {} }),
  "a weight that is a word": (spec) =>
    Object.assign(spec["balancer"] ?? {}, { policy: { weighted: { paris: "much" } } }),
  "an upper-case host name": (spec) => Object.assign(spec["balancer"] ?? {}, { hostname: "Ledger.test" }),
  "two ways to ask for health": (spec) =>
    Object.assign(spec["balancer"] ?? {}, { health: { http: {}, tcp: {} } }),
  "a site twice": (spec) => {
    const sites = spec["sites"] as unknown as object[];
    sites.push(sites[0] ?? {});
  },
  "an address that is none": (spec) =>
    Object.assign((spec["sites"] as unknown as object[])[0] ?? {}, { address: "10.0.0.300" }),
  "a link to nowhere": (spec) =>
    Object.assign((spec["links"] as unknown as object[])[0] ?? {}, { between: ["paris", "rome"] }),
  "a password in the plan": (spec) =>
    Object.assign(spec, {
      backup: { source: "postgres://a:b@c/d", repository: "/backups", passwordFile: "/etc/outlast/password" },
    }),
};

test("a plan that fails the schema of 'outlast check' is refused, with the path of the error", async () => {
  const taken: string[] = [];
  for (const [what, spoil] of Object.entries(WRONG)) {
    const plan = etcdPlan();
    spoil(plan.spec as Record<string, never>);
    const text = stringify(plan);
    assert.ok("errors" in parsePlan(text, "plan.yaml"), `'outlast check' takes ${what}`);
    const applied = await cluster.kubectl(["apply", "--dry-run=server", "-f", "-"], text);
    if (applied.code === 0) taken.push(what);
    else assert.match(applied.stderr, /spec/, what);
  }
  assert.deepEqual(taken, []);
});

test("server-side apply refuses unknown keys too, and git may own all of a plan", async () => {
  const how = ["apply", "--server-side", "--field-manager=git", "--dry-run=server", "-f", "-"];
  const plan = etcdPlan();
  assert.equal((await cluster.kubectl([...how, "--force-conflicts"], stringify(plan))).code, 0);
  Object.assign(plan.spec, { sties: [] });
  assert.notEqual((await cluster.kubectl([...how, "--force-conflicts"], stringify(plan))).code, 0);
});
