// Runs inside the namespaces of test/support/rig/run-rig.ts: sites and a gateway, with firewalls that block the client ports
// in turn. Prints the status that each step leads to, as one JSON line. status-accuracy-rig.ts checks how soon.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isFailing } from "../../../src/core/problem.ts";
import { hasUserDatabases, type Plan, READERS_LAG_MAX_MS } from "../../../src/core/plan/plan.ts";
import { hostPort } from "../../../src/core/text/host-port.ts";
import { querySites } from "../../../src/failover/client/query-sites.ts";
import type { WorkloadStatus } from "../../../src/failover/status/workload-status.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import {
  RIG_ADDRESS,
  RIG_FAMILY,
  RIG_SITES,
  rigAddressOf,
  type RigSiteName,
} from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";

const [, , directory = "", example = "", scenario = ""] = process.argv.slice(2);
const planFile = join(directory, "plan.yaml");
const GATEWAY = "gateway/eu-west";
const [READ_PORT, HEALTH_PORT] = [5434, 8008];
const IP = RIG_FAMILY === 4 ? "ip" : "ip6";
const SITES = `{ ${RIG_SITES.map(rigAddressOf).join(", ")} }`;
const FROM_SITES = `iifname != "lo" ${IP} saddr ${SITES}`;
const FROM_GATEWAY = `${IP} saddr ${RIG_ADDRESS}`;
const SETTLED_WITHIN_MS = 120_000;

export interface ClientPathStep {
  readonly step: string;
  readonly status: WorkloadStatus;
  /** The response of the primary's /primary endpoint, if the plan has one. */
  readonly primaryEndpoint: number | null;
}

function change(plan: Plan): Plan {
  const { strategy, balancer } = plan;
  const regions = [{ name: "eu-west", gateway: RIG_ADDRESS, prefixes: [] }];
  if (strategy.kind === "distributed") return { ...plan, regions };
  return {
    ...plan,
    regions,
    healthPort: HEALTH_PORT,
    strategy: { ...strategy, toleranceMs: 20_000 },
    objectives: plan.objectives.map((each) => ({ ...each, recoveryTimeMs: 60_000 })),
    balancer: {
      ...balancer,
      ...(hasUserDatabases(plan) && {
        readers: { port: READ_PORT, maximumLagMs: READERS_LAG_MAX_MS, otherwise: "primary" },
      }),
    },
  };
}

const firewall = (...rules: string[]) => firewallAt(RIG_SITES, ...rules);

/** Replaces the firewall of these sites. Its rules see a packet after connection tracking, and before the fence. */
async function firewallAt(sites: readonly RigSiteName[], ...rules: string[]): Promise<void> {
  const chain = `chain rules { type filter hook prerouting priority -190; ${rules.map((rule) => `${rule}; `).join("")}}`;
  for (const site of sites)
    await runCommandOk([
      "ip",
      "netns",
      "exec",
      site,
      "nft",
      `table inet host; delete table inet host; table inet host { ${chain}; }`,
    ]);
}

const hasProblem = (code: string, cause: string) => (status: WorkloadStatus) =>
  status.sites.some(({ problems }) =>
    problems.some((each) => each.code === code && isFailing(each) && each.what.includes(cause)),
  );
const isHealthyFrom = (observer: string) => (status: WorkloadStatus) =>
  status.asPromised === true && status.clientPath?.reachedFrom.includes(observer) === true;

