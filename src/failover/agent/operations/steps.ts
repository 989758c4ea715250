// Performs this site's steps of a routine operation. Every step is bounded, and can be repeated by an agent that was restarted during it.
import type { Reading } from "../../../core/outcome.ts";
import type { EngineConfiguration, MemberObservation } from "../../../engines/contracts/engine.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import {
  type RoutineOperation,
  type OperationStep,
  operationStepResult,
  type OperationStepResult,
  unsetMismatch,
} from "../../state-machine/operations/operation.ts";
import {
  settingsPendingRestart,
  pendingRestartMessage,
  commitBlockReason,
  incompleteRestartReason,
} from "../../state-machine/operations/restart-rules.ts";
import { bestSwitchoverTarget } from "../../state-machine/workflows/switchover-target.ts";
import { hasUncleanHandover, UNSAVED_STATE } from "../../state-machine/workflows/unclean-handover.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { type DataMember, CLEAN_SHUTDOWN_MS } from "../member/data-member.ts";
import { isReplayPaused } from "../member/report.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import { type ClusterStateOptions, servingPrimary, readClusterState } from "./cluster-state.ts";
import { APPLICATION_START_MS, isApplicationServing } from "../../status/client-path.ts";
import type { startSiteSettings } from "./site-settings.ts";

export interface OperationStepsOptions extends ClusterStateOptions {
  readonly member: Pick<DataMember, "process" | "restart" | "hasData">;
  /** Null if this engine's configuration is not managed, in which case a restart does not check it. */
  readonly configuration: EngineConfiguration | null;
  readonly settings: Pick<ReturnType<typeof startSiteSettings>, "apply" | "reportedPendingRestart">;
  /** Returns the new password's store revision, or null if the store has not confirmed it. */
  readonly rotatePassword: (signal: AbortSignal) => Promise<number | null>;
  readonly observed: () => Reading<MemberObservation>;
  readonly workflows: Pick<WorkflowHandlers, "begin" | "read">;
  readonly clock: Clock;
  readonly log: Log;
}

export type OperationStepOutcome = OperationStepResult | { readonly refused: string };
type Perform = (options: OperationStepsOptions, operation: RoutineOperation) => Promise<OperationStepOutcome>;

const POLL_MS = 250;
/** For a condition that should hold already, but may be reported a moment late. */
const SETTLE_MS = 8_000;
/** The time for a restarted standby to become synchronous again. */
const REJOIN_MS = 60_000;
/** A start replays WAL from the last restartpoint. */
const START_MS = 600_000;
export const SWITCHOVER_TRIES = 3;
export const NOTHING_TO_REPORT: OperationStepResult = { what: null };

/** Polls until there is no obstacle. Returns the last one if the time runs out. */
export const waitUntilClear = (
  { clock, signal }: OperationStepsOptions,
  timeoutMs: number,
  obstacle: () => Promise<string | null>,
): Promise<string | null> =>
  pollUntil(obstacle, (reason) => reason === null, { clock, intervalMs: POLL_MS, timeoutMs, signal });

/** Returns the changes that a restart would apply. A string explains why they are unknown. */
async function pendingChanges(
  options: OperationStepsOptions,
): Promise<{ settings: string[]; version: string | null } | string> {
  const { configuration, signal } = options;
  if (configuration === null) return { settings: [], version: null };
  const current = await configuration.current(signal);
  if (current.kind !== "done") return current.failure.what;
  const { peerLimits } = await readClusterState(options);
  return { settings: settingsPendingRestart(current.value, peerLimits), version: current.value.version };
}

/** Also waits until `outlast status` agrees, so that it is right as soon as the command returns. */
async function pendingNote(options: OperationStepsOptions): Promise<string> {
  let names = "";
  await waitUntilClear(options, SETTLE_MS, async () => {
    const changes = await pendingChanges(options);
    if (typeof changes === "string") return changes;
    names = changes.settings.join(", ");
    return names === options.settings.reportedPendingRestart()?.join(", ") ? null : "not reported yet";
  });
  return names === "" ? "" : `; restart pending for ${names}`;
}

