// Measures a drill's data loss, and decides whether a pause between writes leaves the RPO objective in doubt. Pure.
import type { DrillCriteria } from "../sites/contract.ts";
import { roundedMs } from "./clients/requests.ts";
import { type Disruption, longestLossMs, lossesOf, worstCaseLossMs } from "./data-loss.ts";
import type { DrillFindings } from "./findings.ts";
import { doubtAboutRpo } from "./margin-of-error.ts";
import type { MeasuredLoss } from "./objectives.ts";

/** Zero loss can be claimed only after a complete read-back, but known losses count even after a partial one. */
export function measuredLoss(
  findings: DrillFindings,
  criteria: DrillCriteria,
  disruptions: readonly Disruption[],
): MeasuredLoss & { readonly lostAppends: number | null } {
  const { journal, lostUpdateAcksNs, hasUnreadUpdates } = findings;
  const isReadBackComplete =
    journal.missing.length === 0 && criteria.locationsWithoutHistory.length === 0 && !hasUnreadUpdates;
  const lostCount = journal.lostOrVanished + lostUpdateAcksNs.length;
  const losses = lossesOf(lostWriteTimesMs(findings), disruptions);
  const rpoMs =
    isReadBackComplete && journal.recoveryPointMs !== null ? roundedMs(longestLossMs(losses) * 1e6) : null;
  const limit = criteria.objectives.loss;
  // If even the first write was lost, the replica may be any age. A restored backup's age is known, and judged separately.
  const isUnbounded =
    criteria.restoredBackup === undefined &&
    losses.some(({ from }) => !journal.hasAcknowledgedBefore(Math.round(from * 1e6)));
  return {
    lostWrites: lostCount > 0 || isReadBackComplete ? lostCount : null,
    lostAppends: journal.lostOrVanished > 0 || isReadBackComplete ? journal.lostOrVanished : null,
    recoveryPointMs: rpoMs,
    doubt:
      limit?.unit !== "ms" || limit.most === 0 || rpoMs === null
        ? null
        : doubtAboutRpo(
            rpoMs,
            isUnbounded ? null : worstCaseLossMs(losses, disruptions, journal),
            limit.most,
          ),
  };
}

/** When each lost write was acknowledged. */
function lostWriteTimesMs({ journal, lostUpdateAcksNs }: DrillFindings): Float64Array {
  const appendsNs = Array.from(
    journal.writes("lost"),
    ({ acknowledgedAtNs }) => acknowledgedAtNs ?? Number.NaN,
  );
  return Float64Array.from([...appendsNs, ...lostUpdateAcksNs], (ns) => ns / 1e6).filter(Number.isFinite);
}
