// Accepts or refuses requests for routine operations, and describes operations for status and history.
import { isAgentTooOld, TOO_OLD, TOO_OLD_REMEDY } from "../../../core/api/oldest-release.ts";
import type { OperationResponse, OperationRequestBody, PlanPreview } from "../../../core/api/operations.ts";
import { describeSettingChanges } from "../../../core/failover/setting-changes.ts";
import type { EngineConfiguration } from "../../../engines/contracts/engine.ts";
import {
  currentOperationStep,
  isPastChecks,
  type RoutineOperation,
  type OperationRequest,
  operationSteps,
} from "../../state-machine/operations/operation.ts";
import { promotionRefusal } from "../../state-machine/workflows/switchover-target.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { type ClusterStateOptions, type ClusterState, readClusterState } from "./cluster-state.ts";
import type { OperationStore, StoredOperations } from "./store.ts";
import type { NotAccepted } from "../api/server.ts";
import { NEEDS_STANDBYS_MESSAGE } from "../loop/policy.ts";
import type { AgentHistoryEntry } from "../../../core/api/agent-workflows.ts";
import { WRITE_UNCONFIRMED } from "../store/client.ts";
import { currentHost } from "../../host.ts";
import { NO_APPLY_MESSAGE, type PlanSettings } from "../../../core/api/applied-plan.ts";
import { canonicalJson } from "../../../core/text/canonical-json.ts";
import type { PlanFollower } from "../plan/follower.ts";
import { proposeRollout } from "./plan-proposal.ts";

export interface OperationRequestsOptions extends ClusterStateOptions {
  readonly withoutStandbys: boolean;
  readonly configuration: EngineConfiguration | null;
  readonly store: OperationStore;
  /** Null if the plan cannot be changed while the agent runs. */
  readonly planFollower: PlanFollower | null;
  readonly clock: Clock;
  readonly log: Log;
}

export const NO_CONFIGURATION_MESSAGE =
  "'reload', 'config', 'credentials' and 'restart --pending' need PostgreSQL with 'databases: yours' in the plan";
export const STORE_UNAVAILABLE_MESSAGE = "the consensus store does not answer; see 'outlast status'";

const reportedSteps = ({ steps, results }: RoutineOperation) =>
  results.flatMap(({ what }, index) =>
    what === null ? [] : [{ step: steps[index]?.kind ?? "", what, by: steps[index]?.site ?? "" }],
  );

export const operationResponseOf = (operation: RoutineOperation): OperationResponse => ({
  id: operation.id,
  kind: operation.request.kind,
  summary: operation.summary,
  by: operation.by,
  ...(operation.request.kind === "scheduled-switchover" ? { at: operation.request.at } : {}),
  step: currentOperationStep(operation),
  proofs: reportedSteps(operation).map(({ what, by }) => ({ what, by })),
  changed: isPastChecks(operation),
  ended: operation.ended,
  endedBecause: operation.endedBecause,
});

export const operationHistoryEntry = (operation: RoutineOperation): AgentHistoryEntry => ({
  at: operation.askedAt,
  kind: operation.request.kind,
  by: operation.by,
  person: operation.person,
  why: operation.reason,
  from: null,
  to: null,
  epoch: null,
  outcome: operation.ended ?? "running",
  ...(operation.ended === "refused" && isPastChecks(operation) ? { failed: true } : {}),
  because: operation.endedBecause,
  predictedLoss: null,
  reallyLost: null,
  steps: [{ step: "request", what: operation.summary, by: operation.by }, ...reportedSteps(operation)],
});

function summaryOf(request: OperationRequest, primary: string): string {
  switch (request.kind) {
    case "restart":
      return `restart of ${request.site ?? "all sites"}${request.pendingOnly === true ? " where pending" : ""}`;
    case "reload":
      return `reload of ${request.site ?? "all sites"}`;
    case "config":
      return describeSettingChanges(request.changes);
    case "apply":
      return "change of the plan";
    case "rotate-credentials":
      return "rotation of the password of the role outlast";
    case "scheduled-switchover":
      return `switchover from ${primary} to ${request.to ?? "the best standby"} at ${request.at}`;
    default:
      return request satisfies never;
  }
}

function participationRefusal(site: string, { statuses }: ClusterState): string | null {
  const status = statuses.get(site);
  if (typeof status !== "object")
    return `the agent of ${site} does not answer (${status}): bring the site back first; nothing was changed`;
  return isAgentTooOld(status) ? `the agent of ${site} ${TOO_OLD}: ${TOO_OLD_REMEDY}` : null;
}

const occupiedMessage = (stored: StoredOperations, slot: "running" | "scheduled"): string =>
  `another operation is ${slot}: ${stored[slot]?.summary ?? "one started by a newer release"}; ${slot === "running" ? "wait for it" : "remove it with 'outlast switchover --cancel'"}`;

