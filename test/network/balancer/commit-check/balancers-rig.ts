// Runs two DNS servers and a gateway with a commit check in this process, and a front-end for each site.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { mkdtemp } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startDnsBalancer } from "../../../../src/network/balancer/dns-balancer.ts";
import { startGateway } from "../../../../src/network/balancer/gateway.ts";
import type { BalancerOnlyStatus } from "../../../../src/network/balancer/status/assess.ts";
import { queryBalancerOnlyStatus } from "../../../../src/network/balancer/status/query.ts";
import { parseBalancerOnlyPlan } from "../../../../src/plan/balancer-only/parse.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { startLog } from "../../../../src/platform/runtime/log.ts";
import { NET } from "../../../support/loopback.ts";
import { eventually } from "../../../support/until.ts";

const PORTS = { controlPort: 17_500, dnsPort: 15_353 };
const SITES = { paris: `127.${NET}.1.1`, frankfurt: `127.${NET}.2.1` };
type Site = keyof typeof SITES;
const WITHIN_MS = 60_000;
/** These follow from a held or withdrawn route. */
const ABOUT_THE_ANSWER = ["NO_ROUTE", "DNS_ANSWER_WRONG"];

export async function startBalancers(urls: Readonly<Record<Site, string>>, singlePrimary = false) {
  const stack = new AsyncDisposableStack();
  const directory = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-commit-")), removeTree);
  const passwordFile = join(directory, "password");
  const text = `
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: eu, address: ${SITES.paris} }
    - { name: frankfurt, region: eu, address: ${SITES.frankfurt} }
  regions: [{ name: eu, gateway: 127.${NET}.9.1 }]
  balancer:
    hostname: www.shop.test
    port: 18080
    policy: { primarySecondary: [paris, frankfurt] }
    health:
      { http: {}, interval: 1s, timeout: 1s, fall: 2, rise: 2, commit: ${JSON.stringify({ urls, passwordFile, singlePrimary })} }
`;
  const { plan, errors } = parseBalancerOnlyPlan(text, "plan.yaml");
  assert.ok(plan !== null, JSON.stringify(errors));
  const failingFrontEnds = new Set<string>();
  const output: string[] = [];
  const log = startLog("balancer", "test", systemClock, (line) => output.push(line));
  const common = { plan, stateDirectory: null, log, ...PORTS };
  for (const [site, address] of Object.entries(SITES)) {
    const frontEnd = createServer((_, response) =>
      response.writeHead(failingFrontEnds.has(site) ? 500 : 200).end(),
    );
    await once(frontEnd.listen(plan.balancer.port, address), "listening");
    stack.use(frontEnd);
    stack.use(await startDnsBalancer({ ...common, site }));
  }
  const dnsServerControlPort = PORTS.controlPort;
  stack.use(await startGateway({ ...common, region: "eu", startPlane: null, dnsServerControlPort }));

  async function answerOf(server: string): Promise<string> {
    const resolver = new Resolver();
    resolver.setServers([`${server}:${PORTS.dnsPort}`]);
    return await resolver
      .resolve4("www.shop.test")
      .then(String, (cause: NodeJS.ErrnoException) => `${cause.code}`);
  }
  return {
    passwordFile,
    failingFrontEnds,
    /** Every log line and every status so far. */
    output,
    /** Waits until the other problems are these, and both DNS servers answer with the site or SERVFAIL. */
    settles: (site: Site | null, problems: readonly string[]): Promise<BalancerOnlyStatus> =>
      eventually(`the answer ${site} with ${problems.join()}`, WITHIN_MS, async () => {
        const signal = AbortSignal.timeout(WITHIN_MS);
        const status = await queryBalancerOnlyStatus(plan, { ...PORTS, timeoutMs: 5_000, signal });
        output.push(JSON.stringify(status));
        assert.deepEqual(
          status.problems.flatMap(({ where, code }) =>
            ABOUT_THE_ANSWER.includes(code) ? [] : `${where} ${code}`,
          ),
          problems,
        );
        for (const server of Object.values(SITES))
          assert.equal(await answerOf(server), site === null ? "ESERVFAIL" : SITES[site]);
        return status;
      }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
