// Stores the proof records of drills, including those that were aborted or could not begin.
import type { DrillConditions, ProofOutcome, ProofRecord } from "../../core/api/proof-record.ts";
import { OutlastError } from "../../core/outcome.ts";
import { hasUserDatabases, type Plan } from "../../core/plan/plan.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { evidenceDirectory } from "../../platform/runtime/directories.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { type ProofFacts, proofRecord, resultOfError, warnIfNotStored } from "../../storage/proof/record.ts";
import { beginTest } from "../../storage/proof/pending.ts";
import { passedOf } from "../evidence/drill-records.ts";
import { listEvidence } from "../evidence/load-evidence.ts";
import { lostWritesOf, rpoMsOf, runFigures } from "../evidence/run-figures.ts";
import { isRecipePlan, type RecipePlan } from "../../core/plan/recipe-plan.ts";
import { labPlanProofSubject } from "./load-subject.ts";

export interface DrillRequest {
  readonly plan: Plan | RecipePlan;
  readonly file: string;
  readonly scenario: string;
  readonly on: "lab" | "servers";
  readonly fromBackup?: string | true | undefined;
  /** The evidence directory, if it is not the default. */
  readonly evidence?: string | undefined;
  /** In seconds. `hold` is null for the default. */
  readonly before: number;
  readonly hold: number | null;
  readonly after: number;
  readonly disks?: string | undefined;
  readonly kubernetes?: boolean | undefined;
  readonly process?: string | undefined;
  readonly clearFailures?: boolean | undefined;
}

/** A mistyped command or a declined confirmation is no attempt. */
const NOT_AN_ATTEMPT: readonly string[] = ["USAGE", "UNKNOWN_SITE", "UNKNOWN_WORKLOAD", "NOT_AGREED"];
const TEXT_MAX = 500;

/** `spec` is null if the drill could not begin. */
function dataOf(
  { plan, on, fromBackup }: DrillRequest,
  spec: DrillResult["spec"] | null,
): ProofRecord["scope"]["data"] {
  if (isRecipePlan(plan)) return "sample";
  const isUserData =
    on === "servers"
      ? hasUserDatabases(plan) || plan.workload.program !== undefined
      : (spec?.userData ?? fromBackup) !== undefined;
  return isUserData ? "user" : "sample";
}

const scopeOf = (request: DrillRequest, spec: DrillResult["spec"] | null): ProofRecord["scope"] => ({
  name: request.plan.name,
  subject: request.scenario,
  data: dataOf(request, spec),
  environment: request.on === "lab" ? "lab" : "production",
  site: spec?.site ?? null,
});

function outcomeOf(result: DrillResult): ProofOutcome {
  const passed = passedOf(result);
  return passed === null ? "inconclusive" : passed ? "passed" : "failed";
}

function conditionsOf(request: DrillRequest, { metadata, spec, status }: DrillResult): DrillConditions {
  const [fault, heal] = ["fault", "heal"].map((kind) => status.marks.find(({ mark }) => mark === kind));
  const heldMs = fault === undefined || heal === undefined ? 0 : heal.atMs - fault.atMs;
  return {
    sites: request.plan.sites.map(({ name }) => name),
    peer: spec.peer ?? null,
    hitsLeader: fault?.hitsLeader === true,
    series: metadata.series?.id ?? null,
    ratePerSecond: spec.load.ratePerSecond,
    deadlineMs: spec.load.deadlineMs,
    clients: spec.load.profiles,
    beforeSeconds: request.before,
    holdSeconds: request.hold ?? Math.round(heldMs / 1_000),
    isDefaultHold: request.hold === null,
    afterSeconds: request.after,
    hasLoopDisks: request.disks === "loop",
    isInKubernetes: request.kubernetes === true,
    clearsFailures: request.clearFailures === true,
    ...(isRecipePlan(request.plan) ? { recipe: { process: request.process ?? null } } : {}),
  };
}

function enginesOf(plan: DrillRequest["plan"], { status }: DrillResult): ProofRecord["versions"]["engines"] {
  const versions = status.environment?.versions;
  const engine = isRecipePlan(plan) ? plan.recipe.name : plan.workload.engine;
  const version =
    versions?.[engine] ??
    /\d+(?:\.\d+)+/.exec(versions?.["target"] ?? "")?.[0] ??
    (isRecipePlan(plan) ? plan.recipe.version : null);
  return version === null ? [] : [{ source: plan.name, engine, version }];
}

