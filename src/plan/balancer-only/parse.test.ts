import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseDocument } from "yaml";
import { OutlastError } from "../../core/outcome.ts";
import { hasWorkload } from "../../core/plan/plan.ts";
import { checkPlan, loadRoutingPlan } from "../load.ts";
import { parsePlan } from "../parse.ts";
import { analyseBalancerOnlyPlan, balancerExplanationLines } from "./analyse.ts";
import { isBalancerOnly } from "./detect.ts";
import { parseBalancerOnlyPlan } from "./parse.ts";

const EXAMPLE = "examples/balancer/web-application.yaml";

/** Keys are paths below `spec`, and undefined removes one. */
function edited(edits: Readonly<Record<string, unknown>>, file = EXAMPLE): string {
  const document = parseDocument(readFileSync(file, "utf8"));
  for (const [key, value] of Object.entries(edits)) {
    const path = ["spec", ...key.split(".")];
    if (value === undefined) document.deleteIn(path);
    else document.setIn(path, document.createNode(value));
  }
  return document.toString();
}
const parsed = (edits: Readonly<Record<string, unknown>>) =>
  parseBalancerOnlyPlan(edited(edits), "plan.yaml");

test("clear text is noted", () => {
  const { findings } = analyseBalancerOnlyPlan(parsed({ certificates: "none" }), EXAMPLE);
  assert.deepEqual(
    findings.map(({ rule }) => rule),
    ["no-certificates"],
  );
});

test("the example has no warning, and its failover time follows from the defaults", () => {
  const { findings, explanation } = analyseBalancerOnlyPlan(parsed({}), EXAMPLE);
  assert.deepEqual(
    findings.map(({ rule }) => rule),
    [],
  );
  assert.deepEqual(explanation?.check, {
    kind: "http",
    path: "/healthz",
    contains: "ok",
    tls: { verify: true, caFile: null },
    port: 443,
  });
  assert.equal(explanation?.estimatedFailoverMs, 3 * 3_000 + 2_000 + 5_000);
});

test("a policy with one site is not described as failing over", () => {
  const report = (primarySecondary: readonly string[]): string => {
    const source = parsed({ "balancer.policy": { primarySecondary } });
    const { plan, explanation } = analyseBalancerOnlyPlan(source, EXAMPLE);
    assert.ok(plan !== null && explanation !== null);
    return balancerExplanationLines(plan, explanation).join("\n");
  };
  assert.match(report(["paris"]), /^Failover +none: clients can only be sent to paris$/m);
  assert.match(report(["paris", "virginia"]), /^Failover +estimated 16s/m);
});

test("routing commands load both kinds of plan, and the others refuse a balancer alone", async () => {
  assert.equal(hasWorkload(await loadRoutingPlan(EXAMPLE)), false);
  assert.equal(hasWorkload(await loadRoutingPlan("examples/etcd.yaml")), true);
  await assert.rejects(
    checkPlan(EXAMPLE),
    (error) => error instanceof OutlastError && error.failure.code === "PLAN_HAS_NO_WORKLOAD",
  );
});

test("a plan that loses part of its workload is invalid, and a workload has no HTTPS check", () => {
  const etcd = (edits: Readonly<Record<string, unknown>>) => edited(edits, "examples/etcd.yaml");
  assert.equal(isBalancerOnly(etcd({ workload: undefined })), false);
  assert.equal(isBalancerOnly(etcd({ strategy: undefined })), false);
  assert.equal(parseBalancerOnlyPlan(etcd({ workload: undefined, strategy: undefined }), "").plan, null);
  assert.ok("errors" in parsePlan(etcd({ "balancer.health.https": {} }), ""));
});

test("only the latency policy needs links", () => {
  assert.match(parsed({ links: undefined }).errors[0]?.message ?? "", /needs a link/);
  const { plan } = parsed({
    links: undefined,
    "balancer.policy": { primarySecondary: ["paris", "virginia"] },
  });
  assert.equal(plan?.links.length, 3);
});

