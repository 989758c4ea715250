// The schemas with which operators drain and enable sites, and balancers exchange their drain logs.
import * as z from "zod";
import { DRAIN_LOG_MAX } from "../routing/drain-log.ts";

export const DRAIN_OBJECTION_MAX = 1_000;

const name = z.string().min(1).max(253);
const id = z.string().min(1).max(64);
const action = z.enum(["drain", "enable"]);
/** Control characters could forge lines of the history, or control the terminal that shows it. */
const singleLine = (max: number) =>
  z
    .string()
    .min(1, "must not be empty")
    .max(max, `must not be longer than ${max} characters`)
    .regex(/^\P{Cc}*$/u, "must be one line without control characters");
const reason = singleLine(500);

export const drainRequestSchema = z.object({
  plan: name,
  id,
  action,
  site: name,
  by: singleLine(200),
  reason: reason.optional(),
  /** Drains the site although some clients have no other site. Requires a reason. */
  force: z.boolean().optional(),
});
export type DrainRequest = z.infer<typeof drainRequestSchema>;

export const drainRecordSchema = z.object({
  id,
  version: z.int().nonnegative(),
  via: name,
  at: z.string().max(64),
  action,
  site: name,
  by: z.string().max(500),
  person: z.string().max(253).nullable(),
  reason: reason.nullable(),
  objection: z.string().max(DRAIN_OBJECTION_MAX).nullable(),
  refused: z.boolean(),
});

export const drainLogSchema = z.array(drainRecordSchema).max(DRAIN_LOG_MAX).readonly();

export const drainLogResponseSchema = z.object({ plan: name, records: drainLogSchema });

/** Sent in both directions. `records` is omitted if the receiver is thought to have the log with this digest. */
export const drainExchangeSchema = z.object({
  plan: name,
  /** A DNS server's site, or "gateway/REGION". */
  from: z.string().max(300),
  digest: z.string().max(64),
  records: drainLogSchema.optional(),
});
export type DrainExchange = z.infer<typeof drainExchangeSchema>;

export const drainStatusSchema = z.object({
  /** Whether the log would survive a restart of this balancer. */
  saved: z.boolean(),
  /** The record in effect for each site that has ever been drained or enabled. */
  sites: z
    .array(
      z.object({
        record: drainRecordSchema,
        /** The clients that this balancer still sends to a drained site. */
        stillServes: z.array(z.string()).readonly(),
      }),
    )
    .readonly(),
});
export type DrainStatus = z.infer<typeof drainStatusSchema>;
