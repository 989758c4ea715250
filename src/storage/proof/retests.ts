// Pairs each test that did not pass with the first later run that makes up for it, for both the status and the audit report. Pure.
//
// A retest has the same kind of data and environment. That of a failed drill must also hit the same site, and be no easier.
import { type DrillConditions, hasRun, type ProofRecord, testKey } from "../../core/api/proof-record.ts";
import { profileLabel } from "../../core/results/profile-label.ts";
import { formatLongDuration, formatPlural } from "../../core/text/quantities.ts";

export interface Setback {
  readonly record: ProofRecord;
  /** Null if none has passed. */
  readonly passedRetest: ProofRecord | null;
  /** The later runs up to and including the one that passed. */
  readonly retests: number;
}

/** How to run each kind of test again. */
export const RETEST: Readonly<Record<ProofRecord["type"], string>> = {
  "restore-test":
    "check that the backup scheduler ('outlast backup run', or a pod's backup container) is running with this plan, and read its log",
  rehearsal: "run 'outlast rehearse -f FILE'",
  drill: "run the scenario with 'outlast drill run'",
  measurement: "repeat the exercise with 'outlast measure', with the same --name and --records",
  incident: "show the remedy's effect with 'outlast measure'",
  watch: "start 'outlast watch'",
  failover: "complete a switchover ('outlast switchover' or 'kubectl outlast switchover')",
};

/** A pass with the sample application or in a lab shows nothing about a failure with real data or in production. */
export const retestKey = (record: ProofRecord): string =>
  JSON.stringify([testKey(record), record.scope.data, record.scope.environment]);

/** `sites` are those of the plan, if they are known. One that has been removed cannot be tested again. */
const isStillSite = (site: string | null, sites: readonly string[] | undefined): site is string =>
  site !== null && (sites?.includes(site) ?? true);

const missedLimits = ({ objectives }: ProofRecord) =>
  objectives.flatMap(({ name, unit, limit, met }) =>
    met === false && typeof limit === "number" ? [{ name, unit, limit }] : [],
  );

const failedChecks = ({ checks }: ProofRecord): string[] =>
  checks.filter(({ passed }) => passed === false).map(({ name }) => name);

const hasNoEasierOptions = (retest: DrillConditions, failed: DrillConditions): boolean =>
  (retest.peer === failed.peer || !isStillSite(failed.peer, retest.sites)) &&
  (retest.hitsLeader || !failed.hitsLeader) &&
  retest.ratePerSecond >= failed.ratePerSecond &&
  retest.deadlineMs <= failed.deadlineMs &&
  failed.clients.every((client) => retest.clients.includes(client)) &&
  retest.beforeSeconds >= failed.beforeSeconds &&
  (retest.holdSeconds >= failed.holdSeconds || (retest.isDefaultHold && failed.isDefaultHold)) &&
  retest.afterSeconds >= failed.afterSeconds &&
  retest.recipe?.process === failed.recipe?.process &&
  (retest.hasLoopDisks || !failed.hasLoopDisks) &&
  (retest.isInKubernetes || !failed.isInKubernetes);

/** Whether `pass` differs from a failed drill in a way that could explain its success. */
export function isEasierDrill(pass: ProofRecord, failure: ProofRecord): boolean {
  if ((failure.type !== "drill" && failure.type !== "measurement") || failure.result.outcome !== "failed")
    return false;
  const { conditions } = pass;
  const isComparable =
    (pass.scope.site === failure.scope.site || !isStillSite(failure.scope.site, conditions?.sites)) &&
    missedLimits(failure).every(({ name, unit, limit }) =>
      pass.objectives.some(
        (each) =>
          each.name === name &&
          each.unit === unit &&
          [each.limit, each.measured].some((value) => typeof value === "number" && value <= limit),
      ),
    ) &&
    failedChecks(failure).every((name) => pass.checks.some((check) => check.name === name && check.passed)) &&
    (failure.conditions === undefined ||
      (conditions !== undefined && hasNoEasierOptions(conditions, failure.conditions)));
  return !isComparable;
}

