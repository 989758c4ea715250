// Runs operators' commands through the production client code, and checks what their exit codes claim.
import type { WorkflowRequestBody } from "../../../src/core/api/agent-workflows.ts";
import { planDelay } from "../../../src/core/failover/link-timings.ts";
import { OutlastError } from "../../../src/core/outcome.ts";
import { hasSingleVoter } from "../../../src/core/plan/plan.ts";
import {
  agentClientError,
  type AgentSession,
  agentsToContact,
  agentUrl,
} from "../../../src/failover/client/call-agent.ts";
import { declareSitesLost } from "../../../src/failover/client/declare-site-lost.ts";
import { fetchFailoverHistory } from "../../../src/failover/client/history.ts";
import { querySites } from "../../../src/failover/client/query-sites.ts";
import { requestAndFollowOperation } from "../../../src/failover/client/run-operation.ts";
import { requestAndFollowWorkflow } from "../../../src/failover/client/run-workflow.ts";
import type { WorkloadStatus } from "../../../src/failover/status/workload-status.ts";
import { scopedClock as clock } from "../../../src/platform/runtime/clock.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import { AGENT_TOKEN, type Cluster } from "./cluster.ts";
import { settingsAt } from "./fakes/configuration.ts";
import { databaseAt } from "./fakes/database-server.ts";
import type { Oracle, Violate } from "./oracle.ts";
import { proposePlan } from "../../../src/failover/client/apply-plan.ts";
import { parseSimulatedPlan } from "./scenario.ts";

export type Request = Omit<WorkflowRequestBody, "by" | "reason">;

export interface Operator {
  /** Resolves to the exit code. */
  run(request: Request): Promise<number>;
  /** `outlast restart --force` or `outlast config set`. A lasting fault may hold it up, so `running` omits it. */
  operate(kind: "restart" | "config"): Promise<number>;
  /** `outlast apply --yes`. */
  apply(planText: string): Promise<number>;
  /** `outlast failover --to SURVIVOR --lost LOST --allow-data-loss`. */
  declareLost(survivor: string, lost: readonly string[]): Promise<number>;
  hasDeclaredLost(): boolean;
  status(): Promise<WorkloadStatus>;
  checkHistory(): Promise<void>;
  /** Every request so far. */
  readonly requests: readonly Request[];
  /** The commands that have not returned. */
  running(): readonly string[];
  /** The message of the last command that failed. */
  lastError(): string;
  /** A refused command may take effect later, so this is checked last. */
  checkRefusals(): void;
}

const STATUS_TIMEOUT_MS = 3_000;
const OPERATION = "operation";
export const REFUSED = 4;

