// Defines all events. Each component logs its events as JSON lines, and `evidence/` merges the logs by monotonic time.
// Events have no other channel.
import type { Failure } from "./outcome.ts";

export interface EventStamp {
  /** CLOCK_MONOTONIC in nanoseconds, as a decimal string because it exceeds 2^53 after 104 days of uptime. */
  readonly at: string;
  /** Wall-clock time (RFC 3339), for display. */
  readonly wall: string;
  /** One of agent, member (of a recipe), balancer, ledger, load, relay, keeper (the lab supervisor) or drill. */
  readonly component: string;
  /** Site, "gateway/REGION", or "lab". */
  readonly place: string;
}

/** Returns where the event was logged. Logs and evidence hold events unchanged, so the field keeps its released name. */
export const eventLocationOf = (event: Pick<EventStamp, "place">): string => event.place;

export type EventBody =
  | { readonly event: "started"; readonly pid: number; readonly version: string }
  | { readonly event: "stopping"; readonly because: string }
  | { readonly event: "log"; readonly level: "info" | "warning" | "error"; readonly message: string }
  // agent
  | {
      readonly event: "member-started";
      readonly member: string;
      readonly pid: number;
      readonly attached: boolean;
    }
  | {
      readonly event: "member-exited";
      readonly member: string;
      readonly code: number | null;
      readonly signal: string | null;
    }
  | { readonly event: "member-ready"; readonly member: string; readonly role: string; readonly term: number }
  | {
      readonly event: "term-changed";
      readonly member: string;
      readonly term: number;
      readonly leader: string | null;
    }
  /** One recovery step on this site's member, such as a seal, promotion, rewind, clone or bootstrap. */
  | {
      readonly event: "member-moved";
      readonly member: string;
      readonly action: string;
      readonly what: string;
      readonly tookMs: number;
    }
  | {
      readonly event: "epoch-changed";
      readonly epoch: number;
      readonly phase: "sealing" | "named" | "opened";
      readonly coordinator: string;
      readonly primary: string | null;
    }
  | {
      readonly event: "workflow-step";
      readonly workflow: string;
      readonly step: string;
      readonly what: string;
    }
  /** If `certified`, `by` begins with the name in a user certificate. Otherwise `by` is unverified input. */
  | {
      readonly event: "workflow-asked";
      readonly workflow: string;
      readonly by: string;
      readonly certified: boolean;
      readonly why: string | null;
    }
  /**
   * The data loss estimate before a failover's point of no return. `ms` is an upper bound, `bytes` a lower bound, and
   * null is unknown.
   */
  | {
      readonly event: "loss-judged";
      readonly from: string;
      readonly ms: number | null;
      readonly bytes: number | null;
      readonly allowedMs: number;
      readonly within: boolean;
      readonly what: string;
    }
  | { readonly event: "fence-opened"; readonly epoch: number }
  /** The store's leader was at the primary's site, where one failure would have taken both. */
  | { readonly event: "store-leader-moved"; readonly to: string }
  | { readonly event: "fence-closed"; readonly epoch: number }
  /** Written when a lapse ends. `renewed`: the fence reopened in the same epoch. */
  | {
      readonly event: "lease-lapsed";
      readonly epoch: number;
      readonly forMs: number;
      readonly renewed: boolean;
      readonly connections: "kept" | "reset";
    }
  /** Logged when the round trip to another site starts or stops deviating from the plan (src/failover/agent/link-monitor.ts). */
  | {
      readonly event: "link-measured";
      readonly to: string;
      readonly plannedMs: number;
      readonly measuredMs: number;
      readonly deviates: boolean;
    }
  /** Logged by the primary's site. Lists the replicas that have and have not flushed its recent writes. One that has yet to join the synchronous set is behind. */
  | {
      readonly event: "replicas-changed";
      readonly primary: string;
      readonly epoch: number;
      readonly keepingUp: readonly string[];
      readonly behind: readonly string[];
      /** The plan is synchronous, but the store does not show that the standbys it requires have every commit. */
      readonly isUnprotected?: true;
    }
  | { readonly event: "member-replaced"; readonly member: string; readonly because: string }
  | { readonly event: "frontend-started"; readonly pid: number }
  | { readonly event: "frontend-exited"; readonly code: number | null; readonly signal: string | null }
  // the member of a recipe, which also logs member-started and member-exited for each of its processes
  | {
      readonly event: "readiness-changed";
      readonly ready: boolean;
      readonly because: string;
      /** The recipe's file and line of the probe that did not pass. */
      readonly where?: string;
    }
  | {
      readonly event: "leadership-changed";
      readonly site: string;
      /** The process that leads its own group of replicas, or null for the leader of the whole cluster. */
      readonly process: string | null;
      readonly leads: boolean;
    }
  /** An initialisation or bootstrap step failed, and the member has given up. */
  | { readonly event: "start-failed"; readonly failure: Omit<Failure, "cause"> }
  // ledger
  | {
      readonly event: "able-changed";
      readonly able: boolean;
      readonly because: string;
      readonly term: number | null;
    }
  // balancer
  | {
      readonly event: "site-health-changed";
      readonly site: string;
      readonly reachable: boolean;
      readonly able: boolean;
      readonly because: string;
    }
  | {
      readonly event: "route-changed";
      readonly serial: number;
      readonly epoch: number | null;
      readonly held: boolean;
      readonly groups: readonly {
        readonly region: string;
        readonly sites: readonly string[];
        readonly because: string;
      }[];
    }
  | {
      readonly event: "route-applied";
      readonly plane: string;
      readonly serial: number;
      readonly tookMs: number;
    }
  | {
      readonly event: "connections-reset";
      readonly site: string;
      /** Set if these were read-only connections. If absent, the event covers all other connections. */
      readonly readers?: true;
      readonly count: number;
      readonly tookMs: number;
    }
  /** Logged by each balancer when it learns of the request. `by` and `certified` are as in workflow-asked. */
  | {
      readonly event: "drain-changed";
      readonly site: string;
      readonly drained: boolean;
      readonly by: string;
      readonly certified: boolean;
      readonly why: string | null;
    }
  | { readonly event: "plane-repaired"; readonly plane: string; readonly because: string }
  // lab supervisor and drill
  | {
      readonly event: "fault-applied";
      readonly fault: string;
      readonly target: string;
      readonly detail: Readonly<Record<string, unknown>>;
    }
  | {
      readonly event: "fault-healed";
      readonly fault: string;
      readonly target: string;
      readonly because: string;
    }
  | { readonly event: "process-started"; readonly process: string; readonly pid: number }
  | {
      readonly event: "process-exited";
      readonly process: string;
      readonly code: number | null;
      readonly signal: string | null;
    }
  // load
  | {
      readonly event: "first-success";
      readonly region: string;
      readonly profile: string;
      readonly afterFailures: number;
    }
  | {
      /** Operations that completed in the last `windowMs`; latency counts from when they were scheduled. */
      readonly event: "load-progress";
      readonly region: string;
      readonly windowMs: number;
      readonly profiles: readonly {
        readonly profile: string;
        readonly ok: number;
        readonly fail: number;
        readonly unknown: number;
        /** Null if nothing succeeded in the window. */
        readonly p50Ms: number | null;
        readonly p99Ms: number | null;
      }[];
    }
  | {
      /** Active/active only: each site's replication backlog, as reported by the agents. */
      readonly event: "untold";
      readonly waiting: readonly PeerBacklog[];
    };

/** The replication backlog from the site `from` to `site`. Null means unknown. */
export interface PeerBacklog {
  readonly from: string;
  readonly site: string;
  readonly bytes: number | null;
  /** The age of the oldest unreplicated write. */
  readonly ageMs: number | null;
  /** The operator action that `site` needs in order to catch up. */
  readonly asksPerson?: string;
}

export type OutlastEvent = EventStamp & EventBody;
