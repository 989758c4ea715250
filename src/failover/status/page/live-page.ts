// Polls the agents for the status page, and keeps the recent replication lag in memory.
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { BackupGroupStatus } from "../../../storage/backup/catalogue/group-status.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import type { Problem } from "../../../core/problem.ts";
import { requestJson } from "../../../platform/protocols/http/client.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { agentUrl } from "../../client/call-agent.ts";
import type { WorkloadStatus } from "../workload-status.ts";
import {
  planBackupReader,
  type PlanBackupStatus,
} from "../../../storage/backup/output/plan-backup-status.ts";
import type { PageHandler } from "../../../platform/protocols/metrics-server.ts";
import { PAGE_HEADERS } from "./frame.ts";
import { renderStatusPage } from "./page.ts";
import { LAG_WINDOW_MS, PAGE_POLL_MS, type Fetched } from "./snapshot.ts";
import { AGENT_ROUTES } from "../../../core/api/agent-routes.ts";
import { agentHistorySchema, type AgentHistoryEntry } from "../../../core/api/agent-workflows.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";

export interface LiveStatusPageOptions {
  readonly plan: Plan;
  /** Asks all agents, and waits at most `timeoutMs` for each. */
  readonly queryStatus: (timeoutMs: number) => Promise<WorkloadStatus>;
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly warn: (line: string) => void;
}

export interface LiveStatusPage extends AsyncDisposable {
  readonly route: PageHandler;
}

/** A longer wait for one silent agent would make the whole page stale. */
const TIMEOUT_MAX_MS = 2_500;
const EVENTS_EVERY_MS = 5_000;
const BACKUPS_EVERY_MS = 30_000;

/** Resolves after the first poll. Throws what that poll throws. */
export async function startLiveStatusPage(options: LiveStatusPageOptions): Promise<LiveStatusPage> {
  const { plan, queryStatus, clock, warn } = options;
  const stop = new AbortController();
  const { signal } = stop;
  let lags: readonly { readonly atMs: number; readonly lagMs: ReadonlyMap<string, number> }[] = [];

  async function poll() {
    const [atMs, at] = [clock.nowMs(), clock.wall()];
    const status = await queryStatus(Math.min(options.timeoutMs, TIMEOUT_MAX_MS));
    const lagMs = new Map(
      status.sites.flatMap((site) => (site.lagMs === null ? [] : [[site.site, site.lagMs]])),
    );
    lags = [...lags.filter((sample) => atMs - sample.atMs < LAG_WINDOW_MS), { atMs, lagMs }];
    return { status, atMs, at };
  }

  let latest = await poll();
  const polling = (async () => {
    for (await clock.sleep(PAGE_POLL_MS, signal); !signal.aborted; await clock.sleep(PAGE_POLL_MS, signal))
      try {
        latest = await poll();
      } catch (cause) {
        warn(`status page: polling the agents failed: ${String(cause)}`);
      }
  })();
  const getEvents =
    plan.strategy.kind !== "distributed"
      ? cacheOnDemand(() => readHistory(plan, signal), EVENTS_EVERY_MS, clock)
      : () => null;
  const reader = planBackupReader(plan, clock, signal);
  const getBackups =
    reader === null ? () => null : cacheOnDemand(() => readBackups(reader), BACKUPS_EVERY_MS, clock);

  return {
    async route() {
      const [events, backups] = await Promise.all([getEvents(), getBackups()]);
      const nowMs = clock.nowMs();
      const body = renderStatusPage({
        status: latest.status,
        at: latest.at,
        ageMs: nowMs - latest.atMs,
        lags: lags.map(({ atMs, lagMs }) => ({ ageMs: nowMs - atMs, lagMs })),
        events,
        backups,
      });
      return { headers: PAGE_HEADERS, body };
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await polling;
    },
  };
}

/** All agents read the same store, so the first answer will do. */
async function readHistory({ sites }: Plan, signal: AbortSignal): Promise<readonly AgentHistoryEntry[]> {
  const requests = sites.map(async (site) => {
    const url = agentUrl(site) + AGENT_ROUTES.history.path;
    const { body } = await withTimeout(TIMEOUT_MAX_MS, signal, (timeoutSignal) =>
      requestJson(url, timeoutSignal),
    );
    return agentHistorySchema.parse(body).items;
  });
  return await Promise.any(requests).catch((cause: unknown) => {
    throw new Error("no agent returned it; 'outlast history' prints the reasons", { cause });
  });
}

/** Only the code of a failure is shown, because its text may quote the repository's URL. */
async function readBackups(read: () => Promise<PlanBackupStatus>): Promise<BackupGroupStatus> {
  const backupStatus = await read();
  if ("unknown" in backupStatus)
    throw new Error(`${backupStatus.unknown.code}; 'outlast backup status' prints the details`);
  const withoutText = (problem: Problem): Problem =>
    problem.severity === "unknown"
      ? {
          ...problem,
          what: "a check of the repository failed",
          next: "'outlast backup status' prints the details",
        }
      : problem;
  return { ...backupStatus, problems: backupStatus.problems.map(withoutText) };
}

// Caches a value that is slow to fetch. It is fetched only while somebody requests the page, and an old value is never shown.

/** How long a page request waits if there is no usable value. */
const WAIT_MS = 1_000;
/** A value stays usable for so many refresh intervals. */
const USABLE_INTERVALS = 3;

/** The message of an error that `load` throws is shown on the page. */
export function cacheOnDemand<T>(
  load: () => Promise<T>,
  intervalMs: number,
  clock: Clock,
): () => Promise<Fetched<T>> {
  let cached: { readonly atMs: number; readonly result: { value: T } | { reason: string } } | null = null;
  let loading: Promise<void> | null = null;
  const ageMs = () => clock.nowMs() - (cached?.atMs ?? Number.NEGATIVE_INFINITY);
  const isUsable = () => ageMs() < USABLE_INTERVALS * intervalMs;

  async function refresh(): Promise<void> {
    const atMs = clock.nowMs();
    const result = await load().then(
      (value) => ({ value }),
      (cause: unknown) => ({ reason: errorMessage(cause) }),
    );
    cached = { atMs, result };
    loading = null;
  }

  return async () => {
    if (ageMs() >= intervalMs) loading ??= refresh();
    if (!isUsable())
      await withTimeout(WAIT_MS, null, (timeoutSignal) =>
        Promise.race([loading, whenAborted(timeoutSignal)]),
      );
    if (cached === null || !isUsable())
      return { kind: "unknown", reason: "the request is still in progress" };
    const { result } = cached;
    return "value" in result ? { kind: "known", ...result, ageMs: ageMs() } : { kind: "unknown", ...result };
  };
}