async function restartRefusal(
  options: OperationStepsOptions,
  { request, primary }: RoutineOperation,
): Promise<string | null> {
  const { site, decisions } = options;
  if (decisions.state().view?.runningWorkflow !== undefined)
    return "a workflow is running (see 'outlast status')";
  const { synchronousStandbys, standbys, primary: currentPrimary } = await readClusterState(options);
  if (synchronousStandbys === null) return `the primary (${currentPrimary ?? "none"}) does not answer`;
  if (currentPrimary !== site) {
    if (request.kind === "restart" && request.force === true) return null;
    if (isReplayPaused(options.observed()))
      return "its WAL replay is paused, and a restart would resume it: run SELECT pg_wal_replay_resume(), or use --force";
    return commitBlockReason(site, synchronousStandbys);
  }
  if (primary !== site) return `${site} has become the primary meanwhile; run the command again`;
  const target = bestSwitchoverTarget(standbys);
  return typeof target === "string"
    ? null
    : `restarting the primary needs a switchover, but ${target.refused}`;
}

async function needsRestart(options: OperationStepsOptions): Promise<boolean> {
  const { configuration, signal } = options;
  const [changes, installed] = [await pendingChanges(options), await configuration?.installedVersion(signal)];
  if (typeof changes === "string" || installed?.kind !== "done") return true;
  return changes.settings.length > 0 || changes.version !== installed.value;
}

const check: Perform = async (options, operation) => {
  const { member, configuration, signal } = options;
  const { request } = operation;
  if (!(await member.hasData()))
    return { refused: "the site has no data yet; wait until it has been cloned" };
  if (request.kind === "rotate-credentials") return NOTHING_TO_REPORT;
  const checkConfiguration = () =>
    configuration?.check(request.kind === "config" ? request.changes : {}, signal);
  let checkOutcome = await checkConfiguration();
  // The check is inconclusive if the server stops in the middle of it, as a standby does for a raised connection limit.
  if (
    checkOutcome !== undefined &&
    checkOutcome.kind !== "done" &&
    checkOutcome.failure.code !== "CONFIGURATION_REJECTED"
  )
    checkOutcome = await checkConfiguration();
  if (checkOutcome !== undefined && checkOutcome.kind !== "done")
    return { refused: checkOutcome.failure.what };
  if (request.kind !== "restart") return { what: null, fallbacks: checkOutcome?.value };
  if (request.pendingOnly === true && !(await needsRestart(options)))
    return { what: "no restart is pending" };
  const refusal = await waitUntilClear(options, SETTLE_MS, () => restartRefusal(options, operation));
  return refusal === null ? { what: null, process: member.process() } : { refused: refusal };
};

/**
 * Returns null once the server responds and is either the primary or streaming from it. Observations before `sinceMs`
 * are ignored.
 */
async function notRejoinedReason(options: OperationStepsOptions, sinceMs: number): Promise<string | null> {
  const { site } = options;
  const reading = options.observed();
  if (reading.kind === "unknown") return `the server does not answer: ${reading.reason}`;
  if (reading.atMs <= sinceMs) return "the server does not answer yet";
  const { primary, standbys } = await readClusterState(options);
  const isStreaming = reading.value.quorum && standbys.find(({ name }) => name === site)?.lagBytes != null;
  // A delayed standby connects only when it has replayed the WAL that it has, which can take as long as its delay.
  const isDelayed = reading.value.replication?.delay !== undefined;
  return primary === site || isStreaming || isDelayed
    ? null
    : "the server runs, but does not stream from the primary";
}

