// Describes a site's store member that is out of contact, for `outlast status` and for the agent's log. Pure.
import { type Problem, warning } from "../../core/problem.ts";
import { PORTS } from "../../core/plan/plan.ts";

/** `answers` is whether the member responds, although it has no quorum. */
export const storeMemberProblem = (answers: boolean): Problem =>
  warning(
    "STORE_MEMBER_DOWN",
    answers
      ? "this site's member of the consensus store (etcd) has no quorum, or is behind it"
      : "this site's member of the consensus store (etcd) does not answer",
    `check that etcd runs there and is not stopped, and that ports ${PORTS.storeClient} and ${PORTS.storePeer} are open between the sites`,
  );

/** An election, or one slow response, takes less. */
const OUTAGE_MIN_MS = 3_000;

/** Returns a function that takes each poll's result, null if there was no answer, and returns the problems to log. A member that is still starting has none, unlike one that an earlier agent has started (`isAttached`). */
export function storeContactTracker(): (
  hasQuorum: boolean | null,
  nowMs: number,
  isAttached?: boolean,
) => Problem[] {
  let contactMs = Number.POSITIVE_INFINITY;
  let failedPolls = 0;
  return (hasQuorum, nowMs, isAttached = false) => {
    if (isAttached) contactMs = Math.min(contactMs, nowMs);
    if (hasQuorum === true) [contactMs, failedPolls] = [nowMs, 0];
    else failedPolls += 1;
    return failedPolls > 1 && nowMs - contactMs >= OUTAGE_MIN_MS
      ? [storeMemberProblem(hasQuorum !== null)]
      : [];
  };
}
