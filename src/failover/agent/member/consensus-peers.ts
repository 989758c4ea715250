// Queries the other sites of a consensus cluster before the local member starts, and tracks which of them it may contact.
import type { Reading } from "../../../core/outcome.ts";
import type { MemberSpec, MembershipState } from "../../../engines/contracts/engine.ts";
import { fetchPeerData, PEER_LONG_TIMEOUT_MS, type PeerDataState } from "../loop/peer-status.ts";
import type { DataState, MemberStartInputs } from "./consensus-decision.ts";
import type { MemberProcessOptions } from "./process.ts";

export interface ConsensusPeersOptions extends Pick<MemberProcessOptions, "engine" | "spec" | "clock"> {
  /**
   * The site that bootstraps a new cluster alone, which the others then join. If absent, all sites bootstrap together.
   */
  readonly bootstrapSite?: string;
  /** The member rebuilds the cluster, so it ignores the other sites until it has been ready once. */
  readonly startsAlone?: boolean;
  /**
   * Returns the sites through which this member may join, if others may belong to another cluster. The cluster may then also
   * have fewer members than `spec`.
   */
  readonly confirmedPeers?: (signal: AbortSignal) => Promise<readonly string[]>;
  /** Queries another site's data state. The default asks its agent about the workload's member. */
  readonly peerData?: (
    peer: Pick<MemberSpec, "name" | "address">,
    signal: AbortSignal,
  ) => Promise<PeerDataState>;
}

export interface PeerSurvey extends Pick<MemberStartInputs, "membership" | "peers"> {
  /** The versions reported by other sites' agents, which are needed for sites whose member is not running. */
  readonly versions: readonly { readonly site: string; readonly version: string }[];
}

export interface ConsensusPeers {
  /** Asks the cluster's quorum for this member's state. */
  queryMembership(): Promise<Reading<MembershipState>>;
  /** Also asks every other site's agent for its data state. */
  survey(): Promise<PeerSurvey>;
  /** A member that joins must name exactly the cluster's members. Returns null if they cannot be listed. */
  initialMembers(clusterState: "new" | "existing", ownData: DataState): Promise<MemberSpec["members"] | null>;
  /** `spec`, without the other sites while the member starts alone. */
  ownSpec(): MemberSpec;
  /** `ownSpec` without the sites that the last query could not confirm as members of this cluster. */
  contactSpec(): MemberSpec;
  /** Records that the member has seen a quorum. */
  markReady(): void;
}

export function consensusPeers(options: ConsensusPeersOptions, signal: AbortSignal): ConsensusPeers {
  const { engine, clock } = options;
  const withPeers = (full: MemberSpec, sites: readonly string[]): MemberSpec => ({
    ...full,
    members: full.members.filter(({ name }) => name === full.name || sites.includes(name)),
  });
  let spec = options.startsAlone === true ? withPeers(options.spec, []) : options.spec;
  let contactSpec = spec;
  const queryPeer =
    options.peerData ??
    ((peer, cancel) => fetchPeerData(peer, "member", cancel, clock, PEER_LONG_TIMEOUT_MS));

  async function queryMembership(): Promise<Reading<MembershipState>> {
    const confirmed = await options.confirmedPeers?.(signal);
    if (confirmed !== undefined) contactSpec = withPeers(spec, confirmed);
    const reading = (engine.membership ?? engine.activeActive)?.membershipState(contactSpec, signal);
    return (
      (await reading) ?? {
        kind: "unknown",
        reason: "this engine has no cluster membership",
        sinceMs: clock.nowMs(),
      }
    );
  }

  return {
    queryMembership,
    async survey() {
      const otherMembers = spec.members.filter(({ name }) => name !== spec.name);
      const [membership, ...peers] = await Promise.all([
        queryMembership(),
        ...otherMembers.map(async (peer) => ({ site: peer.name, data: await queryPeer(peer, signal) })),
      ]);
      const versions = peers.flatMap(({ site, data: { version } }) =>
        version === undefined ? [] : { site, version },
      );
      return { membership, peers, versions };
    },
    async initialMembers(clusterState, ownData) {
      if (clusterState === "new" && options.bootstrapSite !== undefined) return withPeers(spec, []).members;
      const isJoining = clusterState === "existing" && ownData === "empty";
      if (!isJoining || options.confirmedPeers === undefined) return spec.members;
      return (await engine.membership?.registeredSites?.(contactSpec, spec.members, signal)) ?? null;
    },
    ownSpec: () => spec,
    contactSpec: () => contactSpec,
    markReady() {
      if (options.startsAlone === true) [spec, contactSpec] = [options.spec, options.spec];
    },
  };
}