export function startOperationRequests(options: OperationRequestsOptions) {
  const { plan, configuration, decisions, store, clock, log, signal } = options;
  const sites = plan.members.map(({ name }) => name);

  function unsupportedReason(request: OperationRequest): string | null {
    if (request.kind === "apply") return null;
    const namedSite =
      request.kind === "scheduled-switchover" ? request.to : "site" in request ? request.site : undefined;
    if (namedSite !== undefined && !sites.includes(namedSite)) return `${namedSite} is not a site with data`;
    const unsupported = options.withoutStandbys
      ? NEEDS_STANDBYS_MESSAGE
      : (plan.policy.operationRefusal?.(request.kind) ?? null);
    if (unsupported !== null || request.kind === "scheduled-switchover") return unsupported;
    if (request.kind === "restart" && request.pendingOnly !== true) return null;
    if (configuration === null) return NO_CONFIGURATION_MESSAGE;
    const names = request.kind === "config" ? Object.keys(request.changes) : [];
    return names.map((name) => configuration.reservedReason(name)).find((reason) => reason !== null) ?? null;
  }

  function scheduleRefusal(request: OperationRequest, { primary, standbys }: ClusterState): string | null {
    if (request.kind !== "scheduled-switchover") return null;
    const now = clock.wall();
    if (Date.parse(request.at) <= Date.parse(now)) return `${request.at} is in the past (it is ${now})`;
    if (decisions.state().view?.control?.value.paused === true)
      return "the workload is paused: run 'outlast resume' first";
    if (request.to === primary) return `${primary} is already the primary`;
    const target = standbys.find(({ name }) => name === request.to);
    return target === undefined ? null : promotionRefusal(target);
  }

  async function cancel(by: string): Promise<OperationResponse | NotAccepted> {
    const stored = await store.read(signal);
    if (stored === null) return { refused: STORE_UNAVAILABLE_MESSAGE };
    if (stored.scheduled === null)
      return {
        refused:
          stored.running?.request.kind === "scheduled-switchover"
            ? "the scheduled switchover has already begun"
            : "no switchover is scheduled",
      };
    const scheduled = {
      ...stored.scheduled,
      ended: "cancelled",
      endedBecause: `cancelled by ${by}`,
    } as const;
    const outcome = await store.write(stored, { scheduled }, signal);
    if (outcome === "unknown") return WRITE_UNCONFIRMED;
    return outcome === "swapped"
      ? operationResponseOf(scheduled)
      : {
          refused:
            "the scheduled switchover has just changed, or the consensus store is unavailable; see 'outlast status'",
        };
  }

  /** Returns the operation that is already applying these settings, or else the rollout that would. */
  async function rolloutFor(settings: PlanSettings, stored: StoredOperations) {
    const { planFollower } = options;
    const { running } = stored;
    if (planFollower === null) return { refused: NO_APPLY_MESSAGE };
    if (
      running?.request.kind === "apply" &&
      canonicalJson(running.request.settings) === canonicalJson(settings)
    )
      return { running };
    return stored.revisions.running === 0
      ? await proposeRollout({ ...options, planFollower }, settings, stored)
      : { refused: occupiedMessage(stored, "running") };
  }

  async function previewRollout(settings: PlanSettings): Promise<NonNullable<PlanPreview["rollout"]>> {
    const stored = await store.read(signal);
    if (stored === null) return { refused: STORE_UNAVAILABLE_MESSAGE };
    const planned = await rolloutFor(settings, stored);
    if ("refused" in planned) return planned;
    const isUnfinished = stored.plan?.rollout != null;
    return "running" in planned
      ? { running: operationResponseOf(planned.running) }
      : {
          revision: planned.rollout.revision - 1,
          effects: [...planned.effects],
          added: planned.rollout.added.map(({ name }) => name),
          isUnfinished,
        };
  }

  async function stepsFor(
    request: OperationRequest,
    primary: string,
    cluster: ClusterState,
    stored: StoredOperations,
  ) {
    if (request.kind === "apply") {
      const planned = await rolloutFor(request.settings, stored);
      if (!("rollout" in planned)) return planned;
      const { rollout, steps } = planned;
      return rollout.revision === request.revision + 1
        ? { rollout, steps }
        : { refused: "another plan has been applied since the difference was shown" };
    }
    const steps = operationSteps(request, primary, sites);
    const refused =
      steps.map(({ site }) => participationRefusal(site, cluster)).find((reason) => reason !== null) ??
      scheduleRefusal(request, cluster);
    return refused === null ? { steps } : { refused };
  }

  async function begin(
    { request, by, reason }: OperationRequestBody,
    certifiedName: string | null,
  ): Promise<OperationResponse | NotAccepted> {
    if (request.kind === "cancel-switchover") return await cancel(by);
    const unsupported = unsupportedReason(request);
    if (unsupported !== null) return { refused: unsupported };
    const [cluster, stored] = await Promise.all([readClusterState(options), store.read(signal)]);
    if (stored === null) return { refused: STORE_UNAVAILABLE_MESSAGE };
    const { primary } = cluster;
    if (primary === null) return { refused: "no site is the primary now; see 'outlast status'" };
    const planned = await stepsFor(request, primary, cluster, stored);
    if ("refused" in planned) return planned;
    if ("running" in planned) return operationResponseOf(planned.running);
    const slot = request.kind === "scheduled-switchover" ? "scheduled" : "running";
    if (stored.revisions[slot] !== 0) return { refused: occupiedMessage(stored, slot) };
    const operation: RoutineOperation = {
      id: currentHost().newId().slice(0, 12),
      request,
      summary: summaryOf(request, primary),
      primary,
      by,
      person: certifiedName,
      reason: reason ?? null,
      askedAt: clock.wall(),
      changedAt: clock.wall(),
      ...planned,
      results: [],
      ended: null,
      endedBecause: null,
    };
    const outcome = await store.write(stored, { [slot]: operation }, signal);
    if (outcome === "unknown") return WRITE_UNCONFIRMED;
    if (outcome === "refused")
      return {
        refused:
          "another operation has just begun, or the consensus store is unavailable; see 'outlast history'",
      };
    log.info(`${operation.summary}: requested by ${by}`);
    return operationResponseOf(operation);
  }

  return { begin, previewRollout };
}
