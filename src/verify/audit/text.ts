// Summarises an audit report for a terminal. Pure.
import { describeTest } from "../../core/api/proof-record.ts";
import { describeAvailability } from "./availability.ts";
import type { AuditReport } from "./report.ts";
import { describeDue, describeFailures, describeIncidents, describeRuns, findings } from "./wording.ts";

export function auditText(report: AuditReport): string {
  const { metadata, summary, damaged } = report;
  const paragraphs = [
    [`Recovery tests from ${metadata.from} to ${metadata.to} (UTC)`],
    [
      `Tests due                         ${describeDue(summary.due)}`,
      `Runs with your data               ${describeRuns(summary.runs.user)}`,
      `Runs with the sample application  ${describeRuns(summary.runs.sample)}`,
      `Runs that did not pass            ${describeFailures(report)}`,
      `Real incidents                    ${describeIncidents(report)}`,
    ],
    report.watches.map(
      (watch) => `Availability, by the ${describeTest(watch)}: ${describeAvailability(watch)}`,
    ),
    findings(report).map(({ text }) => text),
    damaged.map(({ file, reason }) => `${file}: ${reason}`),
  ];
  return paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map((line) => line.replaceAll(/\p{Cc}/gu, " ")).join("\n"))
    .join("\n\n");
}
