// Collects what the steps of a rehearsal observe, and the time that each phase takes.
import { formatRepositoryLocation } from "../../core/backup.ts";
import type { Problem } from "../../core/problem.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { isHostProblem } from "./blame.ts";
import { type CheckResult, type Observations, type Phase, PHASES, type SourceResult } from "./result.ts";
import type { CheckSpec, RehearsalSpec } from "./spec.ts";

type TimedPart = Phase | "verification";

/** The observations while they are being made. Whatever has not happened yet counts as unknown. */
export interface Journal extends Observations {
  readonly phasesMs: Record<Phase, number>;
  readonly sources: SourceResult[];
  readonly services: Observations["services"][number][];
  readonly checks: CheckResult[];
  unresolvedNames: readonly string[];
  verificationMs: number;
  readonly limitations: string[];
  readonly problems: Problem[];
  isUntested: boolean;
  /** Adds the time since the last call to a phase, and returns it. */
  endPhase(phase: TimedPart): number;
  /** A problem that `isOfHost` is no failure of the backup, and leaves it untested. */
  addProblems(problems: readonly Problem[], location: string, isOfHost?: (problem: Problem) => boolean): void;
}

export const notRun = ({ name, probe }: CheckSpec): CheckResult => ({
  name,
  kind: probe.kind,
  passed: null,
  reason: null,
  output: null,
});

export function newJournal(
  { sources, services, checks }: RehearsalSpec,
  hiddenPaths: Journal["hiddenPaths"],
  clock: Clock,
): Journal {
  let phaseStartMs = clock.nowMs();
  const phasesMs = Object.fromEntries(PHASES.map((phase) => [phase, 0])) as Record<Phase, number>;
  const journal: Journal = {
    phasesMs,
    verificationMs: 0,
    sources: sources.map(({ name, repository }) => ({
      name,
      location: formatRepositoryLocation(repository.storage),
      engine: null,
      version: null,
      backup: null,
      dataTime: null,
      isRestored: false,
      identity: null,
      additions: [],
      omittedTables: [],
      inventory: null,
      comparedWith: null,
    })),
    services: services.map(({ name }) => ({ name, readyAfterMs: null })),
    checks: checks.map(notRun),
    unresolvedNames: [],
    hiddenPaths,
    limitations: [],
    problems: [],
    isUntested: false,
    endPhase(phase) {
      const tookMs = Math.round(clock.nowMs() - phaseStartMs);
      phaseStartMs += tookMs;
      if (phase === "verification") journal.verificationMs += tookMs;
      else phasesMs[phase] += tookMs;
      return tookMs;
    },
    addProblems(problems, location, isOfHost = isHostProblem) {
      for (const problem of problems) {
        journal.isUntested ||= isOfHost(problem);
        journal.problems.push({
          ...problem,
          where: location,
          ...(isOfHost(problem) ? { severity: "unknown" } : {}),
        });
      }
    },
  };
  return journal;
}

export function updateSource({ sources }: Journal, name: string, changes: Partial<SourceResult>): void {
  const index = sources.findIndex((source) => source.name === name);
  const source = sources[index];
  if (source !== undefined) sources[index] = { ...source, ...changes };
}
