// Checks that a follower also receives the log. Heartbeats and log entries travel on separate TCP connections, which
// survive a partition and resume at their next retransmission. For up to two minutes, a follower can therefore report
// a leader although no write can be committed with its vote.
import type { Reading } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberObservation, ObservedMember } from "../../contracts/engine.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** Longer than a quorum read takes between near sites. */
const READ_MAX_MS = 2_000;
/** How long an observation waits for the read of a member that has yet to prove itself. */
const FIRST_READ_WAIT_MS = 200;

/**
 * Reports no quorum for a follower whose last linearizable read failed, or that has completed none since it was last
 * without a leader. `read` returns whether such a read succeeded at this member, which must have applied the leader's log.
 */
export function requireCatchUp(
  member: ObservedMember & AsyncDisposable,
  read: (signal: AbortSignal) => Promise<boolean>,
  clock: Clock,
  delay: LinkDelay = {},
): ObservedMember & AsyncDisposable {
  const stop = new AbortController();
  let isCaughtUp = false;
  let pendingRead: Promise<void> | null = null;

  async function check(): Promise<void> {
    isCaughtUp = await withTimeout(linkTimeoutMs(READ_MAX_MS, "storeRead", delay), stop.signal, read);
    pendingRead = null;
  }

  return {
    async observe(signal): Promise<Reading<MemberObservation>> {
      const observation = await member.observe(signal);
      if (
        observation.kind !== "known" ||
        observation.value.role !== "follower" ||
        !observation.value.quorum
      ) {
        isCaughtUp = observation.kind === "known" && observation.value.quorum;
        return observation;
      }
      pendingRead ??= check();
      if (!isCaughtUp) await Promise.race([pendingRead, clock.sleep(FIRST_READ_WAIT_MS, signal)]);
      return { ...observation, value: { ...observation.value, quorum: isCaughtUp } };
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await pendingRead;
      await member[Symbol.asyncDispose]();
    },
  };
}
