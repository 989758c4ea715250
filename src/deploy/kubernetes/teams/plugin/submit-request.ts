// Creates a request in the cluster and follows it to its end.
import { OutlastError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import { printLine, printProgress } from "../../../../platform/runtime/print.ts";
import { type RequestKind, requestPlural } from "../requests/request-kinds.ts";
import {
  isFinished,
  type RequestStatus,
  requestStatusOf,
  RUNNING_MAX_MS,
  START_DEADLINE_MS,
} from "../requests/request-status.ts";
import { type Kubectl, readPlanResource } from "./kubectl.ts";

const POLL_MS = { min: 300, max: 5_000 } as const;
/** The operator writes a first status within seconds. */
const UNANSWERED_MS = 60_000;
/** An API server may restart during a long request. */
const UNREACHABLE_MS = 120_000;

const unknownOutcome = (request: string, what: string, exitCode: 5 | 130 = 5): OutlastError =>
  new OutlastError(
    {
      code: exitCode === 130 ? "INTERRUPTED" : "REQUEST_OUTCOME_UNKNOWN",
      definite: false,
      what,
      where: request,
      next: `see 'kubectl describe ${request}' before you repeat the request`,
    },
    exitCode,
  );

/** Pure. A running operator ends every request within a time limit. Returns why none can be running, or null. */
export function whyAbandoned(
  status: RequestStatus | null,
  waitedMs: number,
  consequence = "one that starts within 10 minutes will carry it out",
): string | null {
  if (status === null)
    return waitedMs > UNANSWERED_MS ? `no operator has seen the request; ${consequence}` : null;
  const limitMs = UNANSWERED_MS + START_DEADLINE_MS + (status.phase === "Pending" ? 0 : RUNNING_MAX_MS);
  return waitedMs > limitMs ? `the operator has stopped reporting on the request: ${status.message}` : null;
}

interface FollowOptions {
  /** Ends the wait before the request has finished. */
  readonly hasArrived?: (status: RequestStatus) => boolean;
  /** What becomes of the request if the wait ends early. By default, the operator carries it out. */
  readonly consequence?: string;
}

/** Throws REQUEST_OUTCOME_UNKNOWN (exit 5) or INTERRUPTED (exit 130). */
export async function followRequest(
  kubectl: Kubectl,
  request: string,
  signal: AbortSignal,
  { hasArrived = () => false, consequence }: FollowOptions = {},
): Promise<RequestStatus> {
  const startedMs = clock.nowMs();
  let readMs = startedMs;
  let printed = "";
  for (;;) {
    await clock.sleep(Math.min(POLL_MS.max, Math.max(POLL_MS.min, (clock.nowMs() - startedMs) / 10)), signal);
    const resource = await kubectl.object(["get", request]).catch((cause: unknown) => {
      if (signal.aborted)
        throw unknownOutcome(
          request,
          `interrupted; ${consequence ?? "the operator continues the request"}`,
          130,
        );
      if (!(cause instanceof OutlastError)) throw cause;
      const { what } = cause.failure;
      if (/\bNotFound\b/.test(what) || clock.nowMs() - readMs > UNREACHABLE_MS)
        throw unknownOutcome(request, what);
      return null;
    });
    if (resource === null) continue;
    readMs = clock.nowMs();
    const status = requestStatusOf(resource);
    if (status !== null && (isFinished(status.phase) || hasArrived(status))) return status;
    const abandoned = whyAbandoned(status, readMs - startedMs, consequence);
    if (abandoned !== null) throw unknownOutcome(request, abandoned);
    // The plugin gives the confirmation itself.
    if (status !== null && status.message !== printed && status.reason !== "AwaitsConfirmation") {
      printed = status.message;
      printProgress(`${status.phase.toLowerCase()}: ${printed}`);
    }
  }
}

/** Returns the new request's name as kubectl takes it, and its UID. Throws KUBECTL_FAILED (exit 3). */
export async function createRequest(
  kubectl: Kubectl,
  kind: RequestKind,
  spec: { readonly plan: string },
): Promise<{ readonly request: string; readonly uid: string }> {
  // Without this, a mistyped name would leave a request that waits for its plan.
  await readPlanResource(kubectl, spec.plan);
  const generateName = `${spec.plan}-${kind.replace("Request", "").toLowerCase()}-`;
  const manifest = { apiVersion: "outlast.dev/v1alpha1", kind, metadata: { generateName }, spec };
  const { metadata } = await kubectl.object(["create", "--filename=-"], JSON.stringify(manifest));
  return { request: `${requestPlural(kind)}.outlast.dev/${metadata.name}`, uid: metadata.uid ?? "" };
}

/** Prints a finished request's result. Throws REQUEST_FAILED (exit 1) or REQUEST_OUTCOME_UNKNOWN (exit 5). */
export async function reportResult(
  kubectl: Kubectl,
  request: string,
  { phase, message, output, jobName }: RequestStatus,
): Promise<void> {
  const log =
    jobName === undefined || phase !== "Succeeded"
      ? output
      : await kubectl.text(["logs", "--all-containers", `job/${jobName}`]).catch((cause: unknown) => {
          printProgress(`warning: cannot read the Job's log: ${errorMessage(cause)}`);
          return undefined;
        });
  if (phase === "Unknown") throw unknownOutcome(request, message);
  if (phase === "Failed")
    throw new OutlastError(
      {
        code: "REQUEST_FAILED",
        definite: true,
        what: message,
        where: request,
        next: "correct the cause, and run the command again",
      },
      1,
    );
  if (log !== undefined) printLine(log.trimEnd());
  printProgress(message);
}

/** Throws REQUEST_FAILED (exit 1), REQUEST_OUTCOME_UNKNOWN (exit 5) or KUBECTL_FAILED (exit 3). */
export async function submitRequest(
  kubectl: Kubectl,
  {
    kind,
    spec,
    wait,
  }: { readonly kind: RequestKind; readonly spec: { readonly plan: string }; readonly wait: boolean },
  signal: AbortSignal,
): Promise<void> {
  const { request } = await createRequest(kubectl, kind, spec);
  if (!wait) return printLine(request);
  printProgress(`created ${request}`);
  await reportResult(kubectl, request, await followRequest(kubectl, request, signal));
}
