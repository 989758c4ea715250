// Decides how a member of a consensus cluster starts, whether it belongs to the workload or to the store. Pure.
import type { Reading } from "../../../core/outcome.ts";
import type { MembershipState } from "../../../engines/contracts/engine.ts";

/** "founding" means that the member was started as part of a new cluster and has not seen a quorum yet. */
export type DataState = "empty" | "founding" | "present";

export interface MemberStartInputs {
  readonly dataState: DataState;
  /** This member's state according to the cluster's quorum. */
  readonly membership: Reading<MembershipState>;
  /** The data state that each other site's agent reports. */
  readonly peers: readonly { readonly site: string; readonly data: Reading<DataState> }[];
  /** The site that bootstraps the cluster alone. If absent, all sites bootstrap it together. */
  readonly bootstrapSite?: string | null;
  /** The last output of each start that has failed since the member was last ready, the oldest first. */
  readonly startFailures?: readonly string[];
}

/**
 * What etcd prints if its log cannot be read, as after a failed sync, does not match its checksums, or lacks entries that
 * the member has acknowledged, as after a rollback to a snapshot.
 */
const UNREADABLE_LOG = /\.wal: input\/output error|walpb: crc mismatch|tocommit\(\d+\) is out of range/;
/** One failure may be a passing fault of the disk. */
export const UNREADABLE_STARTS_MIN = 3;

const isUnreadable = (failures: readonly string[]): boolean =>
  failures.length >= UNREADABLE_STARTS_MIN &&
  failures.slice(-UNREADABLE_STARTS_MIN).every((output) => UNREADABLE_LOG.test(output));

export type MemberStartDecision =
  | { readonly kind: "start"; readonly cluster: "new" | "existing"; readonly because: string }
  | { readonly kind: "replace"; readonly because: string }
  | { readonly kind: "wait"; readonly because: string };

/**
 * Decides whether and how to start the member. An empty site bootstraps a cluster only if every other site reports that
 * it has no data, so it never starts empty next to a live cluster (docs/contributing/failover-protocol.md#invariants, 9).
 */
export function decideMemberStart({
  dataState,
  membership,
  peers,
  bootstrapSite = null,
  startFailures = [],
}: MemberStartInputs): MemberStartDecision {
  // A known standing comes from a quorum of the other members, which has everything that was committed.
  if (dataState !== "empty" && membership.kind === "known" && isUnreadable(startFailures))
    return {
      kind: "replace",
      because: "this member's log is unreadable or incomplete, and the others have a quorum",
    };
  if (dataState !== "empty")
    return membership.kind === "known" && membership.value === "absent"
      ? { kind: "replace", because: "this member has been removed from the cluster" }
      : { kind: "start", cluster: "existing", because: "the data directory exists" };
  if (membership.kind === "known") {
    switch (membership.value) {
      case "started":
        return {
          kind: "replace",
          because: "the member is registered in the cluster, but its data directory is empty",
        };
      case "absent":
        return { kind: "replace", because: "the cluster has no such member" };
      case "added":
        return {
          kind: "start",
          cluster: "existing",
          because: "the member has been added to the cluster and has not started yet",
        };
      case "founder":
        return {
          kind: "start",
          cluster: "new",
          because: "the member is part of the initial cluster and has never started",
        };
      default:
        return membership.value satisfies never;
    }
  }
  const peersWithData = peers.filter(({ data }) => data.kind === "known" && data.value === "present");
  if (peersWithData.length > 0)
    return {
      kind: "wait",
      because: `${peersWithData.map(({ site }) => site).join(", ")} ${peersWithData.length === 1 ? "has" : "have"} data, but no quorum answers: ${membership.reason}`,
    };
  const unresponsivePeers = peers.filter(({ data }) => data.kind === "unknown");
  if (unresponsivePeers.length > 0)
    return {
      kind: "wait",
      because: `${unresponsivePeers.map(({ site }) => site).join(", ")} may have data and ${unresponsivePeers.length === 1 ? "does" : "do"} not answer`,
    };
  if (bootstrapSite !== null && peers.some(({ site }) => site === bootstrapSite))
    return { kind: "wait", because: `${bootstrapSite} bootstraps the cluster, and this site then joins it` };
  return { kind: "start", cluster: "new", because: "no site has data" };
}
