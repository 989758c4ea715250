// Replaces an agent by one with another plan, in the same process (docs/adr/0097-applying-a-plan.md). The database, the store
// member, the front-end and the fence stay as they are.
//
//   old agent   all services ──retire──► only observes, renews the lease, admits readers and reports ──► gone
//   new agent                    starts, reads the store and the database ──first use of the fence──► all services
//
// Invariant: only one agent uses the fence at a time, and the kernel's timings change between the two.
import type { Outcome } from "../../../core/outcome.ts";
import type { SiteHealthReport } from "../../../core/routing/health.ts";
import type { Fence, FenceTimings } from "../../fence/contract.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import type { SupervisedProcess } from "../member/supervise.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";

/** What a site holds for as long as its process runs. Disposing of `owner` closes the fence and releases the lock. */
export interface ProcessResources {
  readonly lockFd: number;
  readonly metadataFile: AgentMetadataFile;
  readonly fence: Fence;
  readonly owner: AsyncDisposableStack;
}

/** The part of a retired agent that still runs. */
export interface RetiredAgent extends AsyncDisposable {
  /** Whether clients depend on its use of the fence. */
  hasClients(): boolean;
  /** The wait for the previous epoch's lease, which must not start again. */
  readonly expiryWait: FailoverState["expiryWait"];
  report(): SiteHealthReport;
  /** Resolves when it has used the fence for the last time. */
  releaseFence(): Promise<void>;
  closeApi(): Promise<void>;
}

export interface Inheritance {
  readonly storeProcess: SupervisedProcess | null;
  /** Absent on a witness. */
  readonly dataSite?: {
    readonly databaseProcess: SupervisedProcess | null;
    readonly frontendProcess: SupervisedProcess | null;
    readonly resources: ProcessResources;
    readonly retired: RetiredAgent;
  };
}

export interface Predecessor {
  /** Afterwards, disposing of the agent does nothing. */
  retire(): Promise<Inheritance>;
}

export interface FenceLoan {
  readonly fence: Fence;
  /** Whether this agent has begun to change the fence, which ends its predecessor's use of it. */
  readonly isAcquired: () => boolean;
  /** Refuses all further changes, and resolves when none is in progress. */
  revoke(): Promise<void>;
}

const REVOKED: Outcome = {
  kind: "failed",
  failure: {
    code: "FENCE_CONFIRM_REFUSED",
    definite: true,
    what: "the agent with the new plan has taken over the fence",
    where: "fence",
    next: "none",
  },
};

/** Gives one agent the use of the fence. `retired` is null for the first agent of a process. */
export function lendFence(fence: Fence, timings: FenceTimings, retired: RetiredAgent | null): FenceLoan {
  const changes = new Set<Promise<Outcome>>();
  let isOwn = retired === null;
  let isAcquired = isOwn;
  let isRevoked = false;

  async function acquire(): Promise<Outcome> {
    isAcquired = true;
    await retired?.releaseFence();
    const outcome = await fence.setTimings(timings);
    isOwn ||= outcome.kind === "done";
    return outcome;
  }

  const guarded =
    <Arguments extends unknown[]>(change: (...values: Arguments) => Promise<Outcome>) =>
    (...values: Arguments): Promise<Outcome> => {
      if (isRevoked) return Promise.resolve(REVOKED);
      const changing = isOwn
        ? change(...values)
        : acquire().then((outcome) => (outcome.kind === "done" ? change(...values) : outcome));
      const forget = () => changes.delete(changing);
      changes.add(changing);
      void changing.then(forget, forget);
      return changing;
    };

  return {
    fence: {
      ...fence,
      beginEpoch: guarded(fence.beginEpoch),
      ticket: guarded(fence.ticket),
      confirm: guarded(fence.confirm),
      close: guarded(fence.close),
      allowReads: guarded(fence.allowReads),
      endReads: guarded(fence.endReads),
    },
    isAcquired: () => isAcquired,
    async revoke() {
      isRevoked = true;
      await Promise.allSettled(changes);
    },
  };
}

/** The retired agent serves the clients meanwhile, but accepts no request. */
const ACQUIRE_MAX_MS = 60_000;
const CATCH_UP_MAX_MS = 1_000;
const POLL_MS = 20;

/**
 * Resolves when the retired agent has freed the API's port. Until then it answers the health checks, so that no balancer moves a client
 * because the new agent has yet to observe the site.
 */
export async function succeed(
  retired: RetiredAgent,
  loan: FenceLoan,
  report: () => SiteHealthReport,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const polling = { clock, signal, intervalMs: POLL_MS };
  await waitUntil(() => loan.isAcquired() || !retired.hasClients(), {
    ...polling,
    timeoutMs: ACQUIRE_MAX_MS,
  });
  // No renewal of this agent has begun an epoch, so the old agent's must not stay.
  if (!loan.isAcquired()) await loan.fence.close();
  const { ableToCommit, ableToRead } = retired.report();
  await waitUntil(
    () => (!ableToCommit || report().ableToCommit) && (ableToRead !== true || report().ableToRead === true),
    {
      ...polling,
      timeoutMs: CATCH_UP_MAX_MS,
    },
  );
  await retired.closeApi();
}