function makesUpFor(pass: ProofRecord, record: ProofRecord): boolean {
  // Without objectives, a measurement makes up only for one that did not finish.
  if (pass.result.outcome === "completed") return record.result.outcome !== "failed";
  const series = record.conditions?.series ?? null;
  // Nothing is corrected between the runs of a series.
  if (record.result.outcome === "failed" && series !== null && series === pass.conditions?.series)
    return false;
  return pass.conditions?.clearsFailures === true || !isEasierDrill(pass, record);
}

/**
 * `tests` and the result are ordered by their start. `configuration` is the current one, if it is known: a pass with other settings,
 * as from an edited copy of the file, does not make up for a failure with the current ones.
 */
export function findSetbacks(tests: readonly ProofRecord[], configuration: string | null = null): Setback[] {
  const isCurrent = ({ versions }: ProofRecord) =>
    configuration !== null && versions.configuration === configuration;
  /** The later passes of each test, the latest first. `runsAfter` counts the runs that followed a pass. */
  const later = new Map<string, { runs: number; passes: { pass: ProofRecord; runsAfter: number }[] }>();
  const setbacks: Setback[] = [];
  for (const record of tests.toReversed()) {
    const key = retestKey(record);
    const { runs = 0, passes = [] } = later.get(key) ?? {};
    const { outcome } = record.result;
    if (outcome === "passed" || (outcome === "completed" && record.type === "measurement"))
      passes.push({ pass: record, runsAfter: runs });
    else if (outcome !== "completed") {
      const retest = passes.findLast(
        ({ pass }) => (isCurrent(pass) || !isCurrent(record)) && makesUpFor(pass, record),
      );
      setbacks.push({ record, passedRetest: retest?.pass ?? null, retests: runs - (retest?.runsAfter ?? 0) });
    }
    later.set(key, { runs: runs + Number(hasRun(record)), passes });
  }
  return setbacks.reverse();
}

function optionsOf(conditions: DrillConditions, isInLab: boolean, sites?: readonly string[]): string[] {
  const { peer, clients, recipe } = conditions;
  return [
    ...(isStillSite(peer, sites) ? [`--peer ${peer}`] : []),
    `--rate ${conditions.ratePerSecond}`,
    `--deadline ${conditions.deadlineMs}`,
    ...(typeof recipe?.process === "string" ? [`--process ${recipe.process}`] : []),
    `${isInLab && recipe === undefined ? "--profiles" : "--clients"} ${clients.map(profileLabel).join(",")}`,
    `--before ${conditions.beforeSeconds}`,
    ...(conditions.isDefaultHold ? [] : [`--hold ${conditions.holdSeconds}`]),
    `--after ${conditions.afterSeconds}`,
    ...(conditions.hasLoopDisks ? ["--disks loop"] : []),
    ...(conditions.isInKubernetes ? ["--kubernetes"] : []),
  ];
}

/** Describes the retest that a failed drill needs, as an instruction. */
export function describeDrillRetest(failure: ProofRecord, sites?: readonly string[]): string {
  const { scope, conditions } = failure;
  const isInLab = scope.environment === "lab";
  const command = [
    `outlast drill run ${scope.subject} -f PLAN`,
    ...(isInLab ? [] : ["--on servers"]),
    ...(isInLab && scope.data === "user" ? ["--from-backup SOURCE"] : []),
    ...(isStillSite(scope.site, sites) ? [`--site ${scope.site}`] : []),
    ...(conditions === undefined ? [] : optionsOf(conditions, isInLab, sites)),
  ];
  const requirements = [
    ...(conditions?.hitsLeader === true ? ["the fault hits the leader"] : []),
    ...missedLimits(failure).map(
      ({ name, unit, limit }) =>
        `"${name}" is at most ${unit === "ms" ? formatLongDuration(limit) : formatPlural(limit, "write")}`,
    ),
    ...failedChecks(failure).map((name) => `the check "${name}" passes`),
  ];
  return `run '${command.join(" ")}'${requirements.length === 0 ? "" : `, which counts if ${requirements.join(" and ")}`}`;
}