const restart: Perform = async (options, operation) => {
  const { site, member, decisions, clock, log, signal } = options;
  const oldProcess = operationStepResult(operation, "check", site)?.process;
  if (oldProcess === undefined) return NOTHING_TO_REPORT;
  // Another process runs already if the switchover, a raised connection limit or an earlier attempt has restarted the server.
  const isOldProcess = () => oldProcess !== null && member.process() === oldProcess;
  const refusal = await waitUntilClear(options, REJOIN_MS, async () =>
    isOldProcess() ? await restartRefusal(options, operation) : null,
  );
  if (refusal !== null) return { refused: refusal };
  if (isOldProcess()) {
    if (signal.aborted || servingPrimary(decisions) === site) return { refused: `${site} is the primary` };
    log.info(`restarting the server, as requested by ${operation.by}`);
    await member.restart(CLEAN_SHUTDOWN_MS);
  }
  const stoppedAtMs = clock.nowMs();
  const cannotStart = () => {
    const reading = options.observed();
    const isLate = clock.nowMs() - stoppedAtMs > SETTLE_MS;
    return isLate && reading.kind === "unknown" && reading.reason.startsWith("failed to start");
  };
  let obstacle: string | null = null;
  await waitUntilClear(options, START_MS, async () => {
    obstacle = await notRejoinedReason(options, stoppedAtMs);
    return cannotStart() ? null : obstacle;
  });
  if (obstacle !== null) return { refused: `${String(obstacle)}; no further site was restarted` };
  const changes = await pendingChanges(options);
  const version =
    typeof changes === "string" || changes.version === null ? "" : ` (version ${changes.version})`;
  return { what: `restarted${version}, and streaming` };
};

/**
 * Begins a switchover or joins the running one, and waits for it to end. If `refused`, it ended without moving the
 * primary.
 */
async function trySwitchover(
  options: OperationStepsOptions,
  operation: RoutineOperation,
  to: string | undefined,
): Promise<{
  readonly failure: string | null;
  readonly wasRefused: boolean;
  readonly isUnclean?: boolean;
}> {
  const { site, decisions, workflows } = options;
  const switchoverRequest = {
    kind: "switchover",
    by: operation.by,
    reason: operation.reason ?? operation.summary,
  } as const;
  let id: string | null = null;
  const startRefusal = await waitUntilClear(options, REJOIN_MS, async () => {
    const running = decisions.state().view?.runningWorkflow?.value;
    if (running?.request.kind === "switchover" && running.request.from === site) id = running.id;
    if (id !== null || (servingPrimary(decisions) ?? site) !== site) return null;
    const started = await workflows.begin(
      { ...switchoverRequest, ...(to === undefined ? {} : { to }) },
      operation.person,
    );
    if ("refused" in started) return started.refused;
    id = started.id;
    return null;
  });
  if (startRefusal !== null) return { failure: startRefusal, wasRefused: false };
  let failure: string | null = null;
  let isUnclean = false;
  const unfinished = await waitUntilClear(options, START_MS, async () => {
    const workflow = id === null ? undefined : await workflows.read(id);
    if (
      workflow !== undefined &&
      (workflow?.ended == null || decisions.state().view?.runningWorkflow?.value.id === id)
    )
      return "the switchover has not finished; see 'outlast status'";
    failure = workflow?.endedBecause ?? null;
    isUnclean = hasUncleanHandover(workflow?.proofs ?? []);
    return servingPrimary(decisions) === null ? "no site is the primary; see 'outlast status'" : null;
  });
  return {
    failure: unfinished ?? failure,
    wasRefused: failure !== null && servingPrimary(decisions) === site,
    isUnclean,
  };
}

async function applicationObstacle(
  options: OperationStepsOptions,
  primary: string | null,
): Promise<string | null> {
  if (options.plan.policy.hasApplicationStarted === undefined) return null;
  const status = (await readClusterState(options)).statuses.get(primary ?? "");
  return typeof status === "object" && status.recovery?.fenceOpenFor != null && isApplicationServing(status)
    ? null
    : `${primary} has the volume, but its application does not serve; see 'outlast status'`;
}

const switchover: Perform = async (options, operation) => {
  const { site, decisions, clock, signal } = options;
  const { request } = operation;
  if (request.kind === "restart" && operationStepResult(operation, "check", site)?.process === undefined)
    return NOTHING_TO_REPORT;
  const to = request.kind === "scheduled-switchover" ? request.to : undefined;
  let attempt = await trySwitchover(options, operation, to);
  // A busy primary can miss the drain's time limit, and no operator is present to retry.
  for (let tries = 1; attempt.wasRefused && tries < SWITCHOVER_TRIES && !signal.aborted; tries += 1) {
    await clock.sleep(SETTLE_MS, signal);
    attempt = await trySwitchover(options, operation, to);
  }
  const primary = servingPrimary(decisions);
  const wrongPrimary = primary === site || (to ?? primary) !== primary ? `${primary} is the primary` : null;
  const reason =
    attempt.failure ??
    wrongPrimary ??
    (await waitUntilClear(options, APPLICATION_START_MS, () => applicationObstacle(options, primary)));
  if (reason !== null) return { refused: `the switchover failed: ${reason}` };
  return attempt.isUnclean === true
    ? { refused: `switched over to ${primary}, but ${UNSAVED_STATE}; check the application's data` }
    : { what: `switched over to ${primary}` };
};

