// Builds a workload's history for `outlast history`: who moved the primary, when, why and where, with the estimated and
// actual data loss. It joins the agents' records of workflows, opened epochs and rejoined members.
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import { firstEpochOfGeneration, generationOfEpoch } from "../../../core/failover/epoch-generations.ts";
import {
  actualLossOf,
  divergentStandbys,
  type EpochChange,
  type LossFinding,
  rejoinAfter,
  unknownLoss,
} from "./actual-loss.ts";
import type { WorkflowRecord } from "./advance.ts";
import {
  describeLoss,
  describeRestartedVoters,
  describeUncheckedRestart,
  describeUnprotected,
  splitUnprotected,
} from "../data-loss/failover-loss.ts";
import { explainChange, type Explanation, type ExplanationRecords } from "../history/explanation.ts";
import type { ApplicationStartRecord, EpochOpenedRecord, RejoinRecord } from "./history-records.ts";
import {
  AUTOMATIC_REQUESTER,
  EPOCH_CHANGING_WORKFLOWS,
  hasCompleted,
  hasReleased,
  isHandover,
  workflowSteps,
  type WorkflowKind,
} from "./steps.ts";
import { hasUncleanHandover, UNSAVED_STATE } from "./unclean-handover.ts";
import type { LossAssessment } from "../data-loss/loss-budget.ts";

export interface FailoverHistoryEntry extends LossFinding, Explanation {
  readonly at: string | null;
  /** "takeover" is an automatic failover, and "founding" is the bootstrap. */
  readonly kind: WorkflowKind | "takeover" | "founding" | "forced-recovery";
  readonly by: string;
  /** The name in the requester's certificate. If null, `by` is unverified input. */
  readonly person: string | null;
  readonly from: string | null;
  readonly to: string | null;
  /** The resulting epoch, or null if there is none. */
  readonly epoch: number | null;
  readonly outcome: "done" | "refused" | "cancelled" | "running";
  readonly failed?: true;
  readonly because: string | null;
  /** The estimate made before the decision, or null if none applies. */
  readonly predictedLoss: {
    readonly ms: number | null;
    readonly bytes: number | null;
    readonly words: string;
  } | null;
  /** The unlogged tables that had rows and were not expendable. Absent if there were none. */
  readonly emptiedTables?: readonly string[];
  readonly steps: readonly { readonly step: string; readonly what: string; readonly by: string }[];
}

export interface FailoverHistoryRecords extends ExplanationRecords {
  readonly workflows: readonly WorkflowRecord[];
  readonly openedEpochs: readonly EpochOpenedRecord[];
  readonly rejoins: readonly RejoinRecord[];
  /** The application starts only after its epoch has opened. */
  readonly awaitsApplication?: boolean;
  /** Every new epoch empties the unprotected tables, as with PostgreSQL's unlogged tables. */
  readonly emptiesTables?: boolean;
  /** A log position advances with every write. That of a volume does not. */
  readonly positionsShowRollback?: boolean;
  readonly applicationStarts?: readonly ApplicationStartRecord[];
  readonly forcedRecoveries?: readonly ForcedRecovery[];
}

/** No log shows whether a session had turned off the wait, or a client had cancelled it. */
const NOTHING_LOST = { ms: 0, bytes: 0, words: "none of the commits that a standby had confirmed" };

const rejoinStep = ({ site, what }: RejoinRecord) => ({ step: "rejoin", what, by: site });

const requestEpochOf = ({ id }: WorkflowRecord): number => Number.parseInt(id, 10);

/** The workflow ended with an error after its epoch had begun. The sites may open that epoch without it. */
const hasLeftEpoch = ({ request, at, ended }: WorkflowRecord): boolean =>
  ended === "refused" && hasCompleted(request, at, "swap-epoch");

