// Logs and counts lapses of the primary's lease. The kernel closes the fence without notice, so a lapse is inferred
// from the gap between two confirmations: it began `fenceMs` after the first.
import type { Log } from "../../../platform/runtime/log.ts";

export interface LeaseLapses {
  /** The kernel accepted a confirmation that was sent at `atMs`. */
  recordConfirmation(epoch: number, atMs: number): void;
  /** The fence was closed, or is deliberately no longer refreshed. */
  recordEnd(nowMs: number): void;
  /** Reports an ongoing lapse. */
  check(nowMs: number): void;
  /** Whether the last confirmation is older than `ageMs`, or a lapse was ongoing at the last check. */
  isOverdue(nowMs: number, ageMs: number): boolean;
  /** The number of lapses since the agent started, including an ongoing one. */
  count(): number;
}

export function trackLeaseLapses(
  { fenceMs, holdMs }: { readonly fenceMs: number; readonly holdMs: number },
  log: Pick<Log, "warning" | "emit">,
): LeaseLapses {
  let lastConfirmation: { readonly epoch: number; readonly atMs: number; isLapsed: boolean } | null = null;
  let count = 0;

  function check(nowMs: number): void {
    if (lastConfirmation === null || lastConfirmation.isLapsed || nowMs - lastConfirmation.atMs <= fenceMs)
      return;
    lastConfirmation.isLapsed = true;
    count += 1;
    log.warning(
      `the lease of epoch ${lastConfirmation.epoch} lapsed, because it was not renewed within ${fenceMs} ms; the fence holds client connections for up to ${holdMs - fenceMs} ms and then resets them`,
    );
  }

  function finish(nowMs: number, renewed: boolean): void {
    check(nowMs);
    if (lastConfirmation?.isLapsed !== true) return;
    const elapsedMs = nowMs - lastConfirmation.atMs;
    log.emit({
      event: "lease-lapsed",
      epoch: lastConfirmation.epoch,
      forMs: Math.ceil(elapsedMs - fenceMs),
      renewed,
      connections: renewed && elapsedMs <= holdMs ? "kept" : "reset",
    });
  }

  return {
    recordConfirmation(epoch, atMs) {
      finish(atMs, epoch === lastConfirmation?.epoch);
      lastConfirmation = { epoch, atMs, isLapsed: false };
    },
    recordEnd(nowMs) {
      finish(nowMs, false);
      lastConfirmation = null;
    },
    check,
    isOverdue: (nowMs, ageMs) =>
      lastConfirmation !== null && (lastConfirmation.isLapsed || nowMs - lastConfirmation.atMs > ageMs),
    count: () => count,
  };
}
