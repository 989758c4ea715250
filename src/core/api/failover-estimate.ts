// The result of `outlast failover --dry-run -o json`, which the Kubernetes operator also reads.
import * as z from "zod";

export const failoverEstimateSchema = z.object({
  /** What the estimate assumes, such as "epoch-3/down/frankfurt,london". `--if-state` takes it. */
  state: z.string(),
  expectedLoss: z.string(),
  /** The failover is certain to be refused without `--reason`. */
  needsReason: z.boolean(),
  /** The failover is certain to be refused without `--allow-data-loss`. */
  needsLossAccepted: z.boolean(),
  /** The primary is serving, so the failover is refused without `--depose-primary`. Absent otherwise. */
  needsDeposePrimary: z.boolean().optional(),
});
export type FailoverEstimate = z.infer<typeof failoverEstimateSchema>;