/** Returns the entries oldest first. Entries without a time come first, and ties are ordered by epoch. */
export function failoverHistory({
  workflows: unsortedWorkflows,
  openedEpochs,
  rejoins,
  awaitsApplication = false,
  emptiesTables = false,
  positionsShowRollback = false,
  applicationStarts = [],
  forcedRecoveries = [],
  ...explanationRecords
}: FailoverHistoryRecords): FailoverHistoryEntry[] {
  const workflows = unsortedWorkflows.toSorted((a, b) => (a.askedAt ?? "").localeCompare(b.askedAt ?? ""));
  const epochs = openedEpochs
    .toSorted((a, b) => a.epoch - b.epoch)
    .map(
      (each, index, all): EpochChange => ({ ...each, fromEpoch: all[index - 1]?.epoch ?? each.epoch - 1 }),
    );
  const epochByWorkflow = new Map<string, EpochChange>();
  for (const [index, openedEpoch] of epochs.entries()) {
    const previousEpoch = epochs[index - 1]?.epoch ?? 0;
    const causingWorkflow = workflows.findLast(
      (workflow) =>
        EPOCH_CHANGING_WORKFLOWS.has(workflow.request.kind) &&
        (workflow.ended !== "refused" ||
          (hasLeftEpoch(workflow) &&
            generationOfEpoch(requestEpochOf(workflow)) === generationOfEpoch(openedEpoch.epoch))) &&
        workflow.ended !== "cancelled" &&
        requestEpochOf(workflow) >= previousEpoch &&
        requestEpochOf(workflow) < openedEpoch.epoch,
    );
    if (causingWorkflow !== undefined) epochByWorkflow.set(causingWorkflow.id, openedEpoch);
  }
  const workflowEpochs = new Set([...epochByWorkflow.values()].map(({ epoch }) => epoch));
  const automaticEntries = epochs
    .filter(({ epoch }) => !workflowEpochs.has(epoch))
    .map((openedEpoch): FailoverHistoryEntry => {
      const entry = withRejoins(epochEntry(openedEpoch, rejoins), openedEpoch, rejoins);
      const generation = generationOfEpoch(openedEpoch.epoch);
      const isFirst = epochs.find(({ epoch }) => generationOfEpoch(epoch) === generation) === openedEpoch;
      const recovery = forcedRecoveries.find((each) => isFirst && each.generation === generation);
      return recovery === undefined
        ? entry
        : { ...entry, kind: "failover", predictedLoss: possibleLossOf(recovery) };
    });
  const workflowEntries = workflows.map((workflow): FailoverHistoryEntry => {
    const openedEpoch = epochByWorkflow.get(workflow.id) ?? null;
    return withRejoins(
      workflowEntry(workflow, openedEpoch, rejoins, positionsShowRollback),
      openedEpoch,
      rejoins,
    );
  });
  const recoveryEntries = forcedRecoveries.map((recovery) => forcedRecoveryEntry(recovery, rejoins));
  const entries = [...automaticEntries, ...workflowEntries]
    .map((entry) => {
      const change = epochs.find(({ epoch }) => epoch === entry.epoch && epoch > 1);
      return change === undefined ? entry : { ...entry, ...explainChange(entry, change, explanationRecords) };
    })
    .map((entry) => (emptiesTables ? withEmptiedTables(entry, epochs) : entry))
    .map((entry) =>
      awaitsApplication ? withApplicationStart(entry, applicationStarts, epochs.at(-1)) : entry,
    );
  return [...entries, ...recoveryEntries].toSorted(
    (a, b) => (a.at ?? "").localeCompare(b.at ?? "") || (a.epoch ?? 0) - (b.epoch ?? 0),
  );
}

/** Where the loss stays unknown, steps show that the old primary has returned, and what was found there and at its standbys. */
function withRejoins(
  entry: FailoverHistoryEntry,
  change: EpochChange | null,
  rejoins: readonly RejoinRecord[],
): FailoverHistoryEntry {
  const checked = withRestartChecks(withUnprotectedWrites(entry, change), change, rejoins);
  if (checked.reallyLost !== null || change?.from == null) return checked;
  const { from, to, fromEpoch, epoch } = change;
  const rejoin = from === to ? undefined : rejoinAfter(rejoins, from, fromEpoch, epoch);
  const found = [
    ...(rejoin === undefined || rejoin.hasGap ? [] : [rejoin]),
    ...divergentStandbys(change, rejoins),
  ];
  return { ...checked, steps: [...checked.steps, ...found.map(rejoinStep)] };
}

function withUnprotectedWrites(
  entry: FailoverHistoryEntry,
  change: EpochChange | null,
): FailoverHistoryEntry {
  if (change?.unprotected === undefined || entry.predictedLoss?.ms !== 0) return entry;
  const words = `unknown: ${describeUnprotected(change.unprotected)}`;
  return { ...entry, predictedLoss: { ms: null, bytes: null, words } };
}

function withEmptiedTables(
  entry: FailoverHistoryEntry,
  epochs: readonly EpochChange[],
): FailoverHistoryEntry {
  const { tables } = splitUnprotected(epochs.find(({ epoch }) => epoch === entry.epoch)?.unprotected);
  return tables.length === 0 ? entry : { ...entry, emptiedTables: tables };
}

