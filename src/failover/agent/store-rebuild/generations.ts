// Decides which of two sites' stores is authoritative. Each rebuild is a new generation, and a site that finds a newer one
// abandons its own store. Pure.
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";

export interface StoreIdentity {
  /** null if the site has never read a store. */
  readonly id: string | null;
  readonly generation: number;
  readonly recovery?: ForcedRecovery;
}

/** With two sites, a store is identified by what a site last read from it. */
export const identityFromRead = (
  store: { readonly id?: string | null | undefined; readonly generation?: number | undefined } | null,
): StoreIdentity => ({ id: store?.id ?? null, generation: store?.generation ?? 1 });

/** With more sites, it is identified by the forced recovery that created it, which a site knows even without a quorum. */
export const identityFromRecovery = (recovery: ForcedRecovery | null | undefined): StoreIdentity =>
  recovery == null
    ? { id: "first", generation: 1 }
    : { id: `${recovery.site} ${recovery.at}`, generation: recovery.generation, recovery };

/** How another site's store relates to this site's. "conflicting" stores were rebuilt independently of each other. */
export type StoreRelation = "same" | "older" | "newer" | "conflicting" | "unknown";

export function storeRelation(own: StoreIdentity, other: StoreIdentity): StoreRelation {
  if (own.id === null || other.id === null) return own.id === other.id ? "same" : "unknown";
  if (own.generation !== other.generation) return other.generation > own.generation ? "newer" : "older";
  return own.id === other.id ? "same" : "conflicting";
}

/** Returns why this site must stop serving, and the store to join if there is one. Returns null if it may continue. */
export function decideSuspension(
  { site, peer }: { readonly site: string; readonly peer: string },
  own: StoreIdentity,
  other: StoreIdentity,
): { readonly reason: string; readonly replacement?: { kind: "join" } & Omit<StoreIdentity, "id"> } | null {
  const { generation, recovery } = other;
  const relation = storeRelation(own, other);
  if (relation === "conflicting")
    return {
      reason:
        recovery === undefined
          ? `split brain: ${site} and ${peer} each have a consensus store that an operator bootstrapped; choose the site to keep with 'outlast failover --to SITE --lost OTHER --reason TEXT'`
          : `split brain: a recovery was forced at ${own.recovery?.site} and another at ${recovery.site}; choose the site to keep, and run 'outlast failover --to SITE --lost OTHERS' again`,
    };
  if (relation !== "newer") return null;
  return {
    reason:
      recovery === undefined
        ? `an operator declared ${site} lost and failed over to ${peer}: this site is rejoining`
        : `${recovery.by} forced a recovery at ${recovery.site}: this site is joining its consensus store`,
    replacement: { kind: "join", generation, ...(recovery && { recovery }) },
  };
}

/** "unconfirmed" means that the other of two sites has not responded, and may have rebuilt the store. */
export type StoreTrust = "trusted" | "unconfirmed" | "suspended";

/** `relation` is null if the other site is silent. Once it has confirmed the store, its silence is an ordinary failure. */
export function nextStoreTrust(
  trust: StoreTrust,
  relation: StoreRelation | null,
  isOtherSiteLost: boolean,
): StoreTrust {
  if (relation === null) return isOtherSiteLost || trust === "trusted" ? "trusted" : "unconfirmed";
  return relation === "newer" || relation === "conflicting" ? "suspended" : "trusted";
}

/** A store has one key under this prefix for each generation from 2 to its own. */
export const FORCED_RECOVERIES_PREFIX = "forced-recoveries/";
export const forcedRecoveryKey = (generation: number): string => `${FORCED_RECOVERIES_PREFIX}${generation}`;
