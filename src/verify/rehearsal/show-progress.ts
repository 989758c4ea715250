// Reports that a long step is still running, and how large its copy has grown.
import { formatLongDuration } from "../../core/text/quantities.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { ifMissingOrForbidden } from "../../platform/runtime/files/expected-errors.ts";
import { treeBytes } from "../../platform/runtime/files/tree-bytes.ts";
import { formatBackupSize } from "../../storage/backup/output/listing.ts";

const INTERVAL_MIN_MS = 5_000;
const INTERVAL_MAX_MS = 60_000;

/** Prints lines such as "shop: loading for 25.0 s, 1.2 GB on disk", until it is disposed of. `directory` is null if nothing grows. */
export function showProgress(
  activity: string,
  directory: string | null,
  { clock, progress }: { readonly clock: Clock; readonly progress: (line: string) => void },
): AsyncDisposable {
  const stop = new AbortController();
  const startMs = clock.nowMs();
  async function report(): Promise<void> {
    while (!stop.signal.aborted) {
      const waitMs = Math.min(Math.max(INTERVAL_MIN_MS, (clock.nowMs() - startMs) / 4), INTERVAL_MAX_MS);
      await clock.sleep(waitMs, stop.signal);
      if (stop.signal.aborted) return;
      const bytes = directory === null ? null : await treeBytes(directory).catch(ifMissingOrForbidden(null));
      const size = bytes === null ? "" : `, ${formatBackupSize(bytes)} on disk`;
      progress(`${activity} for ${formatLongDuration(clock.nowMs() - startMs)}${size}`);
    }
  }
  const reporting = report();
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await reporting;
    },
  };
}
