import { systemClock as clock } from "../../platform/runtime/clock.ts";

export const REPORT_INTERVAL_MS = 5_000;

/** Returns a callback that reports the bytes that a backup has read, and the throughput every few seconds. */
export function transferProgressReporter(progress: (line: string) => void): (bytes: number) => void {
  const startMs = clock.nowMs();
  let lastReportMs = startMs;
  return (bytes) => {
    const nowMs = clock.nowMs();
    if (nowMs - lastReportMs < REPORT_INTERVAL_MS) return;
    lastReportMs = nowMs;
    progress(`${(bytes / 1e6).toFixed(0)} MB, ${(bytes / 1e3 / (nowMs - startMs)).toFixed(0)} MB/s`);
  };
}
