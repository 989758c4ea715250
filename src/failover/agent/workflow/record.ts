// Parses a workflow's record from the store.
import * as z from "zod";
import type { WorkflowRecord } from "../../state-machine/workflows/advance.ts";

const requestSchema = z.object({
  kind: z.enum(["failover", "switchover", "failback", "fence", "unfence", "pause", "resume", "reinitialise"]),
  from: z.string(),
  to: z.string().nullable(),
  coordinator: z.string(),
  restores: z.literal(true).optional(),
  isRestart: z.literal(true).optional(),
  lastLeaseRevision: z.number().optional(),
});
const lossAssessmentSchema = z.object({
  estimate: z.object({
    bytes: z.number().nullable(),
    ms: z.number().nullable(),
    lastKnown: z.object({ position: z.number(), ageMs: z.number() }).nullable(),
  }),
  allowedMs: z.number(),
  within: z.boolean(),
  complete: z.boolean(),
  primaryAnswers: z.boolean(),
  highest: z
    .object({ site: z.string(), position: z.number(), reverted: z.literal(true).optional() })
    .nullable(),
  lacksEpoch: z.literal(true).optional(),
  rolledBack: z.array(z.string()).optional(),
  unreported: z.array(z.string()).optional(),
  restartedPrimary: z.object({ uncheckedVoters: z.array(z.string()) }).optional(),
  restartedVoters: z.array(z.string()).optional(),
  unprotected: z.array(z.string()).optional(),
  hasUnflushedCommits: z.literal(true).optional(),
  leaseRevision: z.number().nullable(),
});
const recordSchema = z.object({
  id: z.string(),
  request: requestSchema,
  requestedBy: z.string(),
  person: z.string().optional(),
  reason: z.string().nullable(),
  allowsLoss: z.boolean().optional(),
  at: z.int().nonnegative(),
  acting: z.object({ by: z.string() }).nullable(),
  proofs: z.array(z.object({ what: z.string(), by: z.string(), loss: lossAssessmentSchema.optional() })),
  ended: z.enum(["done", "cancelled", "refused"]).nullable(),
  endedBecause: z.string().nullable(),
  askedAt: z.string().optional(),
  endedAt: z.string().optional(),
});

/** Returns null if the record does not match the schema, as may happen with a later version's. */
export function parseWorkflowRecord(value: string): WorkflowRecord | null {
  const parsed = recordSchema.safeParse(JSON.parse(value));
  return parsed.success ? parsed.data : null;
}
