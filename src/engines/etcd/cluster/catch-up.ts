// Checks that a follower also receives the log. Heartbeats and log entries travel on separate TCP connections, which
// survive a partition and resume at their next retransmission. For up to two minutes, a follower can therefore report
// a leader although no write can be committed with its vote.
import type { Reading } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { MemberObservation, ObservedMember } from "../../contracts/engine.ts";

/** Longer than a quorum read takes over the longest links. */
const READ_MAX_MS = 2_000;
/** How long an observation waits for the read of a member that has yet to prove itself. */
const PATIENCE_MS = 200;

/**
 * Reports no quorum for a follower whose last linearizable read failed, or that has completed none since it was last
 * without a leader. `read` returns whether such a read succeeded at this member, which must have applied the leader's log.
 */
export function requireCatchUp(
  member: ObservedMember & AsyncDisposable,
  read: (signal: AbortSignal) => Promise<boolean>,
  clock: Clock,
): ObservedMember & AsyncDisposable {
  const stop = new AbortController();
  let isCurrent = false;
  let reading: Promise<void> | null = null;

  async function check(): Promise<void> {
    isCurrent = await withTimeout(READ_MAX_MS, stop.signal, read);
    reading = null;
  }

  return {
    async observe(signal): Promise<Reading<MemberObservation>> {
      const seen = await member.observe(signal);
      if (seen.kind !== "known" || seen.value.role !== "follower" || !seen.value.quorum) {
        isCurrent = seen.kind === "known" && seen.value.quorum;
        return seen;
      }
      reading ??= check();
      if (!isCurrent) await Promise.race([reading, clock.sleep(PATIENCE_MS, signal)]);
      return { ...seen, value: { ...seen.value, quorum: isCurrent } };
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await reading;
      await member[Symbol.asyncDispose]();
    },
  };
}
