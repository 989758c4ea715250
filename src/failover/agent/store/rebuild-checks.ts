// Judges a request to rebuild the consensus store before anything has changed. Pure.
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { hasDoubt, isRolledBack } from "../../../core/failover/log-doubts.ts";
import {
  assessFailoverLoss,
  describeRestartedVoters,
  describeUnprotected,
} from "../../state-machine/data-loss/failover-loss.ts";
import { lastOpenedEpochAt } from "../../status/current-epoch.ts";
import type { RebuildRefusal } from "../api/server.ts";
import { fromStatusFlags } from "../log-trust-flags.ts";

/** Compares only what the status shows, because the client took `lastEpoch` from there. */
export function newerEpochRefusal(lastEpoch: number | undefined, status: AgentStatus): RebuildRefusal | null {
  const epoch = lastOpenedEpochAt(status);
  if (lastEpoch === undefined || epoch <= lastEpoch) return null;
  return {
    code: "WORKFLOW_REFUSED",
    refused: `the workload's state has changed since the data loss was estimated: ${status.site} is at epoch ${epoch}, not ${lastEpoch}; nothing was changed`,
  };
}

export interface TwoSiteLoss {
  readonly what: string;
  readonly needsLossAccepted: boolean;
}

/** Applies the failover's own rule to the synchronous set that the rebuilt store will have. */
export function twoSiteLoss(
  { site, member, recovery }: AgentStatus,
  synchronousSet: SynchronousSet | null,
  lost: string,
): TwoSiteLoss {
  if (recovery === undefined || recovery.role === "witness") throw new RangeError(`${site} is no data site`);
  const none = (why: string) => ({ what: `none, ${why}`, needsLossAccepted: false });
  const unknown = (why: string) => ({ what: `unknown: ${why}`, needsLossAccepted: true });
  if (synchronousSet === null) return none(`unless ${lost} has been promoted since: no site had served yet`);
  const { role, logEpoch: lastEpoch, position, store } = recovery;
  const trust = fromStatusFlags(recovery);
  if (synchronousSet.primary === site && member.data !== "empty" && !isRolledBack(trust))
    return role === "primary"
      ? none(`unless ${lost} has been promoted since: ${site} was the last primary`)
      : {
          what: `unknown: ${site} was the last primary, but may have restarted; every acknowledged write is kept, unless its disk was rolled back or ${lost} has been promoted since`,
          needsLossAccepted: false,
        };
  if (role === "down" && member.data !== "empty")
    return unknown(`the database of ${site} is not running or is still replaying its log`);
  const logs = [{ site, role, lastEpoch, position, ...trust }];
  // A rebuilt store has no published log positions, so the loss is either none or unknown, whatever the RPO objective.
  const inputs = { synchronousSet, logs, leaseRevision: null, publishedPositions: null, leaseSeenAtMs: 0 };
  const { complete, unprotected } = assessFailoverLoss(inputs, 0, 0);
  if (complete && unprotected !== undefined)
    return { what: `unknown: ${describeUnprotected(unprotected)}`, needsLossAccepted: false };
  if (complete)
    // An agent that has not read the store since it started cannot have seen its standby catch up.
    return hasDoubt(trust, "restartedVoter") || recovery.primaryship === null
      ? { what: `unknown: ${describeRestartedVoters([site])}`, needsLossAccepted: false }
      : none(`because every commit waited for ${site}`);
  const start = position === null ? "its replica or the newest backup" : `log position ${position}`;
  const contact =
    store.readAgeMs === null ? "before its agent started" : `${Math.round(store.readAgeMs / 1_000)} s ago`;
  return unknown(
    `${site} will continue from ${start}; it lost contact ${contact}, and any write that ${lost} has acknowledged alone is lost`,
  );
}
