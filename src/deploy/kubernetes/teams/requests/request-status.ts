// Defines the status of a request, and how it advances. Pure.
//
//    Pending ─► Running ─► Succeeded | Failed | Unknown
//
// The operator changes something only for a request whose stored status is Running, and never changes a finished one. A request is
// therefore carried out at most once, even if the operator restarts.
import * as z from "zod";
import type { KubernetesObject } from "../../kubernetes-object.ts";

const PHASES = ["Pending", "Running", "Succeeded", "Failed", "Unknown"] as const;
export type RequestPhase = (typeof PHASES)[number];

export const requestStatusSchema = z.object({
  phase: z
    .enum(PHASES)
    .describe(
      "Succeeded, Failed and Unknown are final. Unknown means that the operation may have had an effect.",
    ),
  reason: z.string().describe("A machine-readable word."),
  message: z.string().describe("What is happening or has happened, and what to do."),
  output: z.string().describe("The end of the command's output.").optional(),
  podUid: z.string().describe("The site's pod on which the request acts.").optional(),
  jobName: z
    .string()
    .describe("The Job that performs a restore, and the claim that receives its data.")
    .optional(),
  expectedLoss: z.string().describe("What a failover is expected to lose.").optional(),
  estimatedState: z
    .string()
    .describe("The workload's state when the loss was estimated. The failover is refused in any other.")
    .optional(),
  confirmedBy: z
    .object({
      name: z.string(),
      verified: z.boolean().describe("Whether the API server has checked the name."),
    })
    .describe("The user who confirmed a failover.")
    .optional(),
  promotionTime: z
    .string()
    .describe("When the operator saw that a failover, or a switchover of claims, had finished.")
    .optional(),
  startTime: z.string().optional(),
  completionTime: z.string().optional(),
});
export type RequestStatus = z.infer<typeof requestStatusSchema>;
export type RequestProgress = Omit<RequestStatus, "startTime" | "completionTime">;

/** A request that could not start within this time fails, so that it cannot surprise anybody later. */
export const START_DEADLINE_MS = 600_000;
/** Longer than the time limit of every operation. It ends a request whose pod can no longer be reached. */
export const RUNNING_MAX_MS = 75 * 3_600_000;
const MESSAGE_MAX = 8_192;

export const isFinished = (phase: RequestPhase | undefined): boolean =>
  phase === "Succeeded" || phase === "Failed" || phase === "Unknown";

export const requestStatusOf = (request: KubernetesObject): RequestStatus | null =>
  requestStatusSchema.safeParse(request["status"]).data ?? null;

export const progress = (phase: RequestPhase, reason: string, message: string): RequestProgress => ({
  phase,
  reason,
  message,
});

export const expired = (reason: string): RequestProgress =>
  progress(
    "Failed",
    "Expired",
    `the request did not start within ${START_DEADLINE_MS / 60_000} minutes, and had no effect: ${reason}`,
  );

/** Returns the status to store. It has conditions for `kubectl wait`. `now` is in RFC 3339. */
export function advanceStatus(previous: RequestStatus | null, next: RequestProgress, now: string): object {
  const at = `${now.slice(0, 19)}Z`;
  const { phase, reason } = next;
  const message = next.message.slice(0, MESSAGE_MAX);
  const startTime = previous?.startTime ?? (phase === "Running" ? at : undefined);
  const succeeded = phase === "Succeeded" ? "True" : phase === "Failed" ? "False" : "Unknown";
  return {
    ...previous,
    ...next,
    message,
    ...(startTime === undefined ? {} : { startTime }),
    ...(isFinished(phase)
      ? {
          completionTime: at,
          conditions: [
            { type: "Finished", status: "True", reason, message, lastTransitionTime: at },
            { type: "Succeeded", status: succeeded, reason, message, lastTransitionTime: at },
          ],
        }
      : {}),
  };
}
