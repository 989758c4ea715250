// Validates API requests and starts them as workflows in the store.
import {
  currentWorkflowStep,
  newWorkflow,
  type WorkflowRecord,
} from "../../state-machine/workflows/advance.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import {
  hasPromoted,
  hasReleased,
  isHandover,
  siteOfStep,
  type WorkflowRequest,
  type WorkflowStep,
} from "../../state-machine/workflows/steps.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import { noPromotableSiteRefusal, promotableSites } from "../../state-machine/promotable.ts";
import { mayHaveChanged, UNFENCE_UNCONFIRMED } from "../../state-machine/workflows/orphaned-step.ts";
import type { WhenReplicaLost } from "../../../core/plan/plan.ts";
import { whenReplicaLostNow } from "../../state-machine/site-state.ts";
import { reseedRefusal } from "../../state-machine/workflows/reseed-rules.ts";
import {
  bestSwitchoverTarget,
  type SwitchoverCandidate,
  promotionRefusal,
} from "../../state-machine/workflows/switchover-target.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { isPrimaryServing, servingPrimaryRefusal } from "./serving-primary.ts";
import type { Unfence } from "./unfence.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import { newWorkflowId, type WorkflowStore } from "./store.ts";
import type { FailoverPolicy } from "../loop/policy.ts";
import type { WorkflowResponse, WorkflowRequestBody } from "../../../core/api/agent-workflows.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { diskRefusal } from "../readiness/write-failures.ts";
import { WRITE_UNCONFIRMED } from "../store/client.ts";

export interface WorkflowRequestsOptions {
  readonly site: string;
  readonly sites: readonly string[];
  /** The first candidate is the preferred primary. */
  readonly candidates: readonly string[];
  readonly policy: FailoverPolicy;
  /** The other data sites normally have a copy of the data. */
  readonly hasStandbys: boolean;
  /** The engine does not support standbys. */
  readonly withoutStandbys: boolean;
  readonly token: string;
  readonly decisions: DecisionLoop;
  readonly workflowStore: WorkflowStore;
  readonly unfence: Unfence;
  /** Returns the standbys as their agents and the primary report them now, in order of preference. `onlySite` is the target, if known. */
  readonly standbys: (onlySite?: string) => Promise<readonly SwitchoverCandidate[]>;
  /** False if the site's agent does not respond. */
  readonly hasStorageFailedAt: (site: string) => Promise<boolean>;
  readonly clock: Clock;
  readonly log: Pick<Log, "emit">;
  readonly signal: AbortSignal;
}

const VIEW_AGE_MAX_MS = 5_000;
const REQUIRE_STANDBY: ReadonlySet<string> = new Set(["switchover", "failback", "reinitialise"]);

/** The site that a step is waiting for. Steps that involve every site, or none, name none. */
function stepSiteOf(step: WorkflowStep | null): Pick<WorkflowResponse, "stepSite"> {
  const stepSite = step?.kind === "promote" ? step.site : step && siteOfStep(step);
  return stepSite === null ? {} : { stepSite };
}

export const workflowResponseOf = (workflowRecord: WorkflowRecord): WorkflowResponse => ({
  id: workflowRecord.id,
  kind: workflowRecord.request.kind,
  step: currentWorkflowStep(workflowRecord)?.kind ?? null,
  ...stepSiteOf(currentWorkflowStep(workflowRecord)),
  proofs: [...workflowRecord.proofs],
  ended: workflowRecord.ended,
  endedBecause: workflowRecord.endedBecause,
  hasPromoted: hasPromoted(workflowRecord.request, workflowRecord.at),
  ...(hasReleased(workflowRecord.request, workflowRecord.at) && { hasReleased: true }),
  ...(mayHaveChanged(workflowRecord) && { mayHaveChanged: true }),
  by: workflowRecord.requestedBy,
  ...(isHandover(workflowRecord.request.kind) ? { from: workflowRecord.request.from } : {}),
});

