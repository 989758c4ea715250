// Keeps a loop of the agent running when a write of its own files fails, and reports that in the status until the write succeeds.
import type { EpochRecord } from "../../../core/failover/epoch-records.ts";
import { failing } from "../../../core/problem.ts";
import { orDiskFailure, diskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import type { ProblemBoard } from "./problem-board.ts";

const CODE = "AGENT_CANNOT_WRITE";

/** Returns whether `work` was completed. Only for work that is repeated: the next success with this `subject` clears the problem. */
export async function tryWriting(
  problems: Pick<ProblemBoard, "report">,
  subject: string,
  work: Promise<unknown>,
): Promise<boolean> {
  const outcome = await orDiskFailure(work);
  const failures = outcome.kind === "done" ? [] : [outcome.failure];
  problems.report(
    `writing ${subject}`,
    failures.map(({ what, next }) => failing(CODE, `the agent cannot write ${subject}: ${what}`, next)),
  );
  return outcome.kind === "done";
}

/**
 * A site that cannot write cannot record its seal or its promotion. If it leads a failover, it stops renewing the
 * lease, so that another site continues. A serving primary needs no write to keep renewing.
 */
export const mayRenewLease = (
  phase: EpochRecord["phase"] | undefined,
  problems: Pick<ProblemBoard, "all">,
): boolean => phase === "opened" || !problems.all().some(({ code }) => code === CODE);

/** A `.catch` handler that ends a workflow if its step cannot write a file. It rethrows any other error. */
export function diskRefusal(cause: unknown): { readonly refused: string } {
  const { what, next } = diskFailure(cause);
  return { refused: `the agent cannot write its files (${what}): ${next}, then run the command again` };
}
