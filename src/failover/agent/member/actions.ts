// Performs actions on the local member, one at a time. The newest request wins, and duplicates of the running action
// are dropped (action-queue.ts). Every action can be repeated after an interruption.
//
//   seal     persist the epoch, stop the receiver and clear its settings, replay the whole log ─► report
//   promote  if sealed in this epoch ─► set the standbys, promote, write the epoch to the log ─► persist, report
//   names    set the engine's synchronous standbys
//   follow   attach to the primary, after a rewind or reseed if necessary (src/failover/agent/standby/attach.ts)
//   found    bootstrap a new workload's data
//   restore  restore the newest backup at a site without data (cold-site.ts)
//   empty    discard the data at an operator's request (discard-data.ts), before a reseed
//   reseed   replace the data at an operator's request, keeping it meanwhile (src/failover/agent/standby/reinitialise.ts)
import { join } from "node:path";
import { hasDoubt } from "../../../core/failover/log-doubts.ts";
import type {
  SyncStandbyConfig,
  RestoreInto,
  Engine,
  MemberSpec,
} from "../../../engines/contracts/engine.ts";
import type { Fence } from "../../fence/contract.ts";
import { orThrow, OutlastError } from "../../../core/outcome.ts";
import { predictStandbys } from "../../state-machine/opening-standbys.ts";
import { divergentCountToRecord } from "../../state-machine/reverted.ts";
import { SAFETY_RULES } from "../../state-machine/safety-rules.ts";
import type { FailoverAction, FailoverState } from "../../state-machine/site-state.ts";
import { isHandover } from "../../state-machine/workflows/steps.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { memberRequests, CLONE_TIMEOUT_MS, REPLAY_TIMEOUT_MS, REQUEST_TIMEOUT_MS } from "./requests.ts";
import {
  type StandbyAttacher,
  type StandbyAttacherOptions,
  startStandbyAttacher,
} from "../standby/attach.ts";
import type { CloneProgress } from "../standby/transfer-tracker.ts";
import type { LogIntegrity } from "../standby/log-integrity.ts";
import { type ColdSite, startColdSite } from "./cold-site.ts";
import type { DataMember } from "./data-member.ts";
import { discardMemberData, type WithdrawalAttempts, withdrawalAttempts } from "./discard-data.ts";
import type { AgentMetadataFile } from "./metadata.ts";
import { type Rejoin, type RejoinOptions, startRejoin } from "../standby/rejoin.ts";
import { noteUnreviewedWrites } from "../standby/unreviewed-writes.ts";
import { type Reinitialiser, startReinitialiser } from "../standby/reinitialise.ts";
import { startActionQueue } from "./action-queue.ts";
import type { FailoverPolicy, PromotionFailures } from "../loop/policy.ts";

export type MemberAction =
  | Extract<FailoverAction, { do: "seal" | "promote" | "set-standbys" | "follow" }>
  /** Bootstraps a new workload's data, sealed in its first epoch. */
  | { readonly do: "found" }
  /** `flow` is the ID of the requesting workflow. */
  | { readonly do: "restore" | "empty" | "reseed"; readonly flow: string };

export interface MemberActionsOptions
  extends Pick<RejoinOptions, "walArchive" | "isReseedManual" | "problems"> {
  readonly engine: Engine;
  readonly member: DataMember;
  readonly metadataFile: AgentMetadataFile;
  readonly logIntegrity: Pick<LogIntegrity, "recordSeal" | "beforeFollowing">;
  readonly fence: Pick<Fence, "endReads">;
  readonly spec: MemberSpec;
  readonly acknowledgements: number;
  readonly dataDirectory: string;
  readonly policy: FailoverPolicy;
  readonly hasStandbys: boolean;
  /** Absent if the plan has no backups. */
  readonly restoreBackup?: RestoreInto | undefined;
  readonly state: () => FailoverState;
  readonly clock: Clock;
  readonly log: Log;
  /** Aborts the running action. An interrupted clone leaves no partial data. */
  readonly signal: AbortSignal;
  readonly onFollows: StandbyAttacherOptions["onFollows"];
  readonly readOpenedEpochs: StandbyAttacherOptions["readOpenedEpochs"];
  /** Called after each action, to observe the member immediately. */
  readonly onDone: () => Promise<void>;
}

export interface MemberActions
  extends Pick<ColdSite, "restoreResultOf">,
    Pick<StandbyAttacher, "observeSource" | "failedClones">,
    Pick<PromotionFailures, "abandonedEpoch">,
    Pick<WithdrawalAttempts, "finalRefusalOf">,
    Pick<Reinitialiser, "reinitialiseResultOf"> {
  /** Whether "reseed" is used instead of "empty". */
  readonly clonesBesideData: boolean;
  offer(action: MemberAction): void;
  readonly rejoined: Rejoin["markResolved"];
  /** Whether a seal has begun and not finished. */
  isSealing(): boolean;
  /** The number of changes to the engine's synchronous set, or null while one is running or queued. */
  syncSetChanges(): number | null;
  /** Records that any action interrupted by a restart is complete: the member follows its persisted source. */
  markReconciled(): void;
  /** Describes the running action. */
  runningAction(): string | null;
  /** The progress of a clone that is running or was recently, or null if there is none. */
  cloneProgress(): CloneProgress | null;
  /** Why the last action failed, or null if it succeeded. */
  lastError(): string | null;
  idle(): Promise<void>;
}

/** The spelling in events and in `recovery.doing`, which scripts rely on. */
const reportedActionName = (action: MemberAction): string =>
  action.do === "set-standbys" ? "names" : action.do;

/**
 * Returns the deduplication key. It omits a promotion's standbys and a follow's `isPrefixOfPrimary`, which may change while the
 * action runs.
 */
