// Logs and counts the lapses of the primary's lease. The kernel closes the fence without telling anybody, so a lapse is derived from the
// time between two confirms: it began `fenceMs` after the first.
import type { Log } from "../../runtime/log.ts";

export interface Lapses {
  /** The kernel accepted a confirm that was sent at `atMs`. */
  confirmed(epoch: number, atMs: number): void;
  /** The fence was closed, or is no longer refreshed on purpose. */
  ended(nowMs: number): void;
  /** Reports a lapse that is still going on. */
  check(nowMs: number): void;
  /** A lapse is going on, as of the last check. */
  lapsed(): boolean;
  /** Since the agent started, including a lapse that is still going on. */
  count(): number;
}

export function trackLapses(
  { fenceMs, holdMs }: { readonly fenceMs: number; readonly holdMs: number },
  log: Pick<Log, "warning" | "emit">,
): Lapses {
  let last: { readonly epoch: number; readonly atMs: number; lapsed: boolean } | null = null;
  let count = 0;

  function check(nowMs: number): void {
    if (last === null || last.lapsed || nowMs - last.atMs <= fenceMs) return;
    last.lapsed = true;
    count += 1;
    log.warning(
      `the lease of epoch ${last.epoch} lapsed, because it was not renewed within ${fenceMs} ms; the fence holds client connections for up to ${holdMs - fenceMs} ms and then resets them`,
    );
  }

  function finish(nowMs: number, renewed: boolean): void {
    check(nowMs);
    if (last?.lapsed !== true) return;
    const sinceMs = nowMs - last.atMs;
    log.emit({
      event: "lease-lapsed",
      epoch: last.epoch,
      forMs: Math.ceil(sinceMs - fenceMs),
      renewed,
      connections: renewed && sinceMs <= holdMs ? "kept" : "reset",
    });
  }

  return {
    confirmed(epoch, atMs) {
      finish(atMs, epoch === last?.epoch);
      last = { epoch, atMs, lapsed: false };
    },
    ended(nowMs) {
      finish(nowMs, false);
      last = null;
    },
    check,
    lapsed: () => last?.lapsed === true,
    count: () => count,
  };
}
