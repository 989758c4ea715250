// Decides the answer of each health endpoint. Paths, query parameters and status codes follow Patroni's REST API, so that existing load
// balancer configurations keep working (docs/how-to/route-clients.md#haproxy). Pure.
import { type AgentStatus, runsAsStandby, reportedEpochOf } from "../../../core/api/agent.ts";
import type { SiteHealthReport } from "../../../core/routing/health.ts";

export interface HealthCheckInputs {
  readonly status: AgentStatus;
  readonly report: SiteHealthReport;
  /** The primary accepts connections on the readers' port too. */
  readonly primaryTakesReaders: boolean;
  /** WAL that the primary has and this standby has not replayed. Null if unknown or not requested. */
  readonly lagBytes: number | null;
}

export interface HealthResponse {
  readonly code: 200 | 503;
  /** The port is unauthenticated, so the body has only fixed phrases and never a message from the database. */
  readonly body: {
    readonly site: string;
    readonly role: "primary" | "replica" | "unknown";
    readonly epoch: number | null;
    readonly lagBytes?: number;
    readonly reason?: string;
  };
}

/** Returns the reason for a 503, or null for a 200. */
type Check = (health: HealthCheckInputs, query: URLSearchParams) => string | null;

const UNIT_BYTES = { B: 1, kB: 2 ** 10, MB: 2 ** 20, GB: 2 ** 30, TB: 2 ** 40 } as const;

/** Parses "1048576", "1024kB" or "1.5 GB", with PostgreSQL's memory units. Returns null if the text is not a size. */
export function parseLagBytes(text: string): number | null {
  const match = /^(\d+(?:\.\d+)?) *(B|kB|MB|GB|TB)?$/.exec(text.trim());
  if (match === null) return null;
  return Math.round(Number(match[1]) * UNIT_BYTES[(match[2] ?? "B") as keyof typeof UNIT_BYTES]);
}

const isFenceOpen = ({ status }: HealthCheckInputs): boolean =>
  (status.recovery?.fenceOpenFor ?? null) !== null;

const primary: Check = (health) => {
  if (health.status.recovery?.role !== "primary") return "this site is not the primary";
  if (!isFenceOpen(health)) return "the fence is closed";
  return health.report.ableToCommit ? null : "the primary cannot commit";
};

const primaryForReaders: Check = (health, query) =>
  primary(health, query) ??
  (health.primaryTakesReaders ? null : "the plan does not allow read-only clients on the primary") ??
  (health.report.ableToRead === false ? "the read-only port is blocked" : null);

const withinLag: Check = ({ lagBytes }, query) => {
  const limit = query.get("lag");
  if (limit === null) return null;
  const limitBytes = parseLagBytes(limit);
  if (limitBytes === null) return "lag must be a size such as 1048576, 1024kB, 10MB or 1GB";
  if (lagBytes === null) return "the replication lag is unknown";
  return lagBytes <= limitBytes ? null : "the replication lag exceeds the limit";
};

const readsWithoutPrimary = ({ status }: HealthCheckInputs): boolean =>
  status.recovery?.readsWithoutPrimary !== undefined;

const replica: Check = (health, query) => {
  if (!runsAsStandby(health.status)) return "this site is not a running standby";
  if (health.report.ableToRead !== true) return "this standby does not accept read-only clients";
  // A standby that accepts readers streams, unless it has no primary.
  const wantedState = query.get("replication_state");
  if (wantedState !== null && (wantedState !== "streaming" || readsWithoutPrimary(health)))
    return "this standby has another replication state";
  return withinLag(health, query);
};

function isSynchronous(health: HealthCheckInputs): boolean {
  if (readsWithoutPrimary(health)) return false; // its epoch record is out of date
  const { status } = health;
  const epochStatus = reportedEpochOf(status);
  return (
    epochStatus !== null && epochStatus.acknowledgements > 0 && epochStatus.standbys.includes(status.site)
  );
}

const synchronous: Check = (health, query) =>
  replica(health, query) ?? (isSynchronous(health) ? null : "this standby is asynchronous");

const asynchronous: Check = (health, query) =>
  replica(health, query) ?? (isSynchronous(health) ? "this standby is synchronous" : null);

const byRole =
  (onPrimary: Check, otherwise: Check): Check =>
  (health, query) =>
    (health.status.recovery?.role === "primary" ? onPrimary : otherwise)(health, query);

const running: Check = (health, query) => {
  if (health.status.member.observed.kind !== "known") return "the database does not answer";
  const problems = health.status.recovery?.readiness?.problems ?? [];
  if (problems.some(({ code }) => code === "SERVER_HUNG")) return "the database accepts no new connections";
  return isFenceOpen(health) ? primary(health, query) : null;
};

/** In Patroni a filter on a tag that a member lacks fails the check. Sites have no tags. */
const untagged =
  (check: Check): Check =>
  (health, query) =>
    [...query.keys()].some((key) => key.startsWith("tag_")) ? "sites have no tags" : check(health, query);

const ENDPOINTS: readonly (readonly [paths: readonly string[], check: Check])[] = [
  [["/", "/primary", "/master", "/leader", "/read-write"], primary],
  [["/replica"], untagged(replica)],
  [["/read-only"], untagged(byRole(primaryForReaders, replica))],
  [["/sync", "/synchronous", "/quorum"], untagged(synchronous)],
  [["/async", "/asynchronous"], untagged(asynchronous)],
  [
    ["/read-only-sync", "/read-only-synchronous", "/read-only-quorum"],
    untagged(byRole(primaryForReaders, synchronous)),
  ],
  [["/standby-leader", "/standby_leader"], () => "Outlast has no standby clusters"],
  [["/health"], untagged(running)],
  [["/readiness"], byRole(primary, replica)],
  [["/liveness"], () => null],
];

export function healthResponse(
  path: string,
  query: URLSearchParams,
  health: HealthCheckInputs,
): HealthResponse {
  const endpoint = path.replace(/(?<=.)\/$/, "");
  const check = ENDPOINTS.find(([paths]) => paths.includes(endpoint))?.[1];
  const reason = check === undefined ? "no such endpoint" : check(health, query);
  const { site, recovery } = health.status;
  return {
    code: reason === null ? 200 : 503,
    body: {
      site,
      role: recovery?.role === "primary" ? "primary" : runsAsStandby(health.status) ? "replica" : "unknown",
      epoch: reportedEpochOf(health.status)?.epoch ?? null,
      ...(health.lagBytes === null ? {} : { lagBytes: health.lagBytes }),
      ...(reason === null ? {} : { reason }),
    },
  };
}
