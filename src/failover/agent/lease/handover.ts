// Prepares a lease handover by waiting until the target has flushed the primary's log, so that no standby is ahead of
// it.
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { type DataMember, CLEAN_SHUTDOWN_MS } from "../member/data-member.ts";

const CATCH_UP_TIMEOUT_MS = 2_000;
const CATCH_UP_POLL_MS = 10;
const EXIT_POLL_MS = 4;
/** A connected standby catches up within a round trip. This limit avoids waiting for one that has failed silently. */
const EXIT_TIMEOUT_MS = 400;
const SLOW_SHUTDOWN_MS = 3_000;

/**
 * Runs after the fence has closed. A drained engine is shut down cleanly, which sends its whole log to every connected
 * standby, so no site needs a rewind, including this one. The engine restarts as a standby without a source.
 *
 * `member.handOver` can outlast the lease, so the caller extends that (lease-extension.ts). If it fails, the position from
 * before the shutdown is released, and the rest of the log diverges.
 */
export async function prepareHandover(
  member: DataMember,
  { successor: target, epoch }: { readonly successor: string; readonly epoch: number },
  clock: Clock,
  signal: AbortSignal,
): Promise<number | null> {
  const { finalPosition } = await waitForCatchUp(member, target, clock, signal);
  const positionAfterShutdown = (await member.handOver?.perform(target, epoch, signal)) ?? null;
  if (member.drain !== null || member.handOver !== undefined) {
    const timeoutSignal = abortAfter(EXIT_TIMEOUT_MS);
    void completeShutdown(member, clock, signal);
    // The exit is enough. Waiting for the stop action's result would cost another process start.
    await Promise.race([
      member.perform({ kind: "stop" }, timeoutSignal),
      waitForExit(member, clock, timeoutSignal),
    ]);
  }
  return positionAfterShutdown ?? finalPosition;
}

/** The handover does not wait for a slow shutdown, but this site cannot rejoin until the shutdown has finished. */
async function completeShutdown(member: DataMember, clock: Clock, signal: AbortSignal): Promise<void> {
  const stoppingProcess = member.process();
  await clock.sleep(SLOW_SHUTDOWN_MS, signal);
  if (!signal.aborted && stoppingProcess !== null && member.process() === stoppingProcess)
    await member.restart(CLEAN_SHUTDOWN_MS);
}

async function waitForExit(member: DataMember, clock: Clock, timeoutSignal: AbortSignal): Promise<void> {
  await waitUntil(() => member.process() === null, {
    clock,
    intervalMs: EXIT_POLL_MS,
    signal: timeoutSignal,
  });
}

/**
 * Waits up to CATCH_UP_TIMEOUT_MS for the target to flush the log up to `finalPosition`, the position at the first observation (null if
 * unknown). If the fence is closed, that position covers every acknowledged write.
 */
export async function waitForCatchUp(
  member: Pick<DataMember, "observe">,
  target: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ readonly finalPosition: number | null; readonly isCaughtUp: boolean }> {
  let finalPosition: number | null = null;
  const hasCaughtUp = async () => {
    const reading = await member.observe(abortAfter(CATCH_UP_TIMEOUT_MS));
    const replication = reading.kind === "known" ? reading.value.replication : undefined;
    const targetFlushed = replication?.standbys.find(({ name }) => name === target)?.flushed;
    finalPosition ??= replication?.flushed ?? null;
    return finalPosition !== null && targetFlushed !== undefined && targetFlushed >= finalPosition;
  };
  const isCaughtUp =
    !signal.aborted &&
    (await waitUntil(hasCaughtUp, {
      clock,
      intervalMs: CATCH_UP_POLL_MS,
      timeoutMs: CATCH_UP_TIMEOUT_MS,
      signal,
    }));
  return { finalPosition, isCaughtUp };
}
