// Has every reachable site validate a plan, and combines their answers into what `outlast apply` shows and requests.
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import { type PlanPreview, planPreviewSchema } from "../../core/api/operations.ts";
import { linkTimeoutMs } from "../../core/failover/link-timings.ts";
import { refusalError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { agentClientError, agentRefusalError, type AgentSession, agentUrl, callAgent } from "./call-agent.ts";
import { followOperation, requestAndFollowOperation } from "./run-operation.ts";

export interface PlanProposal {
  /** What would change, for the operator. */
  readonly lines: readonly string[];
  /** The same change is running already, so `carryOut` only follows it. */
  readonly isRunning: boolean;
  /** Null if every site that responds runs the plan already. Throws like `requestAndFollowOperation`. */
  readonly carryOut: (() => Promise<void>) | null;
}

const PREVIEW_TIMEOUT_MS = 10_000;

export const planRefusedError = (what: string, where: string) =>
  refusalError(
    "PLAN_REFUSED",
    `${what}; every site keeps its plan`,
    where,
    "remove the cause, and run the command again",
  );

/** Returns null if the agent does not respond, or if it is a new site's that waits for this change. */
async function previewAt(
  { token, signal, excessRoundTripMs }: AgentSession,
  [site, baseUrl]: readonly [string, string],
  text: string,
): Promise<PlanPreview | null> {
  const timeoutMs = linkTimeoutMs(PREVIEW_TIMEOUT_MS, "command", { excessRoundTripMs });
  const request = { token, payload: { text } };
  const response = await callAgent(baseUrl, AGENT_ROUTES.previewPlan.path, signal, request, timeoutMs);
  // Without a join token, each agent may have a token of its own. Such a site validates the plan during the rollout.
  if (response === null || response.status === 401 || response.status >= 500) return null;
  if (response.status === 200) return planPreviewSchema.parse(response.body);
  if (response.status === 409)
    throw planRefusedError((response.body as { error: string }).error, `site ${site}`);
  if (response.status !== 404) throw agentRefusalError(site, response, "PLAN_REFUSED");
  if ((await callAgent(baseUrl, AGENT_ROUTES.status.path, signal))?.status !== 200) return null;
  const what = `the agent of ${site} runs release 0.1.0; every site keeps its plan`;
  throw agentClientError("AGENT_TOO_OLD", what, `agent of ${site}`, "upgrade Outlast on every site", 4);
}

function describeChanges(
  previews: readonly { readonly site: string; readonly changes: readonly string[] }[],
) {
  const groups = Map.groupBy(previews, ({ changes }) => changes.join("\n"));
  return [...groups.values()].flatMap((group) => {
    const { changes = [] } = group[0] ?? {};
    const heading = `Changes at ${group.map(({ site }) => site).join(", ")}:`;
    return changes.length === 0 ? [] : [heading, ...changes.map((line) => `  ${line}`)];
  });
}

/** Changes nothing. Throws OutlastError (refused: exit 4; no agent answers: exit 3). */
export async function proposePlan(session: AgentSession, plan: Plan, text: string): Promise<PlanProposal> {
  const answers = await Promise.all(
    plan.sites.map(async (site) => {
      const agent = [site.name, agentUrl(site)] as const;
      return { site: site.name, agent, preview: await previewAt(session, agent, text) };
    }),
  );
  const previews = answers.flatMap(({ preview, ...answer }) =>
    preview === null ? [] : { ...answer, ...preview },
  );
  const usable = previews
    .filter(({ site, rollout }) => rollout !== undefined && session.agents.some(([name]) => name === site))
    .toSorted((a, b) => (b.revision ?? -1) - (a.revision ?? -1));
  const [first] = usable;
  if (first?.rollout === undefined)
    throw agentClientError(
      "NO_AGENT_ANSWERS",
      "no data site's agent responds and accepts these credentials",
      `agents of ${session.agents.map(([name]) => name).join(", ")}`,
      "check the sites' addresses in the plan, and see 'outlast status'",
      3,
    );
  const { rollout, settings, site } = first;
  if ("refused" in rollout) throw planRefusedError(rollout.refused, `site ${site}`);
  const informed = { ...session, agents: usable.map(({ agent }) => agent) };
  if ("running" in rollout) {
    const carryOut = () => followOperation(informed, { ...rollout.running, proofs: [] });
    return { lines: ["This plan is already being applied."], isRunning: true, carryOut };
  }
  const { effects, isUnfinished, revision, added } = rollout;
  const changes = describeChanges(previews);
  const isNeeded = changes.length > 0 || isUnfinished;
  const silent = answers.filter((answer) => answer.preview === null && !added.includes(answer.site));
  return {
    lines: [
      ...changes,
      ...(isUnfinished ? ["An earlier change has not finished, and will be completed."] : []),
      ...(isNeeded ? ["Effect:", ...effects.map((effect) => `  ${effect}`)] : []),
      ...silent.map((answer) => `${answer.site} has not answered; it adopts the applied plan by itself.`),
    ],
    isRunning: false,
    carryOut: isNeeded
      ? () => requestAndFollowOperation(informed, { kind: "apply", settings, revision })
      : null,
  };
}
