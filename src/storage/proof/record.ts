// Builds the parts of a proof record that all kinds share, and stores the records of a rehearsal or a drill.
import { resolve } from "node:path";
import type { ProofRecord, ScheduleEntry } from "../../core/api/proof-record.ts";
import { findErrorEntry } from "../../core/errors/catalogue.ts";
import { OutlastError } from "../../core/outcome.ts";
import { API_VERSION } from "../../core/results/drill-result.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { proofId, updateSchedules } from "./schedules.ts";
import type { ProofSubject } from "./subject.ts";
import { deliverRecords } from "./unsent.ts";

export const STORE_TIMEOUT_MS = 60_000;

type Result = ProofRecord["result"];

export interface ProofFacts
  extends Pick<ProofRecord, "type" | "scope" | "start" | "end">,
    Partial<
      Pick<
        ProofRecord,
        "objectives" | "checks" | "limitations" | "runBy" | "backups" | "evidence" | "conditions"
      >
    > {
  readonly versions: Omit<ProofRecord["versions"], "outlast">;
  readonly result: Pick<Result, "outcome"> & Partial<Result>;
}

export const proofRecord = ({ versions, result, ...facts }: ProofFacts): ProofRecord => ({
  apiVersion: API_VERSION,
  kind: "ProofRecord",
  id: proofId(facts.start, facts.type, [facts.scope, facts.evidence]),
  objectives: [],
  checks: [],
  evidence: null,
  ...facts,
  versions: { outlast: outlastVersion(), ...versions },
  result: { rtoMs: null, rpoMs: null, lostWrites: null, reasons: [], ...result },
});

/** An error's own message may quote a log line or a row, so a record has the catalogue's description instead. */
export const reasonOfCode = (code: string): Result["reasons"][number] => ({
  code,
  message: findErrorEntry(code)?.meaning ?? "The log of the run describes this error.",
});

/** The result of a run that threw `cause`. */
export function resultOfError(cause: unknown, outcome: Result["outcome"]): ProofFacts["result"] {
  if (!(cause instanceof OutlastError))
    return { outcome, reasons: [{ code: null, message: "Outlast stopped with an unexpected error." }] };
  const { code } = cause.failure;
  return { outcome: code === "INTERRUPTED" ? "interrupted" : outcome, reasons: [reasonOfCode(code)] };
}

/**
 * Also stores the file's schedule, so that a test that cron or CI starts needs no `outlast install`. An interrupted run is recorded too, so
 * only a timeout ends this. Returns the stored schedules, or null if the file has none, so that they were not read.
 * Throws RECORD_NOT_STORED or RECORDS_UNREADABLE.
 */
export const storeRecords = (
  { name, location, type, scheduled }: ProofSubject,
  file: string,
  records: readonly ProofRecord[],
  clock: Pick<Clock, "wall">,
): Promise<readonly ScheduleEntry[] | null> =>
  withTimeout(STORE_TIMEOUT_MS, null, async (signal) => {
    await deliverRecords({ location, name }, records, signal);
    const owns = (test: { readonly type: string }) => test.type === type;
    if (!scheduled.some(owns)) return null;
    const source = { file: resolve(file), isInstalling: false };
    const update = { name, owns, scheduled: scheduled.filter(owns), source };
    return (await updateSchedules(location, update, clock.wall(), signal)).entries;
  });

/** For a failure to store a record, where another error or the work itself matters more. */
export const warnIfNotStored =
  (warn: (line: string) => void) =>
  (cause: unknown): void => {
    if (!(cause instanceof OutlastError)) throw cause;
    const { code, what, where, next } = cause.failure;
    warn(`warning: ${code} ${what} (${where}); ${next}`);
  };
