// Implements `--lost`, with which an operator declares one of two sites (ADR 7) or a majority (ADR 72) to be down. A
// surviving site rebuilds the consensus store from its copy, after which a failover can run.
import {
  type AgentStatus,
  agentSiteReportSchema,
  agentStatusSchema,
  reportedEpochOf,
  reportedProblemOf,
} from "../../core/api/agent.ts";
import { OutlastError } from "../../core/outcome.ts";
import { scopedClock as clock } from "../../platform/runtime/clock.ts";
import {
  agentClientError,
  agentRefusalError,
  type AgentSession,
  callAgent,
  sendChange,
} from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import {
  type StoreRebuildRequest,
  type StoreRebuildResponse,
  storeRebuildResponseSchema,
} from "../../core/api/agent-workflows.ts";

const POLL_MS = 200;
const RECOVERY_TIMEOUT_MS = 60_000;
const FAILOVER_WAIT_MS = 15_000;
const FAILOVER_IN_PROGRESS = "a failover is in progress";
const DATABASE_STARTING = "the database is not running or is still replaying its log";

type Session = Pick<AgentSession, "token" | "excessRoundTripMs" | "signal" | "print">;

/** Throws OutlastError for a refusal (exit 4) an agent that is down (exit 3), or an unknown outcome (exit 5). */
export async function requestStoreRebuild(
  { token, excessRoundTripMs, signal }: Session,
  [site, baseUrl]: readonly [string, string],
  request: StoreRebuildRequest,
): Promise<StoreRebuildResponse> {
  const response = await sendChange(
    [site, baseUrl],
    AGENT_ROUTES.rebuildStore.path,
    { token, excessRoundTripMs, payload: request },
    signal,
  );
  if (response === null)
    throw agentClientError(
      "NO_AGENT_ANSWERS",
      "the agent does not respond",
      site,
      "check that the agent is running, and run the command again",
      3,
    );
  const { code } = (response.body ?? {}) as { code?: string };
  if (response.status !== 202)
    throw agentRefusalError(site, response, code === "WORKFLOW_REFUSED" ? code : "STORE_NOT_FOUNDED");
  return storeRebuildResponseSchema.parse(response.body);
}

/** Yields the agent's status, or null without a response, until the signal aborts or the site has made no progress for too long. */
async function* pollSurvivor(baseUrl: string, signal: AbortSignal): AsyncGenerator<AgentStatus | null> {
  let deadlineMs = clock.nowMs() + RECOVERY_TIMEOUT_MS;
  let lastPosition: number | null = null;
  while (clock.nowMs() < deadlineMs && !signal.aborted) {
    const statusResponse = await callAgent(baseUrl, AGENT_ROUTES.status.path, signal);
    const status = statusResponse?.status === 200 ? agentStatusSchema.parse(statusResponse.body) : null;
    // A restarted database replays from its last checkpoint, which may take long.
    const { role, position = null } = status?.recovery ?? {};
    if (role === "down" && position !== null && position > (lastPosition ?? position))
      deadlineMs = clock.nowMs() + RECOVERY_TIMEOUT_MS;
    lastPosition = position ?? lastPosition;
    yield status;
    await clock.sleep(POLL_MS, signal);
  }
}

/** Such a site's log does not count, so any data loss would be judged as unknown. */
const isDatabaseStarting = (status: AgentStatus | null): boolean =>
  status?.recovery?.role === "down" && status.member.data !== "empty";

/** Gives a starting database time to report the end of its log. If it does not, the agent judges the loss without it. */
export async function awaitDatabase(
  { signal, print }: Session,
  [site, baseUrl]: readonly [string, string],
): Promise<void> {
  let isReported = false;
  for await (const status of pollSurvivor(baseUrl, signal)) {
    if (!isDatabaseStarting(status)) return;
    if (!isReported) print(`${site}: waiting, because ${DATABASE_STARTING}`);
    isReported = true;
  }
  if (signal.aborted)
    throw agentClientError(
      "INTERRUPTED",
      "interrupted; nothing was changed",
      site,
      "run the command again",
      130,
    );
}

export interface EpochGuard {
  readonly lastEpoch?: number;
}

export interface FollowingFailover {
  /** The failover promotes the survivor's own database, instead of restoring a backup. */
  readonly needsDatabase: boolean;
  run(guard: EpochGuard): Promise<void>;
}

/**
 * Runs the failover unless the surviving site serves without one, as when it was the primary. Throws like
 * `requestStoreRebuild`, and SITE_NOT_BACK (exit 5) if the store has changed but the site is not known to serve.
 */
