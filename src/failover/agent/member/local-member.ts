// Wires together the local member's startup, polling, actions and upkeep.
import type { Plan } from "../../../core/plan/plan.ts";
import type { Engine } from "../../../engines/contracts/engine.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { requireReplication } from "../loop/options.ts";
import { describeMissingObjects } from "../loop/status.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import { fetchEnginePassword } from "../store/engine-password.ts";
import { type MemberActions, type MemberActionsOptions, startMemberActions } from "./actions.ts";
import { type MemberBootstrap, startMemberBootstrap } from "./bootstrap.ts";
import { type MemberPoller, type MemberPollerOptions, startMemberPoller } from "./poller.ts";
import { standbySkippedPolls } from "./poll-interval.ts";
import { runCommitProbes } from "./commit-probe.ts";
import { areCommitsUnprotected, expectedVoters, replicaChangeLogger } from "../standby/replica-events.ts";
import { trackDurableLog } from "../standby/durable-log.ts";
import { trackLogIntegrity } from "../standby/log-integrity.ts";
import { type LimitSync, startLimitSync } from "./limit-sync.ts";
import { startEngineMaintenance } from "./maintenance.ts";

export interface LocalMemberOptions extends AgentContext {
  readonly engine: Engine;
  /** The agent's own directory. */
  readonly dataDirectory: string;
  readonly endReads: MemberActionsOptions["fence"]["endReads"];
  readonly onFollows: MemberActionsOptions["onFollows"];
  readonly readOpenedEpochs: MemberActionsOptions["readOpenedEpochs"];
  readonly restoreBackup: MemberActionsOptions["restoreBackup"];
  readonly walArchive: MemberActionsOptions["walArchive"];
  readonly fullPlan: Plan;
  readonly onMemberObserved: MemberPollerOptions["onObservation"];
}

export interface LocalMember {
  readonly actions: MemberActions;
  readonly poller: MemberPoller;
  readonly bootstrap: MemberBootstrap;
  /** Describes a failed action or a missing object, or returns null if there is no problem. */
  problem(): string | null;
  readonly switchoverDelayReason: LimitSync["switchoverDelayReason"];
  run(): Promise<unknown>;
  /** Polls the member and runs the test commits, on which the lease depends. */
  watch(signal: AbortSignal): Promise<unknown>;
}

/** The poll interval if `whenBehind` enforces the RPO objective. */
const WRITERS_POLL_MS = 100;
const PASSWORD_RETRY_MS = 1_000;

export function startLocalMember(options: LocalMemberOptions): LocalMember {
  const { site, plan, engine, member, spec, storeClient, authors, decisions, clock, log, signal } = options;
  const { acknowledgements } = plan;
  const peers = plan.members.filter(({ name }) => name !== site);
  const logReplicaChanges = replicaChangeLogger(
    site,
    peers.map(({ name }) => name),
    log,
    () => {
      const { view } = decisions.state();
      return { isUnprotected: areCommitsUnprotected(plan, view), voters: expectedVoters(plan, site, view) };
    },
    plan.timings,
  );
  const discardsLog = requireReplication(engine).discardsUnappliedLog === true;
  const trackLog = discardsLog ? trackLogIntegrity : trackDurableLog;
  const logIntegrity = trackLog({ ...options, isSynchronous: acknowledgements > 0, state: decisions.state });
  const poller = startMemberPoller({
    ...(plan.whenBehind === null ? {} : { intervalMs: WRITERS_POLL_MS }),
    ...options,
    // Only a poll shows what a relay log held before it was discarded.
    standbySkippedPolls: discardsLog ? 0 : standbySkippedPolls(acknowledgements, options.fullPlan),
    state: decisions.state,
    dispatch: decisions.dispatch,
    logIntegrity,
    isSealing: () => actions.isSealing(),
    syncSetChanges: () => actions.syncSetChanges(),
    cloneSource: () => actions.cloneProgress()?.source ?? null,
    onObservation: (observed, requestedAtMs) => {
      logReplicaChanges(observed);
      if (observed.kind === "known" && observed.value.leader !== null) actions.rejoined();
      options.onMemberObserved(observed, requestedAtMs);
    },
  });
  const { strategy } = options.fullPlan;
  const actions = startMemberActions({
    ...options,
    logIntegrity,
    isReseedManual: strategy.reseed === "manual",
    fence: { endReads: options.endReads },
    acknowledgements,
    policy: plan.policy,
    hasStandbys: plan.hasStandbys,
    state: decisions.state,
    onDone: poller.pollNow,
  });
  const maintenance = startEngineMaintenance(options);
  const { members } = plan;
  const limitSync = startLimitSync({
    ...options,
    members,
    acknowledgements,
    actions,
    observed: poller.observed,
  });
  const bootstrap = startMemberBootstrap({
    ...options,
    actions,
    author: authors.swaps,
    acknowledgements,
    timings: plan.timings,
    state: decisions.state,
  });

  async function fetchPassword(): Promise<void> {
    const { passwordFile: file, memberDirectory: dataDirectory } = spec;
    const { formatPasswordFile: formatFile } = requireReplication(engine);
    if (file === undefined || formatFile === undefined) return;
    const passwordOptions = {
      storeClient,
      clock,
      signal,
      file,
      dataDirectory,
      formatFile,
      author: authors.password,
    };
    while (
      !signal.aborted &&
      !(await tryWriting(options.problems, file, fetchEnginePassword(passwordOptions)))
    )
      await coalescedSleep(clock, PASSWORD_RETRY_MS, signal);
  }

  function writeProblem(): string | null {
    const reading = poller.observed();
    return reading.kind === "known" ? (reading.value.unwritten ?? null) : null;
  }

  return {
    actions,
    poller,
    bootstrap,
    problem: () =>
      actions.lastError() ??
      describeMissingObjects(poller.observed()) ??
      maintenance.problem() ??
      limitSync.problem() ??
      writeProblem(),
    switchoverDelayReason: limitSync.switchoverDelayReason,
    run: () =>
      Promise.all([
        fetchPassword(),
        bootstrap.run(),
        logIntegrity.run({ observeSource: actions.observeSource, nextObservation: poller.nextObservation }),
        maintenance.run(),
        limitSync.run(),
      ]),
    watch: (until) =>
      Promise.all([poller.run(until), runCommitProbes({ member, decisions, clock, signal: until })]),
  };
}