/** The readiness checks rewrite the password file, set the role's password and try the logins (readiness/readiness.ts). */
const login: Perform = async (options, operation) => {
  const { site } = options;
  const revision = operationStepResult(operation, "rotate", operation.primary)?.passwordRevision ?? Infinity;
  const refusal = await waitUntilClear(options, REJOIN_MS, async () => {
    const status = (await readClusterState(options)).statuses.get(site);
    const readiness = typeof status === "object" ? status.recovery?.readiness : undefined;
    if (readiness?.ageMs == null || (readiness.passwordRevision ?? 0) < revision)
      return "the site has not tried the new password yet";
    const failing = readiness.problems.find(
      ({ code, peer }) => code === "PEER_LOGIN_FAILS" || peer?.part === "engine",
    );
    return failing?.cause ?? null;
  });
  return refusal === null
    ? { what: "logs in to the other sites with the new password" }
    : { refused: refusal };
};

async function incompleteReason(options: OperationStepsOptions): Promise<string | null> {
  const { site, configuration, signal } = options;
  if (configuration === null) return null;
  const current = await configuration.current(signal);
  if (current.kind !== "done") return current.failure.what;
  const { peerLimits, primary } = await readClusterState(options);
  const reported = options.settings.reportedPendingRestart() ?? [];
  return (
    incompleteRestartReason(current.value, peerLimits, primary === site ? "primary" : "standby") ??
    (reported.length === 0 ? null : pendingRestartMessage(reported))
  );
}

/**
 * Runs even on a site that had nothing pending at its check, because standbys restart automatically for another
 * site's connection limit and after a switchover has lowered one (src/failover/agent/member/limit-sync.ts).
 */
const verify: Perform = async (options, operation) => {
  const { decisions, clock } = options;
  const wasRestarted = operation.results.some(({ process }) => process !== undefined);
  const isSingleSite = operation.request.kind === "restart" && operation.request.site !== undefined;
  const hasPrimaryMoved = servingPrimary(decisions) !== operation.primary;
  const sinceMs = clock.nowMs();
  const refusal = await waitUntilClear(
    options,
    isSingleSite && !hasPrimaryMoved ? SETTLE_MS : REJOIN_MS,
    async () =>
      (await incompleteReason(options)) ?? (wasRestarted ? await notRejoinedReason(options, sinceMs) : null),
  );
  return refusal === null ? NOTHING_TO_REPORT : { refused: refusal };
};

/** plan-steps.ts has the other steps. */
export const OPERATION_PERFORMERS = {
  check,
  restart,
  switchover,
  verify,
  login,
  async rotate(options) {
    let passwordRevision: number | undefined;
    const refusal = await waitUntilClear(options, SETTLE_MS, async () => {
      passwordRevision = (await withTimeout(SETTLE_MS, options.signal, options.rotatePassword)) ?? undefined;
      return passwordRevision === undefined
        ? "the consensus store has not confirmed the new password; run the command again"
        : null;
    });
    return refusal === null ? { what: "stored a new password", passwordRevision } : { refused: refusal };
  },
  async reload(options) {
    const reloaded = await options.configuration?.reload(options.signal);
    if (reloaded?.kind !== "done")
      return { refused: reloaded?.failure.what ?? "the configuration cannot be reloaded" };
    return { what: `reloaded${await pendingNote(options)}` };
  },
  async commit(_options, operation) {
    const refusal = unsetMismatch(operation);
    return refusal === null ? NOTHING_TO_REPORT : { refused: refusal };
  },
  async confirm(options) {
    const refusal = await waitUntilClear(options, REJOIN_MS, options.settings.apply);
    return refusal === null ? { what: `applied${await pendingNote(options)}` } : { refused: refusal };
  },
} as const satisfies Partial<Record<OperationStep["kind"], Perform>>;
