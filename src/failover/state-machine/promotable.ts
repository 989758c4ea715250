// Which sites may become the primary or a synchronous standby (docs/how-to/operate.md). Pure.
//
// The plan excludes a site by leaving it out of the candidates. A site also excludes itself, with a flag in its seal record, for as long
// as it replays with a delay or has a problem that rules out a promotion. A second flag marks an impaired site, which is used only if no
// other site can do the job (docs/adr/0061).
import type { Problem } from "../../core/problem.ts";
import type { SafetyRules } from "./safety-rules.ts";
import type { ClusterView } from "./cluster-view.ts";

/** What a site's problems mean for a failover. "unchecked" means that a check for impairments has no result yet. */
export type PromotionLimit = "unpromotable" | "impaired" | "unchecked";

export function promotionLimitOf(
  problems: readonly Problem[],
  haveAllChecksRun: boolean,
): PromotionLimit | null {
  if (problems.some(({ promotion }) => promotion === "never")) return "unpromotable";
  if (problems.some(({ promotion }) => promotion === "last-resort")) return "impaired";
  return haveAllChecksRun ? null : "unchecked";
}

export const isImpaired = (site: string, view: Pick<ClusterView, "seals"> | null): boolean =>
  view?.seals[site]?.value.impaired === true;

/** In the order of `candidates`. */
export const promotableSites = (
  candidates: readonly string[],
  view: Pick<ClusterView, "seals"> | null,
): string[] => candidates.filter((site) => view?.seals[site]?.value.unpromotable !== true);

export const noPromotableSiteRefusal = (primary: string): string =>
  `${primary} is serving, and no other site can be promoted: repair one first, as 'outlast status' describes`;

interface LogEnd {
  readonly endPosition: number;
  readonly unpromotable?: boolean | undefined;
}

/**
 * The logs that count towards a failover. An unpromotable log may hold the only copy of a commit, so it counts only if a promotable log
 * reaches at least as far.
 */
export const usableLogs = <T extends LogEnd>(
  rules: Pick<SafetyRules, "containsLog">,
  logs: readonly T[],
): T[] =>
  logs.filter(
    (log) =>
      log.unpromotable !== true ||
      logs.some(
        (other) => other.unpromotable !== true && rules.containsLog(other.endPosition, log.endPosition),
      ),
  );
