// Tracks whether a synchronous standby has caught up since it started, for engines that keep what they acknowledge across a
// restart. Until then, the standby still counts in a failover, but a rollback of its disk cannot be ruled out. Nothing is
// persisted, because the record would be rolled back too.
import { OutlastError } from "../../../core/outcome.ts";
import type { ReplicationView } from "../../../engines/contracts/engine.ts";
import { awaitCatchUp, CATCH_UP_RETRY_MS, type LogSources } from "./catch-up.ts";
import type { LogIntegrity, LogIntegrityOptions } from "./log-integrity.ts";

export function trackDurableLog(options: LogIntegrityOptions): LogIntegrity {
  const { member, isSynchronous, clock, signal } = options;
  let latest: { readonly process: string | null; readonly replication: ReplicationView } | null = null;
  let caughtUpProcess: string | null = null;

  async function catchUp(process: string, sources: LogSources): Promise<void> {
    const replication = () =>
      latest?.process === process && member.process() === process ? latest.replication : null;
    try {
      if ((await awaitCatchUp(options, sources, replication))?.() === true) caughtUpProcess = process;
    } catch (cause) {
      // The primary does not respond. The doubt remains, and shows in the estimate of a failover.
      if (!(cause instanceof OutlastError)) throw cause;
      await clock.sleep(CATCH_UP_RETRY_MS, signal);
    }
  }

  return {
    doubts(observed, process) {
      const replication = observed.kind === "known" ? observed.value.replication : undefined;
      if (replication !== undefined) latest = { process, replication };
      const isVerified = process !== null && process === caughtUpProcess;
      return isSynchronous && replication?.inRecovery !== false && !isVerified
        ? { logDoubt: "unverified" }
        : {};
    },
    recordSeal: async () => {},
    beforeFollowing: async () => {},
    async run(sources) {
      while (isSynchronous && !signal.aborted) {
        const process = member.process();
        if (process !== null && process !== caughtUpProcess) await catchUp(process, sources);
        await sources.nextObservation();
      }
    },
  };
}