/** Builds the workflow request, or explains why it is not possible now. */
export function buildWorkflowRequest(
  body: WorkflowRequestBody,
  view: ClusterView,
  site: string,
  sites: readonly string[],
  preferred: string | null = sites[0] ?? null,
  whenReplicaLost: WhenReplicaLost = "block",
): WorkflowRequest | { readonly refused: string } {
  const epochRecord = view.epoch?.value;
  // A failover that is waiting for seals can be restarted with an accepted data loss.
  const isAwaitingSeals = epochRecord?.phase === "sealing" && body.kind === "failover";
  const primary = epochRecord?.primary ?? (isAwaitingSeals ? (view.opened?.value.primary ?? null) : null);
  const unknownSite = [body.site, body.to].find((name) => name !== undefined && !sites.includes(name));
  if (unknownSite !== undefined) return { refused: `there is no site ${unknownSite}` };
  if (epochRecord === undefined) return { refused: "the cluster has not been bootstrapped yet" };
  const opened = view.opened?.value;
  if (body.lastEpoch !== undefined && opened !== undefined && opened.epoch > body.lastEpoch)
    return { refused: `${opened.primary} has meanwhile become the primary of epoch ${opened.epoch}` };
  // These are allowed during a failover, which may be waiting for them.
  if (body.kind === "fence" || body.kind === "unfence") {
    const targetSite = body.site ?? primary ?? site;
    return { kind: body.kind, from: targetSite, to: null, coordinator: targetSite };
  }
  if (body.kind === "pause" || body.kind === "resume")
    return { kind: body.kind, from: primary ?? site, to: null, coordinator: site };
  // The site itself decides whether it is a standby that keeps the chosen primary waiting (../member/discard-data.ts).
  if (
    body.kind === "reinitialise" &&
    epochRecord.phase === "named" &&
    body.site !== undefined &&
    body.site !== primary
  )
    return { kind: "reinitialise", from: body.site, to: null, coordinator: body.site };
  if ((epochRecord.phase !== "opened" && !isAwaitingSeals) || primary === null)
    return { refused: "there is no primary: a failover is in progress" };
  const from = body.site ?? primary;
  switch (body.kind) {
    case "switchover":
      // The CLI matches this text (isTooOld in src/failover/client/run-workflow.ts), so it must not be reworded.
      if (body.to === undefined) return { refused: "a switchover names its target" };
      if (body.to === primary) return { refused: `${primary} is already the primary` };
      return { kind: "switchover", from: primary, to: body.to, coordinator: body.to };
    case "failback": {
      const to = body.to ?? preferred;
      if (to === null) return { refused: "a failback requires a target site (--to)" };
      if (to === primary) return { refused: `${to} is already the primary: no failback is needed` };
      return { kind: "failback", from: primary, to, coordinator: to };
    }
    case "reinitialise": {
      if (body.site === undefined) return { refused: "specify the site to reinitialise" };
      const synchronousSet = view.opened?.value;
      const reason =
        synchronousSet === undefined
          ? "the synchronous standbys are not known from the consensus store yet"
          : reseedRefusal(from, primary, synchronousSet, whenReplicaLost);
      if (reason !== null) return { refused: reason };
      return { kind: "reinitialise", from, to: null, coordinator: from };
    }
    case "failover": {
      // If the coordinator becomes silent, the other sites continue.
      const coordinator = body.to ?? (site === primary ? sites.find((other) => other !== primary) : site);
      if (coordinator === undefined || coordinator === primary)
        return { refused: `${primary} is the primary: a failover must be coordinated by another site` };
      return {
        kind: "failover",
        from: primary,
        to: null,
        coordinator,
        ...(isAwaitingSeals && { isRestart: true }),
      };
    }
    default:
      return body.kind satisfies never;
  }
}