const HTTPS = "balancer.health.https";
const INVALID: readonly (readonly [edits: Record<string, unknown>, path: string, message: RegExp])[] = [
  [{ [HTTPS]: undefined }, "balancer.health", /choose a health check/],
  [{ "balancer.health.tcp": {} }, "balancer.health", /mutually exclusive/],
  [
    { "balancer.health": { http: {}, tcp: {} }, "balancer.port": 80 },
    "balancer.health",
    /mutually exclusive/,
  ],
  [{ "balancer.health": { tcp: {} } }, "balancer.health.tcp", /set spec.balancer.port/],
  [{ [`${HTTPS}.status`]: [99] }, `${HTTPS}.status[0]`, /200 to 599/],
  [{ [`${HTTPS}.path`]: "/a b" }, `${HTTPS}.path`, /a path/],
  [{ [`${HTTPS}.host`]: "a.test\r\nx: y" }, `${HTTPS}.host`, /a host name/],
  [{ [`${HTTPS}.contains`]: "" }, `${HTTPS}.contains`, /1 to 255/],
  [{ [`${HTTPS}.caFile`]: "ca.pem" }, `${HTTPS}.caFile`, /absolute path/],
  [{ [`${HTTPS}.caFile`]: "/ca.pem", [`${HTTPS}.verify`]: false }, `${HTTPS}.verify`, /no effect/],
  [{ "balancer.health.timeout": "50ms" }, "balancer.health.timeout", /farthest site/],
  [{ "balancer.targets.virginia": undefined }, "sites[2]", /cannot be sent to virginia/],
  [{ "sites.0.address": undefined, "sites.1.address": undefined }, "sites", /no DNS server/],
  [{ "sites.0.promote": "never" }, "sites[0].promote", /no primary/],
  [{ "balancer.virtualAddress": "10.0.0.1" }, "balancer.virtualAddress", /DNS only/],
  [{ "balancer.readers": {} }, "balancer.readers", /no standbys/],
  [{ objectives: [] }, "objectives", /needs a workload/],
  [
    {
      "sites.0.witness": true,
      "balancer.targets.paris": undefined,
      "balancer.policy": { primarySecondary: ["paris"] },
    },
    "balancer.policy",
    /is a witness/,
  ],
];

for (const [edits, path, message] of INVALID)
  test(`changing ${Object.keys(edits).join(", ")} gives ${message} at spec.${path}`, () => {
    const { plan, errors } = parsed(edits);
    assert.deepEqual([plan, errors.map((error) => error.path)], [null, [`spec.${path}`]]);
    assert.match(errors[0]?.message ?? "", message);
  });

test("the glue has the name servers' own addresses, which only a site that runs a DNS server can have", () => {
  const withServers = (nameServers: object) => parsed({ "balancer.dns.nameServers": nameServers });
  const { explanation } = analyseBalancerOnlyPlan(withServers({ paris: ["203.0.113.53"] }), EXAMPLE);
  assert.deepEqual(
    explanation?.dnsServers.map(({ address }) => address),
    ["203.0.113.53", "198.51.100.53"],
  );
  assert.match(withServers({ virginia: ["203.0.113.53"] }).errors[0]?.message ?? "", /runs no DNS server/);
});

test("spec.kubernetes takes the DNS server's settings, and no others", () => {
  const errorsOf = (kubernetes: string) =>
    parseBalancerOnlyPlan(
      `${readFileSync("examples/balancer/commit-check.yaml", "utf8")}  kubernetes: ${kubernetes}`,
      "plan.yaml",
    ).errors.map(({ path }) => path.replace("spec.kubernetes.", ""));
  assert.deepEqual(errorsOf("{ dnsService: { loadBalancerIP: 192.0.2.53 }, resources: { dns: {} } }"), []);
  assert.deepEqual(
    errorsOf("{ dnsService: { type: NodePort }, resources: { agent: {} }, disruptionBudget: true }"),
    ["dnsService.type", "resources.agent", "disruptionBudget"],
  );
});
