// Decides whether the workload can spare a site and whether its node is being drained, and builds the
// PodDisruptionBudgets. Pure.
//
// A budget counts only one cluster's pods, but a quorum spans clusters. An evicted primary switches over before it stops.
import * as z from "zod";
import type { ErrorCode } from "../../../../core/errors/catalogue.ts";
import { UNPROTECTED_ROWS } from "../../../../failover/state-machine/data-loss/failover-loss.ts";
import { RPO_UNKNOWN } from "../../../../failover/status/conditions.ts";
import { workloadProblems } from "../../../../failover/status/problems.ts";
import type { WorkloadStatus } from "../../../../failover/status/workload-status.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  OPERATOR_LABELS,
  POD_ROLES,
} from "../../kubernetes-object.ts";
import { type DeployedSite, type PodRole, podSelector, siteMetadata } from "../objects.ts";
import { GATEWAY_SUFFIX } from "../gateways.ts";

/** Findings about the stored data. Waiting does not end them, and stopping a site does not add to them. */
const DATA_FINDINGS: readonly ErrorCode[] = ["COLLATION_VERSION_DIFFERS", "PAGE_CORRUPT"];
const UNAFFECTED_BY_EVICTION: readonly ErrorCode[] = [
  ...DATA_FINDINGS,
  "RPO_UNKNOWN",
  "DATA_LOSS_UNREVIEWED",
];

/** An evicted primary switches over, which would expose clients to a finding that only a standby has. */
function isHealthyEnough(site: string, status: WorkloadStatus): boolean {
  const problems = workloadProblems(status).filter(({ severity }) => severity !== "warning");
  const isNewToClients = (code: ErrorCode): boolean =>
    status.primary === site &&
    DATA_FINDINGS.includes(code) &&
    !problems.some((each) => each.code === code && each.where === site);
  return problems.every(({ code }) => UNAFFECTED_BY_EVICTION.includes(code) && !isNewToClients(code));
}

/** A switchover replicates asynchronous commits first, but empties unprotected tables. Returns null if there are none. */
export function whyPrimaryLosesRows({ conditions, primary }: WorkloadStatus): ConditionState | null {
  const unprotected = conditions.find(
    ({ reason, message }) => reason === RPO_UNKNOWN && message.includes(UNPROTECTED_ROWS),
  );
  return unprotected === undefined
    ? null
    : falseCondition(
        "UnprotectedRows",
        `${primary} is the primary, and stopping it would lose rows: ${unprotected.message}. Make these tables logged, or list them in spec.workload.expendable`,
      );
}

/** Returns why the workload needs the site now, or null if it can spare it. A null status is unknown. */
export function whySiteIsNeeded(site: string, status: WorkloadStatus | null): ConditionState | null {
  if (status === null || status.phase === "unknown")
    return falseCondition("StatusUnknown", "the state of the other sites is unknown");
  if (
    status.phase === "taking-over" ||
    status.running !== null ||
    status.operations.some(({ state }) => state === "running")
  )
    return falseCondition("OperationRunning", "a failover, switchover or other operation is running");
  const others = status.sites.filter((each) => each.site !== site);
  const silentSites = others.filter(({ answers: responds }) => !responds).map((each) => each.site);
  const toleratesLoss = status.survives.some(({ domain, now }) => domain === "site" && now >= 1);
  const areOthersHealthy =
    status.conditions.some((each) => each.type === "Available" && each.status === "True") &&
    others.every(({ role, data, vote }) => vote === "yes" && (role === "witness" || data === "yes"));
  // A drain may evict the application on the primary's claims first, and its cordon fails a standby's start check.
  // Either lasts until this site has moved.
  const causedByDrain = status.primary === site ? "CLAIMS_NOT_SERVED" : "CLAIMS_NOT_READY";
  const lacksApplication =
    (status.primary === site || areOthersHealthy) &&
    status.sites.some(
      (each) => each.site === site && each.problems?.some(({ code }) => code === causedByDrain),
    );
  const isHealthy = status.asPromised === true || isHealthyEnough(site, status);
  // Some plans never tolerate the loss of a site. Waiting cannot make them healthier than their objectives.
  if (!toleratesLoss && !((isHealthy || lacksApplication) && silentSites.length === 0))
    return falseCondition(
      "NoRedundancy",
      `the workload would not survive the loss of a site now${silentSites.length === 0 ? "" : `: no response from ${silentSites.join(", ")}`}`,
    );
  // Unlike PeerReady, this also holds while failover is paused.
  const hasSuccessor = others.some(({ canTakeOver }) => canTakeOver === "yes");
  if (status.primary === site && !hasSuccessor)
    return falseCondition(
      "NoStandbyReady",
      `${site} is the primary, and no standby is ready for a switchover`,
    );
  return status.primary === site ? whyPrimaryLosesRows(status) : null;
}

const nodeSchema = z.object({
  spec: z
    .object({
      unschedulable: z.boolean().default(false),
      taints: z.array(z.object({ key: z.string() })).default([]),
    })
    .prefault({}),
});

/** Karpenter and the cluster autoscaler taint a node that they drain, instead of cordoning it. */
const DRAIN_TAINTS = ["karpenter.sh/disrupted", "karpenter.sh/disruption", "ToBeDeletedByClusterAutoscaler"];

/** A refused eviction leaves no trace, so a node that is only cordoned counts too. */
export function isBeingDrained(node: KubernetesObject): boolean {
  const { unschedulable, taints } = nodeSchema.parse(node).spec;
  return unschedulable || taints.some(({ key }) => DRAIN_TAINTS.includes(key));
}

export interface DisruptionBudget {
  readonly maxUnavailable: 0 | 1;
  readonly unhealthyPodEvictionPolicy: "AlwaysAllow" | "IfHealthyBudget";
}

export const OPEN_BUDGET: DisruptionBudget = { maxUnavailable: 1, unhealthyPodEvictionPolicy: "AlwaysAllow" };

/**
 * A pod is also not ready if only its backup scheduler fails or its kubelet is silent, while its agent still votes. Such a
 * pod is protected. One whose agent does not respond must not hold up the repair of its node.
 */
export const closedBudget = (site: string, status: WorkloadStatus | null): DisruptionBudget => ({
  maxUnavailable: 0,
  unhealthyPodEvictionPolicy:
    status?.sites.some((each) => each.site === site && each.answers) === true
      ? "IfHealthyBudget"
      : "AlwaysAllow",
});

export const buildDisruptionBudget = (
  deployed: DeployedSite,
  role: PodRole,
  budget: DisruptionBudget,
): KubernetesObject => ({
  apiVersion: "policy/v1",
  kind: "PodDisruptionBudget",
  metadata: siteMetadata(deployed, role, role === "gateway" ? GATEWAY_SUFFIX : ""),
  spec: { selector: { matchLabels: podSelector(deployed.placement, role) }, ...budget },
});

/** The site's budget in its turn. It equals `closed` in effect unless a permit is ready (turn-permit.ts). */
export const buildTurnBudget = (deployed: DeployedSite, closed: DisruptionBudget): KubernetesObject => ({
  ...buildDisruptionBudget(deployed, "site", closed),
  spec: {
    selector: {
      matchLabels: deployed.placement.selector,
      matchExpressions: [
        { key: OPERATOR_LABELS.name, operator: "In", values: [POD_ROLES.site, POD_ROLES.permit] },
      ],
    },
    minAvailable: 1,
    unhealthyPodEvictionPolicy: closed.unhealthyPodEvictionPolicy,
  },
});
