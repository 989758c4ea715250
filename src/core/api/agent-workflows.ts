// The agent's request and response schemas for workflows, rebuilding the consensus store, and the failover history.
import * as z from "zod";

export const workflowResponseSchema = z.object({
  id: z.string(),
  kind: z.string(),
  step: z.string().nullable(),
  /** The site that the step is waiting for, if it concerns one site. */
  stepSite: z.string().optional(),
  proofs: z.array(z.object({ what: z.string(), by: z.string() })),
  ended: z.enum(["done", "cancelled", "refused"]).nullable(),
  endedBecause: z.string().nullable(),
  /** The workflow has promoted a site, whatever its later steps do. */
  hasPromoted: z.boolean().optional(),
  /** A switchover or failback has taken the old primary out of service. */
  hasReleased: z.boolean().optional(),
  /** The workflow has, or may have, done more than prepare. Absent in release 0.1.0. */
  mayHaveChanged: z.boolean().optional(),
  /** The requester. */
  by: z.string().optional(),
  /** The primary that must be replaced: that of a switchover or failback, or, in the first response to a failover, a healthy one. */
  from: z.string().optional(),
});
export type WorkflowResponse = z.infer<typeof workflowResponseSchema>;

export const WORKFLOW_KINDS = [
  "failover",
  "switchover",
  "failback",
  "fence",
  "unfence",
  "pause",
  "resume",
  "reinitialise",
] as const;

/**
 * `site` is the site to act on, by default the primary. `allowDataLoss` makes a failover accept any loss, and requires
 * a reason.
 */
export const workflowRequestSchema = z.object({
  kind: z.enum(WORKFLOW_KINDS),
  site: z.string().optional(),
  to: z.string().optional(),
  by: z.string().min(1),
  reason: z.string().min(1).optional(),
  allowDataLoss: z.boolean().optional(),
  /** With a reason, permits a failover from a primary that is serving. Release 0.1.0 requires only the reason. */
  deposePrimary: z.boolean().optional(),
  /** Refuses the request if a primary of a later epoch has served. */
  lastEpoch: z.int().optional(),
});
export type WorkflowRequestBody = z.infer<typeof workflowRequestSchema>;

/** Requests a check over a new connection: of another site's replication port, or of the agent's own databases. */
export const siteCheckRequestSchema = z.object({
  site: z.string(),
  /** Limits the check of the agent's own databases to these. Earlier releases ignore it. */
  databases: z.array(z.string()).max(100).readonly().optional(),
});
export type SiteCheckRequest = z.infer<typeof siteCheckRequestSchema>;
/** `failure` is null if the check passed. */
export const siteCheckResponseSchema = z.object({ failure: z.string().nullable() });

/** The operator's declaration that sites are down, and with them the store's quorum. */
export const storeRebuildRequestSchema = z.object({
  /** With more than two sites, a list. With two, the other site; given as a list, the loss is only described. */
  lost: z.union([z.string(), z.array(z.string()).min(1)]),
  /** With more than two sites, the workload's name accepts the data loss. Without it, the loss is only described. */
  workload: z.string().optional(),
  /** With two sites, false refuses the rebuild if the failover after it would be refused for its data loss. */
  allowDataLoss: z.boolean().optional(),
  /** Refuses the rebuild if the site knows of a primary with a higher epoch. */
  lastEpoch: z.int().optional(),
  by: z.string().min(1),
  reason: z.string().min(1),
});
export type StoreRebuildRequest = z.infer<typeof storeRebuildRequestSchema>;

/** The generation of the rebuilt store, and what is known about the lost site. */
export const storeRebuildResponseSchema = z.object({
  site: z.string(),
  generation: z.int(),
  what: z.string(),
  /** With two sites: the store was left as it is. */
  unchanged: z.boolean().optional(),
  /** With two sites: the last opened epoch in the rebuilt store. */
  lastEpoch: z.int().optional(),
  /** With two sites, if the loss is only described. */
  needsLossAccepted: z.boolean().optional(),
});
export type StoreRebuildResponse = z.infer<typeof storeRebuildResponseSchema>;

