// Simulates the kernel's fence (src/failover/fence/contract.ts). Its timers run on the machine's clock, whatever the agent does.
import { done, type Outcome } from "../../../../src/core/outcome.ts";
import type { Fence, FenceTimings } from "../../../../src/failover/fence/contract.ts";
import type { Machine, SimulatedProcess } from "./machine.ts";

export interface KernelFence {
  /** The epoch whose clients get through now, or null. */
  openEpoch(): number | null;
  /** When the fence was last open, in true time. */
  lastOpenAtMs(): number;
  admitsReaders(): boolean;
  close(): void;
  /** Installs the fence closed, for a new agent. */
  install(agent: SimulatedProcess, timings: FenceTimings): Fence;
}

const OK = done(undefined);
const REFUSED: Outcome = {
  kind: "failed",
  failure: {
    code: "FENCE_CONFIRM_REFUSED",
    definite: true,
    what: "the ticket has expired",
    where: "fence",
    next: "renew",
  },
};

/** `onConfirmed` is called whenever the fence opens or is kept open. */
export function newKernelFence(
  { world, clockRate }: Machine,
  onConfirmed: (epoch: number) => void,
): KernelFence {
  const { time } = world;
  const deadline = (ms: number) => time.nowMs() + ms / clockRate;
  const tickets = new Map<number, number>();
  let epoch: number | null = null;
  let [openUntilMs, readsUntilMs] = [Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY];

  function reset(nextEpoch: number | null): void {
    epoch = nextEpoch;
    tickets.clear();
    openUntilMs = Math.min(openUntilMs, time.nowMs());
  }

  function install({ clock }: SimulatedProcess, timings: FenceTimings): Fence {
    let { ticketMs, fenceMs } = timings;
    reset(null);
    /** The agent may be paused or killed before its request reaches the kernel. */
    const inKernel = (action: () => Outcome | void) =>
      new Promise<Outcome>((resolve) => clock.setTimer(0.2, () => resolve(action() ?? OK)));
    const succeed = async () => OK;
    return {
      kind: "kernel",
      unfencedTraffic: [],
      beginEpoch: async (next) => (next === epoch ? OK : await inKernel(() => reset(next))),
      ticket: (nonce) => inKernel(() => void tickets.set(nonce, deadline(ticketMs))),
      confirm: (nonce, confirmedEpoch) =>
        inKernel(() => {
          if (confirmedEpoch !== epoch || time.nowMs() >= (tickets.get(nonce) ?? 0)) return REFUSED;
          openUntilMs = deadline(fenceMs);
          return onConfirmed(epoch);
        }),
      close: () => inKernel(() => reset(null)),
      setPeers: succeed,
      setTimings: (next) =>
        inKernel(() => {
          if (next.ticketMs !== ticketMs || next.fenceMs !== fenceMs) reset(epoch);
          ({ ticketMs, fenceMs } = next);
        }),
      async allowReads(_generation, ttlMs) {
        readsUntilMs = deadline(ttlMs);
        return OK;
      },
      async endReads() {
        readsUntilMs = time.nowMs();
        return OK;
      },
      hasRefused: async () => null,
      check: succeed,
      audit: succeed,
      repair: succeed,
      selfTest: succeed,
      firewallBypassProblem: () => null,
      [Symbol.asyncDispose]: async () => reset(null),
    };
  }

  return {
    openEpoch: () => (time.nowMs() < openUntilMs ? epoch : null),
    lastOpenAtMs: () => Math.min(openUntilMs, time.nowMs()),
    admitsReaders: () => time.nowMs() < readsUntilMs,
    close: () => reset(null),
    install,
  };
}
