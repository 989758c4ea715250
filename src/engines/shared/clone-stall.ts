// Ends a clone or rewind that has stopped making progress. Some phases are silent although they work, such as the source's
// checkpoint, so the limit doubles after each stall: a clone that can finish eventually gets the time to do so.
import type { Outcome } from "../../core/outcome.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { MemberSpec, TransferProgress } from "../contracts/engine.ts";
import { definiteFailure } from "./failures.ts";
import { describeMemberData } from "./stopped-member.ts";
import { linkTimeoutMs } from "../../core/failover/link-timings.ts";

/** Runs `clone`, which must report its progress and end when its signal aborts. It calls `expectSilence` if it has long silent phases ahead. */
export type CloneStallGuard = <T>(
  onProgress: TransferProgress | undefined,
  signal: AbortSignal,
  clone: (
    onProgress: TransferProgress,
    signal: AbortSignal,
    expectSilence: () => void,
  ) => Promise<Outcome<T>>,
) => Promise<Outcome<T>>;

const FIRST_LIMIT_MS = 300_000;
/** Also for a complete transfer, which is still synced to disk without any report, and is the most expensive to repeat. */
const SILENCE_FACTOR = 12;
/** A rewind reads the WAL without any report, and has no second attempt: the member is then reseeded. */
const REWIND_LIMIT_MS = 3_600_000;
const POLL_MS = 1_000;

export function guardCloneStalls(
  member: Pick<MemberSpec, "name" | "memberDirectory" | "excessRoundTripMs">,
  clock: Clock,
  kind: "clone" | "rewind" = "clone",
): CloneStallGuard {
  const firstLimitMs =
    kind === "clone" ? linkTimeoutMs(FIRST_LIMIT_MS, "schemaDump", member) : REWIND_LIMIT_MS;
  let limitMs = firstLimitMs;
  return async (onProgress, signal, clone) => {
    const [stalled, finished] = [new AbortController(), new AbortController()];
    let lastProgress = { bytes: 0, atMs: clock.nowMs(), limitMs };
    let isSilenceExpected = false;
    const expectSilence = () => {
      isSilenceExpected = true;
      lastProgress = { ...lastProgress, limitMs: limitMs * SILENCE_FACTOR };
    };
    const report: TransferProgress = (bytes, totalBytes) => {
      const factor = isSilenceExpected || (totalBytes !== null && bytes >= totalBytes) ? SILENCE_FACTOR : 1;
      if (bytes !== lastProgress.bytes)
        lastProgress = { bytes, atMs: clock.nowMs(), limitMs: limitMs * factor };
      onProgress?.(bytes, totalBytes);
    };
    const watching = (async () => {
      while (!finished.signal.aborted && clock.nowMs() - lastProgress.atMs < lastProgress.limitMs)
        await clock.sleep(POLL_MS, finished.signal);
      if (!finished.signal.aborted) stalled.abort();
    })();
    const outcome = await clone(report, AbortSignal.any([signal, stalled.signal]), expectSilence).finally(
      () => finished.abort(),
    );
    await watching;
    if (outcome.kind === "done") limitMs = firstLimitMs;
    if (outcome.kind === "done" || !stalled.signal.aborted) return outcome;
    limitMs *= 2;
    return definiteFailure(
      "TOOL_FAILED",
      `the ${kind} made no progress for ${lastProgress.limitMs / 60_000} minutes, after ${lastProgress.bytes} bytes`,
      describeMemberData(member),
      `check the network, this site's disk and the locks on the primary, then ${kind === "clone" ? "try again; the next attempt waits twice as long" : "reseed this member"}`,
    );
  };
}
