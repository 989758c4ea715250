// Creates a run's namespace in a cluster that has only just become ready.
import { done, type Outcome, orThrow } from "../../../core/outcome.ts";
import type { MeasurementTarget, TargetFacts } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";

/** How long a failing request is repeated. A member can be ready before the cluster has a leader or all its replicas. */
const RETRY_FOR_MS = 30_000;
const INSPECT_WITHIN_MS = 10_000;
export const PREPARE_WITHIN_MS = 60_000;
const PAUSE_MS = 500;
/** The longest that `prepareRun` takes. */
export const PREPARE_RUN_MAX_MS = 2 * RETRY_FOR_MS + INSPECT_WITHIN_MS + 2 * PREPARE_WITHIN_MS;

/** Throws the last failure. */
export async function retryRequest<T>(
  attempt: () => Promise<Outcome<T>>,
  clock: Clock,
  signal: AbortSignal,
): Promise<T> {
  return orThrow(
    await pollUntil(attempt, ({ kind }) => kind === "done", {
      clock,
      intervalMs: PAUSE_MS,
      timeoutMs: RETRY_FOR_MS,
      signal,
    }),
  );
}

/** Waits until the target accepts writes. Throws READ_ONLY or the target's failure. */
export const waitUntilWritable = (
  target: MeasurementTarget,
  clock: Clock,
  signal: AbortSignal,
): Promise<TargetFacts> =>
  retryRequest(
    async (): Promise<Outcome<TargetFacts>> => {
      const inspection = await withTimeout(INSPECT_WITHIN_MS, signal, (timeoutSignal) =>
        target.inspect(timeoutSignal),
      );
      if (inspection.kind !== "done" || inspection.value.readOnly === null) return inspection;
      return {
        kind: "failed",
        failure: {
          code: "READ_ONLY",
          definite: true,
          what: `the target is read-only: ${inspection.value.readOnly}`,
          where: target.displayUrl,
          next: "make the recipe's client.url list every member, so that clients find the one that accepts writes",
        },
      };
    },
    clock,
    signal,
  );

export async function prepareRun(
  target: MeasurementTarget,
  run: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<TargetFacts> {
  const facts = await waitUntilWritable(target, clock, signal);
  let mayExist = false;
  return await retryRequest(
    async () => {
      // A failed attempt may have created part of the namespace. If it cannot be removed, `prepare` reports that.
      if (mayExist)
        await withTimeout(PREPARE_WITHIN_MS, signal, (timeoutSignal) => target.remove(run, timeoutSignal));
      mayExist = true;
      const prepared = await withTimeout(PREPARE_WITHIN_MS, signal, (timeoutSignal) =>
        target.prepare(timeoutSignal),
      );
      return prepared.kind === "done" ? done(facts) : prepared;
    },
    clock,
    signal,
  );
}