/** The record of `outlast failover --lost` in a plan with more than two sites. It identifies the store that it created. */
export const forcedRecoverySchema = z.object({
  generation: z.int(),
  /** The site at which the store was rebuilt. */
  site: z.string(),
  lost: z.array(z.string()),
  by: z.string(),
  reason: z.string(),
  /** RFC 3339. */
  at: z.string(),
  /** What the operator was shown. */
  possibleLoss: z.string(),
});
export type ForcedRecovery = z.infer<typeof forcedRecoverySchema>;

/** Later releases may add kinds. */
export const failoverCauseSchema = z.object({ kind: z.string(), words: z.string() });
export type FailoverCause = z.infer<typeof failoverCauseSchema>;

/** `site` is the one that the event concerns. */
export const timelineEventSchema = z.object({
  event: z.string(),
  site: z.string().optional(),
  atMs: z.number(),
});
export type TimelineEvent = z.infer<typeof timelineEventSchema>;

export const historyEntrySchema = z.object({
  at: z.string().nullable(),
  kind: z.string(),
  by: z.string(),
  /** The name in the requester's certificate. If null, `by` is unverified input. */
  person: z.string().nullable().optional(),
  why: z.string().nullable(),
  from: z.string().nullable(),
  to: z.string().nullable(),
  epoch: z.int().nullable(),
  outcome: z.enum(["done", "refused", "cancelled", "running"]),
  /** With the outcome "refused": it ended after its checks, and `steps` lists what was done. */
  failed: z.boolean().optional(),
  because: z.string().nullable(),
  /** Why the primary changed, oldest first. Empty if unknown. */
  causes: z.array(failoverCauseSchema).readonly().optional(),
  /** What the other sites saw of the former primary when the change began. */
  observations: z
    .array(z.object({ site: z.string(), words: z.string() }))
    .readonly()
    .optional(),
  /** When `site` saw each event, on its monotonic clock and counted from the first. */
  timeline: z.object({ site: z.string(), events: z.array(timelineEventSchema).readonly() }).optional(),
  /** The estimate made before the decision. `ms` is an upper bound and `bytes` a lower bound. */
  predictedLoss: z
    .object({ ms: z.number().nullable(), bytes: z.number().nullable(), words: z.string() })
    .nullable(),
  /** Null until the old primary's site and any unchecked voters return, or if they cannot show the loss. */
  reallyLost: z.object({ transactions: z.int(), words: z.string() }).nullable(),
  /** Why `reallyLost` is null for a change of primary. */
  lossUnknownBecause: z.string().optional(),
  /** After a synchronous failover, the commits in progress that only the former primary had. `lossUnknownBecause` explains them. */
  unconfirmedTransactions: z.int().optional(),
  /** The unlogged tables that had rows and were not expendable. Absent if there were none. */
  emptiedTables: z.array(z.string()).readonly().optional(),
  /** The failover is known to have lost more than the RPO objective allows, and nobody has run `outlast review`. */
  needsReview: z.boolean().optional(),
  steps: z.array(z.object({ step: z.string(), what: z.string(), by: z.string() })).readonly(),
});
export type AgentHistoryEntry = z.infer<typeof historyEntrySchema>;

export const lossReviewRequestSchema = z.object({ by: z.string().min(1), reason: z.string().min(1) });
export type LossReviewRequest = z.infer<typeof lossReviewRequestSchema>;
/** `path` is relative to the directory of the site's agent, and `removeAt` is RFC 3339. */
export const savedDataRemovalSchema = z.object({ site: z.string(), path: z.string(), removeAt: z.string() });
export type SavedDataRemoval = z.infer<typeof savedDataRemovalSchema>;
export const lossReviewResponseSchema = z.object({
  /** The epochs whose data loss the request has marked as reviewed. */
  epochs: z.array(z.int()),
  /** The saved data that this review or an earlier one covers. */
  removals: z.array(savedDataRemovalSchema).default([]),
  /** The sites that did not list their saved data. */
  uncheckedSites: z.array(z.string()).default([]),
});
export type LossReviewResponse = z.infer<typeof lossReviewResponseSchema>;

export const agentHistorySchema = z.object({ site: z.string(), items: z.array(historyEntrySchema) });