/** What the records of a drill and of a measurement share. Pure. */
export function measuredFacts(result: DrillResult) {
  const { metadata, status } = result;
  return {
    objectives: status.objectives.map(({ asked: limit, ...objective }) => ({ ...objective, limit })),
    result: {
      outcome: outcomeOf(result),
      rtoMs: runFigures(status).rtoMs,
      rpoMs: rpoMsOf(status),
      lostWrites: lostWritesOf(status),
      reasons: status.reasons.map((reason) => ({
        code: null,
        message: maskPasswords(reason).slice(0, TEXT_MAX),
      })),
    },
    checks: [
      ...status.verdicts.map(({ model, verdict }) => ({
        name: model,
        passed: verdict === "unknown" ? null : verdict === "valid",
      })),
      ...(status.application?.checks ?? []).map(({ name: check, passedAfterMs }) => ({
        name: check,
        passed: passedAfterMs !== null,
      })),
    ],
    evidence: metadata.id,
  } satisfies Partial<ProofFacts>;
}

/** The record of a complete drill. Pure. */
export function drillProof(
  request: DrillRequest,
  configuration: string,
  result: DrillResult,
  end: string | null,
): ProofRecord {
  const { metadata, spec } = result;
  return proofRecord({
    type: "drill",
    scope: scopeOf(request, spec),
    start: metadata.start,
    end,
    versions: {
      engines: enginesOf(request.plan, result),
      configuration,
    },
    ...measuredFacts(result),
    ...(spec.userData?.limitations === undefined ? {} : { limitations: spec.userData.limitations }),
    conditions: conditionsOf(request, result),
  });
}

/** A positive control is broken on purpose, and shows nothing about the plan. */
const isControl = ({ spec }: DrillResult): boolean => (spec.controls ?? []).length > 0;

/** The runs that this command has left in the evidence directory, which a series does not return if a later run throws. */
async function runsSince({ plan, scenario, evidence }: DrillRequest, start: string): Promise<DrillResult[]> {
  const entries = await listEvidence(evidence ?? evidenceDirectory()).catch((cause: unknown) => {
    warnIfNotStored(printProgress)(cause);
    return [];
  });
  return entries
    .flatMap((entry) => (entry.kind === "drill" ? [entry.result] : []))
    .filter(
      ({ metadata, spec }) =>
        metadata.planName === plan.name && spec.scenario === scenario && metadata.start >= start,
    );
}

/**
 * Runs the drills and passes their results to `report`. If the plan has `spec.proof`, also stores their records, and throws
 * RECORD_NOT_STORED after the report if that fails.
 */
export async function withDrillProofs(
  request: DrillRequest,
  run: () => Promise<readonly DrillResult[]>,
  report: (results: readonly DrillResult[]) => void,
): Promise<void> {
  const subject = await labPlanProofSubject(request.plan);
  if (subject === null) return report(await run());
  const { configuration } = subject;
  const start = clock.wall();
  const pending = await beginTest(subject, request.file, scopeOf(request, null), {
    clock,
    progress: printProgress,
  });
  const recordsOf = (results: readonly DrillResult[]) =>
    results
      .filter((result) => result.status.phase === "complete" && !isControl(result))
      .map((result) =>
        drillProof(request, configuration, result, results.length === 1 ? clock.wall() : null),
      );
  async function recordsAfter(cause: unknown): Promise<ProofRecord[]> {
    if (cause instanceof OutlastError && NOT_AN_ATTEMPT.includes(cause.failure.code)) return [];
    const runs = await runsSince(request, start);
    const aborted = runs.find(({ status }) => status.phase !== "complete");
    const facts: ProofFacts = {
      type: "drill",
      scope: scopeOf(request, aborted?.spec ?? null),
      start: aborted?.metadata.start ?? clock.wall(),
      end: clock.wall(),
      versions: { engines: [], configuration },
      result: resultOfError(cause, aborted === undefined ? "not-started" : "inconclusive"),
      evidence: aborted?.metadata.id ?? null,
    };
    return runs.some(isControl) ? [] : [...recordsOf(runs), proofRecord(facts)];
  }
  const results = await run().catch(async (cause: unknown) => {
    await pending.finish(await recordsAfter(cause)).catch(warnIfNotStored(printProgress));
    throw cause;
  });
  try {
    await pending.finish(recordsOf(results));
  } finally {
    report(results);
  }
}
