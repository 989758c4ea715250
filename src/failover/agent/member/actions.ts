// Performs actions on the local member, one at a time. The newest request wins, and duplicates of the running action
// are dropped (action-queue.ts). Every action can be repeated after an interruption.
//
//   seal     stop replicating; like promote and names, a step of a failover (role-changes.ts)
//   follow   attach to the primary, after a rewind or reseed if necessary (src/failover/agent/standby/attach.ts)
//   found    bootstrap a new workload's data
//   restore  restore the newest backup at a site without data (cold-site.ts)
//   empty    discard the data at an operator's request (discard-data.ts), before a reseed
//   reseed   replace the data at an operator's request, keeping it meanwhile (src/failover/agent/standby/reinitialise.ts)
import { join } from "node:path";
import type { RestoreInto, Engine, MemberSpec } from "../../../engines/contracts/engine.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { divergentCountToRecord } from "../../state-machine/reverted.ts";
import type { FailoverAction } from "../../state-machine/site-state.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { memberRequests, CLONE_TIMEOUT_MS, REPLAY_TIMEOUT_MS } from "./requests.ts";
import {
  type StandbyAttacher,
  type StandbyAttacherOptions,
  startStandbyAttacher,
} from "../standby/attach.ts";
import type { CloneProgress } from "../standby/transfer-tracker.ts";
import type { LogIntegrity } from "../standby/log-integrity.ts";
import { type ColdSite, startColdSite } from "./cold-site.ts";
import { discardMemberData, type WithdrawalAttempts, withdrawalAttempts } from "./discard-data.ts";
import { type Rejoin, type RejoinOptions, startRejoin } from "../standby/rejoin.ts";
import { DIVERGENT_DIRECTORY } from "../standby/saved-data.ts";
import { noteUnreviewedWrites } from "../standby/unreviewed-writes.ts";
import { type Reinitialiser, startReinitialiser } from "../standby/reinitialise.ts";
import { startActionQueue } from "./action-queue.ts";
import { type RoleChanges, type RoleChangesOptions, startRoleChanges } from "./role-changes.ts";
import { sourceNamed } from "../standby/source.ts";

export type MemberAction =
  | Extract<FailoverAction, { do: "seal" | "promote" | "set-standbys" | "follow" }>
  /** Bootstraps a new workload's data, sealed in its first epoch. */
  | { readonly do: "found" }
  /** `flow` is the ID of the requesting workflow. */
  | { readonly do: "restore" | "empty" | "reseed"; readonly flow: string };

export interface MemberActionsOptions
  extends Pick<RejoinOptions, "walArchive" | "isReseedManual">,
    Omit<RoleChangesOptions, "requests" | "noteDivergence"> {
  readonly engine: Engine;
  readonly logIntegrity: Pick<LogIntegrity, "recordSeal" | "beforeFollowing">;
  readonly spec: MemberSpec;
  readonly dataDirectory: string;
  readonly hasStandbys: boolean;
  /** Absent if the plan has no backups. */
  readonly restoreBackup?: RestoreInto | undefined;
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
    Pick<RoleChanges, "abandonedEpoch" | "isSealing" | "markReconciled">,
    Pick<WithdrawalAttempts, "finalRefusalOf">,
    Pick<Reinitialiser, "reinitialiseResultOf"> {
  /** Whether "reseed" is used instead of "empty". */
  readonly clonesBesideData: boolean;
  offer(action: MemberAction): void;
  readonly rejoined: Rejoin["markResolved"];
  /** The number of changes to the engine's synchronous set, or null while one is running or queued. */
  syncSetChanges(): number | null;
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
  const { member, metadataFile, spec, clock, log, signal } = options;
  const requests = memberRequests({
    site: spec.name,
    excessRoundTripMs: spec.excessRoundTripMs,
    member,
    clock,
    signal,
  });
  const noteDivergence = (cause: string) => noteUnreviewedWrites(options, cause);
  const roleChanges = startRoleChanges({ ...options, requests, noteDivergence });
  const withdrawals = withdrawalAttempts();
  const coldSite = startColdSite({ ...options, requests });
  const isSuperseded = (): boolean => queue.next() !== null;
  const rejoin = startRejoin({ ...options, requests, isSuperseded });
  const attacher = startStandbyAttacher({
    ...options,
    requests,
    rejoin,
    isSuperseded,
    divergentDirectory: join(options.dataDirectory, DIVERGENT_DIRECTORY),
    setAside: coldSite.setAside,
    alwaysSetsAside: !options.hasStandbys,
    noteDivergence,
    onFollows(rejoinResult) {
      roleChanges.markFollowing();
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
      const source = sourceNamed(spec, primary);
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

  async function follow(primary: string, epoch: number, isPrefixOfPrimary: boolean): Promise<string> {
    if (options.engine.replication?.withoutStandbys === true) return await coldSite.goCold();
    await options.logIntegrity.beforeFollowing();
    await roleChanges.noteManualPromotion();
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
        return roleChanges.seal(action.epoch);
      case "promote":
        return roleChanges.promote(action.epoch, action.standbys, action.acknowledgements);
      case "set-standbys":
        return roleChanges.setSynchronousStandbys(action.standbys);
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
    abandonedEpoch: roleChanges.abandonedEpoch,
    rejoined: rejoin.markResolved,
    restoreResultOf: coldSite.restoreResultOf,
    reinitialiseResultOf: reinitialiser.reinitialiseResultOf,
    finalRefusalOf: withdrawals.finalRefusalOf,
    clonesBesideData: options.engine.replication?.clonesBesideData === true,
    isSealing: roleChanges.isSealing,
    syncSetChanges: () => (queue.next()?.do === "set-standbys" ? null : roleChanges.syncSetChanges()),
    markReconciled: roleChanges.markReconciled,
    runningAction: queue.runningKey,
    cloneProgress: attacher.cloneProgress,
    failedClones: attacher.failedClones,
    observeSource: attacher.observeSource,
    lastError: queue.lastError,
    idle: queue.idle,
  };
}
