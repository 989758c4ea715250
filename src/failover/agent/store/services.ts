// Feeds trusted views of the store to the state machine, and maintains the store's leader placement, voting membership
// and disk space.
import type { AgentStatus } from "../../../core/api/agent.ts";
import { leaseTimeoutAtMs } from "../../state-machine/next-swap.ts";
import { type GenerationMonitor, startGenerationMonitor } from "../forced-recovery/monitor.ts";
import { isStoreUp } from "../forced-recovery/refusal.ts";
import { forcedRecoveryHandler } from "../forced-recovery/request.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { MemberBootstrap } from "../member/bootstrap.ts";
import type { MemberPoller } from "../member/poller.ts";
import { placeStoreLeader } from "./leader-placement.ts";
import { maintainStoreCopy, storeCopyFile } from "./local-copy.ts";
import { storeDirectory } from "./local-member.ts";
import { startTwoSiteStore, type TwoSiteStore } from "./two-sites.ts";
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
  readonly operatorAction: TwoSiteStore["operatorAction"];
  readonly rebuildStore: TwoSiteStore["rebuildStore"];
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
  const { plan, storeClient, storeMember, decisions, bootstrap, clock, log, signal } = options;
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
  const twoSites = plan.isSingleVoter ? startTwoSiteStore(rebuildOptions) : null;
  const generationMonitor = plan.isSingleVoter
    ? null
    : startGenerationMonitor({
        ...rebuildOptions,
        noticeIntervalMs: renewalMs,
        isStoreUsable: () =>
          decisions.state().distrustReason === null && isStoreUp(watcher.readAtMs(), clock.nowMs()),
      });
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
      if (twoSites?.isTrusted() === false) return;
      const distrustReason = bootstrap.checkStore(view);
      if (distrustReason !== null) {
        if (decisions.state().distrustReason === null) options.closeFence();
        decisions.distrust(distrustReason);
      }
      decisions.dispatch({ kind: "store-read", view, minimumRevision }); // even if untrusted, for the status
      probeStall();
    },
    onUpdate: (view) => {
      if (twoSites?.isTrusted() !== false) decisions.dispatch({ kind: "watch-update", view });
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
    operatorAction: () => twoSites?.operatorAction() ?? null,
    rebuildStore: twoSites?.rebuildStore ?? forcedRecoveryHandler(rebuildOptions),
    receiveNotice: (sender, address) => generationMonitor?.receiveNotice(sender, address) ?? false,
    run: () =>
      Promise.all([
        twoSites === null ? placeLeader() : twoSites.run(),
        generationMonitor?.run(),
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
