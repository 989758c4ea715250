// Estimates what a requested failover would lose, from the agents' status alone, and names the state on which the estimate
// rests. Pure. The agents repeat every check when the failover runs.
import { reportedEpochOf } from "../../core/api/agent.ts";
import type { FailoverEstimate } from "../../core/api/failover-estimate.ts";
import type { FailoverStrategy, Plan } from "../../core/plan/plan.ts";
import { currentEpochOf, isEpochFresh } from "../status/current-epoch.ts";
import { agentStatusOf, type SiteResponse } from "../status/site-response.ts";
import type { WorkloadStatus } from "../status/workload-status.ts";

export type LossPreview = Omit<FailoverEstimate, "state"> | { readonly refused: string };

const recoveriesOf = (responses: readonly SiteResponse[]) =>
  responses.flatMap(({ site }) => agentStatusOf(responses, site)?.recovery ?? []);

/** An agent that has restarted without a quorum reports no epoch record, but its log still shows an epoch. */
const newestLogEpoch = (responses: readonly SiteResponse[]): number =>
  Math.max(0, ...recoveriesOf(responses).map(({ logEpoch }) => logEpoch ?? 0));

/** The primary need not respond: other sites see it renew its lease. */
function isPrimaryServing(responses: readonly SiteResponse[]): boolean {
  if (recoveriesOf(responses).some(({ fenceOpenFor }) => fenceOpenFor !== null)) return true;
  const current = currentEpochOf(responses);
  if (current === null || !isEpochFresh(current) || current.record.phase !== "opened") return false;
  const { leaseAgeMs = null, leaseLifeMs = 0 } = agentStatusOf(responses, current.reportedBy)?.recovery ?? {};
  return leaseAgeMs !== null && leaseAgeMs < leaseLifeMs;
}

/**
 * Changes when a site is promoted, when the primary stops or resumes serving, and when a site fails or returns. Epochs
 * without a primary do not count, because a failover that waits for seals goes through several.
 */
export function failoverStateOf(responses: readonly SiteResponse[]): string {
  const record = currentEpochOf(responses)?.record;
  const epoch = Math.max(newestLogEpoch(responses), record?.primary == null ? 0 : record.epoch);
  const responding = responses.filter(({ status }) => status.kind === "known").map(({ site }) => site);
  return `epoch-${epoch}/${isPrimaryServing(responses) ? "serving" : "down"}/${responding.join(",")}`;
}

/** Returns a bound such that any primary that is promoted after these responses has a higher epoch. */
export function lastOpenedEpoch(responses: readonly SiteResponse[]): number {
  const record = currentEpochOf(responses)?.record;
  const epoch = record === undefined ? 0 : record.phase === "opened" ? record.epoch : record.epoch - 1;
  return Math.max(newestLogEpoch(responses), epoch);
}

/** Previews a failover for which no site is declared lost. */
export function previewFailover(
  responses: readonly SiteResponse[],
  { rpo, failoverLoss, sites }: Pick<WorkloadStatus, "rpo" | "failoverLoss" | "sites">,
): LossPreview {
  const current = currentEpochOf(responses);
  if (current === null || !isEpochFresh(current)) {
    const silent = responses.filter(({ status }) => status.kind !== "known").map(({ site }) => site);
    const remedy =
      silent.length === 0
        ? ""
        : `: bring ${silent.join(" or ")} back or, if that is impossible, add --lost ${silent.join(",")} and --reason`;
    return { refused: `no site can read the epoch from the consensus store${remedy}` };
  }
  if (isPrimaryServing(responses)) {
    const loss = rpo.ms === null ? "an unknown span" : `up to ${Math.ceil(rpo.ms)} ms`;
    return {
      expectedLoss: `${current.record.primary} is still serving, and a switchover would lose nothing; a failover would lose ${loss} of acknowledged writes (${rpo.basis})`,
      needsReason: true,
      needsLossAccepted: false,
    };
  }
  const estimates = recoveriesOf(responses).flatMap(({ loss }) => loss ?? []);
  // The loss at a cold site is known only once it has restored a backup.
  const hasColdSite = sites.some(({ role }) => role === "cold");
  const needsLossAccepted = !hasColdSite && estimates.length > 0 && !estimates.some(({ within }) => within);
  return {
    expectedLoss: failoverLoss ?? "unknown, because the agents have no estimate yet",
    needsReason: needsLossAccepted,
    needsLossAccepted,
  };
}

/** Previews `--lost` in a plan with two sites. It mirrors ../agent/store/two-sites.ts and ../agent/store/generations.ts. */
export function previewTwoSiteFailover(
  { strategy }: Pick<Plan<FailoverStrategy>, "strategy">,
  responses: readonly SiteResponse[],
  { survivor, lost }: { readonly survivor: string; readonly lost: string },
): LossPreview {
  const other = agentStatusOf(responses, lost)?.recovery;
  if (other?.distrust === null && (other.store.inContact === true || other.fenceOpenFor !== null))
    return {
      refused: `${lost} is not lost: its agent and the consensus store both answer. Run the command without --lost`,
    };
  const status = agentStatusOf(responses, survivor);
  const recovery = status?.recovery;
  const record = reportedEpochOf(status);
  const preview = (expectedLoss: string, needsLossAccepted = false): LossPreview => ({
    expectedLoss,
    needsReason: true,
    needsLossAccepted,
  });
  if (recovery?.loss != null && status?.member.data !== "empty")
    return preview(recovery.loss.words, !recovery.loss.within);
  if (recovery === undefined || record === null)
    return preview(
      `unknown, because ${survivor} has not read the consensus store since its agent started; any write that only ${lost} has is lost`,
      strategy.whenReplicaLost === "continue" || strategy.acknowledgements === 0,
    );
  if (record.primary === survivor)
    return preview(`none, unless ${lost} has been promoted since: ${survivor} was the last primary`);
  const hadEveryCommit =
    record.acknowledgements > 0 &&
    strategy.whenReplicaLost !== "continue" &&
    [recovery.logIncomplete, recovery.logReverted, recovery.logShortened].every((each) => each !== true);
  if (hadEveryCommit) return preview(`none, because every commit waited for ${survivor}`);
  const start =
    recovery.position === null ? "its replica or the newest backup" : `log position ${recovery.position}`;
  const contactS = Math.round((recovery.store.readAgeMs ?? 0) / 1_000);
  return preview(
    `unknown: ${survivor} will continue from ${start}; it lost contact ${contactS} s ago, and any write that ${lost} has acknowledged alone is lost`,
    true,
  );
}
