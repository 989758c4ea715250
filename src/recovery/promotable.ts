// Which sites may become the primary or a synchronous standby (docs/standbys.md). Pure.
//
// The plan excludes a site by leaving it out of the candidates. A site also excludes itself, with a flag in its seal record, for as long
// as it replays with a delay.
import type { Rules } from "./rules.ts";
import type { RecoveryView } from "./view.ts";

type Seals = Pick<RecoveryView, "seals"> | null;

/** In the order of `candidates`. */
export const promotableSites = (candidates: readonly string[], view: Seals): string[] =>
  candidates.filter((site) => view?.seals[site]?.value.unpromotable !== true);

/** Why a switchover or failover to this site is refused; null: the site may be promoted. */
export function whyNotPromotable(site: string, candidates: readonly string[], view: Seals): string | null {
  if (!candidates.includes(site))
    return `${site} is never promoted (promote: never or applyDelay in the plan): choose ${candidates.join(" or ")}`;
  if (promotableSites(candidates, view).includes(site)) return null;
  return `${site} is a delayed standby: choose another site, or set recovery_min_apply_delay to 0 there and reload`;
}

interface LogEnd {
  readonly upTo: number;
  readonly unpromotable?: boolean | undefined;
}

/**
 * The logs that count towards a failover. An unpromotable log may hold the only copy of a commit, so it counts only if a promotable log
 * reaches at least as far.
 */
export const usableLogs = <T extends LogEnd>(rules: Pick<Rules, "standsInFor">, logs: readonly T[]): T[] =>
  logs.filter(
    (log) =>
      log.unpromotable !== true ||
      logs.some((other) => other.unpromotable !== true && rules.standsInFor(other.upTo, log.upTo)),
  );
