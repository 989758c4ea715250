// Wires together this site's workflows: accepting requests, driving the running workflow, and querying other sites for
// its steps.
import { orUnreadable } from "../../../platform/certificates/certificate-directory.ts";
import { hasReachedTlsStage } from "../../../platform/certificates/tls-identity.ts";
import { sharedAgentToken } from "../../../platform/certificates/join-token.ts";
import { join } from "node:path";
import type { Objective, Plan } from "../../../core/plan/plan.ts";
import type { Engine } from "../../../engines/contracts/engine.ts";
import { sharesRegion } from "../../state-machine/regions.ts";
import { newWorkflow } from "../../state-machine/workflows/advance.ts";
import { lossEvent, describeLoss } from "../../state-machine/data-loss/failover-loss.ts";
import { failoverHistory } from "../../state-machine/workflows/history.ts";
import {
  handoverRefusal,
  promotionRefusal,
  type SwitchoverCandidate,
} from "../../state-machine/workflows/switchover-target.ts";
import { hasStorageFailed } from "../../state-machine/workflows/storage-handover.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import { readClusterState } from "../operations/cluster-state.ts";
import { type OperationRunnerOptions, startOperationRunner } from "../operations/operations.ts";
import type { ReplayEstimate } from "../standby/replay-backlog.ts";
import { type SavedData, startSavedData } from "../standby/saved-data.ts";
import { createSiteCheck, type SiteChecksOptions } from "./site-checks.ts";
import { switchoverObstacles, type WantedStandbys } from "./switchover-obstacles.ts";
import { createUnfence } from "./unfence.ts";
import { isUnresponsive } from "./lost-sites.ts";
import { driveWorkflows } from "./driver.ts";
import type { DataMember } from "../member/data-member.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import { startPrimaryDrain } from "../member/drain.ts";
import { AUTOMATIC_REQUESTER } from "../../state-machine/workflows/steps.ts";
import { newWorkflowId, openWorkflowStore } from "./store.ts";
import { waitForCatchUp } from "../lease/handover.ts";
import { type LossMonitorOptions, startLossMonitor } from "../lease/loss-monitor.ts";
import type { StepContext } from "./step-performers.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import { requireReplication } from "../loop/options.ts";
import type { FailoverHistoryRecorder } from "../store/history.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";
import { startWorkflowTracker, type WorkflowTracker } from "./tracker.ts";
import { startWorkflowRequests } from "./requests.ts";
import { type LossReview, startLossReview } from "./review-loss.ts";
import { allowedLossMs, type LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import { withLossReviews } from "../../state-machine/workflows/loss-review.ts";
import { currentHost } from "../../host.ts";

export interface WorkflowServicesOptions
  extends Omit<OperationRunnerOptions, "workflows">,
    Pick<LossMonitorOptions, "grantor">,
    Pick<SiteChecksOptions, "spec" | "recheckDatabases"> {
  readonly engine: Engine;
  readonly problems: ProblemBoard;
  readonly fullPlan: Plan;
  /** Null unless this site is a standby. */
  readonly replayEstimate: () => ReplayEstimate | null;
  readonly objectives: readonly Objective[];
  readonly member: DataMember;
  readonly metadataFile: AgentMetadataFile;
  readonly actions: StepContext["actions"];
  readonly decisions: DecisionLoop;
  readonly author: string;
  readonly historyRecorder: Pick<FailoverHistoryRecorder, "read" | "recordReview">;
  readonly token: string;
  /** Restarts the agent from the store's state. */
  readonly restartRequested: () => void;
  /** Explains why a switchover should wait, or returns null if it need not. */
  readonly switchoverDelayReason: () => Promise<string | null>;
  /** Closes the fence, whichever epoch is held. */
  readonly closeFence: () => void;
}

export interface WorkflowServices {
  readonly handlers: WorkflowHandlers;
  readonly tracker: WorkflowTracker;
  /** The estimated data loss of a failover, while there is no primary. */
  loss(): LossAssessment | null;
  readonly unreviewedLosses: LossReview["unreviewed"];
  readonly savedData: SavedData["paths"];
  run(): Promise<void>;
}

/** Reads the token from the given file, or from the agent's own. A missing or empty file gets a new token. With a join token, all agents' own are the same. */
export async function readAgentToken(tokenFile: string | null, dataDirectory: string): Promise<string> {
  const file = tokenFile ?? join(dataDirectory, "token");
  const storedToken = (await orUnreadable(currentHost().readOptionalUserText(file), file))?.trim();
  const sharedToken = tokenFile === null && hasReachedTlsStage("secured") ? sharedAgentToken() : null;
  if (storedToken !== undefined && storedToken !== "" && storedToken === (sharedToken ?? storedToken)) {
    if (tokenFile === null) await currentHost().restrictToOwner(file); // leave a given file's mode to its owner
    return storedToken;
  }
  const newToken = sharedToken ?? currentHost().newId();
  await currentHost().writeFileAtomic(file, `${newToken}\n`, OWNER_ONLY);
  return newToken;
}

export function startWorkflowServices(options: WorkflowServicesOptions): WorkflowServices {
  const { site, plan, metadataFile, decisions, storeClient, author, historyRecorder, clock, log, signal } =
    options;
  const workflowStore = openWorkflowStore(storeClient, author, clock.wall);
  const drain = startPrimaryDrain(options);
  const unfence = createUnfence(options);
  const sites = plan.members.map(({ name }) => name);
  const peers = plan.members.filter(({ name }) => name !== site);

  const statuses = () =>
    Promise.all(peers.map(async (peer) => ({ peer, status: await fetchPeerStatus(peer, signal) })));

  async function isResponding(name: string): Promise<boolean> {
    const peer = peers.find((each) => each.name === name);
    return peer !== undefined && typeof (await fetchPeerStatus(peer, signal)) !== "string";
  }

  async function failOver(assessment: LossAssessment): Promise<void> {
    const { view } = decisions.state();
    const from = view?.epoch?.value.primary ?? view?.opened?.value.primary;
    if (view === null || from === undefined) return;
    const request = { kind: "failover", from, to: null, coordinator: site } as const;
    const id = newWorkflowId(view.epoch?.value.epoch ?? 0);
    // The first step is already done, so the initial record contains the estimate.
    const proof = { what: describeLoss(assessment), by: site, loss: assessment };
    const newRecord = { ...newWorkflow(id, request, AUTOMATIC_REQUESTER, null), at: 1, proofs: [proof] };
    const started = await workflowStore.begin(newRecord, view, signal);
    if (started !== "unknown" && started?.id === id) log.emit(lossEvent(assessment, from));
  }
  const lossMonitor = startLossMonitor({ ...options, failOver });

  async function describeEpochs(): Promise<string> {
    const lastBranch = decisions.state().member.logHistory.at(-1);
    const describeSite = (name: string, epoch: number | undefined, position: number | null | undefined) =>
      `${name}: epoch ${epoch ?? "unknown"}, log position ${position ?? "unknown"}`;
    const peerLines = (await statuses()).map(({ peer, status }) =>
      typeof status === "string"
        ? `${peer.name}: ${status}`
        : describeSite(peer.name, status.recovery?.logEpoch ?? undefined, status.recovery?.position),
    );
    return [describeSite(site, lastBranch?.branch, lastBranch?.upTo), ...peerLines].join("; ");
  }

  async function isAnySiteReplaying(): Promise<boolean> {
    const estimates = (await statuses()).map(({ status }) =>
      typeof status === "string" ? null : status.recovery?.replay,
    );
    return [options.replayEstimate(), ...estimates].some((estimate) => (estimate?.remainingMs ?? 0) > 0);
  }

  async function setFenced(reason: string): Promise<void> {
    await metadataFile.update(() => ({ fencedBecause: reason }));
    decisions.distrust(reason);
    options.closeFence();
  }

  const obstacles = switchoverObstacles({ ...options, replication: requireReplication(options.engine) });

  /** Checks `onlySite` that standby over new connections, or all if it is undefined. A cold site runs no engine, and is not checked. */
  async function standbys(onlySite?: string): Promise<readonly SwitchoverCandidate[]> {
    const { standbys: candidates, statuses: peerStatuses } = await readClusterState(options);
    return await Promise.all(
      candidates.map(async (site) => {
        const isChecked = (onlySite ?? site.name) === site.name && promotionRefusal(site) === null;
        return isChecked
          ? { ...site, precheckFailure: await obstacles.toSwitchover(site.name, peerStatuses) }
          : site;
      }),
    );
  }

  const replicationObstacle = async (primary: string, requiredStandbys: WantedStandbys) =>
    await obstacles.toReplication(primary, (await readClusterState(options)).statuses, requiredStandbys);

  async function catchUpRefusal(target: string): Promise<string | null> {
    if (plan.policy.skipsCatchUp === true) return null;
    if ((await waitForCatchUp(options.member, target, clock, signal)).isCaughtUp) return null;
    return `${target} has not caught up in time, so ${site} remains the primary; run the command again when 'outlast status' shows no lag`;
  }

  /** The last check before the primary is drained. It also covers a failback. */
  async function switchoverDelayReason(): Promise<string | null> {
    const to = decisions.state().view?.runningWorkflow?.value.request.to;
    const target = (await standbys(to ?? undefined)).find(({ name }) => name === to);
    const refusal = target === undefined ? null : (plan.policy.handoverRefusal ?? handoverRefusal)(target);
    // A neighbour never joins the synchronous set, which is what shows that other standbys have caught up.
    const lags =
      to != null &&
      sharesRegion(plan.regions, site, to) &&
      (target?.lagBytes ?? 0) > requireReplication(options.engine).maxHealthyLag;
    return refusal ?? (lags ? `${to} is still catching up` : await options.switchoverDelayReason());
  }

  const hasOwnStorageFailed = () => hasStorageFailed(options.problems.all());

  async function hasStorageFailedAt(name: string): Promise<boolean> {
    const peer = peers.find((each) => each.name === name);
    if (peer === undefined) return hasOwnStorageFailed();
    const status = await fetchPeerStatus(peer, signal);
    return typeof status !== "string" && hasStorageFailed(status.recovery?.readiness?.problems ?? []);
  }

  const requests = startWorkflowRequests({
    site,
    sites,
    candidates: plan.candidates,
    policy: plan.policy,
    hasStandbys: plan.hasStandbys,
    withoutStandbys: options.withoutStandbys,
    token: options.token,
    decisions,
    workflowStore,
    unfence,
    standbys,
    hasStorageFailedAt,
    clock,
    log,
    signal,
  });
  const operations = startOperationRunner({ ...options, workflows: requests });

  async function readHistory() {
    const [history, workflows, routineOperations] = await Promise.all([
      historyRecorder.read(signal),
      workflowStore.all(signal),
      operations.history(),
    ]);
    if (history === null || workflows === null || routineOperations === null) return null;
    const failovers = failoverHistory({
      ...history,
      awaitsApplication: options.plan.policy.hasApplicationStarted !== undefined,
      emptiesTables: options.fullPlan.workload.engine === "postgresql",
      positionsShowRollback: (options.engine.replication?.restartedPrimaryCheck ?? "none") !== "none",
      workflows: workflows.map(({ value }) => value),
    });
    const entries = [...failovers, ...routineOperations];
    return withLossReviews(entries, history.reviews, allowedLossMs(options.objectives));
  }

  const readReviews = async () => (await historyRecorder.read(signal))?.reviews ?? null;
  const savedData = startSavedData({ ...options, readReviews });
  const lossReview = startLossReview({
    ...options,
    history: readHistory,
    readReviews,
    savedData: async () =>
      Object.fromEntries([
        [site, savedData.paths()],
        ...(await statuses()).map(({ peer, status }) => [
          peer.name,
          typeof status === "string" ? null : (status.savedData ?? null),
        ]),
      ]),
  });

  return {
    tracker: startWorkflowTracker(workflowStore, decisions, signal),
    handlers: {
      ...requests,
      operations: operations.handlers,
      checkSite: createSiteCheck(options),
      history: readHistory,
      reviewLoss: lossReview.review,
    },
    loss: lossMonitor.latest,
    unreviewedLosses: lossReview.unreviewed,
    savedData: savedData.paths,
    async run() {
      const context = {
        ...options,
        sites,
        workflowStore,
        drain,
        isResponding,
        assessLoss: lossMonitor.assess,
        setFenced,
        unfence,
        describeEpochs,
        isAnySiteReplaying,
        respondingSites: async () => [
          site,
          ...(await statuses()).flatMap(({ peer, status }) => (typeof status === "string" ? [] : peer.name)),
        ],
        brokenSites: async () => [
          ...(decisions.state().member.promotionLimit === "unpromotable" ||
          decisions.state().distrustReason !== null ||
          isUnresponsive(options.observed())
            ? [site]
            : []),
          ...(await statuses()).flatMap(({ peer, status }) =>
            typeof status !== "string" &&
            (status.recovery?.unpromotable === true ||
              status.recovery?.distrust != null ||
              isUnresponsive(status.member.observed))
              ? peer.name
              : [],
          ),
        ],
        switchoverDelayReason,
        hasOwnStorageFailed,
        catchUpRefusal,
        replicationObstacle,
      };
      await Promise.all([
        driveWorkflows(context),
        drain.run(),
        lossMonitor.run(),
        operations.run(),
        lossReview.run(),
        savedData.run(),
      ]);
    },
  };
}
