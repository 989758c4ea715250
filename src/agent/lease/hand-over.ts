// Before a lease is handed over: the target has on disk what this primary has, so that it is among the highest.
import type { Clock } from "../../runtime/clock.ts";
import { type DataMember, SHUTDOWN_MS } from "../member/data-member.ts";

const LIMIT_MS = 2_000;
const LOOK_MS = 10;
const ENDED_LOOK_MS = 4;
/** A standby that is there has everything within a round trip; one that is gone without a word is not waited for. */
const ENDS_WITHIN_MS = 400;
const SLOW_SHUTDOWN_MS = 3_000;

/**
 * The fence is closed. An engine that was drained ends in order, which hands its whole log to every standby that is there: so none
 * has more than another, and nobody has to be rewound, this one neither. It starts again as a standby of nobody.
 */
export async function handOver(
  member: DataMember,
  target: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<number | null> {
  const { upTo } = await caughtUp(member, target, clock, signal);
  if (member.drain !== null) {
    const limit = AbortSignal.timeout(ENDS_WITHIN_MS);
    void completeShutdown(member, clock, signal);
    // That it has ended is enough: how it did is asked of yet another process.
    await Promise.race([member.perform({ kind: "stop" }, limit), ended(member, clock, limit)]);
  }
  return upTo;
}

/** The hand-over does not wait for a slow shutdown, but this site cannot rejoin before it has ended. */
async function completeShutdown(member: DataMember, clock: Clock, signal: AbortSignal): Promise<void> {
  const stopping = member.process();
  await clock.sleep(SLOW_SHUTDOWN_MS, signal);
  if (!signal.aborted && stopping !== null && member.process() === stopping)
    await member.startAnew(SHUTDOWN_MS);
}

async function ended(member: DataMember, clock: Clock, limit: AbortSignal): Promise<void> {
  while (member.process() !== null && !limit.aborted) await clock.sleep(ENDED_LOOK_MS, limit);
}

/**
 * Waits up to LIMIT_MS for the target to flush the log as far as it went at the first observation (`upTo`; null: not known). After the
 * fence has closed, that is beyond the last acknowledgement.
 */
export async function caughtUp(
  member: Pick<DataMember, "observe">,
  target: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ readonly upTo: number | null; readonly reached: boolean }> {
  let upTo: number | null = null;
  const untilMs = clock.nowMs() + LIMIT_MS;
  while (!signal.aborted && clock.nowMs() < untilMs) {
    const seen = await member.observe(AbortSignal.timeout(LIMIT_MS));
    const view = seen.kind === "known" ? seen.value.replication : undefined;
    const there = view?.standbys.find(({ name }) => name === target)?.flushed;
    upTo ??= view?.flushed ?? null;
    if (upTo !== null && there !== undefined && there >= upTo) return { upTo, reached: true };
    await clock.sleep(LOOK_MS, signal);
  }
  return { upTo, reached: false };
}
