// Formats the result of a rehearsal for a terminal. Pure.
import { problemFromJson, problemLines } from "../../../core/problem.ts";
import { formatLongDuration } from "../../../core/text/quantities.ts";
import { textTable } from "../../../core/text/text-table.ts";
import { PHASES, type RehearsalResult } from "../result.ts";
import {
  checkDetail,
  checkLabel,
  describeObjective,
  headline,
  HIDDEN_PATHS_REMEDY,
  LIMITATIONS_TITLE,
  SOURCE_COLUMNS,
  sourceCells,
  UNRESOLVED_MEANING,
} from "./wording.ts";

const table = (titles: readonly string[], rows: readonly (readonly string[])[]): string =>
  rows.length === 0
    ? ""
    : textTable(
        titles.map((title) => ({ title: title.toUpperCase() })),
        rows,
      ).trimEnd();

export function rehearsalText(result: RehearsalResult): string {
  const { outcome, rtoMs, rpoMs, objectives, phasesMs, sources, checks, unresolvedNames, problems } =
    result.status;
  const { limitations, hiddenPaths } = result.status;
  const objective = (name: string) => describeObjective(objectives.find((each) => each.name === name));
  const phases = PHASES.filter((phase) => phasesMs[phase] > 0).map(
    (phase) => `${phase} ${formatLongDuration(phasesMs[phase])}`,
  );
  const paragraphs = [
    `Rehearsal ${result.metadata.name}: ${outcome}. ${headline(result)}`,
    [
      `Recovery time (RTO)    ${formatLongDuration(rtoMs)} (${objective("rto")})`,
      ...(phases.length === 0 ? [] : [`  ${phases.join(", ")}`]),
      `Age of the data (RPO)  ${formatLongDuration(rpoMs)} (${objective("rpo")})`,
    ].join("\n"),
    table(SOURCE_COLUMNS, sources.map(sourceCells)),
    table(
      ["Check", "Result", ""],
      checks.map((check) => [check.name, checkLabel(check), checkDetail(check).replaceAll(/\s+/g, " ")]),
    ),
    unresolvedNames.length === 0
      ? ""
      : `Unresolved names: ${unresolvedNames.join(", ")}\n${UNRESOLVED_MEANING}`,
    limitations.length === 0 ? "" : [`${LIMITATIONS_TITLE}:`, ...limitations].join("\n- "),
    hiddenPaths.length === 0 ? "" : HIDDEN_PATHS_REMEDY,
    problems
      .filter(({ code }) => code !== "REHEARSAL_CHECK_FAILED")
      .flatMap((problem) => problemLines(problemFromJson(problem)))
      .join("\n"),
  ];
  return paragraphs
    .filter(Boolean)
    .join("\n\n")
    .replaceAll(/(?!\n)\p{Cc}/gu, "");
}
