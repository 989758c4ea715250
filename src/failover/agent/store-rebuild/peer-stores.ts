// Tracks which of the other sites use the same consensus store as this one. Members of an old and a new store listen at the
// same addresses, and only a site's agent can tell which it runs.
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import { fetchPeerStatus, type PeerAgent } from "../loop/peer-status.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import {
  identityFromRead,
  identityFromRecovery,
  type StoreIdentity,
  type StoreRelation,
  storeRelation,
} from "./generations.ts";

export interface PeerStore {
  readonly identity: StoreIdentity;
  readonly relation: StoreRelation;
  /** The peer trusts its store, and can reach it or still holds a lease from it. */
  readonly isServing: boolean;
}

export interface PeerStores {
  /** The forced recovery that created this site's store, or null if there was none. */
  readonly ownRecovery: ForcedRecovery | null;
  readonly peers: readonly PeerAgent[];
  /** With two sites, the file that identifies this site's store. Otherwise null. */
  readonly twoSiteMetadata: AgentMetadataFile | null;
  own(): StoreIdentity;
  /** The relation at the peer's last response, or null if it has given none since this agent started. */
  lastRelation(site: string): StoreRelation | null;
  /** Whether the last query went unanswered. */
  isSilent(site: string): boolean;
  /** Returns null if the peer does not respond. */
  query(peer: PeerAgent, signal: AbortSignal): Promise<PeerStore | null>;
  /** Whether requests may go to the site's store member. No store is older than the first, so its users need no proof. */
  mayUse(site: string): boolean;
  /** Returns the peers that confirm now that they use the same store. */
  confirmedPeers(signal: AbortSignal): Promise<readonly string[]>;
}

/** With two sites, a silent peer is polled quickly (monitor.ts). */
const SILENT_TIMEOUT_MS = 300;

export function trackPeerStores(
  ownRecovery: ForcedRecovery | null,
  peers: readonly PeerAgent[],
  twoSiteMetadata: AgentMetadataFile | null,
): PeerStores {
  const relations = new Map<string, StoreRelation>();
  const responding = new Set<string>();
  const own = () =>
    twoSiteMetadata === null
      ? identityFromRecovery(ownRecovery)
      : identityFromRead(twoSiteMetadata.current().store);

  async function query(peer: PeerAgent, signal: AbortSignal): Promise<PeerStore | null> {
    const isHurried = twoSiteMetadata !== null && !responding.has(peer.name);
    const status = await fetchPeerStatus(peer, signal, isHurried ? SILENT_TIMEOUT_MS : undefined);
    responding.delete(peer.name);
    if (typeof status === "string" || status.recovery === undefined) return null;
    const { store, distrust, fenceOpenFor } = status.recovery;
    const identity =
      twoSiteMetadata === null ? identityFromRecovery(store.forcedRecovery) : identityFromRead(store);
    const relation = storeRelation(own(), identity);
    responding.add(peer.name);
    relations.set(peer.name, relation);
    return {
      identity,
      relation,
      isServing: distrust === null && (store.inContact === true || fenceOpenFor !== null),
    };
  }

  return {
    ownRecovery,
    peers,
    twoSiteMetadata,
    own,
    lastRelation: (site) => relations.get(site) ?? null,
    isSilent: (site) => !responding.has(site),
    query,
    mayUse: (site) =>
      twoSiteMetadata === null
        ? (relations.get(site) ?? (ownRecovery === null ? "same" : null)) === "same"
        : !twoSiteMetadata.current().otherSiteLost,
    async confirmedPeers(signal) {
      const peerStores = await Promise.all(peers.map((peer) => query(peer, signal)));
      return peers.filter((_, index) => peerStores[index]?.relation === "same").map(({ name }) => name);
    },
  };
}