async function drill(agents: RigAgents, print: (line: ClientPathStep) => void): Promise<unknown> {
  const plan = await loadPlan(planFile);
  const { port } = plan.balancer;
  const startGateway = () =>
    startProcess(outlastCommand("balancer", "-f", planFile, "--region", "eu-west", "--no-kernel-path"), {
      stdio: ["ignore", "ignore", "inherit"],
    });

  async function expect(step: string, holds: (status: WorkloadStatus) => boolean): Promise<WorkloadStatus> {
    let last: WorkloadStatus | null = null;
    const fromMs = clock.nowMs();
    const poll = async () => {
      const answers = await querySites(plan, {
        timeoutMs: 2_000,
        clock,
        signal: new AbortController().signal,
      });
      last = aggregateStatus(plan, answers, { wall: clock.wall() });
      return holds(last) ? last : null;
    };
    const status = await until(step, SETTLED_WITHIN_MS, poll, 250).catch((cause: unknown) => {
      throw new Error(`${String(cause)}\n${JSON.stringify(last)}`);
    });
    logProgress(`${step}: after ${Math.round(clock.nowMs() - fromMs)} ms`);
    const url =
      status.primary === null
        ? null
        : `http://${hostPort(rigAddressOf(status.primary as RigSiteName), HEALTH_PORT)}/primary`;
    print({ step, status, primaryEndpoint: url === null ? null : (await fetch(url)).status });
    return status;
  }

  async function everyPath(): Promise<void> {
    await startGateway();
    await expect(
      "open",
      (status) =>
        isHealthyFrom(GATEWAY)(status) && (status.clientPath?.reachedFrom.length ?? 0) >= RIG_SITES.length,
    );
    await firewall(`${FROM_SITES} tcp dport ${port} drop`);
    await expect("dropped", hasProblem("CLIENT_PORT_BLOCKED", `:${port}`));
    if (plan.strategy.kind !== "distributed") {
      const { primary } = await expect(
        "still reached from the gateway",
        ({ clientPath }) => clientPath?.reachedFrom.join() === GATEWAY,
      );
      await firewallAt([primary as RigSiteName], `${FROM_GATEWAY} tcp dport ${port} drop`);
      await expect("dropped for the gateway", ({ clientPath }) => clientPath?.blockedFrom.join() === GATEWAY);
      await firewall(
        `${FROM_GATEWAY} tcp dport ${READ_PORT} reject`,
        `${FROM_SITES} tcp dport ${READ_PORT} reject`,
      );
      await expect("read-only port rejected", hasProblem("CLIENT_PORT_BLOCKED", `:${READ_PORT}`));
      const toClientPort = `ct original ${IP} daddr ${SITES} meta l4proto tcp ct original proto-dst ${port}`;
      await firewall(`${toClientPort} drop`);
      // The local probe and those from outside notice at different times.
      await expect(
        "dropped locally",
        (status) =>
          hasProblem("CLIENT_PATH_BROKEN", `:${port}`)(status) && status.clientPath?.reachedFrom.length === 0,
      );
      await firewall(`${toClientPort} tcp flags syn reject with tcp reset`);
      await expect("refused locally", ({ conditions }) => conditions[0]?.status === "False");
    }
    await firewall();
    await expect("open again", ({ asPromised }) => asPromised === true);
  }

  async function history(): Promise<void> {
    const isBlocked = hasProblem("CLIENT_PORT_BLOCKED", `:${port}`);
    const closedToSites = `${FROM_SITES} tcp dport ${port} drop`;
    await firewall(closedToSites, `${FROM_GATEWAY} tcp dport ${port} drop`);
    await expect(
      "never admitted",
      (status) => status.asPromised === true && status.clientPath?.notAdmitted.length === 2,
    );
    await startGateway();
    await expect(
      "gateway never admitted",
      hasProblem("CLIENT_PORT_BLOCKED", `cannot be reached from ${GATEWAY}`),
    );
    await firewall();
    const { primary } = await expect(
      "opened",
      (status) => status.asPromised === true && status.clientPath?.reachedFrom.length === 3,
    );
    await firewallAt([primary as RigSiteName], closedToSites);
    await expect("closed", isBlocked);
    await agents.moveTo(RIG_SITES.find((site) => site !== primary) as RigSiteName);
    await expect("switched over", isBlocked);
    await restartAgents();
    await expect("restarted", isBlocked);
    await writeFile(planFile, formatPlan({ ...plan, probeFromSites: "never" }));
    await restartAgents();
    await expect("closed on purpose", isHealthyFrom(GATEWAY));
  }

  /** Only the firewall of the preferred standby blocks the port. */
  async function standby(): Promise<object> {
    if ((await agents.untilHealthy(SETTLED_WITHIN_MS)).primary !== "paris") await agents.moveTo("paris");
    await startGateway();
    const isBlocked = hasProblem("CLIENT_PORT_BLOCKED", "after a promotion");
    for (const verdict of ["reject with tcp reset", "reject", "drop"]) {
      await firewall();
      await expect(`before ${verdict}`, isHealthyFrom(GATEWAY));
      await firewallAt(["frankfurt"], `iifname != "lo" tcp dport ${port} ${verdict}`);
      await expect(verdict, isBlocked);
    }
    await until("only london is synchronous", SETTLED_WITHIN_MS, async () => {
      const standbys = (await agents.status("paris"))?.recovery?.primaryship?.standbys;
      return standbys?.join() === "london" || null;
    });
    const { code, stderr } = await agents.runCli(null, "switchover", "--to", "frankfurt");
    await agents.lose("paris");
    await expect("failed over", ({ phase, primary }) => phase === "serving" && primary !== "paris");
    return { step: "switchover", code, stderr };
  }

  async function restartAgents(): Promise<void> {
    for (const site of RIG_SITES) {
      const pid = () => readFile(join(directory, `${site}.pid`), "utf8");
      const before = await pid();
      agents.killAgent(site);
      await until(`a new agent at ${site}`, SETTLED_WITHIN_MS, async () =>
        (await pid()) === before ? null : await agents.status(site),
      );
    }
  }

  if (scenario === "standby") return await standby();
  await (scenario === "history" ? history() : everyPath());
  return {};
}

await runRigDrill(
  directory,
  { frontend: true, listRole: [], example, change, readHostname: false, serviced: true },
  drill,
);
