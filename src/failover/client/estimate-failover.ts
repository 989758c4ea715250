// Estimates what a requested failover would lose, from the agents' status alone, and names the state on which the estimate
// rests. Pure. The agents repeat every check when the failover runs.
import type { FailoverEstimate } from "../../core/api/failover-estimate.ts";
import { dataSites, isPromotable, type Plan } from "../../core/plan/plan.ts";
import { splitUnprotected } from "../state-machine/data-loss/failover-loss.ts";
import { noPromotableSiteRefusal } from "../state-machine/promotable.ts";
import { hasStorageFailed } from "../state-machine/workflows/storage-handover.ts";
import { currentEpochOf, isEpochFresh, lastOpenedEpochAt } from "../status/current-epoch.ts";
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
export const lastOpenedEpoch = (responses: readonly SiteResponse[]): number =>
  Math.max(
    0,
    ...responses.map(({ status }) => (status.kind === "known" ? lastOpenedEpochAt(status.value) : 0)),
  );

/** A site that does not respond may be promotable. One that is fenced, or whose database is down or being cloned, is not. */
function areOthersUnpromotable(
  plan: Pick<Plan, "sites">,
  responses: readonly SiteResponse[],
  primary: string | null,
): boolean {
  const others = dataSites(plan).filter((site) => isPromotable(site) && site.name !== primary);
  return (
    others.length > 0 &&
    others
      .map(({ name }) => agentStatusOf(responses, name)?.recovery)
      .every(
        (recovery) =>
          (recovery?.markedUnpromotable ?? recovery?.unpromotable) === true ||
          recovery?.applyDelayMs !== undefined ||
          recovery?.distrust != null ||
          recovery?.role === "down",
      )
  );
}

/** Previews a failover for which no site is declared lost. */
export function previewFailover(
  plan: Pick<Plan, "sites" | "workload">,
  responses: readonly SiteResponse[],
  { rpo, failoverLoss, sites }: Pick<WorkloadStatus, "rpo" | "failoverLoss" | "sites">,
  deposesPrimary = false,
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
  // The loss at a cold site is known only once it has restored a backup.
  const hasColdSite = sites.some(({ role }) => role === "cold");
  if (isPrimaryServing(responses)) {
    const { primary } = current.record;
    if (primary !== null && !hasColdSite && areOthersUnpromotable(plan, responses, primary))
      return { refused: noPromotableSiteRefusal(primary) };
    if (
      !hasColdSite &&
      !deposesPrimary &&
      hasStorageFailed(sites.find(({ site }) => site === primary)?.problems ?? []) &&
      sites.some(({ canTakeOver }) => canTakeOver === "yes")
    )
      return {
        expectedLoss: `none, apart from unlogged tables: the storage of ${primary} has failed, and it hands over as in a switchover`,
        needsReason: false,
        needsLossAccepted: false,
      };
    const loss = rpo.ms === null ? "an unknown span" : `up to ${Math.ceil(rpo.ms)} ms`;
    const { tables } = splitUnprotected(current.record.unprotected);
    const switchover =
      plan.workload.engine === "postgresql" && tables.length > 0
        ? `would be refused, because it would empty the unlogged ${tables.join(", ")}`
        : "would lose nothing";
    return {
      expectedLoss: `${primary} is still serving, and a switchover ${switchover}; a failover would lose ${loss} of acknowledged writes (${rpo.basis})`,
      needsReason: true,
      needsLossAccepted: false,
      needsDeposePrimary: true,
    };
  }
  const estimates = recoveriesOf(responses).flatMap(({ loss }) => loss ?? []);
  const needsLossAccepted = !hasColdSite && estimates.length > 0 && !estimates.some(({ within }) => within);
  return {
    expectedLoss: failoverLoss ?? "unknown, because the agents have no estimate yet",
    needsReason: needsLossAccepted,
    needsLossAccepted,
  };
}