export function startWorkflowRequests(options: WorkflowRequestsOptions): Omit<WorkflowHandlers, "history"> {
  const { site, sites, candidates, policy, token, decisions, workflowStore, unfence, clock, log, signal } =
    options;

  /** Runs an unfence alongside the current workflow, because a failover may be waiting for this very site. */
  async function unfenceAlongside(requested: WorkflowRecord): Promise<WorkflowResponse | null> {
    const newRecord = { ...requested, askedAt: clock.wall() };
    if (!(await workflowStore.writeAlongside(newRecord, signal))) return null;
    const proofs = [{ what: "another workflow is running, so this one runs alongside it", by: site }];
    const completedRecord = (what: string): WorkflowRecord => ({
      ...newRecord,
      at: 2,
      proofs: [...proofs, { what, by: site }],
      ended: "done",
    });
    void (async () => {
      const result = await unfence(newRecord.reason, (what) =>
        workflowStore.writeAlongside(completedRecord(what), signal),
      ).catch(diskRefusal);
      if (typeof result === "object" && "what" in result) return;
      const endedBecause = result === "unknown" ? UNFENCE_UNCONFIRMED : result.refused;
      await workflowStore.writeAlongside(
        { ...newRecord, at: 1, proofs, ended: "refused", endedBecause },
        signal,
      );
    })();
    return workflowResponseOf(newRecord);
  }

  /** Chooses the target of a switchover that names none, and refuses a target that must not become the primary. */
  async function withTarget(
    body: WorkflowRequestBody,
  ): Promise<WorkflowRequestBody | { readonly refused: string }> {
    if (!isHandover(body.kind) || options.withoutStandbys) return body;
    const standbys = await options.standbys(body.to);
    if (body.kind === "switchover" && body.to === undefined) {
      const to = bestSwitchoverTarget(standbys);
      return typeof to === "string" ? { ...body, to } : to;
    }
    const target = standbys.find(({ name }) => name === body.to);
    if (target === undefined) return body;
    // A failback first waits for its target to catch up, which may end the target's problems.
    const refusal = promotionRefusal(
      body.kind === "failback" ? { ...target, problems: [], precheckFailure: null } : target,
    );
    return refusal === null ? body : { refused: refusal };
  }

  /**
   * A failover away from a primary that renews its lease although its storage has failed runs as a switchover. That loses nothing,
   * and cannot end with the same primary because it has the longest log. Returns null if the request stays a failover, as it does
   * with `--depose-primary`, because the primary may be unable to complete a switchover.
   */
  async function asSwitchover(failover: WorkflowRequestBody): Promise<WorkflowRequestBody | null> {
    if (failover.deposePrimary === true) return null;
    const primary = decisions.state().view?.epoch?.value.primary ?? null;
    if (primary === null || options.withoutStandbys || !(await options.hasStorageFailedAt(primary)))
      return null;
    const switchover = await withTarget({ ...failover, kind: "switchover" });
    return "refused" in switchover ? null : switchover;
  }

  return {
    token,
    async begin(rawBody, certifiedName) {
      const requested = await withTarget(rawBody);
      if ("refused" in requested) return requested;
      const isRenewing =
        requested.kind === "failover" && (await isPrimaryServing(decisions.state, clock, signal));
      const body = (isRenewing ? await asSwitchover(requested) : null) ?? requested;
      const isServing = isRenewing && body.kind === "failover";
      const { view } = decisions.state();
      if (view === null) return { refused: "the consensus store has not answered yet" };
      if (options.withoutStandbys && REQUIRE_STANDBY.has(body.kind))
        return {
          refused: `this engine has no standbys and can be moved only by restoring a backup: stop all writers, then run 'outlast backup now', 'outlast fence --site ${view.opened?.value.primary}' and 'outlast failover --to SITE'`,
        };
      const whenReplicaLost = whenReplicaLostNow(decisions.state());
      const builtRequest = buildWorkflowRequest(body, view, site, sites, candidates[0], whenReplicaLost);
      if ("refused" in builtRequest) return builtRequest;
      const mayDepose = body.deposePrimary === true && body.reason !== undefined;
      if (isServing && !mayDepose) return { refused: servingPrimaryRefusal(builtRequest.from) };
      const request: WorkflowRequest = {
        ...(policy.completeWorkflow?.(builtRequest) ?? builtRequest),
        ...(body.kind === "failover" && !mayDepose && { lastLeaseRevision: view.lease?.revision ?? 0 }),
      };
      const others = candidates.filter((name) => name !== request.from);
      if (isServing && options.hasStandbys && others.length > 0 && promotableSites(others, view).length === 0)
        return { refused: noPromotableSiteRefusal(request.from) };
      const id = newWorkflowId(view.epoch?.value.epoch ?? 0);
      const newRecord: WorkflowRecord = {
        ...newWorkflow(id, request, body.by, body.reason ?? null, body.allowDataLoss),
        ...(certifiedName === null ? {} : { person: certifiedName }),
      };
      const { kind: workflow } = request;
      const reason = newRecord.reason;
      log.emit({
        event: "workflow-asked",
        workflow,
        by: body.by,
        certified: certifiedName !== null,
        why: reason,
      });
      const started = await workflowStore.begin(newRecord, view, signal);
      if (started === "unknown") return WRITE_UNCONFIRMED;
      if (started !== null)
        return { ...workflowResponseOf(started), ...(isServing && { from: request.from }) };
      const alongside =
        request.kind === "unfence" && request.from === site ? await unfenceAlongside(newRecord) : null;
      return (
        alongside ?? {
          refused:
            "another workflow is in progress, or the consensus store is unavailable; nothing was changed: see 'outlast status'. If most sites are lost for good, use 'outlast failover --lost'",
        }
      );
    },
    async read(id) {
      // An agent that has lost the store would report its last view for ever, and the command would ask no other.
      const { view, storeReadAtMs, settings } = decisions.state();
      const isCurrent =
        storeReadAtMs !== null &&
        clock.nowMs() - storeReadAtMs <= linkTimeoutMs(VIEW_AGE_MAX_MS, "storeRead", settings.timings);
      const running = isCurrent ? view?.runningWorkflow?.value : undefined;
      const workflowRecord = running?.id === id ? running : await workflowStore.read(id, signal);
      // An agent that has no view, such as one of two that has restarted alone, does not advance the workflow either.
      if (workflowRecord?.ended === null && decisions.state().view === null) return null;
      return workflowRecord === null ? null : workflowResponseOf(workflowRecord);
    },
  };
}
