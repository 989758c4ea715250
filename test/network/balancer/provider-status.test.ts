// Tests what `outlast status` and `outlast route explain` learn from a plan's DNS servers, mainly about DNS providers.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { isFailing, severityField } from "../../../src/core/problem.ts";
import {
  BALANCER_ROUTES,
  type BalancerStatus,
  balancerStatusSchema,
} from "../../../src/core/api/balancer.ts";
import { dnsProviderName } from "../../../src/core/plan/dns-provider.ts";
import { withExternalProblems } from "../../../src/failover/status/external-problems.ts";
import { callBalancers, planBalancers } from "../../../src/network/balancer/balancer-client.ts";
import { requestExplanation } from "../../../src/network/balancer/explain/request-explanation.ts";
import { exampleBalancerPlan } from "../../../src/network/balancer/plan-example.ts";
import {
  balancerFindings,
  queryBalancerFindings,
} from "../../../src/network/balancer/status/workload-findings.ts";
import { lacksRoute } from "../../../src/network/balancer/status/own-problems.ts";
import { assessBalancers } from "../../../src/network/balancer/status/assess.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { CENTRAL_CLIENT, startDrainRig, WAIT_MS } from "./drain-rig.ts";

/** The key file does not exist, so no request is ever sent. */
const PROVIDER = `dns: { providers: [{ rfc2136: { server: 127.${NET}.53.1, zone: example.test, keyFile: /nonexistent/dns.key } }] }`;

test("the status of a workload shows a failing provider, and a DNS server that cannot be asked", async () => {
  await using rig = await startDrainRig(PROVIDER);
  await rig.stop("london");
  await until("both updaters have failed", WAIT_MS, async () => {
    const found = await queryBalancerFindings(rig.plan, {
      timeoutMs: WAIT_MS,
      signal: AbortSignal.timeout(WAIT_MS),
    });
    return found.filter(isFailing).length === 2;
  });
  const { code, stdout } = await runCommand(
    outlastCommand("status", "-f", rig.planFile, "--timeout", "20000"),
  );
  assert.match(stdout, /PROBLEM on paris, frankfurt: the DNS provider rfc2136.*DNS_PROVIDER_UNAUTHORIZED/);
  assert.match(stdout, /warning on london: .*DNS_PROVIDER_UNVERIFIED/);
  assert.equal(code, 1);
  const route = await runCommand(outlastCommand("route", "-f", rig.planFile));
  assert.match(route.stdout, /DNS_PROVIDER_UNAUTHORIZED/);
  assert.equal(route.code, 1);
});

test("the status of a workload warns of a drained site, and of DNS servers that run another plan", async () => {
  await using rig = await startDrainRig();
  const outlast = (...args: string[]) => runCommand(outlastCommand(...args, "-f", rig.planFile));
  const status = async () => (await outlast("status", "--timeout", "20000")).stdout;
  assert.doesNotMatch(await status(), /SITE_DRAINED|BALANCER_PLAN_DIFFERS/);
  assert.equal((await outlast("route", "drain", "paris")).code, 0);
  const edited = (await readFile(rig.planFile, "utf8")).replace(
    "policy: latency",
    "policy: { primarySecondary: [london, paris] }",
  );
  await writeFile(rig.planFile, edited);
  const text = await status();
  assert.match(text, /warning on paris: the site is drained.*SITE_DRAINED/);
  assert.match(text, /'outlast route enable paris -f plan\.yaml'/);
  assert.match(
    text,
    /warning on paris, frankfurt, london: .* in spec\.balancer\.policy\b.*BALANCER_PLAN_DIFFERS/,
  );
});

test("a workload fails if no DNS server has a route, and warns of a single one that is silent or has none", async () => {
  await using rig = await startDrainRig();
  await rig.stop("london");
  const servers = planBalancers(rig.plan).filter(({ kind }) => kind === "dns");
  const replies = await until("two servers have a route", WAIT_MS, async () => {
    const all = await callBalancers(servers, BALANCER_ROUTES.status.path, balancerStatusSchema);
    return all.filter((reply) => reply.kind === "answered" && !lacksRoute(reply.value)).length === 2 && all;
  });
  const findingsWithoutRouteAt = (...sites: string[]) => {
    const found = balancerFindings(
      rig.plan,
      replies.map((reply) =>
        reply.kind === "answered" && sites.includes(reply.balancer.name)
          ? { ...reply, value: { ...reply.value, route: null } }
          : reply,
      ),
    );
    return [false, true].map((isWarning) =>
      found
        .filter(({ severity }) => (severity === "warning") === isWarning)
        .map(({ where, code }) => `${where} ${code}`),
    );
  };
  assert.deepEqual(findingsWithoutRouteAt("paris"), [[], ["paris NO_ROUTE", "london BALANCER_SILENT"]]);
  assert.deepEqual(findingsWithoutRouteAt("paris", "frankfurt"), [
    ["paris NO_ROUTE", "frankfurt NO_ROUTE"],
    ["london BALANCER_SILENT"],
  ]);
});

test("a workload is not healthy while a provider is failing or unverified", () => {
  const unknown = aggregateStatus(exampleBalancerPlan(), [], { wall: "2026-01-01T00:00:00Z" });
  const problem = { code: "DNS_PROVIDER_UNVERIFIED", what: "", where: "paris", next: "" } as const;
  const health = (asPromised: boolean, ...definite: readonly boolean[]) =>
    withExternalProblems({ ...unknown, asPromised }, [
      ...definite.map((each) => ({ ...problem, ...severityField(each ? "failing" : "unknown") })),
      { ...problem, severity: "warning" },
    ]).asPromised;
  assert.deepEqual(
    [health(true), health(true, false), health(true, false, true), health(false, false)],
    [true, null, false, false],
  );
});

test("a balancer alone is healthy only if every provider is published, and an explanation names the provider", async () => {
  await using rig = await startDrainRig(`${PROVIDER}\n    port: 8080`, { balancerOnly: true });
  const plane = dnsProviderName(rig.plan.balancer.dnsProviders![0]!);
  const health = async (planes: (serial: number) => BalancerStatus["planes"]) => {
    const replies = await callBalancers(
      planBalancers(rig.plan),
      BALANCER_ROUTES.status.path,
      balancerStatusSchema,
    );
    const observations = replies.map((reply) => {
      assert.ok(reply.kind === "answered");
      return {
        reply: { ...reply, value: { ...reply.value, planes: planes(reply.value.route!.serial) } },
        dns: null,
      };
    });
    return assessBalancers(rig.plan, observations).healthy;
  };
  await until(
    "the plan is healthy",
    WAIT_MS,
    async () => (await health((serial) => [{ plane, state: "published", serial }])) === true,
  );
  assert.equal(
    await health(() => [{ plane, state: "waiting: london has published other records", serial: 0 }]),
    null,
  );
  assert.equal(await health(() => []), null);
  const problem = { code: "DNS_PROVIDER_REJECTED", what: "no", where: plane, next: "retry" };
  assert.equal(await health(() => [{ plane, state: "failing", serial: 0, problem }]), false);

  const { answers } = await requestExplanation(rig.plan, { client: CENTRAL_CLIENT });
  assert.match(answers[0]?.rules.at(-1) ?? "", /provider rfc2136.* the route of eu-west/);
});