/** A restarted site may have been rolled back, which at most the unchecked voters can show (restarted-primary.ts). */
function withRestartChecks(
  entry: FailoverHistoryEntry,
  openedEpoch: EpochOpenedRecord | null,
  rejoins: readonly RejoinRecord[],
): FailoverHistoryEntry {
  const voters = Object.entries(openedEpoch?.uncheckedVoters ?? {});
  const isVerifiable = openedEpoch?.unverifiableRestart !== true;
  if (voters.length === 0 && isVerifiable) return entry;
  const voterRejoins = voters.flatMap(
    ([voter, votedEpoch]) => rejoinAfter(rejoins, voter, votedEpoch, votedEpoch + 1) ?? [],
  );
  const isCounted =
    isVerifiable &&
    voterRejoins.filter(({ divergent, hasGap }) => divergent !== null && !hasGap).length === voters.length;
  // The voters' logs are prefixes of one log, so their counts overlap.
  const [longest] = voterRejoins.toSorted((a, b) => (b.divergent ?? 0) - (a.divergent ?? 0));
  const transactions = longest?.divergent ?? 0;
  const voterLoss = {
    transactions,
    words: `${isCounted ? "" : "at least "}${transactions} transactions on ${longest?.site} were missing from the new primary, and any of them may have been acknowledged to a client: ${longest?.what}`,
  };
  const doubt =
    openedEpoch?.restartedVoters === undefined
      ? describeUncheckedRestart(isVerifiable ? voters.map(([voter]) => voter) : [])
      : describeRestartedVoters(openedEpoch.restartedVoters);
  const uncheckedLoss = { ms: null, bytes: null, words: `unknown: ${doubt}` };
  const isOwnCountMeaningful = isCounted || (entry.reallyLost?.transactions ?? 0) > 0;
  // What a rolled-back site lacks may well have been confirmed.
  const { unconfirmedTransactions: _doubtful, ...doubted } = entry;
  const checked = {
    ...(isCounted && transactions === 0 ? entry : doubted),
    predictedLoss: entry.predictedLoss?.ms === 0 ? uncheckedLoss : entry.predictedLoss,
    steps: [...entry.steps, ...voterRejoins.map(rejoinStep)],
  };
  if (transactions === 0) return isOwnCountMeaningful ? checked : { ...checked, ...unknownLoss(doubt) };
  const { lossUnknownBecause: _superseded, ...counted } = checked;
  return { ...counted, reallyLost: voterLoss };
}

/** A change of primary is done only once the application has served there. */
function withApplicationStart(
  entry: FailoverHistoryEntry,
  starts: readonly ApplicationStartRecord[],
  latest: EpochOpenedRecord | undefined,
): FailoverHistoryEntry {
  const { kind, outcome, epoch } = entry;
  if (outcome !== "done" || !["takeover", ...EPOCH_CHANGING_WORKFLOWS].includes(kind)) return entry;
  const start = starts.find((each) => each.epoch === epoch);
  if (start?.hasStarted === true) return entry;
  const isLatest = epoch === null ? (entry.at ?? "") >= (latest?.at ?? "") : epoch === latest?.epoch;
  return start === undefined && isLatest
    ? {
        ...entry,
        outcome: "running",
        because: "the volume is mounted, but the application does not serve yet",
      }
    : {
        ...entry,
        outcome: "refused",
        failed: true,
        because: "the volume was mounted, but the application was not seen to serve",
      };
}

const possibleLossOf = ({ possibleLoss }: ForcedRecovery): FailoverHistoryEntry["predictedLoss"] => ({
  ms: null,
  bytes: null,
  words: possibleLoss,
});

/** The promotion that follows has an entry of its own. Any lost site may return with writes, so each one's rejoin is a step. */
function forcedRecoveryEntry(
  recovery: ForcedRecovery,
  rejoins: readonly RejoinRecord[],
): FailoverHistoryEntry {
  const { generation, site, lost, by, reason, at } = recovery;
  const firstEpoch = firstEpochOfGeneration(generation);
  const rejoinSteps = lost
    .flatMap((lostSite) => rejoinAfter(rejoins, lostSite, firstEpoch - 1, firstEpoch) ?? [])
    .map(rejoinStep);
  const what = `declared ${lost.join(", ")} lost, and rebuilt the consensus store as generation ${generation}`;
  return {
    at,
    kind: "forced-recovery",
    by,
    person: null,
    why: reason,
    from: null,
    to: site,
    epoch: null,
    outcome: "done",
    because: null,
    predictedLoss: possibleLossOf(recovery),
    reallyLost: null,
    steps: [{ step: "rebuild-store", what, by: site }, ...rejoinSteps],
  };
}

