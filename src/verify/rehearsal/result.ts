// The result of a rehearsal, as it is stored and printed (docs/reference/rehearsal.md#the-result), and the rules that conclude it. Pure.
import type { BackupIdentity } from "../../core/api/proof-record.ts";
import {
  failing,
  isHealthy,
  type Problem,
  type ProblemJson,
  problemJson,
  unverified,
  warning,
} from "../../core/problem.ts";
import { API_VERSION } from "../../core/results/drill-result.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import { formatAge } from "../../failover/status/progress.ts";
import type { Inventory } from "../../engines/backup/rehearsal-contract.ts";
import type { Probe, RehearsalSpec } from "./spec.ts";

/** In the order in which they run. Their times add up to the RTO. */
export const PHASES = ["prepare", "fetch", "restore", "replay", "start", "checks"] as const;
export type Phase = (typeof PHASES)[number];

export interface SourceResult {
  readonly name: string;
  readonly location: string;
  /** Null until the backup has been found. */
  readonly engine: string | null;
  /** The version of the server that ran the copy. */
  readonly version: string | null;
  /** Null for a dump. */
  readonly backup: string | null;
  /** Everything up to this time is in the backup. Null if it is unknown. */
  readonly dataTime: string | null;
  readonly isRestored: boolean;
  /** Null until the backup has been found. */
  readonly identity: BackupIdentity | null;
  /** What the backup lacked and Outlast added, in sentences. A real recovery needs it too. */
  readonly additions: readonly string[];
  /** The tables whose rows the dump leaves out. */
  readonly omittedTables: readonly string[];
  /** Null for a directory, and unless the tables have been listed. */
  readonly inventory: Inventory | null;
  /** The ID of the last passing rehearsal, if the inventory was compared with that one's. */
  readonly comparedWith: string | null;
}

export interface CheckResult {
  readonly name: string;
  readonly kind: Probe["kind"] | "tables";
  /** Null if it did not run. */
  readonly passed: boolean | null;
  readonly reason: string | null;
  /** Only if the check asks for it. */
  readonly output: string | null;
}

export interface ObjectiveResult {
  readonly name: "rto" | "rpo";
  readonly limitMs: number;
  readonly measuredMs: number | null;
  readonly met: boolean | null;
}

export interface FileCount {
  /** A directory, or the file itself. */
  readonly path: string;
  readonly files: number;
}

/** What a rehearsal has observed, however far it got. */
export interface Observations {
  readonly phasesMs: Readonly<Record<Phase, number>>;
  /** The time of the built-in verification, which a recovery does not need, and so is no part of the RTO. */
  readonly verificationMs: number;
  readonly sources: readonly SourceResult[];
  /** `readyAfterMs` counts from the service's own start, and is null if it did not become ready. */
  readonly services: readonly { readonly name: string; readonly readyAfterMs: number | null }[];
  readonly checks: readonly CheckResult[];
  readonly unresolvedNames: readonly string[];
  /** The host's files that the application could not see, because they may be data. */
  readonly hiddenPaths: readonly FileCount[];
  /** What the result does not show, in sentences. */
  readonly limitations: readonly string[];
  readonly problems: readonly Problem[];
  /** A step could not run for a reason that lies in this host. */
  readonly isUntested: boolean;
}

export interface RehearsalResult {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "RehearsalResult";
  readonly metadata: {
    readonly id: string;
    readonly name: string;
    readonly start: string;
    readonly outlastVersion: string;
    readonly host: string;
    /** The system user who ran it. */
    readonly user: string;
  };
  readonly status: Omit<Observations, "problems" | "isUntested"> & {
    /** "untested": this host cannot test the backup, which may be sound. */
    readonly outcome: "passed" | "failed" | "untested" | "inconclusive";
    /** Null unless everything started and every check passed. */
    readonly rtoMs: number | null;
    /** The age of the oldest restored data at the start. Null if that of any source is unknown. */
    readonly rpoMs: number | null;
    readonly objectives: readonly ObjectiveResult[];
    /** These came from the host, so the rehearsal does not show that they can be recovered. */
    readonly hostPaths: readonly string[];
    /** The user has stated that these need no backup. */
    readonly replaceablePaths: readonly string[];
    readonly problems: readonly ProblemJson[];
  };
}