export function newOperator(cluster: Cluster, oracle: Oracle, violate: Violate): Operator {
  const { world, scenario } = cluster;
  const { plan } = scenario;
  const requests: Request[] = [];
  const running = new Set<string>();
  const refused = new Map<string, string>();
  let commandCount = 0;
  let lastError = "";
  let hasDeclaredLost = false;

  async function command(
    description: string,
    acceptsLoss: boolean,
    preferredSite: string | undefined,
    perform: (session: AgentSession) => Promise<void>,
  ): Promise<number> {
    commandCount += 1;
    const by = `operator-${commandCount}`;
    const label = `${description} of ${by}`;
    const session: AgentSession = {
      agents: agentsToContact(plan, undefined, preferredSite),
      allAgents: plan.sites.map((site) => [site.name, agentUrl(site)]),
      ...planDelay(plan),
      token: AGENT_TOKEN,
      requester: { by, reason: "simulation" },
      signal: new AbortController().signal,
      print: (line) => world.trace(by, line),
    };
    const endAcceptance = acceptsLoss ? oracle.acceptLoss() : null;
    running.add(label);
    world.trace(by, `runs ${description}`);
    try {
      await cluster.asOperator(() => perform(session));
      world.trace(by, "exits with 0");
      return 0;
    } catch (cause) {
      if (!(cause instanceof OutlastError)) throw cause;
      world.trace(by, `exits with ${cause.exitCode}: ${cause.message}`);
      lastError = cause.message;
      if (cause.exitCode === REFUSED) refused.set(by, label);
      return cause.exitCode;
    } finally {
      running.delete(label);
      endAcceptance?.();
    }
  }

  async function run(request: Request): Promise<number> {
    const sinceMs = world.time.nowMs();
    const { kind, to, site } = request;
    requests.push(request);
    const exitCode = await command(
      JSON.stringify(request),
      request.allowDataLoss === true,
      kind === "failover" ? to : site,
      (session) => requestAndFollowWorkflow(session, request),
    );
    const hasServed = cluster.sites.some(({ name, fence }) => name === to && fence.lastOpenAtMs() >= sinceMs);
    if (exitCode === 0 && to !== undefined && !hasServed)
      violate("untrue exit code", `a ${kind} succeeded, but ${to} has not served`);
    return exitCode;
  }

  async function operate(kind: "restart" | "config"): Promise<number> {
    const dataSites = cluster.sites.filter(({ isWitness }) => !isWitness);
    const oldServers = dataSites.map(({ machine }) => databaseAt(machine));
    const exitCode = await command(`${OPERATION} ${kind}`, false, undefined, (session) =>
      requestAndFollowOperation(
        session,
        kind === "restart" ? { kind, force: true } : { kind, changes: { work_mem: "8MB" } },
      ),
    );
    // A site that has lost its disk has lost the setting too, until its agent applies it again.
    const unchanged = dataSites.filter(({ machine }, index) =>
      kind === "restart"
        ? oldServers[index] !== undefined && databaseAt(machine) === oldServers[index]
        : databaseAt(machine) !== undefined && settingsAt(machine)["work_mem"] === undefined,
    );
    if (exitCode === 0 && unchanged.length > 0)
      violate(
        "untrue exit code",
        `a ${kind} succeeded, but not at ${unchanged.map(({ name }) => name).join()}`,
      );
    return exitCode;
  }

  /** Does what src/cli/commands/failover/failover.ts does once the operator has confirmed. */
  const declareLost: Operator["declareLost"] = (survivor, lost) =>
    command(`failover --to ${survivor} --lost ${lost.join()}`, true, survivor, async (session) => {
      const [agent] = agentsToContact(plan, survivor, undefined);
      if (agent === undefined) throw new RangeError(`no site ${survivor}`);
      hasDeclaredLost = true;
      const isTwoSites = hasSingleVoter(plan);
      const declaration = isTwoSites
        ? { lost: lost.join(), allowDataLoss: true }
        : { lost: [...lost], workload: plan.name };
      await declareSitesLost(
        session,
        agent,
        { by: session.requester.by, reason: "simulation", ...declaration },
        {
          needsDatabase: isTwoSites,
          async run(guard) {
            if (!isTwoSites)
              throw agentClientError("SITE_NOT_BACK", "another site is the primary", survivor, "", 5);
            await requestAndFollowWorkflow(session, {
              kind: "failover",
              to: survivor,
              allowDataLoss: true,
              ...guard,
            });
          },
        },
      );
    });

  return {
    run,
    operate,
    apply: (planText) =>
      command(`${OPERATION} apply`, false, undefined, async (session) => {
        const { lines, carryOut } = await proposePlan(session, parseSimulatedPlan(planText), planText);
        lines.forEach((line) => session.print(line));
        await carryOut?.();
      }),
    declareLost,
    hasDeclaredLost: () => hasDeclaredLost,
    requests,
    lastError: () => lastError,
    running: () => [...running].filter((label) => !label.startsWith(OPERATION)),
    status: () =>
      cluster.asOperator(async () => {
        const sinceMs = world.time.nowMs();
        const responses = await querySites(plan, {
          timeoutMs: STATUS_TIMEOUT_MS,
          clock,
          signal: new AbortController().signal,
        });
        const status = aggregateStatus(plan, responses, { wall: clock.wall() });
        oracle.checkStatus(status, sinceMs);
        return status;
      }),
    checkHistory: () =>
      cluster.asOperator(async () => {
        const history = await fetchFailoverHistory(plan, undefined, new AbortController().signal);
        oracle.checkHistory(history?.items ?? []);
      }),
    checkRefusals() {
      for (const [by, label] of refused)
        if (oracle.wasCarriedOut(by))
          violate("untrue exit code", `${label} was refused, and then carried out`);
    },
  };
}
