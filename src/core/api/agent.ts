// The schemas of an agent's status and readiness report. agent-routes.ts lists the routes that serve them.
import * as z from "zod";
import { siteProblemSchema } from "./site-problem.ts";
import { TLS_STAGES } from "./tls-stage.ts";
import { servedPortSchema } from "./client-path.ts";
import { drillReservationSchema } from "./drill.ts";
import { operationResponseSchema } from "./operations.ts";
import { workflowResponseSchema, forcedRecoverySchema } from "./agent-workflows.ts";
import { planStatusSchema } from "./applied-plan.ts";

const DATA_STATES = ["empty", "founding", "present"] as const;

/** The size of a database that has a quota. */
const database = z.object({ bytes: z.number(), inUseBytes: z.number(), quotaBytes: z.number() });

const observation = z.object({
  role: z.enum(["leader", "follower", "learner"]),
  term: z.int().nonnegative(),
  /** The applied Raft index. */
  position: z.int().nonnegative(),
  leader: z.string().nullable(),
  quorum: z.boolean(),
  alarms: z.array(z.string()),
  /** Prepared transactions that await a commit or rollback. */
  undecided: z
    .array(
      z.object({ name: z.string(), database: z.string(), since: z.string(), ends: z.string().optional() }),
    )
    .readonly()
    .optional(),
  /** Primary only: the roles and databases whose own settings make their commits asynchronous. */
  unwaiting: z.array(z.string()).readonly().optional(),
  /** Databases in which a read has found a corrupt page at this site. */
  damaged: z.array(z.string()).readonly().optional(),
  /** Primary only: commits cancelled while waiting for a standby. If `count` is null, `because` says why. */
  cancelledCommits: z
    .object({ count: z.int().nullable(), since: z.string(), because: z.string().nullable() })
    .optional(),
  /**
   * Databases whose indexes were built with another collation version. `here` is null if this site lacks the provider.
   */
  textOrder: z
    .array(
      z.object({
        database: z.string(),
        provider: z.string(),
        written: z.string(),
        here: z.string().nullable(),
      }),
    )
    .readonly()
    .optional(),
  /** User-managed settings (`SiteSettings` in src/engines/contracts/engine.ts). */
  settings: z
    .object({
      set: z.record(z.string(), z.string()),
      room: z.record(z.string(), z.object({ has: z.number(), wants: z.number() })),
      broken: z.string().nullable(),
    })
    .optional(),
  database: database.optional(),
  /** Active/active only: the replication backlog to each other site (`Backlog` in src/engines/contracts/engine.ts). */
  backlogs: z
    .array(
      z.object({
        site: z.string(),
        connected: z.boolean(),
        bytes: z.number().nullable(),
        ageMs: z.number().nullable(),
        stopped: z.string().nullable(),
        conflicts: z.number().nullable(),
        asksPerson: z.string().optional(),
      }),
    )
    .readonly()
    .optional(),
});

/** Times are CLOCK_MONOTONIC in ms, and are comparable only between processes on one machine. */
const reading = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("known"), value: observation, atMs: z.number() }),
  z.object({
    kind: z.literal("unknown"),
    reason: z.string(),
    sinceMs: z.number(),
    isSilent: z.literal(true).optional(),
  }),
]);

export const agentSiteReportSchema = z.object({
  site: z.string(),
  ableToCommit: z.boolean(),
  because: z.string(),
  epoch: z.int().nullable(),
  ableToRead: z.boolean().optional(),
  /** The site accepts readers although it has no primary. */
  isStale: z.boolean().optional(),
  /** The generation of the site's epoch. Absent unless a recovery has been forced. */
  generation: z.int().optional(),
});

/**
 * The version of Outlast's metadata in an engine. Version 2 keeps epochs on its own database
 * (src/engines/postgresql/wal/epochs.ts).
 */
export const ENGINE_METADATA_FORMAT = 2;