function objectiveProblems(
  { name, limitMs, measuredMs, met }: ObjectiveResult,
  hasRecovered: boolean,
): Problem[] {
  const objective = `the ${name.toUpperCase()} objective of ${formatDurationMs(limitMs)}`;
  if (met === false) {
    const [what, remedy] =
      name === "rto"
        ? ["the recovery took", "shorten the longest phase, or change the objective"]
        : ["the age of the restored data is", "check that backups and WAL or binlog archiving are running"];
    return [
      failing("OBJECTIVE_MISSED", `${what} ${formatAge(measuredMs ?? 0)}, which misses ${objective}`, remedy),
    ];
  }
  return met === null && hasRecovered
    ? [
        unverified(
          "DATA_AGE_UNKNOWN",
          `${objective} cannot be judged, because a dump does not record the time of its data`,
          "set dump.timeQuery",
        ),
      ]
    : [];
}

const uncheckedApplication = ({ checks }: RehearsalSpec, services: Observations["services"]): Problem[] =>
  services.length === 0 ||
  services.some(({ readyAfterMs }) => readyAfterMs === null) ||
  checks.some(({ probe }) => probe.kind !== "sql")
    ? []
    : [
        warning(
          "APPLICATION_UNCHECKED",
          "the application started, but no check shows that it works",
          "add a check with http or command",
        ),
      ];

export const failedCheckProblems = (checks: readonly CheckResult[]): Problem[] =>
  checks
    .filter(({ passed }) => passed === false)
    .map(({ name, reason }) => ({
      ...failing(
        "REHEARSAL_CHECK_FAILED",
        reason ?? "",
        "if the check is correct, find out what the backup or the recovery plan lacks",
      ),
      where: name,
    }));

export function concludeRehearsal(
  spec: RehearsalSpec,
  metadata: RehearsalResult["metadata"],
  { isUntested, ...observed }: Observations,
): RehearsalResult {
  const { sources, services, checks, phasesMs } = observed;
  const hasRecovered =
    isHealthy(observed.problems) === true &&
    sources.every(({ isRestored }) => isRestored) &&
    services.every(({ readyAfterMs }) => readyAfterMs !== null) &&
    checks.length > 0 &&
    checks.every(({ passed }) => passed === true);
  const rtoMs = hasRecovered ? PHASES.reduce((sum, phase) => sum + phasesMs[phase], 0) : null;
  const agesMs = sources.map(({ dataTime, isRestored }) =>
    dataTime === null || !isRestored ? null : Math.max(0, Date.parse(metadata.start) - Date.parse(dataTime)),
  );
  const oldestKnownMs = Math.max(0, ...agesMs.map(Number));
  const rpoMs = agesMs.includes(null) ? null : oldestKnownMs;

  const { rtoMs: rtoLimitMs, rpoMs: rpoLimitMs } = spec.objectives;
  const judge = (
    name: ObjectiveResult["name"],
    limitMs: number | null,
    measuredMs: number | null,
  ): ObjectiveResult[] =>
    limitMs === null
      ? []
      : [{ name, limitMs, measuredMs, met: measuredMs === null ? null : measuredMs <= limitMs }];
  const objectives = [
    ...judge("rto", rtoLimitMs, rtoMs),
    // One source that is too old misses the objective, whatever the age of the others is.
    ...judge("rpo", rpoLimitMs, oldestKnownMs > (rpoLimitMs ?? 0) ? oldestKnownMs : rpoMs),
  ];
  const problems = [
    ...observed.problems,
    ...uncheckedApplication(spec, services),
    ...failedCheckProblems(checks),
    ...objectives.flatMap((each) => objectiveProblems(each, hasRecovered)),
  ];
  const health = isHealthy(problems);
  const doubt = isUntested ? "untested" : "inconclusive";
  const outcome = health === false ? "failed" : health === true && hasRecovered ? "passed" : doubt;
  return {
    apiVersion: API_VERSION,
    kind: "RehearsalResult",
    metadata,
    status: {
      outcome,
      rtoMs,
      rpoMs,
      objectives,
      ...observed,
      hostPaths: spec.paths,
      replaceablePaths: spec.replaceablePaths,
      problems: problems.map(problemJson),
    },
  };
}

/** Adds warnings, or reasons to doubt a result. With the latter, one that had passed becomes inconclusive. */
export function withDoubts(result: RehearsalResult, doubts: readonly Problem[]): RehearsalResult {
  const { status } = result;
  const outcome = isHealthy(doubts) !== true && status.outcome === "passed" ? "inconclusive" : status.outcome;
  return {
    ...result,
    status: { ...status, outcome, problems: [...status.problems, ...doubts.map(problemJson)] },
  };
}