function deduplicationKey(action: MemberAction): string {
  if (action.do === "promote") return JSON.stringify({ do: action.do, epoch: action.epoch });
  if (action.do !== "follow") return JSON.stringify({ ...action, do: reportedActionName(action) });
  return JSON.stringify({ do: action.do, primary: action.primary, epoch: action.epoch });
}

export function startMemberActions(options: MemberActionsOptions): MemberActions {
  const { member, metadataFile, fence, spec, clock, log, signal } = options;
  const requests = memberRequests({
    site: spec.name,
    excessRoundTripMs: spec.excessRoundTripMs,
    member,
    clock,
    signal,
  });
  /** A seal has begun, possibly in an earlier agent process, and not finished, so the receiver may still be running. */
  let isSealing = metadataFile.current().following === null;
  let isChangingSyncSet = false;
  let syncSetChanges = 0;
  const promotions = options.policy.trackPromotionFailures?.(options.problems, clock);
  const withdrawals = withdrawalAttempts();
  const coldSite = startColdSite({ ...options, requests });
  const isSuperseded = (): boolean => queue.next() !== null;
  const rejoin = startRejoin({ ...options, requests, isSuperseded });
  const attacher = startStandbyAttacher({
    ...options,
    requests,
    rejoin,
    isSuperseded,
    divergentDirectory: join(options.dataDirectory, "divergent"),
    setAside: coldSite.setAside,
    alwaysSetsAside: !options.hasStandbys,
    noteDivergence: (cause) => noteUnreviewedWrites(options, cause),
    onFollows(rejoinResult) {
      isSealing = false;
      options.onFollows({
        ...rejoinResult,
        divergent: divergentCountToRecord(options.state(), rejoinResult),
      });
    },
  });

  const reinitialiser = startReinitialiser({
    ...options,
    withdrawals,
    requests,
    replace: attacher.replace,
    isPromoted,
    async findUniqueValues(primary, cancel) {
      const source = spec.members.find(({ name }) => name === primary);
      if (source === undefined) throw new RangeError(`no member ${primary}`);
      return (await options.engine.replication?.findUniqueValues?.(spec, source, cancel)) ?? null;
    },
  });

  async function isPromoted(site: string, epoch: number): Promise<boolean> {
    const source = spec.members.find(({ name }) => name === site);
    if (source === undefined) return false;
    const view = await attacher
      .observeSource({ name: site, address: source.address })
      .catch((cause: unknown) => {
        if (cause instanceof OutlastError) return null;
        throw cause;
      });
    return view?.inRecovery === false && view.epochs.at(-1)?.epoch === epoch;
  }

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
      await noteUnreviewedWrites(
        options,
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

  async function follow(primary: string, epoch: number, isPrefixOfPrimary: boolean): Promise<string> {
    if (options.engine.replication?.withoutStandbys === true) return await coldSite.goCold();
    await options.logIntegrity.beforeFollowing();
    await noteManualPromotion();
    return await attacher.follow(primary, epoch, isPrefixOfPrimary);
  }

  async function bootstrap(): Promise<string> {
    await metadataFile.update(() => ({ sealedEpoch: 1, following: null }));
    const { what } = await requests.perform({ kind: "found" }, CLONE_TIMEOUT_MS);
    member.start();
    await requests.awaitReplay(REPLAY_TIMEOUT_MS);
    return what;
  }

  async function empty(workflowId: string): Promise<string> {
    const discardResult = await discardMemberData(workflowId, { ...options, withdrawals });
    return "done" in discardResult ? discardResult.done : requests.notYet(discardResult.notYet);
  }

  async function reseed(workflowId: string): Promise<string> {
    await options.logIntegrity.beforeFollowing();
    return await reinitialiser.reinitialise(workflowId);
  }

  const perform = (action: MemberAction): Promise<string> => {
    switch (action.do) {
      case "seal":
        return seal(action.epoch);
      case "promote":
        return promote(action.epoch, action.standbys, action.acknowledgements);
      case "set-standbys":
        return setSynchronousStandbys(action.standbys);
      case "follow":
        return follow(action.primary, action.epoch, action.isPrefixOfPrimary);
      case "found":
        return bootstrap();
      case "restore":
        return coldSite.restore(action.flow);
      case "empty":
        return empty(action.flow);
      case "reseed":
        return reseed(action.flow);
      default:
        return action satisfies never;
    }
  };

  const queue = startActionQueue({
    keyOf: deduplicationKey,
    nameOf: reportedActionName,
    perform,
    onDone: options.onDone,
    site: spec.name,
    clock,
    log,
    signal,
  });

  return {
    offer: queue.offer,
    abandonedEpoch: () => promotions?.abandonedEpoch() ?? null,
    rejoined: rejoin.markResolved,
    restoreResultOf: coldSite.restoreResultOf,
    reinitialiseResultOf: reinitialiser.reinitialiseResultOf,
    finalRefusalOf: withdrawals.finalRefusalOf,
    clonesBesideData: options.engine.replication?.clonesBesideData === true,
    isSealing: () => isSealing,
    syncSetChanges: () => (isChangingSyncSet || queue.next()?.do === "set-standbys" ? null : syncSetChanges),
    markReconciled: () => {
      // If a seal was persisted but the old primary is still running, the seal is incomplete and will be requested
      // again.
      const { promoted, sealedEpoch } = metadataFile.current();
      isSealing = promoted !== null && promoted.process === member.process() && promoted.epoch < sealedEpoch;
    },
    runningAction: queue.runningKey,
    cloneProgress: attacher.cloneProgress,
    failedClones: attacher.failedClones,
    observeSource: attacher.observeSource,
    lastError: queue.lastError,
    idle: queue.idle,
  };
}
