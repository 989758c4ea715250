// An expected failure of a backup or restore, in the form in which a status reports it.
import * as z from "zod";
import { OutlastError } from "../../../core/outcome.ts";
import { reasonFromCode } from "../kubernetes-object.ts";
import { describeError } from "../multicluster/problem-log.ts";

const MESSAGE_MAX = 2_000;

export const problemSchema = z.object({ reason: z.string(), message: z.string() });

export class ConditionError extends Error {
  readonly reason: string;

  /** `message` has the cause and the remedy. */
  constructor(reason: string, message: string) {
    super(message);
    this.reason = reason;
  }
}

/** The reason of a failure that another attempt may not have, such as a pod that was killed. */
export const INTERRUPTED = "Interrupted";
/** The reason if another cluster has written to the history first. */
export const SUPERSEDED = "Superseded";

export function problemOf(cause: unknown): { readonly reason: string; readonly message: string } {
  const message = describeError(cause).slice(0, MESSAGE_MAX);
  if (cause instanceof ConditionError) return { reason: cause.reason, message };
  return {
    reason: cause instanceof OutlastError ? reasonFromCode(cause.failure.code) : INTERRUPTED,
    message,
  };
}

export const REPOSITORY_DAMAGED = "RepositoryDamaged";
