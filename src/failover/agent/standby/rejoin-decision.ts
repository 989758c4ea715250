// Decides how a standby that cannot stream comes back: from the WAL archive, by a reseed, or after an operator has acted. Pure.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import type { Failure } from "../../../core/outcome.ts";
import { failing, type Problem } from "../../../core/problem.ts";

export type RejoinMethod = "catch-up" | "reseed";

export interface FailedRejoinAttempts {
  readonly count: number;
  readonly failure: Pick<Failure, "code" | "what" | "next">;
  readonly atMs: number;
}

export interface RejoinInputs {
  readonly site: string;
  readonly source: string;
  /** Why the standby cannot stream. */
  readonly cause: string;
  /** The plan has a WAL archive, and more WAL would help. */
  readonly canCatchUp: boolean;
  readonly isManual: boolean;
  /** Why `outlast reinitialise` would be refused now; null if it would not. */
  readonly refusal: string | null;
  readonly failedAttempts: Readonly<Partial<Record<RejoinMethod, FailedRejoinAttempts>>>;
  readonly nowMs: number;
}

export interface RejoinDecision {
  readonly kind: RejoinMethod | "wait";
  readonly problem: Problem;
}

/** The archiver may be just about to store the missing WAL, and a reseed costs much more than another attempt. */
const CATCH_UP_ATTEMPTS = 3;
const BACKOFF_MS = 5_000;
const BACKOFF_MAX_MS = 600_000;
/** For attempts that transfer no data and that an operator's fix should end soon. */
const CHEAP_BACKOFF_MAX_MS = 30_000;
const CHEAP_FAILURES = ["NO_SPACE_FOR_CLONE", "ARCHIVE_LACKS_WAL", "RESEED_REQUIRED"];

export const rejoinBackoffMs = ({ count, failure }: Omit<FailedRejoinAttempts, "atMs">): number =>
  Math.min(
    BACKOFF_MS * 2 ** (count - 1),
    CHEAP_FAILURES.includes(failure.code) ? CHEAP_BACKOFF_MAX_MS : BACKOFF_MAX_MS,
  );

export const reinitialiseCommand = (site: string): string => `'outlast reinitialise ${site} --reason TEXT'`;

export function decideRejoin(inputs: RejoinInputs): RejoinDecision {
  const { site, source, canCatchUp, isManual, refusal, nowMs } = inputs;
  const { "catch-up": archiveFailures, reseed: reseedFailures } = inputs.failedAttempts;
  const cause =
    archiveFailures === undefined
      ? inputs.cause
      : `${inputs.cause}; catching up from the WAL archive failed: ${archiveFailures.failure.what}`;
  const isDue = (attempts: FailedRejoinAttempts | undefined) =>
    attempts === undefined || nowMs >= attempts.atMs + rejoinBackoffMs(attempts);
  const decision = (
    kind: RejoinDecision["kind"],
    code: ErrorCode,
    detail: string,
    remedy: string,
  ): RejoinDecision => ({
    kind,
    problem: failing(code, `${cause}${detail}`, remedy),
  });
  const triesArchive = canCatchUp && (archiveFailures?.count ?? 0) < CATCH_UP_ATTEMPTS;
  if (triesArchive)
    return decision(
      isDue(archiveFailures) ? "catch-up" : "wait",
      "CATCHING_UP_FROM_ARCHIVE",
      "",
      `wait: ${site} is catching up from the WAL archive`,
    );
  // While no reseed is possible, the archive is the only way to rejoin.
  const fallback = canCatchUp && isDue(archiveFailures) ? "catch-up" : "wait";
  if (isManual)
    return decision(
      fallback,
      "RESEED_REQUIRED",
      "; the plan says 'reseed: manual'",
      `run ${reinitialiseCommand(site)}`,
    );
  if (refusal !== null)
    return decision(
      fallback,
      "RESEED_REFUSED",
      `; it cannot be reseeded now: ${refusal}`,
      "bring the other sites back; the reseed then starts automatically",
    );
  if (reseedFailures === undefined || isDue(reseedFailures))
    return decision(
      "reseed",
      "RESEEDING",
      "",
      `wait: ${site} is being reseeded from ${source}, and keeps its old data until the clone is complete`,
    );
  return decision(
    fallback,
    "RESEED_FAILED",
    `; reseed attempt ${reseedFailures.count} failed: ${reseedFailures.failure.what}`,
    reseedFailures.failure.code === "NO_SPACE_FOR_CLONE"
      ? `${reseedFailures.failure.next}, and the reseed starts automatically; or run ${reinitialiseCommand(site)}, which discards the old data first`
      : `fix that cause; the next attempt starts within ${rejoinBackoffMs(reseedFailures) / 1_000} s`,
  );
}
