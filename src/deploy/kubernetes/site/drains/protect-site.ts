// Maintains a site's disruption budgets, and determines the condition Evictable (docs/adr/0081).
//
// The site's budget is closed at rest, so it is safe while the operator is down. It opens only while the pod's node is
// being drained, the workload can spare the site, and it is the site's turn.
import { siteKubernetes } from "../../../../core/plan/kubernetes.ts";
import type { WorkloadStatus } from "../../../../failover/status/workload-status.ts";
import { resourcePath } from "../../api-client.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  unknownCondition,
} from "../../kubernetes-object.ts";
import type { PlanTurn } from "../../plan-turn.ts";
import { placementKey } from "../../teams/placement.ts";
import { gatewayCount } from "../gateways.ts";
import type { DeployedSite } from "../objects.ts";
import {
  buildDisruptionBudget,
  buildTurnBudget,
  closedBudget,
  isBeingDrained,
  OPEN_BUDGET,
  whySiteIsNeeded,
} from "./eviction.ts";
import { issueTurnPermit } from "./turn-permit.ts";
import { type ClockOffset, clockProblem, evictionTurn } from "./turns.ts";

export interface WorkloadObservation {
  /** Null if unknown. */
  readonly status: WorkloadStatus | null;
  /** When the agents were asked for it, in RFC 3339. */
  readonly queriedAt: string;
  /** Returns an error message if no query can even be attempted. */
  readonly queryClocks: () => Promise<readonly ClockOffset[] | string>;
}

interface EvictionDecision {
  readonly condition: ConditionState;
  /** Until when the budget is open, in ms since 1970. */
  readonly openUntilMs?: number;
}

const spare = (message: string): ConditionState => ({ status: "True", reason: "Spare", message });

/** Returns whether the node of the site's pod is being drained, or why that is unknown. */
async function checkNode(
  { cluster, signal }: PlanTurn,
  { placement }: DeployedSite,
): Promise<boolean | ConditionState> {
  const pod = cluster.objectsIn(placement.namespace).pods.get(`${placementKey(placement)}-0`);
  const { nodeName } = (pod?.["spec"] ?? {}) as { readonly nodeName?: string };
  if (nodeName === undefined) return false;
  const response = await cluster.api.get(resourcePath("Node", null, nodeName), signal);
  if (response.status === 200) return isBeingDrained(response.body as KubernetesObject);
  if (response.status === 404) return false;
  return response.status === 403
    ? falseCondition(
        "Forbidden",
        `the operator may not get node ${nodeName}, so it cannot see a drain, and a drain waits. Upgrade the chart, or apply deploy/operator.yaml again`,
      )
    : apiErrorCondition(`Node ${nodeName}`, response);
}

async function decideEviction(
  turn: PlanTurn,
  deployed: DeployedSite,
  { status, queriedAt, queryClocks }: WorkloadObservation,
): Promise<EvictionDecision> {
  const { plan, site } = deployed;
  const needed = whySiteIsNeeded(site, status);
  if (needed !== null) {
    const message = `${needed.message}, so a node drain waits. Deleting the pod overrides this`;
    return { condition: { ...needed, message } };
  }
  const isDrained = await checkNode(turn, deployed);
  if (typeof isDrained !== "boolean") return { condition: isDrained };
  if (!isDrained)
    return {
      condition: spare(`the workload can spare ${site}, so a drain of its node would evict it in its turn`),
    };
  const offsets = await queryClocks();
  const problem =
    typeof offsets === "string"
      ? unknownCondition("StatusUnknown", `cannot compare the sites' clocks: ${offsets}`)
      : clockProblem(offsets);
  if (problem !== null) return { condition: problem };
  const { fromMs, untilMs } = evictionTurn(plan, site, Date.parse(turn.cluster.clock.wall()));
  // A status from before the turn may not show the previous site's eviction yet.
  if (Date.parse(queriedAt) >= fromMs) {
    const refusal = await issueTurnPermit(turn, deployed, untilMs);
    if (refusal !== null) return { condition: refusal };
    return { condition: spare(`the workload can spare ${site}, and it is its turn`), openUntilMs: untilMs };
  }
  return {
    condition: falseCondition(
      "AwaitsTurn",
      `the node is cordoned, and its drain waits for the turn of ${site} at ${new Date(fromMs).toISOString().slice(0, 19)}Z, so that two clusters do not evict their sites at once`,
    ),
  };
}

/** Applies the disruption budgets, and returns the condition Evictable. */
export async function protectSite(
  turn: PlanTurn,
  deployed: DeployedSite,
  observation: WorkloadObservation,
): Promise<ConditionState> {
  const { cluster, writer, signal } = turn;
  const { plan, site } = deployed;
  const atRest = closedBudget(site, observation.status);
  const closed = buildDisruptionBudget(deployed, "site", atRest);
  const gateways =
    gatewayCount(plan, site) === 0 ? [] : [buildDisruptionBudget(deployed, "gateway", OPEN_BUDGET)];
  if (siteKubernetes(plan, site).disruptionBudget === false) {
    for (const budget of [closed, ...gateways]) {
      const refusal = await writer.remove(budget);
      if (refusal !== null) return { ...refusal, status: "Unknown" };
    }
    return { status: "True", reason: "NoBudget", message: "spec.kubernetes.disruptionBudget is false" };
  }
  const { condition, openUntilMs } = await decideEviction(turn, deployed, observation);
  const open = buildTurnBudget(deployed, atRest);
  // The writer must send the closed budget again, although it is the last one that it wrote.
  if (openUntilMs !== undefined) writer.markMissing(closed);
  const refusal =
    (await (openUntilMs === undefined
      ? writer.apply(closed)
      : cluster.budgets.open({ open, closed }, openUntilMs - Date.parse(cluster.clock.wall()), signal))) ??
    (await writer.apply(...gateways));
  return refusal === null ? condition : { ...refusal, status: "Unknown" };
}
