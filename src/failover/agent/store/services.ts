// Feeds trusted views of the store to the state machine, and maintains the store's leader placement, voting membership
// and disk space.
import type { AgentStatus } from "../../../core/api/agent.ts";
import { leaseTimeoutAtMs } from "../../state-machine/next-swap.ts";
import { isStoreUp } from "../store-rebuild/decision.ts";
import { maintainStoreCopy, storeCopyFile } from "../store-rebuild/local-copy.ts";
import { type GenerationMonitor, startGenerationMonitor } from "../store-rebuild/monitor.ts";
import { type StoreRebuildHandler, storeRebuildHandler } from "../store-rebuild/request.ts";
import { twoSiteOperatorAction } from "../store-rebuild/two-site-decision.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { MemberBootstrap } from "../member/bootstrap.ts";
import type { MemberPoller } from "../member/poller.ts";
import { placeStoreLeader } from "./leader-placement.ts";
import { storeDirectory } from "./local-member.ts";
import { keepSoleVote } from "./sole-vote.ts";
import { startStoreWatcher, type StoreWatcher } from "./watcher.ts";
import { stallGraceMs } from "../../../core/failover/lease-timings.ts";
import { PORTS, type Plan } from "../../../core/plan/plan.ts";
import { renewalPeriodMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export interface StoreServicesOptions extends AgentContext {
  /** The agent's own directory. */
  readonly dataDirectory: string;
  readonly bootstrap: Pick<MemberBootstrap, "highestRevision" | "checkStore">;
  readonly poller: Pick<MemberPoller, "observed">;
  readonly closeFence: () => void;
  readonly fullPlan: Plan;
  readonly workload: string;
  readonly ownStatus: () => AgentStatus;
  /** Restarts the agent, to switch to another store. */
  readonly restartRequested: () => void;
}

export interface StoreServices extends StoreWatcher {
  /** The operator decision that this site is waiting for, or null if there is none. */
  operatorAction(): string | null;
  readonly rebuildStore: StoreRebuildHandler;
  readonly receiveNotice: GenerationMonitor["receiveNotice"];
  run(): Promise<unknown>;
}

/** The read interval, in renewals. Two renewals without a successful read count as a gap (src/failover/state-machine/decide.ts). */
const READ_EVERY_RENEWALS = 0.8;
/** Reads begin once a renewal is slightly overdue on the watch. */
const WATCH_FRESH_RENEWALS = 4 / 3;
const IDLE_READ_MS = 1_000;
const URGENT_READ_MS = 60;

export function startStoreServices(options: StoreServicesOptions): StoreServices {
  const { site, plan, storeClient, storeMember, peerStores, decisions, bootstrap, clock, log, signal } =
    options;
  const { renewalMs } = plan.timings;
  const rebuildOptions = {
    ...options,
    storeDirectory: storeDirectory(options.dataDirectory),
    storeReadAtMs: () => watcher.readAtMs(),
    suspend(reason: string): void {
      if (decisions.state().distrustReason === reason) return;
      decisions.distrust(reason);
      options.closeFence();
    },
  };
  const hasRecentRead = () => isStoreUp(watcher.readAtMs(), clock.nowMs());
  const generationMonitor = startGenerationMonitor({
    ...rebuildOptions,
    noticeIntervalMs: renewalMs,
    isStoreUsable: () => decisions.state().distrustReason === null && hasRecentRead(),
  });
  const isTrusted = () => generationMonitor.trust() === "trusted";
  const probeStall = stallProbe(options);
  const watcher = startStoreWatcher({
    storeClient,
    readIntervalMs: renewalMs * READ_EVERY_RENEWALS,
    idleIntervalMs: IDLE_READ_MS,
    watchFreshMs: renewalMs * WATCH_FRESH_RENEWALS,
    urgentIntervalMs: URGENT_READ_MS,
    leaseTimeoutAtMs: () => leaseTimeoutAtMs(decisions.state()),
    clock,
    log,
    highestRevision: bootstrap.highestRevision,
    onView: (view, minimumRevision) => {
      if (!isTrusted()) return;
      const distrustReason = bootstrap.checkStore(view);
      if (distrustReason !== null) {
        if (decisions.state().distrustReason === null) options.closeFence();
        decisions.distrust(distrustReason);
      }
      decisions.dispatch({ kind: "store-read", view, minimumRevision }); // even if untrusted, for the status
      probeStall();
    },
    onUpdate: (view) => {
      if (isTrusted()) decisions.dispatch({ kind: "watch-update", view });
    },
  });
  const placeLeader = () =>
    placeStoreLeader({
      ...options,
      plan: options.fullPlan,
      voters: plan.voters,
      inputs: () => ({ view: decisions.state().view, storeMember: storeMember.status().observed }),
      moveLeader: storeMember.moveLeader,
    });
  // What an untrusted store holds must not replace the last good copy.
  const trustedView = () => (decisions.state().distrustReason === null ? decisions.state().view : null);
  return {
    ...watcher,
    operatorAction() {
      const other = peerStores.peers[0]?.name;
      if (!plan.isSingleVoter || other === undefined) return null;
      const isVoterSilent = peerStores.isSilent(other) && !hasRecentRead();
      return twoSiteOperatorAction({ site, other }, generationMonitor.trust(), isVoterSilent);
    },
    rebuildStore: storeRebuildHandler({ ...rebuildOptions, isTrusted }),
    receiveNotice: generationMonitor.receiveNotice,
    run: () =>
      Promise.all([
        plan.isSingleVoter ? keepSoleVote(options) : placeLeader(),
        generationMonitor.run(),
        maintainStoreCopy({
          ...options,
          file: storeCopyFile(rebuildOptions.storeDirectory),
          view: trustedView,
        }),
        storeMember.reclaimSpace(() => decisions.state().view, signal),
      ]),
  };
}

// Distinguishes a stalled primary from a failed one. If renewals are late but the primary's agent port still accepts
// connections, its process and network are up, and the state machine waits a little longer (`stallGraceMs`). A failed
// or partitioned site accepts nothing and gets no extra time.

/** Returns a function to call after each read of the store. It probes at most once for each revision of the lease. */
function stallProbe({
  site,
  plan,
  decisions,
  clock,
}: Pick<AgentContext, "site" | "plan" | "decisions" | "clock">): () => void {
  const { timings } = plan;
  let probedRevision: number | null = null;
  return () => {
    const { view, leaseSighting } = decisions.state();
    const epochRecord = view?.epoch?.value;
    if (stallGraceMs(timings) === 0 || leaseSighting === null || epochRecord?.phase !== "opened") return;
    const { leaseRevision, firstSeenAtMs } = leaseSighting;
    const primary = plan.members.find(({ name }) => name === epochRecord.primary && name !== site);
    if (
      primary === undefined ||
      probedRevision === leaseRevision ||
      clock.nowMs() - firstSeenAtMs < 2 * renewalPeriodMs(timings)
    )
      return;
    probedRevision = leaseRevision;
    void currentHost()
      .acceptsConnections(primary.address, PORTS.agent, timings.silenceMs)
      .then((isAccepting) =>
        isAccepting ? decisions.dispatch({ kind: "stalled", leaseRevision }) : undefined,
      );
  };
}
