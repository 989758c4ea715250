// Tracks which of the other sites use the same consensus store as this one. Members of an old and a new store listen at the
// same addresses, and only a site's agent can tell which it runs.
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import { fetchPeerStatus, type PeerAgent } from "../loop/peer-status.ts";
import { type StoreRelation, storeRelation } from "./record.ts";

export interface PeerStore {
  readonly relation: StoreRelation;
  readonly recovery: ForcedRecovery | null;
}

export interface PeerStores {
  /** The forced recovery that created this site's store, or null if there was none. */
  readonly ownRecovery: ForcedRecovery | null;
  readonly peers: readonly PeerAgent[];
  /** The peer's last response, or null if it has given none since this agent started. */
  lastSeen(site: string): PeerStore | null;
  /** Returns null if the peer does not respond. */
  query(peer: PeerAgent, signal: AbortSignal): Promise<PeerStore | null>;
  /** Whether requests may go to the site's store member. No store is older than the first, so its users need no proof. */
  mayUse(site: string): boolean;
  /** Returns the peers that confirm now that they use the same store. */
  confirmedPeers(signal: AbortSignal): Promise<readonly string[]>;
}

export function trackPeerStores(ownRecovery: ForcedRecovery | null, peers: readonly PeerAgent[]): PeerStores {
  const seen = new Map<string, PeerStore>();

  async function query(peer: PeerAgent, signal: AbortSignal): Promise<PeerStore | null> {
    const status = await fetchPeerStatus(peer, signal);
    if (typeof status === "string" || status.recovery === undefined) return null;
    const recovery = status.recovery.store.forcedRecovery ?? null;
    const peerStore = { relation: storeRelation(ownRecovery, recovery), recovery };
    seen.set(peer.name, peerStore);
    return peerStore;
  }

  return {
    ownRecovery,
    peers,
    lastSeen: (site) => seen.get(site) ?? null,
    query,
    mayUse: (site) => (seen.get(site)?.relation ?? (ownRecovery === null ? "same" : null)) === "same",
    async confirmedPeers(signal) {
      const peerStores = await Promise.all(peers.map((peer) => query(peer, signal)));
      return peers.filter((_, index) => peerStores[index]?.relation === "same").map(({ name }) => name);
    },
  };
}
