// Keeps an asynchronous primary within the RPO objective (src/failover/state-machine/data-loss/write-throttle.ts). It blocks writers by withholding
// the renewals' tickets, or throttles them by making commits wait for a standby.
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import { type WriteThrottle, decideWriteThrottle } from "../../state-machine/data-loss/write-throttle.ts";
import type { DataMember } from "../member/data-member.ts";
import type { LogPublisher } from "./log-publisher.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { type LinkDelay } from "../../../core/failover/link-timings.ts";

export interface WriteGateOptions extends LinkDelay {
  readonly site: string;
  readonly plan: Pick<FailoverPlan, "candidates" | "whenBehind">;
  readonly rpoObjectiveMs: number;
  /** How long a renewal sent now can keep the fence open. */
  readonly leaseMs: number;
  readonly logPublisher: Pick<LogPublisher, "lagMs">;
  /** After a forced recovery there is no standby to wait for. */
  readonly isDegraded: () => boolean;
  /** Whether the store says that commits wait for a standby, as it does until an epoch that began synchronously ends. */
  readonly isStoredAsSynchronous: () => boolean;
  readonly member: Pick<DataMember, "perform">;
  readonly observed: () => Reading<MemberObservation>;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface WriteGate {
  /** Evaluates the lag now. A renewal sent while writers are stopped does not open the fence. */
  evaluate(): WriteThrottle;
  /** Explains the restriction, or returns null if there is none. */
  throttleReason(): string | null;
  run(): Promise<void>;
}

const POLL_MS = 100;
const ACTION_TIMEOUT_MS = 3_000;

export function startWriteGate(options: WriteGateOptions): WriteGate {
  const {
    site,
    plan,
    rpoObjectiveMs,
    leaseMs: leaseDurationMs,
    logPublisher,
    member,
    observed,
    clock,
    log,
    signal,
  } = options;
  const standbySites = plan.candidates.filter((name) => name !== site);
  let throttle: WriteThrottle = "free";

  function evaluate(): WriteThrottle {
    const bestStandbyLagMs = logPublisher.lagMs(clock.nowMs());
    // A site that is not serving has no writers.
    const next =
      bestStandbyLagMs === null || options.isDegraded()
        ? "free"
        : decideWriteThrottle(plan.whenBehind, {
            bestStandbyLagMs,
            rpoObjectiveMs,
            leaseDurationMs,
            previousThrottle: throttle,
            excessRoundTripMs: options.excessRoundTripMs,
          });
    if (next !== throttle) {
      throttle = next;
      log.info(throttleReason() ?? "writes are no longer restricted: a standby has caught up");
    }
    return throttle;
  }

  const throttleReason = (): string | null => {
    const lagMs = logPublisher.lagMs(clock.nowMs());
    if (throttle === "free" || lagMs === null) return null;
    const restriction =
      throttle === "stopped" ? "writes are blocked" : "writes are throttled (commits wait for a standby)";
    return `${restriction}: the lowest replication lag is ${Math.round(lagMs)} ms, and the RPO objective is ${rpoObjectiveMs} ms`;
  };

  /** Reads the current throttling from the engine, so that a restarted agent resumes from it. */
  async function applyThrottle(): Promise<void> {
    const reading = observed();
    const replication = reading.kind === "known" ? reading.value.replication : undefined;
    if (logPublisher.lagMs(clock.nowMs()) === null || replication === undefined || replication.inRecovery)
      return;
    if (replication.acknowledgement === null) return; // the setting was not written by Outlast
    if (options.isStoredAsSynchronous()) return; // a failover relies on these standbys
    const isThrottled = replication.acknowledgement.count > 0;
    if (isThrottled && throttle === "free") throttle = "slowed";
    const shouldThrottle = evaluate() === "slowed";
    if (shouldThrottle === isThrottled) return;
    const acknowledgement = shouldThrottle ? { count: 1, members: standbySites } : { count: 0, members: [] };
    const timeoutSignal = AbortSignal.any([signal, abortAfter(ACTION_TIMEOUT_MS)]);
    const outcome = await member.perform({ kind: "acknowledge", acknowledgement }, timeoutSignal);
    if (outcome.kind !== "done") log.warning(`${outcome.failure.code}: ${outcome.failure.what}`);
  }

  return {
    evaluate,
    throttleReason,
    async run() {
      while (plan.whenBehind !== null && !signal.aborted) {
        if (plan.whenBehind === "throttle") await applyThrottle();
        else evaluate();
        await coalescedSleep(clock, POLL_MS, signal);
      }
    },
  };
}