function epochEntry(openedEpoch: EpochChange, rejoins: readonly RejoinRecord[]): FailoverHistoryEntry {
  const { epoch, at, from, to, acceptedLoss } = openedEpoch;
  const isBootstrap = epoch === 1;
  return {
    at,
    kind: isBootstrap ? "founding" : "takeover",
    by: acceptedLoss?.by ?? AUTOMATIC_REQUESTER,
    person: null,
    why: acceptedLoss?.reason ?? null,
    from,
    to,
    epoch,
    outcome: "done",
    because: null,
    predictedLoss: isBootstrap ? null : acceptedLossOf(acceptedLoss),
    ...(isBootstrap ? { reallyLost: null } : actualLossOf(openedEpoch, true, rejoins)),
    steps: [],
  };
}

/** The record of a workflow says only whether its steps completed. Its epoch shows what became of the primary. */
function correctedOutcome(
  workflow: WorkflowRecord,
  openedEpoch: EpochChange | null,
): Partial<Pick<FailoverHistoryEntry, "outcome" | "failed" | "because">> {
  const { request, at, ended, endedBecause } = workflow;
  if (ended !== null && openedEpoch !== null && isHandover(request.kind) && openedEpoch.to !== request.to)
    return {
      outcome: "refused",
      failed: true,
      because: `${request.to} did not take over, so ${openedEpoch.to} became the primary${openedEpoch.to === request.from ? " again" : ""}`,
    };
  if (ended !== "refused") return {};
  if (openedEpoch !== null && !hasCompleted(request, at, "open"))
    return {
      // A switchover promises a short interruption, and a completed one clears the problems of earlier failovers.
      ...(isHandover(request.kind) ? { failed: true } : { outcome: "done" }),
      because: `it completed at ${openedEpoch.at}, after the command had ended with this error: ${endedBecause}`,
    };
  return hasLeftEpoch(workflow) || hasReleased(request, at) ? { failed: true } : {};
}

function workflowEntry(
  workflow: WorkflowRecord,
  openedEpoch: EpochChange | null,
  rejoins: readonly RejoinRecord[],
  positionsShowRollback: boolean,
): FailoverHistoryEntry {
  const { request, proofs } = workflow;
  const loss = proofs.findLast((proof) => proof.loss !== undefined)?.loss ?? null;
  const steps = workflowSteps(request);
  const isSwitchover = isHandover(request.kind);
  // An epoch inherits the loss that an earlier request accepted, even if this workflow expected none.
  const inheritedLoss = loss?.complete === true ? (openedEpoch?.acceptedLoss ?? null) : null;
  return {
    at: workflow.askedAt ?? null,
    kind: request.kind,
    by:
      workflow.requestedBy === AUTOMATIC_REQUESTER
        ? (inheritedLoss?.by ?? AUTOMATIC_REQUESTER)
        : workflow.requestedBy,
    person: workflow.person ?? null,
    why: workflow.reason,
    from: request.from,
    to: openedEpoch?.to ?? request.to,
    epoch: openedEpoch?.epoch ?? null,
    outcome: workflow.ended ?? "running",
    because: workflow.endedBecause,
    ...correctedOutcome(workflow, openedEpoch),
    predictedLoss:
      loss !== null && inheritedLoss === null
        ? predictedLossOf(loss)
        : isSwitchover || inheritedLoss !== null
          ? acceptedLossOf(openedEpoch?.acceptedLoss ?? null)
          : null,
    ...(openedEpoch === null
      ? { reallyLost: null }
      : hasUncleanHandover(proofs)
        ? unknownLoss(UNSAVED_STATE)
        : actualLossOf(openedEpoch, isSwitchover || (loss?.complete ?? false), rejoins, {
            position: positionsShowRollback ? loss?.estimate.lastKnown?.position : undefined,
            hasUnflushedCommits: loss?.hasUnflushedCommits,
          })),
    steps: proofs.map(({ what, by }, index) => ({ step: steps[index]?.kind ?? "", what, by })),
  };
}

const acceptedLossOf = (
  acceptedLoss: EpochOpenedRecord["acceptedLoss"],
): FailoverHistoryEntry["predictedLoss"] =>
  acceptedLoss === null ? NOTHING_LOST : { ms: null, bytes: null, words: acceptedLoss.reason };

const predictedLossOf = (loss: LossAssessment): FailoverHistoryEntry["predictedLoss"] => ({
  ms: loss.estimate.ms,
  bytes: loss.estimate.bytes,
  words: describeLoss(loss),
});
