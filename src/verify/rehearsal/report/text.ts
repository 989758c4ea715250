// Formats the result of a rehearsal for a terminal. Pure.
import { problemFromJson, problemLines } from "../../../core/problem.ts";
import { formatLongDuration } from "../../../core/text/quantities.ts";
import { textTable } from "../../../core/text/text-table.ts";
import { PHASES, type RehearsalResult } from "../result.ts";
import {
  ADDITIONS_TITLE,
  additionsOf,
  checkDetail,
  checkLabel,
  figuresOf,
  headline,
  HIDDEN_PATHS_REMEDY,
  identitiesOf,
  LIMITATIONS_TITLE,
  OUTCOME_LABELS,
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

const LABEL_WIDTH = 23;

const list = (title: string, items: readonly string[]): string =>
  items.length === 0 ? "" : [`${title}:`, ...items].join("\n- ");

export function rehearsalText(result: RehearsalResult): string {
  const { outcome, phasesMs, verificationMs, sources, checks, unresolvedNames, problems } = result.status;
  const { limitations, hiddenPaths } = result.status;
  const phases = PHASES.filter((phase) => phasesMs[phase] > 0).map(
    (phase) => `${phase} ${formatLongDuration(phasesMs[phase])}`,
  );
  const verification =
    verificationMs === 0 ? "" : `; not counted: verification ${formatLongDuration(verificationMs)}`;
  const figures = figuresOf(result).map(([label, value]) => label.padEnd(LABEL_WIDTH) + value);
  const paragraphs = [
    `Rehearsal ${result.metadata.name}: ${OUTCOME_LABELS[outcome]}. ${headline(result)}`,
    (phases.length === 0 ? figures : figures.toSpliced(1, 0, `  ${phases.join(", ")}${verification}`)).join(
      "\n",
    ),
    table(SOURCE_COLUMNS, sources.map(sourceCells)),
    identitiesOf(sources).join("\n"),
    table(
      ["Check", "Result", ""],
      checks.map((check) => [check.name, checkLabel(check), checkDetail(check).replaceAll(/\s+/g, " ")]),
    ),
    unresolvedNames.length === 0
      ? ""
      : `Unresolved names: ${unresolvedNames.join(", ")}\n${UNRESOLVED_MEANING}`,
    list(ADDITIONS_TITLE, additionsOf(sources)),
    list(LIMITATIONS_TITLE, limitations),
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
