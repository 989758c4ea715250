// Brings every site into the newest consensus store after a rebuild (docs/adr/0007, docs/adr/0072). A site that finds a newer
// store in a peer's status closes its fence, abandons its own store and joins. Only the time of the query differs:
//
// - With two sites, one member is a quorum, so a working store proves nothing. A site always polls the other one, and after
//   a restart it trusts its store only once the other has responded or has been declared lost.
// - With more sites, a site queries its peers when it starts, and while it cannot use its store. Lost sites that return
//   together have a working store, so the survivors send them notices. A notice only makes its receiver query the sender.
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { announceRestart, type PeerAgent } from "../loop/peer-status.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import { decideSuspension, nextStoreTrust, type StoreRelation, type StoreTrust } from "./generations.ts";
import { type StoreReplacement, writeStoreReplacement } from "./replacement.ts";

export interface StoreRebuildContext
  extends Pick<AgentContext, "site" | "peerStores" | "storeMember" | "problems" | "clock" | "signal"> {
  readonly storeDirectory: string;
  /** Closes the fence and stops all cluster actions. */
  readonly suspend: (reason: string) => void;
  /** Restarts the agent, whose state belongs to the old store. */
  readonly restartRequested: () => void;
}

export interface GenerationMonitorOptions extends StoreRebuildContext {
  /** Whether this site trusts its store and has read it recently. */
  readonly isStoreUsable: () => boolean;
  readonly noticeIntervalMs: number;
}

export interface GenerationMonitor {
  /** Always "trusted" with more than two sites, whose quorum confirms the store. */
  trust(): StoreTrust;
  /** Returns false if the sender is not that site. */
  receiveNotice(site: string, address: string): boolean;
  run(): Promise<unknown>;
}

const POLL_MS = 900;
const SILENT_POLL_MS = 200;
const IDLE_POLL_MS = 20 * POLL_MS;
const WRITE_SUBJECT = "the identity of the consensus store";

export function startGenerationMonitor(options: GenerationMonitorOptions): GenerationMonitor {
  const { site, peerStores, storeMember, problems, clock, signal } = options;
  const { ownRecovery, peers, twoSiteMetadata } = peerStores;
  const hasTwoSites = twoSiteMetadata !== null;
  /** The senders whose notice is being checked. A poll does not count, because it may have begun during the partition. */
  const noticesInProgress = new Set<string>();
  let trust: StoreTrust = hasTwoSites ? "unconfirmed" : "trusted";
  let isJoining = false;
  const sharesStore = ({ name }: PeerAgent) => peerStores.lastRelation(name) === "same";

  async function join(replacement: StoreReplacement): Promise<void> {
    if (isJoining) return;
    isJoining = true;
    const writing = writeStoreReplacement(options.storeDirectory, replacement);
    isJoining = await tryWriting(problems, WRITE_SUBJECT, writing);
    if (isJoining) options.restartRequested();
  }

  async function updateTrust(relation: StoreRelation | null): Promise<void> {
    if (twoSiteMetadata === null) return;
    const { otherSiteLost } = twoSiteMetadata.current();
    trust = nextStoreTrust(trust, relation, otherSiteLost);
    if (relation === "newer") return; // `join` reports its own write
    const hasRejoined = otherSiteLost && relation === "same";
    const writing = hasRejoined
      ? twoSiteMetadata.update(() => ({ otherSiteLost: false }))
      : Promise.resolve();
    await tryWriting(problems, WRITE_SUBJECT, writing);
  }

  async function check(peer: PeerAgent): Promise<void> {
    const other = await peerStores.query(peer, signal);
    if (signal.aborted) return;
    const suspension = other && decideSuspension({ site, peer: peer.name }, peerStores.own(), other.identity);
    if (suspension !== null) options.suspend(suspension.reason);
    if (hasTwoSites) await updateTrust(other?.relation ?? null);
    if (suspension?.replacement !== undefined) await join(suspension.replacement);
  }

  async function poll(peer: PeerAgent): Promise<void> {
    while (!signal.aborted) {
      if (hasTwoSites || !sharesStore(peer) || !options.isStoreUsable()) await check(peer);
      // If an operator was wrong, both of two sites serve until the first response.
      if (hasTwoSites && peerStores.isSilent(peer.name)) await clock.sleep(SILENT_POLL_MS, signal);
      else await coalescedSleep(clock, POLL_MS, signal);
    }
  }

  /** Notices overlap, so that one gets through soon after a partition ends. Their timeout bounds their number. */
  async function callLostSites(): Promise<void> {
    while (ownRecovery !== null && !signal.aborted) {
      const absentPeers = peers.filter((peer) => !sharesStore(peer));
      if (absentPeers.length === 0) return;
      void announceRestart(site, absentPeers, signal);
      await clock.sleep(options.noticeIntervalMs, signal);
    }
  }

  /** A site that has read an outdated member list can still join as a learner when none is expected. */
  async function admitLearners(): Promise<void> {
    while (peers.length > 0 && !signal.aborted)
      await coalescedSleep(clock, (await storeMember.admitLearner(signal)) ? IDLE_POLL_MS : POLL_MS, signal);
  }

  return {
    // If the store member kept running through an agent restart, this site cannot have missed a rebuild.
    trust: () => (trust === "unconfirmed" && storeMember.status().attached ? "trusted" : trust),
    receiveNotice(sender, address) {
      const peer = peers.find((each) => each.name === sender && each.address === address);
      if (peer === undefined || hasTwoSites) return false;
      if (!noticesInProgress.has(sender)) {
        noticesInProgress.add(sender);
        void check(peer).finally(() => noticesInProgress.delete(sender));
      }
      return true;
    },
    run: () => Promise.all([...peers.map(poll), ...(hasTwoSites ? [] : [callLostSites(), admitLearners()])]),
  };
}
