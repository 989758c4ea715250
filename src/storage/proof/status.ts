// Reads the proof records for `outlast check`, `outlast status` and its exporter, and formats their status.
import type { MetricSample } from "../../core/api/metrics-text.ts";
import { describeTest } from "../../core/api/proof-record.ts";
import { OutlastError } from "../../core/outcome.ts";
import {
  type Problem,
  problemFromFailure,
  problemLines,
  problemSamples,
  unverified,
} from "../../core/problem.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { assessProofs, type CurrentEngine, type ProofStatus } from "./assess.ts";
import type { ProofSubject } from "./subject.ts";
import { type KnownProofs, readKnownProofs } from "./unsent.ts";

const READ_TIMEOUT_MS = 30_000;
const POLL_MS = 60_000;

/** The records, or why they are unknown. */
export type ProofReading = { readonly subject: ProofSubject; readonly proofs: KnownProofs } | Problem;

/** `load` returns null if the file keeps no records. Its failure is reported like one of the location. */
export async function readProofsOf(
  load: () => Promise<ProofSubject | null> | ProofSubject | null,
  signal: AbortSignal | null,
): Promise<ProofReading | null> {
  try {
    const subject = await load();
    if (subject === null) return null;
    const { location, name } = subject;
    const proofs = await withTimeout(READ_TIMEOUT_MS, signal, (bounded) =>
      readKnownProofs(location, bounded, name),
    );
    return { subject, proofs };
  } catch (cause) {
    if (!(cause instanceof OutlastError)) throw cause;
    const { failure } = cause;
    return problemFromFailure("unknown", { ...failure, what: `${failure.what} (${failure.where})` });
  }
}

export const proofStatusOf = (
  reading: ProofReading,
  engine: CurrentEngine | null,
  clock: Pick<Clock, "wall">,
): ProofStatus =>
  "code" in reading
    ? { tests: [], problems: [reading] }
    : assessProofs(reading.subject, reading.proofs, engine, Date.parse(clock.wall()));

/** Refreshes in the background, so that a scrape never waits for the location. `first` is the reading until then. */
export function pollProofs(
  first: ProofReading | null,
  read: () => Promise<ProofReading | null>,
  clock: Clock,
): () => ProofReading | null {
  let last = first;
  let readAtMs = clock.nowMs();
  let isReading = false;
  return () => {
    if (!isReading && clock.nowMs() - readAtMs >= POLL_MS) {
      isReading = true;
      void read().then((reading) => {
        [last, readAtMs, isReading] = [reading, clock.nowMs(), false];
      });
    }
    return last === null || clock.nowMs() - readAtMs < 10 * POLL_MS
      ? last
      : unverified(
          "CHECK_FAILED",
          "the proof records have not been read for 10 minutes",
          "if this lasts, run 'outlast status'",
        );
  };
}

export const formatProofStatus = ({ tests, problems }: ProofStatus): string[] => [
  "proof records:",
  ...[
    ...tests.map(
      (test) =>
        `${describeTest(test)}: ${test.outcome} at ${test.start} (${test.scope.environment}, ${test.scope.data === "user" ? "user data" : "sample application"})`,
    ),
    ...problems.flatMap(problemLines),
  ].map((line) => `  ${line}`),
];

export const proofSamples = ({ tests, problems }: ProofStatus): MetricSample[] => [
  ...tests.flatMap(({ type, scope, outcome, passedAgeMs, needsRetest }): MetricSample[] => {
    const labels = {
      type,
      test: scope.subject ?? scope.name,
      environment: scope.environment,
      data: scope.data,
    };
    return [
      {
        name: "outlast_proof_passed",
        labels,
        value: outcome === "completed" && !needsRetest ? null : outcome === "passed" && !needsRetest,
      },
      { name: "outlast_proof_age_seconds", labels, value: passedAgeMs === null ? null : passedAgeMs / 1_000 },
    ];
  }),
  ...problemSamples("proof", problems),
];
