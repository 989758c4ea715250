// The request and response schemas of routine operations: restarts, reloads, configuration changes and scheduled
// switchovers.
import * as z from "zod";
import { SETTING_NAME } from "../failover/setting-changes.ts";
import { planSettingsSchema } from "./applied-plan.ts";

export const settingName = z.string().max(128).regex(SETTING_NAME);
export const settingValue = z
  .string()
  .max(4_096)
  .refine((value) => !/[\0\n\r]/.test(value), "a value cannot contain a line break or a NUL character");

export const operationSchema = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("restart"),
    site: z.string().optional(),
    pendingOnly: z.boolean().optional(),
    force: z.boolean().optional(),
  }),
  z.object({ kind: z.literal("reload"), site: z.string().optional() }),
  z.object({
    kind: z.literal("config"),
    /** Null unsets the setting. */
    changes: z
      .record(settingName, settingValue.nullable())
      .refine((changes) => Object.keys(changes).length > 0, "name at least one setting"),
  }),
  z.object({ kind: z.literal("rotate-credentials") }),
  z.object({ kind: z.literal("apply"), settings: planSettingsSchema, revision: z.int() }),
  z.object({ kind: z.literal("scheduled-switchover"), at: z.iso.datetime(), to: z.string().optional() }),
]);

export const operationRequestSchema = z.object({
  request: z.discriminatedUnion("kind", [
    ...operationSchema.options,
    z.object({ kind: z.literal("cancel-switchover") }),
  ]),
  by: z.string().min(1).max(256),
  reason: z.string().min(1).max(1_024).optional(),
});
export type OperationRequestBody = z.infer<typeof operationRequestSchema>;

export const operationResponseSchema = z.object({
  id: z.string(),
  kind: z.string(),
  /** For display, such as "rolling restart" or "switchover from a to b at 2027-01-31T02:00:00Z". */
  summary: z.string(),
  by: z.string(),
  /** The time of a scheduled switchover (RFC 3339). */
  at: z.string().optional(),
  step: z.object({ kind: z.string(), site: z.string() }).nullable(),
  proofs: z.array(z.object({ what: z.string(), by: z.string() })),
  /** The operation has passed its checks, so it may have changed something. */
  changed: z.boolean(),
  ended: z.enum(["done", "cancelled", "refused"]).nullable(),
  endedBecause: z.string().nullable(),
});
export type OperationResponse = z.infer<typeof operationResponseSchema>;

export const settingsResponseSchema = z.object({
  site: z.string(),
  settings: z.array(
    z.object({
      name: z.string(),
      /** The value in effect on this site, or null if the server has no such setting. */
      value: z.string().nullable(),
      /** The value given to `outlast config set`, or null if there is none. */
      configured: z.string().nullable(),
      pendingRestart: z.boolean(),
    }),
  ),
});
export type SettingsResponse = z.infer<typeof settingsResponseSchema>;

export const planPreviewRequestSchema = z.object({ text: z.string() });

export const planPreviewSchema = z.object({
  /** The revision that the site runs. */
  revision: z.int().nullable(),
  settings: planSettingsSchema,
  /** How the site's plan would change, one line for each key. */
  changes: z.array(z.string()),
  /** Absent on a witness. */
  rollout: z
    .union([
      z.object({ refused: z.string() }),
      /** The operation that is already applying these settings. */
      z.object({ running: operationResponseSchema }),
      z.object({
        /** The newest revision that any site or the store has. */
        revision: z.int(),
        effects: z.array(z.string()),
        added: z.array(z.string()),
        /** An earlier rollout has ended before its last step. */
        isUnfinished: z.boolean(),
      }),
    ])
    .optional(),
});
export type PlanPreview = z.infer<typeof planPreviewSchema>;
