// Defines the log positions that a primary publishes in the same swap as each lease renewal, from which the survivors
// bound the data loss. All times are on the primary's monotonic clock and are compared only with each other, so the
// bound does not depend on another machine's clock.

export interface LogSample {
  /** Everything acknowledged before this time is in the log up to `position`. */
  readonly atMs: number;
  readonly position: number;
}

export interface PublishedLogPositions {
  readonly epoch: number;
  readonly site: string;
  /** When the accompanying renewal was sent. */
  readonly sentAtMs: number;
  /**
   * Without another renewal, the kernel stops all acknowledgements at this time (docs/explanation/failover.md#fencing).
   */
  readonly closesAtMs: number;
  /** Oldest first. Older samples are sparser. */
  readonly samples: readonly LogSample[];
  /** From `MemberObservation`: the log may lack the latest acknowledged commits. */
  readonly hasUnflushedCommits?: true | undefined;
  /**
   * A grant for a later nonce keeps the fence open beyond `closesAtMs`. No candidate then lacks more than `lossMs`,
   * which is null if the primary sets no such limit. Absent if the primary never asks for grants.
   */
  readonly grants?: { readonly afterNonce: number; readonly lossMs: number | null } | undefined;
}

export const LOG_SAMPLES_MAX = 16;

/** Used if `whenBehind` enforces the RPO objective. With finer samples, writers are held back later. */
export const THROTTLING_LOG_SAMPLES_MAX = 32;
/** Of the samples older than both this and twice the RPO objective, only the oldest is useful. */
const SAMPLE_HORIZON_MS = 60_000;
/**
 * Used if the newest replicated data is normally almost as old as the RPO objective, so that a coarse age would exceed
 * it.
 */
export const PERIODIC_LOG_SAMPLES_MAX = 64;

/**
 * Adds a sample, replacing an earlier one with the same position. If there are too many, it drops the one whose
 * neighbours are closest together relative to their age, so that all ages have about the same relative precision.
 */
export function addLogSample(
  samples: readonly LogSample[],
  sample: LogSample,
  maxSamples: number = LOG_SAMPLES_MAX,
  rpoObjectiveMs = 0,
): readonly LogSample[] {
  const earlierSamples = samples.at(-1)?.position === sample.position ? samples.slice(0, -1) : samples;
  const allSamples = [...earlierSamples, sample];
  if (allSamples.length <= maxSamples) return allSamples;
  let sampleToDrop = { index: 1, relativeGap: Number.POSITIVE_INFINITY };
  for (let index = 1; index < allSamples.length - 1; index += 1) {
    const [previousAtMs, nextAtMs] = [allSamples[index - 1]?.atMs ?? 0, allSamples[index + 1]?.atMs ?? 0];
    const ageMs = sample.atMs - nextAtMs;
    const relativeGap =
      ageMs > Math.max(SAMPLE_HORIZON_MS, 2 * rpoObjectiveMs) ? 0 : (nextAtMs - previousAtMs) / (ageMs + 1);
    if (relativeGap < sampleToDrop.relativeGap) sampleToDrop = { index, relativeGap };
  }
  return allSamples.filter((_, index) => index !== sampleToDrop.index);
}

/**
 * Returns the time before which every acknowledged write is in a log that reaches `position`, or null if it precedes
 * all samples.
 */
export const coveredUntilMs = (
  { samples }: Pick<PublishedLogPositions, "samples">,
  position: number,
): number | null => samples.findLast((sample) => sample.position <= position)?.atMs ?? null;
