// Which standbys a switchover may move the primary to, and which of them is best. Pure.
import { isFailing, type Problem } from "../../../core/problem.ts";

export interface SwitchoverCandidate {
  readonly name: string;
  readonly promote?: "never" | undefined;
  /** From the plan, or as its agent reports it. */
  readonly applyDelayMs?: number | undefined;
  /** Null if the site's agent does not respond. */
  readonly problems: readonly Problem[] | null;
  /** Why a check made for this switchover failed, for example because other sites cannot connect to the site. */
  readonly precheckFailure?: string | null;
  readonly isFenced: boolean;
  /** Null if the site does not stream from the primary. */
  readonly lagBytes: number | null;
  /** The site is a synchronous standby, or the plan makes it an asynchronous one. */
  readonly meetsSyncRequirement: boolean;
}

/**
 * Explains why the site must not become the primary, even if an operator names it. Returns null if no reason is known.
 */
export function promotionRefusal({
  name,
  promote,
  applyDelayMs = 0,
  problems,
  precheckFailure = null,
}: SwitchoverCandidate): string | null {
  if (applyDelayMs > 0) return `${name} is a delayed standby (it applies WAL ${applyDelayMs / 1_000} s late)`;
  if (promote === "never") return `${name} has 'promote: never' in the plan`;
  const blockingProblem = problems?.find(isFailing);
  return blockingProblem === undefined
    ? precheckFailure
    : `${name} cannot be promoted: ${blockingProblem.what}; ${blockingProblem.next}`;
}

/** Explains why the site could not become the primary if it received the lease now. Returns null if it could. */
export function handoverRefusal(candidate: SwitchoverCandidate): string | null {
  if (candidate.problems === null)
    return promotionRefusal(candidate) ?? `the agent of ${candidate.name} does not answer`;
  if (candidate.isFenced) return `${candidate.name} is fenced`;
  if (candidate.lagBytes === null)
    return promotionRefusal(candidate) ?? `${candidate.name} does not stream from the primary`;
  return promotionRefusal(candidate);
}

const automaticChoiceRefusal = (candidate: SwitchoverCandidate): string | null =>
  handoverRefusal(candidate) ??
  (candidate.meetsSyncRequirement ? null : `${candidate.name} is not a synchronous standby yet`);

/** For a primary that must hand over: a database that it cannot open either is no reason against a standby. */
export const ignoringSharedImpairments = (
  standby: SwitchoverCandidate,
  primaryProblems: readonly Problem[],
): SwitchoverCandidate => ({
  ...standby,
  problems:
    standby.problems?.filter(
      ({ code, what }) =>
        code !== "DATABASE_UNUSABLE" ||
        !primaryProblems.some((primaryProblem) => primaryProblem.what === what),
    ) ?? null,
});

/** The lag of healthy standbys fluctuates under load, so lags up to this size are treated as equal. */
const NEGLIGIBLE_LAG_BYTES = 1024 * 1024;

/**
 * Returns the eligible standby with the least lag. `standbys` is in the plan's order of preference, which breaks ties.
 */
export function bestSwitchoverTarget(
  standbys: readonly SwitchoverCandidate[],
): string | { readonly refused: string } {
  const lag = ({ lagBytes }: SwitchoverCandidate) => Math.max(lagBytes ?? 0, NEGLIGIBLE_LAG_BYTES);
  const [best] = standbys
    .filter((candidate) => automaticChoiceRefusal(candidate) === null)
    .toSorted((a, b) => lag(a) - lag(b));
  const reasons = standbys.map(automaticChoiceRefusal).join("; ") || "the plan has none";
  return best?.name ?? { refused: `no standby can become the primary: ${reasons}` };
}
