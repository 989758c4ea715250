// Reads the conditions that any object's status reports. Pure.
import * as z from "zod";
import type { KubernetesObject } from "./kubernetes-object.ts";

const statusSchema = z.object({
  observedGeneration: z.number().optional(),
  conditions: z
    .array(
      z.object({
        type: z.string(),
        status: z.string(),
        reason: z.string().default(""),
        message: z.string().default(""),
      }),
    )
    .default([]),
});
type ReportedStatus = z.output<typeof statusSchema>;

export const reportedStatusOf = (object: KubernetesObject): ReportedStatus =>
  statusSchema.parse(object["status"] ?? {});

export const conditionOf = (
  object: KubernetesObject,
  type: string,
): ReportedStatus["conditions"][number] | undefined =>
  reportedStatusOf(object).conditions.find((each) => each.type === type);

export const hasReadyCondition = (
  conditions: readonly { readonly type: string; readonly status: string }[] = [],
): boolean => conditions.some(({ type, status }) => type === "Ready" && status === "True");
