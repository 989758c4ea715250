// Describes what `outlast init` found and chose: on the terminal, as JSON, and in the plan's comments. Pure.
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { dataSites, hasUserDatabases } from "../../core/plan/plan.ts";
import { formatDuration, formatPlural, formatShortDuration } from "../../core/text/quantities.ts";
import { shellQuote } from "../../core/text/shell-quote.ts";
import { textTable } from "../../core/text/text-table.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import type { DatabaseSurvey, SurveyedReplica } from "../../engines/contracts/survey.ts";
import { engineFacts } from "../../engines/table.ts";
import { type ChosenPlan, type PlanChoice, type VariantFigures, type VariantVerdict } from "./choose.ts";
import { commentedPlan, printable, withBackups } from "./commented-plan.ts";
import { KILOMETRE_RULE } from "./distances.ts";
import { STANDARD_OUTPUT } from "./plan-file.ts";
import type { Requirements } from "./requirements.ts";
import { type VariantId, variantById } from "./variants.ts";

export interface InitReport extends PlanChoice {
  readonly requirements: Requirements;
  readonly survey: DatabaseSurvey | null;
  readonly file: string;
}

function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${(bytes / 1_024 ** power).toFixed(power === 0 ? 0 : 1)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

const describeReplica = ({ name, isSynchronous }: SurveyedReplica): string =>
  `${JSON.stringify(name)}${isSynchronous === null ? "" : isSynchronous ? " (synchronous)" : " (asynchronous)"}`;

export function surveyLines(survey: DatabaseSurvey): string[] {
  const { dataBytes, sampledBytesPerSecond: sampled, averageBytesPerSecond: average, replicas } = survey;
  const sample = `sampled for ${formatDurationMs(survey.sampleMs)}`;
  return [
    `Read from ${survey.source}: ${survey.product}, a ${survey.role}`,
    ...(dataBytes === null ? [] : [`  data size: ${formatBytes(dataBytes)}`]),
    ...(sampled === null ? [] : [`  write rate: ${formatBytes(sampled)}/s, ${sample}`]),
    ...(average === null ? [] : [`  average write rate: ${formatBytes(average)}/s`]),
    ...(replicas === null ? [] : [`  replicas: ${replicas.map(describeReplica).join(", ") || "none"}`]),
    ...survey.missing.map((text) => `  could not read ${text}`),
  ].map(printable);
}

function describeRpo({ expectedRpoMs, worstRpoMs }: VariantFigures): string {
  if (worstRpoMs !== null) return worstRpoMs === 0 ? "0" : formatShortDuration(worstRpoMs);
  return `no bound, usually ${formatShortDuration(expectedRpoMs)}`;
}

const VERDICTS = { meets: "yes", misses: "no", unsupported: "unsupported", unknown: "unknown" } as const;

function verdictTable(variants: readonly VariantVerdict[]): string[] {
  const titles = ["Strategy", "Meets objectives", "Worst RTO", "Worst RPO", "Added commit latency"];
  const rows = variants.map(({ id, verdict, estimate, userDatabases }) => [
    id,
    `${VERDICTS[verdict]}${userDatabases === false ? " (sample ledger only)" : ""}`,
    ...(estimate === null
      ? []
      : [
          `${verdict === "unknown" && estimate.worstRpoMs !== null ? "over " : ""}${formatShortDuration(estimate.worstRtoMs)}`,
          describeRpo(estimate),
          formatDuration(estimate.addedCommitLatencyMs),
        ]),
  ]);
  return textTable(
    titles.map((title) => ({ title })),
    rows,
  )
    .trimEnd()
    .split("\n");
}

function detectionLine({ toleranceMs, estimate }: ChosenPlan, { decisionMs }: Requirements): string {
  if (estimate.decision === "human")
    return `An operator starts every failover, and is assumed to decide within ${formatDurationMs(decisionMs)}.`;
  if (toleranceMs === null) return "Failure detection keeps the engine's default.";
  return `Failure detection tolerates ${formatDurationMs(toleranceMs)} of silence: a fifth of the RTO objective, between 500ms and 5s.`;
}

/** What the plan chose and why, without the file's name. */
function choiceLines(chosen: ChosenPlan, { requirements, survey }: InitReport): string[] {
  const { id, plan, estimate } = chosen;
  const { recoveryTimeMs } = requirements.objective;
  const spareMs = recoveryTimeMs - (estimate.worstRtoMs ?? 0);
  const unused = requirements.sites.filter(({ name }) => !plan.sites.some((site) => site.name === name));
  const witness = plan.sites.find((site) => site.witness === true);
  const standbys = dataSites(plan).length - 1;
  const replicas = survey?.replicas?.length ?? 0;
  return [
    `${variantById(id).title}, with ${plan.workload.engine} at ${dataSites(plan)
      .map(({ name }) => name)
      .join(", ")}${witness === undefined ? "" : ` and a witness at ${witness.name}`}.`,
    detectionLine(chosen, requirements),
    `The worst RTO is estimated at ${formatShortDuration(estimate.worstRtoMs)}, which is ${Math.floor((100 * spareMs) / recoveryTimeMs)}% below the objective.`,
    ...estimate.restoreAssumptions.map((text) => `  ${text}`),
    ...(hasUserDatabases(plan)
      ? []
      : [
          "With this engine and strategy, Outlast runs only the sample ledger so far, not your own databases. To install it on servers, add 'databases: ledger' to spec.workload.",
        ]),
    ...(plan.certificates === "required"
      ? []
      : [
          "This engine and strategy do not support TLS. To install on servers, add a tunnel (spec.eastWest), or accept clear text with 'certificates: none'.",
        ]),
    ...(plan.strategy.whenReplicaLost === "continue"
      ? [
          "Without a standby, writes continue (whenReplicaLost: continue). A second failure before one returns can lose them.",
        ]
      : []),
    ...(estimate.worstRpoMs === null
      ? ["Replication lag has no bound: if it exceeds the RPO objective, a site failure can lose more."]
      : []),
    ...(plan.strategy.whenBehind === "block"
      ? ["To keep the RPO, writers are blocked before the replication lag exceeds it (whenBehind: block)."]
      : []),
    ...(unused.length === 0
      ? []
      : [`This strategy does not use ${unused.map(({ name }) => name).join(", ")}.`]),
    ...(replicas > standbys
      ? [
          `The server has ${formatPlural(replicas, "replica")}, but the plan has only ${formatPlural(standbys, "other data site")}.`,
        ]
      : []),
    ...(survey !== null && requirements.version === null
      ? [
          `The plan names no version, because it needs one ${engineFacts(plan.workload.engine).versionsDescription}, and the server runs ${printable(survey.product)}.`,
        ]
      : []),
  ];
}

export function planText(chosen: ChosenPlan, report: InitReport): string {
  const { requirements, survey, variants } = report;
  const others = variants.filter(({ id, verdict }) => verdict === "meets" && id !== chosen.id);
  const header = [
    "Written by 'outlast init'. Its figures are estimates: measure them with 'outlast drill run' and 'outlast compare'.",
    ...choiceLines(chosen, report),
    ...(others.length === 0
      ? []
      : [`These also meet the objectives (--strategy): ${others.map(({ id }) => id).join(", ")}.`]),
    ...(survey === null ? [] : surveyLines(survey)),
  ];
  const links = chosen.plan.links.map(({ between }) => {
    const { kilometres = null } =
      requirements.distances.find((each) => each.between.join() === between.join()) ?? {};
    return kilometres === null ? null : `estimated from ${kilometres} km: ${KILOMETRE_RULE}`;
  });
  return commentedPlan(withBackups(chosen.plan), { header, links });
}

function nextCommands({ plan, estimate }: ChosenPlan, file: string): string[] {
  const path = /^[\w./][\w./-]*$/.test(file) ? file : shellQuote(file);
  // A drill acts as the operator only to restore a backup.
  const recovers = estimate.decision === "automatic" || plan.backup !== undefined;
  const scenarios = ["lose-site", ...(plan.strategy.acknowledgeFrom === undefined ? [] : ["lose-region"])];
  const drills = scenarios.map((scenario) => `outlast drill run ${scenario} -f ${path}`);
  return [`outlast check -f ${path}`, ...(recovers ? drills : [])];
}

export function reportLines(report: InitReport): string[] {
  const { requirements, survey, variants, chosen, file } = report;
  const { survive, recoveryTimeMs, recoveryPointMs } = requirements.objective;
  const converted = requirements.distances.filter(({ kilometres }) => kilometres !== null);
  const reasons = variants.flatMap(({ id, reasons: each }) => each.map((reason) => `${id}: ${reason}`));
  return [
    ...(survey === null ? [] : [...surveyLines(survey), ""]),
    `Objectives for the loss of a ${survive}: RTO ${formatDurationMs(recoveryTimeMs)}, RPO ${formatDurationMs(recoveryPointMs)}`,
    ...(converted.length === 0
      ? []
      : [
          `Round trips estimated from kilometres (${KILOMETRE_RULE}): ${converted.map(({ roundTripMs }) => formatDurationMs(roundTripMs)).join(", ")}`,
        ]),
    "All figures are estimates, with the default failure detection.",
    "",
    ...verdictTable(variants),
    ...(reasons.length === 0 ? [] : ["", ...reasons]),
    ...(chosen === null
      ? []
      : [
          "",
          file === STANDARD_OUTPUT ? "Printed the plan:" : `Wrote ${file}:`,
          ...choiceLines(chosen, report).map((line) => `  ${line}`),
          "Next:",
          ...nextCommands(chosen, file === STANDARD_OUTPUT ? "PLAN" : file).map((line) => `  ${line}`),
        ]),
  ];
}

export const reportDocument = ({ requirements, survey, variants, chosen, file }: InitReport): object => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind: "PlanChoice",
  requirements,
  survey,
  variants,
  chosen:
    chosen === null
      ? null
      : { id: chosen.id, file, toleranceMs: chosen.toleranceMs, estimate: chosen.estimate },
});

/** For a choice without a plan. The exit code is 5 if a missing fact might change the answer, and otherwise 1. */
export function noPlanError({ variants }: PlanChoice, requestedId: VariantId | undefined): OutlastError {
  const isUnknown = variants.some(
    ({ id, verdict, estimate }) =>
      verdict === "unknown" && estimate?.worstRpoMs !== null && id === (requestedId ?? id),
  );
  const others = variants.filter(({ verdict }) => verdict === "meets").map(({ id }) => id);
  const meets = isUnknown ? "is known to meet" : "meets";
  const what =
    requestedId === undefined
      ? `no strategy ${meets}`
      : `${requestedId} is not ${isUnknown ? "known" : "able"} to meet`;
  const advice =
    others.length > 0
      ? `use --strategy with one of ${others.join(", ")}`
      : "raise --rto or --rpo, or add a site, as the reasons indicate";
  return definiteError(
    "NO_STRATEGY_FITS",
    isUnknown ? 5 : 1,
    `${what} the objectives; nothing was written`,
    "outlast init",
    isUnknown ? "give --data-size" : advice,
  );
}
