// Tracks the progress of the clone or rewind that is running, for the agent's status.
import type { TransferProgress } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type ProgressRate, remainingMsAt, trackRate } from "./progress-rate.ts";

export interface CloneProgress {
  readonly source: string;
  readonly bytes: number;
  /** The total size, or null if it is not known yet. */
  readonly ofBytes: number | null;
  readonly kind: "clone" | "rewind";
  /** Null if it is not known yet. */
  readonly remainingMs: number | null;
}

/** A transfer that has not reported for this long is considered stalled. */
const TRANSFER_STALL_MS = 30_000;

export function startTransferTracker(clock: Clock) {
  let transfer: (CloneProgress & { readonly atMs: number }) | null = null;

  /** Tracks a transfer's progress. The engine's tools report every second, even before the transfer starts. */
  const trackTransfer = async <T>(
    kind: CloneProgress["kind"],
    source: string,
    work: (onProgress: TransferProgress) => Promise<T>,
  ): Promise<T> => {
    let rate: ProgressRate | undefined;
    const onProgress = (bytes: number, totalBytes: number | null) => {
      const atMs = clock.nowMs();
      rate = trackRate(rate, { position: bytes, isBusy: (rate?.position ?? 0) > 0 }, atMs);
      const remainingMs = totalBytes === null || bytes === 0 ? null : remainingMsAt(rate, totalBytes - bytes);
      transfer = { kind, source, bytes, ofBytes: totalBytes, remainingMs, atMs };
    };
    onProgress(0, null);
    try {
      return await work(onProgress);
    } finally {
      transfer = null;
    }
  };

  function cloneProgress(): CloneProgress | null {
    if (transfer === null) return null;
    // A rewind's crash recovery reports nothing, and neither does the final sync to disk.
    const { kind, bytes, ofBytes } = transfer;
    const isSilentPhase = ofBytes === null ? kind === "rewind" : bytes >= ofBytes;
    if (!isSilentPhase && clock.nowMs() - transfer.atMs > TRANSFER_STALL_MS) return null;
    const { atMs: _atMs, ...progress } = transfer;
    return progress;
  }

  return { trackTransfer, cloneProgress };
}
