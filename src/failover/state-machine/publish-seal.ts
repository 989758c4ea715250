// Proposes the swaps that write this site's seal record: its final log position, and whether it can be promoted. Pure.
import type { SealRecord } from "../../core/failover/epoch-records.ts";
import { hasDoubt } from "../../core/failover/log-doubts.ts";
import { sealedLogTrust } from "./own-log-trust.ts";
import { isImpaired } from "./promotable.ts";
import { replayedBySeal } from "./reverted.ts";
import type { ProposedSwap, SwapContext } from "./swap-context.ts";

type PromotionFlags = Pick<SealRecord, "unpromotable" | "impaired">;

function promotionFlags({
  state: { site, settings, member },
  view,
  synchronousSet,
}: SwapContext): PromotionFlags {
  const { promotionLimit } = member;
  // The last primary has no delayed data to protect, so a delay in its settings does not keep it from serving again.
  const isDelayed = member.isDelayed === true && synchronousSet.primary !== site;
  const unpromotable =
    isDelayed ||
    member.hasDiverged === true ||
    promotionLimit === "unpromotable" ||
    !settings.candidateSites.includes(site);
  // A restarted agent keeps the flag until it has checked the site again.
  const impaired = promotionLimit === "unchecked" ? isImpaired(site, view) : promotionLimit === "impaired";
  return { ...(unpromotable ? { unpromotable } : {}), ...(impaired ? { impaired } : {}) };
}

const haveSameFlags = (storedSeal: PromotionFlags | undefined, flags: PromotionFlags): boolean =>
  storedSeal?.unpromotable === flags.unpromotable && storedSeal?.impaired === flags.impaired;

/** Between failovers the flags tell the primary to keep this site out of the synchronous set. The rest of the record stays as it is. */
export function publishPromotionFlags(context: SwapContext): ProposedSwap | null {
  const { site, member } = context.state;
  const storedSeal = context.view.seals[site]?.value;
  const flags = promotionFlags(context);
  if (member.role === "down" || haveSameFlags(storedSeal, flags)) return null;
  const { epoch = 0, history = [] } = storedSeal ?? {};
  return { purpose: "seal", write: { seal: { site, epoch, history, ...flags } } };
}

export function publishSeal(context: SwapContext): ProposedSwap | null {
  const { state, view, epochRecord } = context;
  const { member, site } = state;
  if (
    member.role === "down" ||
    member.sealedEpoch !== epochRecord.epoch ||
    member.promotedEpoch === epochRecord.epoch
  )
    return null;
  if (epochRecord.primary === site) return null;
  const seal: SealRecord = {
    site,
    epoch: epochRecord.epoch,
    history: member.logHistory,
    ...(member.replayedPosition === undefined
      ? {}
      : { replayed: Math.max(member.replayedPosition, replayedBySeal(state)) }),
    ...promotionFlags(context),
    ...sealedLogTrust(state),
  };
  const storedSeal = view.seals[site]?.value;
  // A failover may be waiting for a delayed standby to have its delay removed or to report the end of its WAL.
  const hasSealChanged =
    !haveSameFlags(storedSeal, seal) || (storedSeal?.history.length === 0 && seal.history.length > 0);
  const hasNewDoubt = (["reverted", "restartedVoter"] as const).some(
    (doubt) => hasDoubt(seal, doubt) && !hasDoubt(storedSeal, doubt),
  );
  if (
    storedSeal?.epoch === epochRecord.epoch &&
    !(epochRecord.phase === "sealing" && (hasSealChanged || hasNewDoubt))
  )
    return null;
  return { purpose: "seal", write: { seal } };
}
