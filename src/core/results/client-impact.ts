// What each kind of client experienced during a run: outages, write gaps, errors and brown-outs. These types are part of
// result.json; docs/how-to/drills.md defines each figure. Times named `…AtMs` count from the origin of the history.

/** Errors are grouped by code and message. */
export interface RequestError {
  readonly code: string;
  /** Null if the server sent no message, as when a request times out. */
  readonly message: string | null;
}

export interface ErrorGroup extends RequestError {
  /** The messages differ in numbers, addresses or ids; `message` is the first one. */
  readonly messageVaries: boolean;
  readonly count: number;
  /** When the first and the last of these requests were scheduled. */
  readonly firstAtMs: number;
  readonly lastAtMs: number;
  readonly profiles: readonly string[];
}

/** Runs from the first failed request, or a fault marked just before it, to the first success after the last failure. */
export interface ClientOutage {
  readonly fromAtMs: number;
  /** null: the client had not recovered when the run ended. */
  readonly toAtMs: number | null;
  /** If the client did not recover, the time until the end of the run. */
  readonly lengthMs: number;
  readonly failedRequests: number;
  /** All requests that were due during the outage. */
  readonly requests: number;
  /** The outage ended only when the fault was healed, so it does not show that the workload recovers by itself. */
  readonly untilHealed: boolean;
  /** The longest scheduling delay of a request that was due within one timeout of the outage. Absent from older results. */
  readonly stallMs?: number;
  /** The most frequent error. */
  readonly error: RequestError | null;
}

/** A period in which requests succeeded, but took far longer than usual. */
export interface Brownout {
  readonly fromAtMs: number;
  readonly toAtMs: number;
  /** Median latency of the slow requests. */
  readonly latencyMs: number;
  /** Their usual latency. */
  readonly baselineMs: number;
}

/** The clients of one region and profile. */
export interface ClientImpact {
  readonly region: string;
  readonly profile: string;
  /** Whether these clients count towards the run's RTO. */
  readonly counted: boolean;
  /**
   * The state at the end of the run. It is "unknown" if the run ended too soon after a fault, or after recurring
   * failures.
   */
  readonly state: "served" | "failing" | "unknown";
  /** The longest outage; null unless `state` is "served". */
  readonly rtoMs: number | null;
  /** The longest time without an acknowledged write, or null if these clients sent no writes. */
  readonly writeGapMs: number | null;
  /** The longest scheduling delay of a request since the first fault, or in the whole run if none was marked. */
  readonly stallMs?: number;
  /** The longest outage if the time until the next response counts too, even where no request failed. Absent from older results. */
  readonly worstCaseOutageMs?: number;
  /** Requests waited until the fault was healed, although they may all have succeeded within their timeout. */
  readonly waitedForHeal?: true;
  readonly outageCount: number;
  /** The longest 100, in order of time. */
  readonly outages: readonly ClientOutage[];
  /** The longest 100, in order of time. */
  readonly brownouts: readonly Brownout[];
}

export interface WriteGap {
  /** The longest gap of any counted client. */
  readonly worst: number | null;
  /** The longest time in which no client at all had a write acknowledged. */
  readonly allClients: number | null;
}

/** The longest outage of these clients; null if one of them is not known to have recovered, or there are none. */
export function rtoOf(clients: readonly Pick<ClientImpact, "rtoMs">[]): number | null {
  const knownRtosMs = clients.flatMap(({ rtoMs }) => rtoMs ?? []);
  return knownRtosMs.length === 0 || knownRtosMs.length < clients.length ? null : Math.max(...knownRtosMs);
}

export const longestOutage = (clients: readonly Pick<ClientImpact, "outages">[]): ClientOutage | null =>
  clients
    .flatMap(({ outages }) => outages)
    .reduce<ClientOutage | null>(
      (longest, outage) => (longest === null || outage.lengthMs > longest.lengthMs ? outage : longest),
      null,
    );

export const worstCaseOutageOf = (clients: readonly Pick<ClientImpact, "worstCaseOutageMs">[]): number =>
  Math.max(0, ...clients.map(({ worstCaseOutageMs = 0 }) => worstCaseOutageMs));

export const isPooledClient = ({ profile }: Pick<ClientImpact, "profile">): boolean =>
  profile.startsWith("pool");
