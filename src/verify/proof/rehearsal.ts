// Builds the proof records of rehearsals. Pure.
import type { ProofRecord } from "../../core/api/proof-record.ts";
import { type ProofFacts, proofRecord, reasonOfCode } from "../../storage/proof/record.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";
import { largestFirst, totalRows } from "../rehearsal/inventory/compare.ts";
import type { RehearsalResult, SourceResult } from "../rehearsal/result.ts";
import type { Observation } from "../../core/notify/changes.ts";
import { failing, unverified } from "../../core/problem.ts";
import { formatLongDuration } from "../../core/text/quantities.ts";

export const rehearsalScope = ({ name }: ProofSubject): ProofRecord["scope"] => ({
  name,
  subject: null,
  data: "user",
  environment: "isolated",
  site: null,
});

/** These keep a record below the size that readers accept. */
const TABLES_MAX = 2_000;
const ADDITIONS_MAX = 200;

const backupsOf = (sources: readonly SourceResult[]): NonNullable<ProofRecord["backups"]> =>
  sources.flatMap(({ name: source, location, identity, additions, inventory }) =>
    identity === null
      ? []
      : {
          source,
          location,
          ...identity,
          additions: additions.slice(0, ADDITIONS_MAX / sources.length),
          inventory: inventory && {
            tableCount: inventory.tables.length,
            rows: totalRows(inventory.tables),
            tables: largestFirst(inventory.tables)
              .slice(0, TABLES_MAX / sources.length)
              .map(({ database, table, rows }) => ({ database, table, rows })),
          },
        },
  );

const CAUSE_MAX = 1_000;
/** Outlast words these causes from names, counts and times alone. Any other may quote a program's output, and so a row. */
const CODES_WITH_SAFE_CAUSE: readonly string[] = [
  "BACKUP_UNFINISHED",
  "DUMP_FILTERED",
  "DUMP_OMITTED",
  "INVENTORY_SHRANK",
  "NO_BACKUP",
  "OBJECTIVE_MISSED",
  "REHEARSAL_BACKUP_STALE",
];

const reasonOf = ({ code, cause }: RehearsalResult["status"]["problems"][number]) =>
  CODES_WITH_SAFE_CAUSE.includes(code) || (code === "DUMP_UNREADABLE" && /^(?!.*: ).+ is empty$/.test(cause))
    ? { code, message: cause.slice(0, CAUSE_MAX) }
    : reasonOfCode(code);

/** An untested backup is recorded as a run that could not begin, so that it counts neither as a failure nor as a run that was due. */
export function rehearsalOutcome({
  outcome,
  rtoMs,
  rpoMs,
  problems,
}: RehearsalResult["status"]): ProofFacts["result"] {
  const isUntested = outcome === "untested";
  const reasons = [...(isUntested ? [reasonOfCode("HOST_CANNOT_TEST")] : []), ...problems.map(reasonOf)];
  return {
    outcome: isUntested ? "not-started" : outcome,
    rtoMs,
    rpoMs,
    reasons: [...new Map(reasons.map((each) => [`${each.code} ${each.message}`, each])).values()],
  };
}

/** The output of checks and the messages of programs stay in the report, because they may quote rows. */
export const rehearsalProof = (
  subject: ProofSubject,
  { metadata, status }: RehearsalResult,
  end: string,
): ProofRecord =>
  proofRecord({
    type: "rehearsal",
    scope: rehearsalScope(subject),
    start: metadata.start,
    end,
    versions: {
      engines: status.sources.flatMap(({ name, engine, version }) =>
        engine === null || version === null ? [] : [{ source: name, engine, version }],
      ),
      configuration: subject.configuration,
    },
    objectives: status.objectives.map(({ name, limitMs, measuredMs, met }) => ({
      name: name.toUpperCase(),
      unit: "ms",
      limit: limitMs,
      measured: measuredMs,
      met,
    })),
    result: rehearsalOutcome(status),
    checks: [
      ...status.sources.map(({ name, isRestored }) => ({
        name: `${name} is restored`,
        passed: isRestored || null,
      })),
      ...status.services.map(({ name, readyAfterMs }) => ({
        name: `${name} is ready`,
        passed: readyAfterMs !== null || null,
      })),
      ...status.checks.map(({ name, passed }) => ({ name, passed })),
    ],
    limitations: status.limitations,
    runBy: { host: metadata.host, user: metadata.user },
    backups: backupsOf(status.sources),
    evidence: metadata.id,
  });

/** The record of a rehearsal that ended without a result. */
export const unfinishedRehearsalProof = (
  subject: ProofSubject,
  facts: Pick<ProofFacts, "start" | "end" | "result">,
): ProofRecord =>
  proofRecord({
    ...facts,
    type: "rehearsal",
    scope: rehearsalScope(subject),
    versions: { engines: [], configuration: subject.configuration },
  });

/** What a notification says of a run. It has only the reasons of its record, which quote no row. `details` says where the rest is. */
export function rehearsalObservation(
  { outcome, reasons = [], rtoMs = null, rpoMs = null }: ProofFacts["result"],
  details: string,
): Observation {
  const why = reasons.map(({ message }) => message).join(" ");
  const remedy = `read ${details}, remove the cause, and run the rehearsal again`;
  if (outcome === "passed")
    return {
      problems: [],
      events: [],
      cost: `the backup was restored in ${formatLongDuration(rtoMs)}${rpoMs === null ? "" : `, with data that was ${formatLongDuration(rpoMs)} old`}`,
    };
  const problem =
    outcome === "failed"
      ? failing("PROOF_FAILED", `the rehearsal failed: ${why}`, remedy)
      : unverified("PROOF_INCONCLUSIVE", `the rehearsal has no verdict: ${why}`, remedy);
  // Only a pass ends a failure.
  return {
    problems: [problem],
    events: [],
    cost: "a recovery from this backup may not work",
    keepsReported: true,
  };
}
