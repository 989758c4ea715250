// Requests a failover, shows its expected data loss, and confirms the request once the user has.
import * as z from "zod";
import { definiteError, OutlastError } from "../../../../core/outcome.ts";
import { printLine, printProgress } from "../../../../platform/runtime/print.ts";
import { CONFIRMATION_ANNOTATIONS } from "../requests/confirmation.ts";
import type { RequestSpec } from "../requests/request-kinds.ts";
import { isFinished } from "../requests/request-status.ts";
import type { Kubectl } from "./kubectl.ts";
import { withPluginCommands } from "./plan-report.ts";
import { createRequest, followRequest, reportResult } from "./submit-request.ts";

const subjectReview = z.object({ status: z.object({ userInfo: z.object({ username: z.string() }) }) });

/** Some proxies in front of an API server do not answer this, which must not prevent a failover. */
async function clusterUserName(kubectl: Kubectl, localUserName: () => string): Promise<string> {
  try {
    return subjectReview.parse(await kubectl.object(["auth", "whoami"])).status.userInfo.username;
  } catch (cause) {
    if (!(cause instanceof OutlastError)) throw cause;
    printProgress(`warning: using your local user name, because: ${cause.failure.what}`);
    return localUserName();
  }
}

export interface FailoverSubmission {
  readonly spec: RequestSpec<"FailoverRequest">;
  /** Recorded if the cluster does not report the user's name. */
  readonly localUserName: () => string;
  /** Called after the loss has been shown. Throws unless the user agrees. */
  readonly agree: () => Promise<void>;
}

/** Throws like `submitRequest`, and NOT_AGREED (exit 4). A request that is left unconfirmed expires without any effect. */
export async function requestFailover(
  kubectl: Kubectl,
  { spec, localUserName, agree }: FailoverSubmission,
  signal: AbortSignal,
): Promise<void> {
  const user = await clusterUserName(kubectl, localUserName);
  const { request, uid } = await createRequest(kubectl, "FailoverRequest", spec);
  printProgress(`created ${request}`);
  const estimated = await followRequest(kubectl, request, signal, {
    hasArrived: ({ reason }) => reason === "AwaitsConfirmation",
    consequence: "it is not confirmed, so it expires without any effect",
  });
  if (estimated.expectedLoss !== undefined)
    printLine(`expected data loss: ${withPluginCommands(estimated.expectedLoss, spec.plan)}`);
  if (estimated.reason === "NotAcknowledged")
    throw definiteError(
      "NOT_AGREED",
      4,
      estimated.message,
      request,
      spec.lost === undefined
        ? "check the status, and add the options if a failover is still needed"
        : `make sure that ${spec.lost.join(", ")} cannot serve clients, then add the options`,
    );
  if (isFinished(estimated.phase)) return await reportResult(kubectl, request, estimated);
  await agree();
  if (signal.aborted)
    throw definiteError(
      "INTERRUPTED",
      130,
      "interrupted; nothing was changed",
      request,
      "run the command again",
    );
  const { uid: uidKey, user: userKey } = CONFIRMATION_ANNOTATIONS;
  await kubectl.text(["annotate", request, `${uidKey}=${uid}`, `${userKey}=${user}`]);
  const result = await followRequest(kubectl, request, signal);
  if (result.confirmedBy?.verified === false)
    printProgress(
      "warning: the history records your name as unverified; ask an administrator to apply deploy/confirmation-policy.yaml",
    );
  await reportResult(kubectl, request, result);
}
