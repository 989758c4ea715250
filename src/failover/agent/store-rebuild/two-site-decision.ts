// Decides whether one of two sites rebuilds the consensus store. The new store continues the old state, and the client then
// requests an ordinary failover, whose rule can show that nothing is lost. Pure.
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { StoreRebuildRequest } from "../../../core/api/agent-workflows.ts";
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { hasDoubt, isRolledBack } from "../../../core/failover/log-doubts.ts";
import {
  assessFailoverLoss,
  describeRestartedVoters,
  describeUnprotected,
  missingEpochRefusal,
} from "../../state-machine/data-loss/failover-loss.ts";
import { describeLastContact, newerEpochRefusal, type RebuildDecision } from "./decision.ts";
import type { StoreTrust } from "./generations.ts";
import { fromStatusFlags } from "../log-trust-flags.ts";
import type { PeerStore } from "./peer-stores.ts";
import { epochInEntries, type SeedEntry, seedEntriesFrom, synchronousSetIn } from "./seed.ts";

export interface TwoSiteFacts {
  readonly status: AgentStatus;
  readonly generation: number;
  /** null if the other site is silent. */
  readonly other: PeerStore | null;
  /** The local copy of the store. It is read only if the store does not answer. */
  readonly copiedEntries: readonly SeedEntry[] | "store available" | null;
  /** The synchronous set at the last read of the store. */
  readonly lastSynchronousSet: SynchronousSet | null;
  /** The time since the lease last changed, or null if this agent has never seen it. */
  readonly leaseAgeMs: number | null;
  readonly commitsWithoutStandby: boolean;
  /** False if the failover restores a backup. */
  readonly hasStandbys: boolean;
  readonly at: string;
}

export function decideTwoSiteRebuild(request: StoreRebuildRequest, facts: TwoSiteFacts): RebuildDecision {
  const { status, other, copiedEntries, leaseAgeMs, commitsWithoutStandby, at } = facts;
  const { by, reason } = request;
  const lost = String(request.lost);
  // A list only asks for an estimate of the loss (storeRebuildRequestSchema).
  const isPreview = Array.isArray(request.lost);
  if (other?.isServing === true)
    return {
      refused: `${lost} is not lost: its agent answers, and it is serving or has the consensus store. Run the command without --lost`,
    };
  const outdated = newerEpochRefusal(request.lastEpoch, status);
  if (outdated !== null) return outdated;
  const unchanged = (result: { readonly what: string; readonly needsLossAccepted?: boolean }) => ({
    response: { generation: facts.generation, unchanged: true, ...result },
  });
  if (copiedEntries === "store available") {
    if (!isPreview) return unchanged({ what: "the consensus store is available on this site" });
    const estimate = status.member.data === "empty" ? null : status.recovery?.loss;
    return unchanged(
      estimate == null
        ? twoSiteLoss(status, facts.lastSynchronousSet, lost)
        : { what: estimate.words, needsLossAccepted: !estimate.within },
    );
  }
  if (copiedEntries === null)
    return {
      refused: `this site has no replica of the consensus store: it has never read the store, or its copy is damaged. Bring ${lost} back, or restore a backup (docs/how-to/restore.md#when-all-sites-are-lost)`,
    };
  const generation = Math.max(facts.generation, other?.identity.generation ?? 1) + 1;
  const entries = seedEntriesFrom(
    { copiedEntries, logEpoch: status.recovery?.logEpoch ?? 0, commitsWithoutStandby },
    { generation, by, reason, at, lost },
  );
  const synchronousSet = synchronousSetIn(entries);
  // The failover that follows would be refused, so the store is left as it is.
  const logEpoch = status.recovery?.role === "standby" ? status.recovery.logEpoch : null;
  if (facts.hasStandbys && logEpoch !== null && logEpoch < (synchronousSet?.epoch ?? 0))
    return { code: "WORKFLOW_REFUSED", refused: missingEpochRefusal() };
  const loss = twoSiteLoss(status, synchronousSet, lost);
  if (isPreview) return unchanged(loss);
  if (loss.needsLossAccepted && request.allowDataLoss === false)
    return {
      code: "WORKFLOW_REFUSED",
      refused: `the data loss is ${loss.what}; nothing was changed; to accept the data loss, run the command again with --allow-data-loss`,
    };
  const lastSeen =
    leaseAgeMs === null ? "never seen by this agent" : `last seen ${describeLastContact(leaseAgeMs)}`;
  const what = `bootstrapping the consensus store from this site's replica, at epoch ${epochInEntries(entries)}; ${lost} was ${lastSeen}`;
  return {
    response: { generation, what, lastEpoch: synchronousSet?.epoch ?? 0 },
    rebuild: { replacement: { kind: "found", generation, entries }, warning: what },
  };
}

/** Applies the failover's own rule to the synchronous set that the rebuilt store will have. */
function twoSiteLoss(
  { site, member, recovery }: AgentStatus,
  synchronousSet: SynchronousSet | null,
  lost: string,
): { readonly what: string; readonly needsLossAccepted: boolean } {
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
  return unknown(
    `${site} will continue from ${start}; it lost contact ${describeLastContact(store.readAgeMs)}, and any write that ${lost} has acknowledged alone is lost`,
  );
}

/** The decision that one of two sites is waiting for, or null if there is none. */
export function twoSiteOperatorAction(
  { site, other }: { readonly site: string; readonly other: string },
  trust: StoreTrust,
  isVoterSilent: boolean,
): string | null {
  if (trust === "suspended") return null; // `distrust` gives the reason
  const advice = `If you are certain that it is down, run 'outlast failover --to ${site} --lost ${other} --reason TEXT'`;
  if (trust === "unconfirmed")
    return `${other} does not answer, and may have been promoted without ${site}. ${advice}`;
  return isVoterSilent
    ? `the voting member of the consensus store is on ${other}, which does not answer. ${advice}`
    : null;
}
