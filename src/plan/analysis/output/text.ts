// Prints a plan's explanation and findings for a terminal. Pure.
import { formatPlural } from "../../../core/text/quantities.ts";
import { textTable } from "../../../core/text/text-table.ts";
import { formatMtbfMs } from "../../../core/text/units.ts";
import type { RecoveryEstimate } from "../../../strategies/estimate.ts";
import type { PlanExplanation } from "../analyse.ts";
import { availabilityLines } from "../availability/text.ts";
import type { YearlyDowntime } from "../downtime.ts";
import { formatTime } from "../figures.ts";
import { describeDrill, type DrillReview, lostWritesClause } from "../last-drill.ts";
import type { Finding } from "../rule.ts";

const bounded = (ms: number | null): string => (ms === null ? "unbounded" : formatTime(ms));
const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

function rtoLines({ site, rto: { virtualIp, dns }, decision }: RecoveryEstimate): string[] {
  const qualifier = decision === "human" ? ", without the time that an operator needs to decide" : "";
  const names = [...new Set([...virtualIp.terms, ...dns.terms].map(({ name }) => name))];
  const rows = names.map((name) => {
    const terms = [virtualIp, dns].map((clients) => clients.terms.find((term) => term.name === name));
    const reasons = new Set(terms.flatMap((term) => term?.because ?? []));
    return [
      name,
      ...terms.map((term) => (term === undefined ? "-" : bounded(term.ms))),
      [...reasons].join("; DNS: "),
    ];
  });
  const table = textTable(
    [
      { title: "term" },
      { title: "virtual IP", align: "right" },
      { title: "DNS", align: "right" },
      { title: "" },
    ],
    [
      ...rows,
      ["expected", bounded(virtualIp.expectedMs), bounded(dns.expectedMs)],
      ["worst case", bounded(virtualIp.worstMs), bounded(dns.worstMs)],
    ],
  );
  return [
    `Recovery time (RTO) if ${site} fails, estimated${qualifier}`,
    ...indented(table.trimEnd().split("\n")),
  ];
}

const estimateLines = ({ rpo, commitLatency, assumptions }: RecoveryEstimate): string[] => [
  `Data loss (RPO), estimated: ${formatTime(rpo.expectedMs)}, worst case ${bounded(rpo.worstMs)}`,
  `  ${rpo.because}`,
  `Added commit latency, estimated: ${formatTime(commitLatency.addedMs)}`,
  `  ${commitLatency.because}`,
  ...(assumptions.length === 0 ? [] : ["Assumptions", ...indented(assumptions)]),
];

/** Rounded down, so that some downtime is never shown as 100%. */
const formatAvailability = (ratio: number): string => `${(Math.floor(ratio * 1e8) / 1e6).toFixed(6)}%`;

function downtimeLines(downtime: YearlyDowntime | null, { decision }: RecoveryEstimate): string[] {
  if (downtime === null) return ["Yearly downtime: unknown without spec.mtbf"];
  const { formula, recoveryTime, terms, totalMs, availability } = downtime;
  const recovery = bounded(recoveryTime.ms);
  const operator = decision === "human" ? "; add the time that an operator needs to decide" : "";
  return [
    availability === null
      ? "Yearly downtime: unknown"
      : `Yearly downtime, estimated: ${formatTime(totalMs)} (${formatAvailability(availability)} available)`,
    `  ${formula}, where N domains hold a site that accepts writes`,
    `  R = ${recovery}, the ${recoveryTime.basis} recovery time${operator}`,
    ...terms.map(({ domain, count, mtbfMs, notSurvived, downtimeMs }) =>
      notSurvived.length > 0
        ? `  ${domain}: unknown, because a failure in ${notSurvived.join(" or ")} lasts until it is repaired`
        : `  ${domain}: ${count} × 1y × ${recovery} / (${formatMtbfMs(mtbfMs)} + ${recovery}) = ${formatTime(downtimeMs)}`,
    ),
  ];
}

export function drillLines(drills: DrillReview | null): string[] {
  if (drills === null) return [];
  if (drills.lastPassed === null) return ["Last passing drill: none"];
  const { id, ageDays, rtoMs } = drills.lastPassed;
  const age = ageDays === 0 ? "less than a day" : formatPlural(ageDays, "day");
  const reason =
    drills.untestedSites !== undefined
      ? `does not cover ${drills.untestedSites.join(", ")}`
      : drills.isRegionUntested === true
        ? "does not cover the loss of a region"
        : drills.damaged.length > 0
          ? "not known to apply"
          : "no longer applies";
  return [
    `Last passing drill: ${drills.applies ? "still applies" : reason}`,
    `  ${describeDrill(drills.lastPassed)}, ${age} ago, measured RTO ${formatTime(rtoMs)}${lostWritesClause(drills.lastPassed)} (${id})`,
  ];
}

export const explanationLines = ({ estimate, availability, downtime, drills }: PlanExplanation): string[] =>
  [
    rtoLines(estimate),
    estimateLines(estimate),
    availabilityLines(availability),
    [...downtimeLines(downtime, estimate), ...drillLines(drills)],
  ].flatMap((section) => ["", ...section]);

/** Ends with the number of warnings and notes. */
export function findingLines(file: string, findings: readonly Finding[]): string[] {
  const count = (severity: Finding["severity"]) =>
    formatPlural(findings.filter((finding) => finding.severity === severity).length, severity);
  return [
    "",
    ...findings.flatMap((finding) => linesOfFinding(file, finding)),
    `${count("warning")}, ${count("note")}`,
  ];
}

export const linesOfFinding = (
  file: string,
  { rule, severity, line, column, path, reason, remedy }: Finding,
): string[] => [
  `${severity} ${file}:${line}:${column} ${path}: ${reason.replaceAll("\n", "\n  ")}`,
  `  do: ${remedy} [${rule}]`,
];