export const agentStatusSchema = z.object({
  site: z.string(),
  /** How long each fact has had its current value, as seen since the agent started (src/failover/agent/api/fact-ages.ts). */
  heldForMs: z.record(z.string(), z.number()).optional(),
  engine: z.object({ kind: z.string(), version: z.string(), source: z.string() }),
  /** The plan's values that a joining site takes over (src/plan/creation-defaults.ts). */
  creationValues: z.record(z.string(), z.string()).optional(),
  /** The format versions that this agent understands (docs/reference/formats.md). A primary of 0.1.0 migrates no data without it. */
  formats: z.object({ engine: z.int() }).optional(),
  member: z.object({
    state: z.enum(["waiting", "replacing", "running", "stopped"]),
    because: z.string(),
    pid: z.int().nullable(),
    /** The member was started by an earlier agent process. */
    attached: z.boolean(),
    /** "founding" means that the member is bootstrapping with the others and has not seen a quorum yet. */
    data: z.enum(DATA_STATES),
    observed: reading,
    /** The operator action required before the member can start, or null if there is none. */
    asksPerson: z.string().nullable().optional(),
  }),
  /** Present only for strategies with a single primary. */
  recovery: z
    .object({
      /**
       * The workload's epoch according to the store. Null if the store has not responded, or no site has served yet.
       */
      primaryship: z
        .object({
          epoch: z.int(),
          phase: z.enum(["sealing", "named", "opened"]),
          coordinator: z.string(),
          primary: z.string().nullable(),
          holder: z.string().nullable(),
          standbys: z.array(z.string()),
          acknowledgements: z.int(),
          /** The writes that replication does not protect, and that the primary's plan does not list as expendable. */
          unprotected: z.array(z.string()).readonly().optional(),
          paused: z.boolean(),
        })
        .nullable(),
      /** The time since this agent saw the lease change, or null if it never has. */
      leaseAgeMs: z.number().nullable(),
      /** How long a lease lasts after its renewal was sent. An older lease has expired. */
      leaseLifeMs: z.number().optional(),
      /** The epoch for which this site's fence is open, or null if it is closed. */
      fenceOpenFor: z.int().nullable(),
      fenceLeavesOpen: z.array(z.string()),
      /** How often this site's lease has lapsed while it was the primary, since the agent started. */
      leaseLapses: z.int().optional(),
      /** The result of the last readiness check. Absent on a witness. */
      readiness: z
        .object({
          /** Null until the first check has finished. */
          ageMs: z.number().nullable(),
          problems: z.array(siteProblemSchema).readonly(),
          /** The store revision of the replication password that last worked for all peers, or null if none has. */
          passwordRevision: z.int().nullable().optional(),
          /** The site's storage had failed when it was last the primary. */
          hasFailedAsPrimary: z.literal(true).optional(),
        })
        .optional(),
      /** How long this standby delays WAL replay. Absent if it has no delay. */
      applyDelayMs: z.number().optional(),
      /** Settings that have been changed and take effect only after a restart. */
      pendingRestart: z.array(z.string()).readonly().optional(),
      /** A witness has no database, only a store member. */
      role: z.enum(["primary", "standby", "down", "witness"]),
      sealedEpoch: z.int(),
      /** The last epoch in this site's log, or null if unknown. */
      logEpoch: z.int().nullable(),
      /** A problem of this site rules out its promotion, as when its replay has stopped. */
      unpromotable: z.literal(true).optional(),
      /** The store marks this site as one that must not be promoted. The mark stays while its database is down. */
      markedUnpromotable: z.literal(true).optional(),
      /** This standby may lack commits that it has acknowledged, until it has caught up with the primary. */
      logIncomplete: z.literal(true).optional(),
      /** This site has lost writes that it had flushed, as after a rollback to a snapshot. */
      logReverted: z.literal(true).optional(),
      /** The log ends before a position that the site once had on disk, so it does not count in a failover. */
      logShortened: z.literal(true).optional(),
      /** This site was the last primary and has restarted since, so its disk may have been rolled back. */
      primaryRestarted: z.literal(true).optional(),
      /** The same for a synchronous standby that has not caught up with the primary since. */
      voterRestarted: z.literal(true).optional(),
      /** The flushed log position. */
      position: z.number().nullable(),
      /** Primary only: the connected standbys and their flush lag. */
      standbys: z.array(
        z.object({
          site: z.string(),
          state: z.string(),
          lagBytes: z.number(),
          /** Present while the standby is catching up: the expected time, or null if it is not gaining. */
          catchUpMs: z.number().nullable().optional(),
        }),
      ),
      /** The number of standbys in the plan beyond those that a commit waits for. */
      spareStandbys: z.int().optional(),
      /** With `acknowledgeFrom: other-regions`: the other promotable sites in this site's region. */
      neighbours: z.array(z.string()).optional(),
      /** Primary only: every standby that has been seen streaming, including those now disconnected. */
      lags: z
        .array(
          z.object({
            site: z.string(),
            lagBytes: z.number(),
            /** An upper bound on the age of the oldest write that the standby lacks, or null if unknown. */
            lagMs: z.number().nullable(),
            /** The time since the standby was last caught up, or null if that was never seen. */
            caughtUpAgeMs: z.number().nullable(),
          }),
        )
        .optional(),
      /** Each is null if this agent knows of no such workflow. */
      workflows: z
        .object({ running: workflowResponseSchema.nullable(), last: workflowResponseSchema.nullable() })
        .optional(),
      /**
       * The estimated data loss of a failover while there is no primary. Null if there is one, or if no estimate is
       * possible.
       */
      loss: z
        .object({
          /** An upper bound on the span of lost acknowledged writes, or null if unknown. */
          ms: z.number().nullable(),
          /** A lower bound on the amount of lost log, or null if unknown. */
          bytes: z.number().nullable(),
          lastKnown: z.object({ position: z.number(), ageMs: z.number() }).nullable(),
          allowedMs: z.number(),
          /** Whether the plan allows the loss without an operator's approval. */
          within: z.boolean(),
          words: z.string(),
        })
        .nullable()
        .optional(),
      /**
       * The database's system identifier, or null if it does not respond. Sites with different identifiers are
       * unrelated clusters.
       */
      system: z.string().nullable().optional(),
      doing: z.string().nullable(),
      /** Primary only: unreplicated objects that the next primary will lack. */
      leavesBehind: z.array(z.string()).optional(),
      /** Present while this standby serves readers without a primary: the age of its data, and the time until it stops. */
      readsWithoutPrimary: z.object({ stalenessMs: z.number(), remainingMs: z.number() }).optional(),
      /** Standby only: the log that it has received and not replayed, and the time that takes. Null is unknown. */
      replay: z.object({ backlog: z.number().nullable(), remainingMs: z.number().nullable() }).optional(),
      /** The clone or rewind in progress, or null if there is none. */
      copy: z
        .object({
          source: z.string(),
          bytes: z.number(),
          ofBytes: z.number().nullable(),
          kind: z.enum(["clone", "rewind"]).optional(),
          remainingMs: z.number().nullable().optional(),
        })
        .nullable()
        .optional(),
      complaint: z.string().nullable(),
      /** Why this agent has suspended all cluster actions, or null if it has not. */
      distrust: z.string().nullable(),
      store: z.object({
        /** The version of the store's binary. */
        version: z.string().optional(),
        data: z.enum(DATA_STATES),
        because: z.string(),
        /** The operator action required before the local store member can start, or null if there is none. */
        asksPerson: z.string().nullable().optional(),
        /** The local store member's alarms, such as NOSPACE. */
        alarms: z.array(z.string()).optional(),
        database: database.optional(),
        /** Whether the local store member is in contact with a quorum. Null if it does not respond. */
        inContact: z.boolean().nullable().optional(),
        /** The ID of the store that this agent trusts, or null if it has never read one. */
        id: z.string().nullable().optional(),
        /** Starts at 1, and increases only when an operator rebuilds the store. */
        generation: z.int().optional(),
        /** The forced recovery that created this site's store. Absent if there was none. */
        forcedRecovery: forcedRecoverySchema.optional(),
        readAgeMs: z.number().nullable(),
        complaint: z.string().nullable(),
      }),
    })
    .optional(),
  frontend: z.object({ pid: z.int().nullable(), report: agentSiteReportSchema.nullable() }),
  /** The probes of this site's client ports. Absent on a witness. */
  clientPath: z
    .object({
      ports: z.array(servedPortSchema).readonly(),
      /** Ports that other hosts cannot reach. A failure of the site's own probe is in `recovery.readiness`. */
      problems: z.array(siteProblemSchema).readonly(),
      /** On a standby that could be promoted, the hosts whose probes of its port for writers got through in the last 10 s. */
      standbyReachedFrom: z.array(z.string()).optional(),
    })
    .optional(),
  /** The problems of a site of a distributed workload, which has no `recovery`. */
  problems: z.array(siteProblemSchema).readonly().optional(),
  /** At the primary's site, the data losses that await 'outlast review'. They do not restrict any site. */
  unreviewedLosses: z.array(siteProblemSchema).readonly().optional(),
  /** The saved data that 'outlast review' would cover, relative to the agent's directory. */
  savedData: z.array(z.string()).readonly().optional(),
  /** This site's certificate, if it must be renewed by hand. `endsAt` is RFC 3339. */
  certificate: z.object({ endsAt: z.string() }).optional(),
  /** How far this site is on the way from clear text to TLS. Absent in release 0.1.0. */
  tlsStage: z.enum(TLS_STAGES).optional(),
  /** Present while a drill has reserved or isolated this site. */
  drill: drillReservationSchema.optional(),
  /** Absent in release 0.1.0, and wherever `outlast apply` is not supported. */
  plan: planStatusSchema.optional(),
  /** Routine operations. Absent if this agent takes no part in them, as on a witness. */
  operations: z
    .object({ running: operationResponseSchema.nullable(), scheduled: operationResponseSchema.nullable() })
    .optional(),
});
export type AgentStatus = z.infer<typeof agentStatusSchema>;

/**
 * Whether the site's database runs as a standby, for load balancers and hooks. `recovery.role` is unsuitable, because
 * it is meant for failovers and is "down" whenever the standby is busy replaying WAL.
 */
export const runsAsStandby = ({ member: { observed } }: AgentStatus): boolean =>
  observed.kind === "known" && observed.value.role === "follower";

/** Returns the epoch record that an agent reports, whose field keeps its released name. */
export const reportedEpochOf = (status: Pick<AgentStatus, "recovery"> | null | undefined) =>
  status?.recovery?.primaryship ?? null;

type RecoveryStatus = NonNullable<AgentStatus["recovery"]>;

/** Returns the problem that `recovery` or `recovery.store` reports, whose field keeps its released name. */
export const reportedProblemOf = (part: Pick<RecoveryStatus, "complaint"> | undefined): string | null =>
  part?.complaint ?? null;

/** A readiness check that is older than this no longer counts as verification. */
const READINESS_VALID_MS = 10_000;

/** Takes the readiness as an agent reports it. */
export const isReadinessVerified = (readiness: { readonly ageMs: number | null } | undefined): boolean =>
  readiness?.ageMs != null && readiness.ageMs <= READINESS_VALID_MS;
