// Formats the result of a rehearsal as GitHub Flavored Markdown, for the summary of a CI job. Pure.
import { problemFromJson } from "../../../core/problem.ts";
import type { RehearsalResult } from "../result.ts";
import {
  ADDITIONS_TITLE,
  additionsOf,
  checkDetail,
  checkLabel,
  describeTables,
  figuresOf,
  headline,
  identitiesOf,
  LIMITATIONS_TITLE,
  OUTCOME_LABELS,
  SOURCE_COLUMNS,
  sourceCells,
  UNRESOLVED_MEANING,
} from "./wording.ts";

/** Names and messages must not become links, mentions, HTML or table cells. */
const escaped = (text: string): string =>
  text
    .replaceAll(/[\s\p{Cc}]+/gu, " ")
    .replaceAll(/[\\`*[\]<>|&~$#@!]|(?<![a-z\d])_|_(?![a-z\d])|:(?=\/\/)|^[-+]/gi, "\\$&");

const row = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;

const table = (titles: readonly string[], rows: readonly (readonly string[])[]): string =>
  rows.length === 0
    ? ""
    : [titles, titles.map(() => "---"), ...rows.map((cells) => cells.map(escaped))].map(row).join("\n");

const list = (title: string, items: readonly string[]): string =>
  items.length === 0 ? "" : `### ${title}\n\n${items.map((item) => `- ${escaped(item)}`).join("\n")}`;

export function rehearsalMarkdown(result: RehearsalResult): string {
  const { metadata, status } = result;
  const problems = status.problems
    .map(problemFromJson)
    .map(({ code, where, what, next }) =>
      [code, where, `${what}. Remedy: ${next}`].filter(Boolean).join(": "),
    );
  return [
    `## Rehearsal ${metadata.name}: ${OUTCOME_LABELS[status.outcome]}`,
    headline(result),
    list("Problems", problems),
    table(["Fact", "Value"], figuresOf(result)),
    table(SOURCE_COLUMNS, status.sources.map(sourceCells)),
    table(
      ["Check", "Result", "Detail"],
      status.checks.map((check) => [check.name, checkLabel(check), checkDetail(check)]),
    ),
    list("Backups", identitiesOf(status.sources)),
    list("Largest tables", describeTables(status.sources)),
    list(ADDITIONS_TITLE, additionsOf(status.sources)),
    list("Unresolved names", status.unresolvedNames),
    status.unresolvedNames.length === 0 ? "" : UNRESOLVED_MEANING,
    list(LIMITATIONS_TITLE, status.limitations),
  ]
    .filter(Boolean)
    .join("\n\n");
}
