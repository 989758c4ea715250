// Estimates the data loss of a failover from the store and the responding sites, on request and continuously while
// there is no primary. It also starts automatic failovers under asynchronous replication, where a silence alone is not
// enough: the loss must be known and within the RPO objective. loss-decision.ts makes the decisions.
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { Objective } from "../../../core/plan/plan.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import {
  assessFailoverLoss,
  describeLoss,
  missingEpochRefusal,
  type ReportedLog,
} from "../../state-machine/data-loss/failover-loss.ts";
import { allowedLossMs, type LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";
import type { StoreClient } from "../store/client.ts";
import { parseClusterView, STATE_PREFIX } from "../store/state-records.ts";
import type { Grantor } from "./grantor.ts";
import { LOG_POSITIONS_KEY, parseLogPositions } from "./log-publisher.ts";
import { type PrimaryWatch, shouldFailOverAutomatically, watchPrimary } from "./loss-decision.ts";
import { failoverLossInputs, ownReportedLog, peerReportedLog, rankLogs } from "./loss-inputs.ts";

export interface LossMonitorOptions {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly objectives: readonly Objective[];
  readonly decisions: DecisionLoop;
  readonly grantor: Pick<Grantor, "withhold" | "grantsAfter">;
  readonly observed: () => Reading<MemberObservation>;
  readonly storeClient: Pick<StoreClient, "readKeys">;
  /** Starts an automatic failover that this site coordinates. The workflow records the estimate. */
  readonly failOver: (assessment: LossAssessment) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface LossMonitor {
  /** Returns null if the store does not respond, or if no site has served yet. */
  assess(): Promise<LossAssessment | null>;
  /** The latest estimate, while there is no primary. */
  latest(): LossAssessment | null;
  run(): Promise<void>;
}

const POLL_MS = 100;
/** The interval while the state machine is watching a synchronous primary. */
const IDLE_POLL_MS = 300;
const RETRY_MS = 1_000;
const READ_MAX_MS = 1_000;
/** A shorter timeout for the silent primary's agent, which responds either at once or not at all. */
const SILENT_MAX_MS = 250;
const ASSESSED_KEYS = [...["lease", "epoch", "opened"].map((name) => STATE_PREFIX + name), LOG_POSITIONS_KEY];

export function startLossMonitor(options: LossMonitorOptions): LossMonitor {
  const { site, plan, decisions, storeClient, grantor, failOver, clock, log, signal } = options;
  const rpoObjectiveMs = allowedLossMs(options.objectives);
  const peers = plan.members.filter(({ name }) => name !== site);
  let latest: { readonly assessment: LossAssessment; readonly atMs: number } | null = null;
  let lastMessage = "";

  async function collectLogs(): Promise<ReportedLog[]> {
    const state = decisions.state();
    const lastPrimary = state.view?.opened?.value.primary;
    const ownLog = ownReportedLog(state, options.observed());
    const peerLogs = await Promise.all(
      peers.map(async (peer) => {
        const timeoutMs = peer.name === lastPrimary ? SILENT_MAX_MS : undefined;
        return peerReportedLog(await fetchPeerStatus(peer, signal, timeoutMs));
      }),
    );
    return rankLogs([ownLog, ...peerLogs.filter((peerLog) => peerLog !== null)], plan.candidates, state.view);
  }

  async function assess(): Promise<LossAssessment | null> {
    const logs = await collectLogs();
    // The read has its own time, because a silent standby uses up all of that for the logs.
    const timeoutSignal = AbortSignal.any([
      signal,
      abortAfter(linkTimeoutMs(READ_MAX_MS, "storeRead", plan.timings)),
    ]);
    const readOutcome = await storeClient.readKeys({ keys: ASSESSED_KEYS }, timeoutSignal);
    if (readOutcome.kind !== "done") return null;
    const records = parseClusterView(readOutcome.value);
    const positionsEntry = readOutcome.value.entries.find(({ key }) => key === LOG_POSITIONS_KEY);
    const publishedPositions = parseLogPositions(positionsEntry?.value);
    const hasGranted = publishedPositions === null ? "no" : grantor.grantsAfter(publishedPositions);
    // An estimate that allows for grants stays true after further ones.
    if (hasGranted !== "yes") grantor.withhold(records.lease?.revision ?? 0);
    const findings = { records, publishedPositions, hasGranted, logs };
    const nowMs = clock.nowMs();
    const inputs = failoverLossInputs(plan, decisions.state(), findings, nowMs);
    return inputs === null ? null : assessFailoverLoss(inputs, rpoObjectiveMs, nowMs);
  }

  function logAssessment(assessment: LossAssessment): void {
    const message = describeLoss({ ...assessment, estimate: { ...assessment.estimate, lastKnown: null } });
    if (message === lastMessage) return;
    lastMessage = message;
    if (assessment.within) return;
    const advice =
      assessment.lacksEpoch === true && plan.hasStandbys
        ? missingEpochRefusal(assessment.unreported)
        : "to accept the data loss, run 'outlast failover --allow-data-loss --reason TEXT'";
    log.warning(`no primary is available: ${describeLoss(assessment)}; ${advice}`);
  }

  async function assessAndFailOver({ view }: FailoverState, withoutPrimaryMs: number): Promise<void> {
    const assessment = await assess();
    latest = assessment === null ? null : { assessment, atMs: clock.nowMs() };
    if (assessment === null) return;
    logAssessment(assessment);
    // The state machine handles a synchronous primary's silence (next-swap.ts), but not an asynchronous one's or missing seals.
    const isLeftToMonitor =
      view?.epoch?.value.phase === "sealing" || view?.opened?.value.acknowledgements === 0;
    if (isLeftToMonitor && shouldFailOverAutomatically(plan, decisions.state(), assessment, withoutPrimaryMs))
      await failOver(assessment);
  }

  async function run(): Promise<void> {
    let watch: PrimaryWatch | null = null;
    while (!signal.aborted) {
      const state = decisions.state();
      const nowMs = clock.nowMs();
      watch = watchPrimary(watch, state, nowMs);
      if (watch.withoutPrimarySinceMs === null) {
        latest = null;
        lastMessage = "";
      } else if (latest === null || nowMs - latest.atMs >= RETRY_MS)
        await assessAndFailOver(state, nowMs - watch.withoutPrimarySinceMs);
      const hasSynchronousPrimary = state.view?.epoch?.value.phase === "opened" && plan.acknowledgements > 0;
      const isIdle = hasSynchronousPrimary && watch.withoutPrimarySinceMs === null;
      await coalescedSleep(clock, isIdle ? IDLE_POLL_MS : POLL_MS, signal);
    }
  }

  return { assess, latest: () => latest?.assessment ?? null, run };
}
