// Brings every site into the newest consensus store after a forced recovery (docs/adr/0072).
//
//   a site of the new store ──notice, once per renewal interval──► a site that has not joined
//                           ◄──────────────── status request ──────┘ closes its fence, abandons its store and joins
//
// Lost sites that return together have a working store, and no reason to ask anybody, so the survivors call them. A notice
// carries no authority: it only makes its receiver ask. A site also asks when it starts, and while it cannot use its store.
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { announceRestart, type PeerAgent } from "../loop/peer-status.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import type { StoreMember } from "../store/local-member.ts";
import { writeStoreReplacement } from "../store/replacement.ts";
import type { PeerStores } from "./peer-stores.ts";

export interface GenerationMonitorOptions {
  readonly site: string;
  readonly peerStores: PeerStores;
  readonly storeDirectory: string;
  readonly storeMember: Pick<StoreMember, "admitLearner">;
  /** Whether this site trusts its store and has read it recently. */
  readonly isStoreUsable: () => boolean;
  readonly noticeIntervalMs: number;
  /** Closes the fence and stops all cluster actions. */
  readonly suspend: (reason: string) => void;
  readonly restartRequested: () => void;
  readonly problems: ProblemBoard;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface GenerationMonitor {
  /** Returns false if the sender is not that site. */
  receiveNotice(site: string, address: string): boolean;
  run(): Promise<unknown>;
}

const POLL_MS = 900;
const IDLE_POLL_MS = 20 * POLL_MS;

export function startGenerationMonitor(options: GenerationMonitorOptions): GenerationMonitor {
  const { site, peerStores, storeMember, problems, clock, signal } = options;
  const { ownRecovery, peers } = peerStores;
  /** The senders whose notice is being checked. A poll does not count, because it may have begun during the partition. */
  const noticesInProgress = new Set<string>();
  let isJoining = false;
  const sharesStore = ({ name }: PeerAgent) => peerStores.lastSeen(name)?.relation === "same";

  async function join(recovery: ForcedRecovery): Promise<void> {
    options.suspend(
      `${recovery.by} forced a recovery at ${recovery.site}: this site is joining its consensus store`,
    );
    if (isJoining) return;
    isJoining = true;
    const intent = { kind: "join", generation: recovery.generation, recovery } as const;
    const writing = writeStoreReplacement(options.storeDirectory, intent);
    isJoining = await tryWriting(problems, "the identity of the consensus store", writing);
    if (isJoining) options.restartRequested();
  }

  async function check(peer: PeerAgent): Promise<void> {
    const { relation, recovery = null } = (await peerStores.query(peer, signal)) ?? {};
    if (signal.aborted || recovery === null) return;
    if (relation === "newer") await join(recovery);
    if (relation === "conflicting")
      options.suspend(
        `split brain: a recovery was forced at ${ownRecovery?.site} and another at ${recovery.site}; choose the site to keep, and run 'outlast failover --to SITE --lost OTHERS' again`,
      );
  }

  async function poll(peer: PeerAgent): Promise<void> {
    while (!signal.aborted) {
      if (!sharesStore(peer) || !options.isStoreUsable()) await check(peer);
      await coalescedSleep(clock, POLL_MS, signal);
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
    receiveNotice(sender, address) {
      const peer = peers.find((each) => each.name === sender && each.address === address);
      if (peer === undefined) return false;
      if (!noticesInProgress.has(sender)) {
        noticesInProgress.add(sender);
        void check(peer).finally(() => noticesInProgress.delete(sender));
      }
      return true;
    },
    run: () => Promise.all([...peers.map(poll), callLostSites(), admitLearners()]),
  };
}