export async function declareSitesLost(
  session: Session,
  survivorAgent: readonly [string, string],
  request: StoreRebuildRequest,
  failover: FollowingFailover,
): Promise<void> {
  const [site] = survivorAgent;
  const lost = String(request.lost);
  const {
    generation,
    what,
    unchanged,
    lastEpoch = 0,
  } = await requestStoreRebuild(session, survivorAgent, request);
  session.print(`${site}: ${what}`);
  const { needsDatabase } = failover;
  if (
    await awaitSurvivor(session, survivorAgent, {
      generation,
      needsDatabase,
      isForced: Array.isArray(request.lost),
    })
  )
    return;
  // The copy of the store can have an epoch that a restarted agent's status did not show.
  const guard = request.lastEpoch === undefined ? {} : { lastEpoch: Math.max(request.lastEpoch, lastEpoch) };
  await failover.run(guard).catch((cause: unknown) => {
    // These exit codes would tell the caller that nothing has changed.
    if (unchanged === true || !(cause instanceof OutlastError) || ![2, 3, 4].includes(cause.exitCode))
      throw cause;
    throw agentClientError(
      "SITE_NOT_BACK",
      `the consensus store was rebuilt without ${lost}, but the failover did not complete: ${cause.message}`,
      site,
      `keep clients away from ${lost}, see 'outlast status', and run the command again if there is no primary`,
      5,
    );
  });
}

/** Returns true once the site serves, and false once it is ready for a failover. */
async function awaitSurvivor(
  { signal, print }: Session,
  [site, baseUrl]: readonly [string, string],
  {
    generation,
    needsDatabase,
    isForced,
  }: { readonly generation: number; readonly needsDatabase: boolean; readonly isForced: boolean },
): Promise<boolean> {
  let startedAtMs = clock.nowMs();
  let waitReason = "the agent does not respond";
  for await (const status of pollSurvivor(baseUrl, signal)) {
    const state =
      needsDatabase && isDatabaseStarting(status)
        ? waiting(DATABASE_STARTING)
        : survivorState(status, site, generation);
    const survivor = state.kind === "serves" && isForced ? await commitAbility(baseUrl, signal) : state;
    if (survivor.kind === "serves") print(`${site}: serving again`);
    if (survivor.kind !== "waits") return survivor.kind === "serves";
    if (survivor.reason === DATABASE_STARTING) startedAtMs = clock.nowMs();
    // A failover that can finish by itself has done so by now. Any other must be continued by a requested failover. That of
    // a forced recovery has accepted the loss already, and is only slow.
    const isOverdue = !isForced && clock.nowMs() - startedAtMs > FAILOVER_WAIT_MS;
    if (survivor.reason === FAILOVER_IN_PROGRESS && isOverdue) return false;
    waitReason = survivor.reason;
  }
  if (signal.aborted)
    throw agentClientError(
      "INTERRUPTED",
      "interrupted; the agent goes on rebuilding the consensus store",
      site,
      "run the command again, because a failover may have to follow",
      130,
    );
  throw agentClientError("SITE_NOT_BACK", waitReason, site, "see 'outlast status' and the agent's log", 5);
}

type SurvivorState =
  | { readonly kind: "serves" | "standby" }
  /** The site is neither serving nor a standby yet. */
  | { readonly kind: "waits"; readonly reason: string };
const waiting = (waitReason: string): SurvivorState => ({ kind: "waits", reason: waitReason });

/** An open fence does not show that commits complete without the lost standbys. */
async function commitAbility(baseUrl: string, signal: AbortSignal): Promise<SurvivorState> {
  const report = agentSiteReportSchema.safeParse(
    (await callAgent(baseUrl, AGENT_ROUTES.ready.path, signal))?.body,
  ).data;
  return report?.ableToCommit === true
    ? { kind: "serves" }
    : waiting(report?.because ?? "the agent does not respond");
}

function survivorState(status: AgentStatus | null, site: string, generation: number): SurvivorState {
  const recovery = status?.recovery;
  if (recovery === undefined) return waiting("the agent does not respond");
  const { store, fenceOpenFor, distrust: distrustReason } = recovery;
  const epochStatus = reportedEpochOf(status);
  if (distrustReason !== null) return waiting(distrustReason);
  if ((store.generation ?? 1) < generation || store.readAgeMs === null || epochStatus === null)
    return waiting(reportedProblemOf(store) ?? "the agent has not read the new consensus store yet");
  if (epochStatus.phase !== "opened") return waiting(FAILOVER_IN_PROGRESS);
  if (epochStatus.primary !== site) return { kind: "standby" };
  return fenceOpenFor === null
    ? waiting(reportedProblemOf(recovery) ?? "the site is still fenced")
    : { kind: "serves" };
}
