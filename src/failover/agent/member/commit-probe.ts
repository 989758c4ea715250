// Runs periodic test commits on the primary. Without a recent local commit, the holder stops renewing the lease. A
// second commit waits for standbys as a client's would, and each renewal publishes its age.
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { DataMember } from "./data-member.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";

export interface CommitProbeOptions {
  readonly member: DataMember;
  readonly decisions: DecisionLoop;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const INTERVAL_MS = 900;
const TIMEOUT_MS = 2_000;

/**
 * Returns the epoch in which this site's engine is the primary, or null if it is not or is handing over. The next
 * primary needs the whole log, so the agent writes nothing during a handover.
 */
export function servedEpoch({ member: memberReport, view, holder }: FailoverState): number | null {
  if (holder.kind === "releasing" || memberReport.promotedEpoch !== view?.epoch?.value.epoch) return null;
  return memberReport.promotedEpoch;
}

export async function runCommitProbes({
  member,
  decisions,
  clock,
  signal,
}: CommitProbeOptions): Promise<void> {
  let acknowledgedAtMs: number | null = null;
  const isServing = () => servedEpoch(decisions.state()) !== null;
  const syncAgeMs = () => (acknowledgedAtMs === null ? null : Math.round(clock.nowMs() - acknowledgedAtMs));
  const repeat = async (intervalMs: number, probe: (timeoutSignal: AbortSignal) => Promise<void>) => {
    while (!signal.aborted) {
      if (isServing()) await withTimeout(TIMEOUT_MS, signal, probe);
      await coalescedSleep(clock, intervalMs, signal);
    }
  };
  await Promise.all([
    repeat(INTERVAL_MS, async (timeoutSignal) => {
      // The opening counts as the first commit. Otherwise a database that hangs before one would keep its lease for ever.
      const { holder, view } = decisions.state();
      if (
        holder.kind === "holding" &&
        holder.lastCommitAtMs === null &&
        view?.epoch?.value.phase === "opened"
      )
        decisions.dispatch({ kind: "committed", syncCommitAgeMs: holder.syncCommitAgeMs });
      const commit = await member.perform({ kind: "commit", acknowledged: "here" }, timeoutSignal);
      if (commit.kind === "done") decisions.dispatch({ kind: "committed", syncCommitAgeMs: syncAgeMs() });
    }),
    repeat(INTERVAL_MS, async (timeoutSignal) => {
      const startedAtMs = clock.nowMs();
      const commit = await member.perform({ kind: "commit", acknowledged: "as configured" }, timeoutSignal);
      if (commit.kind === "done") acknowledgedAtMs = startedAtMs;
    }),
  ]);
}
