// Kills the agent that has just recorded a workflow step, on real sites. The workflow must still finish.
import { PORTS } from "../../../src/core/plan/plan.ts";
import { workflowSteps, type WorkflowKind } from "../../../src/failover/state-machine/workflows/steps.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { until } from "../until.ts";
import { type RigAgents } from "./agents.ts";
import { rigAddressOf, type RigSiteName } from "./sites.ts";
import { AGENT_ROUTES } from "../../../src/core/api/agent-routes.ts";
import {
  workflowResponseSchema,
  type WorkflowResponse,
  type WorkflowRequestBody,
} from "../../../src/core/api/agent-workflows.ts";

async function workflowAt(site: RigSiteName, id: string): Promise<WorkflowResponse | null> {
  const path = AGENT_ROUTES.workflow.path.replace(":id", id);
  const response = await fetch(`http://${rigAddressOf(site)}:${PORTS.agent}${path}`, {
    signal: AbortSignal.timeout(1_000),
  }).catch(() => null);
  return response?.status === 200 ? workflowResponseSchema.parse(await response.json()) : null;
}

/** Returns the workflow from the first of `sites` that reports it. */
export const findWorkflow = async (
  sites: readonly RigSiteName[],
  id: string,
): Promise<WorkflowResponse | null> =>
  (await Promise.all(sites.map((site) => workflowAt(site, id)))).find((each) => each !== null) ?? null;

export async function beginWorkflow(
  via: RigSiteName,
  request: WorkflowRequestBody,
): Promise<WorkflowResponse> {
  const answer = await fetch(`http://${rigAddressOf(via)}:${PORTS.agent}${AGENT_ROUTES.startWorkflow.path}`, {
    method: "POST",
    headers: { "content-type": "application/json", authorization: "Bearer the rig's token" },
    body: JSON.stringify(request),
  });
  if (answer.status !== 202) throw new Error(`${request.kind}: ${await answer.text()}`);
  return workflowResponseSchema.parse(await answer.json());
}

/** Workflows that only the site's own restarted agent can finish. Another site's agent finishes all others. */
const OWN_SITE_WORKFLOWS: readonly string[] = ["fence", "unfence", "reinitialise"];
const RESTART_AFTER_MS = 1_000;

/**
 * `holders` are the data sites. With only two, neither can do without the other for long, so the killed agent is
 * restarted as by a service manager.
 */
export async function killAtStep(
  agents: RigAgents,
  holders: readonly RigSiteName[],
  kind: WorkflowKind,
  step: number,
) {
  const { primary } = await agents.untilHealthy(120_000);
  const standby = holders[(holders.indexOf(primary) + 1) % holders.length] as RigSiteName;
  // The agent that the last scenario killed may not have reported its position yet, and a failover would be refused.
  await until("every agent has made its checks", 60_000, async () => {
    const all = await Promise.all(holders.map(agents.status));
    return all.every((each) => each?.recovery?.readiness?.ageMs != null) || null;
  });
  const by = "rig";
  const requests: Readonly<Record<WorkflowKind, WorkflowRequestBody>> = {
    failover: { kind: "failover", to: standby, by, reason: "a drill", deposePrimary: true },
    switchover: { kind: "switchover", to: standby, by },
    failback: { kind: "failback", to: standby, by },
    fence: { kind: "fence", site: standby, by },
    unfence: { kind: "unfence", site: standby, by },
    pause: { kind: "pause", by },
    resume: { kind: "resume", by },
    reinitialise: { kind: "reinitialise", site: standby, by, reason: "a drill" },
  };
  const { id } = await beginWorkflow(standby, requests[kind]);
  const killed = await until(
    `step ${step} of ${kind} is recorded`,
    60_000,
    async () => {
      const flow = await findWorkflow(holders, id);
      const proof = flow?.proofs[step];
      if (proof !== undefined) {
        agents.killAgent(proof.by as RigSiteName);
        return { site: proof.by as RigSiteName, at: flow?.proofs.length ?? 0, ended: flow?.ended ?? null };
      }
      if (flow !== null && flow.ended !== null)
        throw new Error(`${kind} ended before step ${step}: ${JSON.stringify(flow)}`);
      return null;
    },
    5,
  );
  const killedAtMs = clock.nowMs();
  await until(
    "it is dead",
    5_000,
    async () => ((await agents.status(killed.site)) === null ? true : null),
    20,
  );
  const itself = OWN_SITE_WORKFLOWS.includes(kind) || holders.length < 3;
  if (itself) {
    await clock.sleep(RESTART_AFTER_MS);
    await agents.reviveAgent(killed.site);
  }
  const ended = await until(`${kind} ends`, 90_000, async () => {
    const flow = await findWorkflow(holders, id);
    return flow !== null && flow.ended !== null ? flow : null;
  }).catch(async (cause: unknown) => {
    throw new Error(`${String(cause)}; it stands so: ${JSON.stringify(await findWorkflow(holders, id))}`);
  });
  const finishedMs = Math.round(clock.nowMs() - killedAtMs);
  if (!itself) await agents.reviveAgent(killed.site);
  const again = await agents.untilHealthy(120_000);
  return {
    kind,
    step: workflowSteps({ kind, from: primary, to: standby, coordinator: standby })[step]?.kind ?? null,
    killed: killed.site,
    recordedThen: killed.at,
    ended: ended.ended,
    because: ended.endedBecause,
    finishers: [...new Set(ended.proofs.slice(killed.at).map((proof) => proof.by))],
    finishedMs,
    primary,
    now: again.primary,
  };
}
