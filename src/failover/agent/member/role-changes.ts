// Performs the local member's steps of a failover. actions.ts runs them one at a time, and each can be repeated.
//
//   seal     persist the epoch, stop the receiver and clear its settings, replay the whole log ─► report
//   promote  if sealed in this epoch ─► set the standbys, promote, write the epoch to the log ─► persist, report
//   names    set the engine's synchronous standbys
import { hasDoubt } from "../../../core/failover/log-doubts.ts";
import { orThrow, OutlastError } from "../../../core/outcome.ts";
import type { SyncStandbyConfig } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Fence } from "../../fence/contract.ts";
import { predictStandbys } from "../../state-machine/opening-standbys.ts";
import { SAFETY_RULES } from "../../state-machine/safety-rules.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import { isHandover } from "../../state-machine/workflows/steps.ts";
import type { FailoverPolicy, PromotionFailures } from "../loop/policy.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { LogIntegrity } from "../standby/log-integrity.ts";
import type { DataMember } from "./data-member.ts";
import type { AgentMetadataFile } from "./metadata.ts";
import { type MemberRequests, REQUEST_TIMEOUT_MS } from "./requests.ts";

export interface RoleChangesOptions {
  readonly member: DataMember;
  readonly requests: MemberRequests;
  readonly metadataFile: AgentMetadataFile;
  readonly logIntegrity: Pick<LogIntegrity, "recordSeal">;
  readonly fence: Pick<Fence, "endReads">;
  readonly acknowledgements: number;
  readonly policy: FailoverPolicy;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly state: () => FailoverState;
  readonly noteDivergence: (cause: string) => Promise<void>;
  readonly clock: Clock;
}

export interface RoleChanges extends Pick<PromotionFailures, "abandonedEpoch"> {
  seal(epoch: number): Promise<string>;
  promote(epoch: number, standbys: readonly string[], count: number): Promise<string>;
  setSynchronousStandbys(standbys: readonly string[]): Promise<string>;
  /** Leaves a notice if the member was promoted outside Outlast. Must precede any action that demotes it. */
  noteManualPromotion(): Promise<void>;
  /** Whether a seal has begun and not finished. */
  isSealing(): boolean;
  /** Records that the member follows a primary, which makes an unfinished seal obsolete. */
  markFollowing(): void;
  /** Records that any action interrupted by a restart is complete: the member follows its persisted source. */
  markReconciled(): void;
  /** The number of changes to the engine's synchronous set, or null while one is running. */
  syncSetChanges(): number | null;
}

export function startRoleChanges(options: RoleChangesOptions): RoleChanges {
  const { member, requests, metadataFile, fence, clock } = options;
  /** A seal has begun, possibly in an earlier agent process, and not finished, so the receiver may still be running. */
  let isSealing = metadataFile.current().following === null;
  let isChangingSyncSet = false;
  let syncSetChanges = 0;
  const promotions = options.policy.trackPromotionFailures?.(options.problems, clock);

  /** Predicts the synchronous set if this site is promoted: the other candidates, except the old primary. */
  function predictSynchronousSet(): SyncStandbyConfig {
    const { settings, site, view } = options.state();
    const survivors = settings.candidateSites.filter((name) => name !== view?.opened?.value.primary);
    const count = options.acknowledgements;
    const members = predictStandbys(SAFETY_RULES, settings, site, survivors);
    return count === 0 || members.length < count ? { count: 0, members: [] } : { count, members };
  }

  /** The agent clears `following` before it promotes a member, so a primary that has it was promoted outside Outlast. */
  async function noteManualPromotion(): Promise<void> {
    const { following } = metadataFile.current();
    if (following === null || options.state().member.role !== "primary") return;
    if (!(await requests.awaitReplay()).inRecovery)
      await options.noteDivergence(
        `this standby was promoted outside Outlast in epoch ${following.epoch}, and the primary lacks whatever was then written to it`,
      );
  }

  async function seal(epoch: number): Promise<string> {
    isSealing = true; // set before persisting: a seal reported too early would miss WAL received later
    await noteManualPromotion();
    const [{ inRecovery }] = await Promise.all([
      requests.awaitReplay(),
      metadataFile.current().sealedEpoch < epoch &&
        metadataFile.update(() => ({ sealedEpoch: epoch, following: null })),
    ]);
    if (inRecovery)
      await requests.perform({ kind: "follow", source: null, nextSyncStandbys: predictSynchronousSet() });
    else await requests.demote();
    const process = member.process();
    const { flushed } = await requests.awaitReplay();
    await options.logIntegrity.recordSeal(process, flushed);
    isSealing = false;
    return `stopped replication for epoch ${epoch}; the final log position is ${flushed}`;
  }

  async function promote(epoch: number, standbys: readonly string[], count: number): Promise<string> {
    if (metadataFile.current().sealedEpoch !== epoch)
      return requests.notYet(`this site has not stopped replication for epoch ${epoch} yet`);
    const endReadsOutcome = await fence.endReads();
    if (endReadsOutcome.kind !== "done") throw new OutlastError(endReadsOutcome.failure);
    const workflowKind = options.state().view?.runningWorkflow?.value.request.kind;
    const isPlanned = isHandover(workflowKind);
    const acknowledgement = { count, members: count === 0 ? [] : standbys };
    const isLossAccepted = hasDoubt(options.state().view?.seals[options.state().site]?.value, "reverted");
    const outcome = await member.perform(
      { kind: "promote", acknowledgement, planned: isPlanned, epoch, isLossAccepted },
      requests.timeoutSignal(REQUEST_TIMEOUT_MS),
    );
    promotions?.record(epoch, outcome);
    orThrow(outcome);
    const process = member.process(); // a planned promotion may restart the engine
    const { what, position } = await requests.perform({ kind: "record-epoch", epoch });
    if (process === null || process !== member.process())
      return requests.notYet("the database exited during the promotion");
    await metadataFile.update(() => ({
      promoted: { epoch, process, flushed: position },
      following: null,
      mayHaveDiscardedWrites: false,
    }));
    return what;
  }

  async function setSynchronousStandbys(standbys: readonly string[]): Promise<string> {
    const count = Math.min(options.acknowledgements, standbys.length);
    const acknowledgement = { count, members: count === 0 ? [] : standbys };
    isChangingSyncSet = true;
    try {
      return (await requests.perform({ kind: "acknowledge", acknowledgement })).what;
    } finally {
      isChangingSyncSet = false;
      syncSetChanges += 1;
    }
  }

  return {
    seal,
    promote,
    setSynchronousStandbys,
    noteManualPromotion,
    abandonedEpoch: () => promotions?.abandonedEpoch() ?? null,
    isSealing: () => isSealing,
    markFollowing() {
      isSealing = false;
    },
    markReconciled() {
      // If a seal was persisted but the old primary is still running, the seal is incomplete and will be requested
      // again.
      const { promoted, sealedEpoch } = metadataFile.current();
      isSealing = promoted !== null && promoted.process === member.process() && promoted.epoch < sealedEpoch;
    },
    syncSetChanges: () => (isChangingSyncSet ? null : syncSetChanges),
  };
}
