// Renders an audit report as a self-contained HTML page without scripts. Nothing is folded away, so that it prints whole. Pure.
import { capitalise } from "../evidence/text/headline.ts";
import {
  describeTest,
  isUntested,
  type ProofOutcome,
  type ProofRecord,
} from "../../core/api/proof-record.ts";
import { type Html, html, pageHead, reportPolicy } from "../../core/text/html.ts";
import { htmlFact, htmlSection, htmlTable, type Tone } from "../../core/text/html-blocks.ts";
import { BASE_STYLE } from "../../core/text/html-style.ts";
import { formatCount, formatLongDuration, formatPlural } from "../../core/text/quantities.ts";
import { describeDrillRetest } from "../../storage/proof/retests.ts";
import { describeAvailability } from "./availability.ts";
import { describeTotals } from "../rehearsal/inventory/compare.ts";
import { ADDITIONS_TITLE, describeIdentity, describeLargestTables } from "../rehearsal/report/wording.ts";
import {
  type AuditedFailure,
  type AuditedTest,
  type AuditReport,
  type DueTest,
  type RecordFile,
  recordOf,
} from "./report.ts";
import {
  describeDue,
  describeFailures,
  describeIncidents,
  describeObjective,
  describeRuns,
  describeSchedule,
  findings,
  formatMinute,
  otherFigures,
  totalOf,
} from "./wording.ts";

const STYLE = `${BASE_STYLE}
h2,li,td,th{overflow-wrap:break-word}h2,li,.prose{overflow-wrap:anywhere}
td>div{margin-bottom:2px}.minor{color:var(--muted);font-size:.84rem;font-weight:400}.open-text{color:var(--warn);font-weight:620}
.prose{min-width:10rem}.time{white-space:nowrap}.narrow{display:none}
@media screen and (max-width:760px){thead{display:none}table,tbody,th,td{display:block}tbody tr{display:block;padding:6px 0}tbody tr+tr{border-top:1px solid var(--line)}th,td{border:0;padding:2px 10px}
th>div,td:not(.prose)>div{display:inline-block;margin-right:10px}.narrow{display:inline;color:var(--muted);font-weight:400;margin-right:6px}}
@media print{@page{margin:14mm}html{font-size:12px}body{font-size:12px}main,.top,footer{padding:0}section{padding:0;border:0}.prose{min-width:7rem}}`;

type Label = readonly [text: string, tone: Tone];

const OUTCOMES: Readonly<Record<ProofOutcome, Label>> = {
  passed: ["Passed", "good"],
  failed: ["Failed", "bad"],
  inconclusive: ["Inconclusive", "open"],
  "not-started": ["Could not start", "open"],
  interrupted: ["Interrupted", "open"],
  completed: ["Completed", ""],
};

/** That a test ran is not good news by itself, so it has no colour. */
const STATUSES: Readonly<Record<DueTest["status"], Label>> = {
  "on-time": ["Ran on time", ""],
  late: ["Ran late", "open"],
  missed: ["Did not run", "bad"],
  overdue: ["Overdue", "bad"],
  pending: ["Within its deadline", ""],
  cancelled: ["Cancelled: the schedule changed", "open"],
};

const ENVIRONMENTS: Readonly<Record<ProofRecord["scope"]["environment"], string>> = {
  isolated: "isolated copy",
  lab: "emulated sites",
  production: "production",
};

const DEFINITIONS = [
  ["Your data", "The test used your own backups or your running system."],
  [
    "Sample application",
    "The test used Outlast's sample database and clients. It shows nothing about your data or your application.",
  ],
  ["Restore test", "A backup is restored, and the restored copy is checked. No application runs."],
  [
    "Rehearsal",
    "Backups are restored into an isolated environment. The listed checks run there, with the application if one is configured.",
  ],
  [
    "Drill",
    "A failure is caused on purpose while clients write, and their downtime and lost writes are measured.",
  ],
  [
    "Measurement",
    "Test clients write to your running system while you cause a failure, and their downtime and lost writes are measured.",
  ],
  [
    "RTO and RPO",
    "Recovery time, and the span of the data that was or would have been lost. A rehearsal's RTO omits the time to notice a disaster and to provide a machine.",
  ],
] as const;

const label = ([text, tone]: Label): Html =>
  html`<div class="${tone === "" ? "" : `${tone}-text`}">${text}</div>`;
const minor = (text: string | null): Html | null =>
  text === null ? null : html`<div class="minor">${text}</div>`;

function time({ metadata }: AuditReport, at: string): Html {
  const day = at.slice(0, 10);
  const outside = day < metadata.from ? "before the period" : day > metadata.to ? "after the period" : null;
  return html`<div class="time">${formatMinute(at)}</div>${minor(outside)}`;
}

const reasons = ({ result }: ProofRecord): Html[] =>
  result.reasons.map(
    ({ code, message }) => html`<div>${message}${code === null ? null : html` <code>${code}</code>`}</div>`,
  );

const scopeCell = ({ scope: { data, environment, site } }: ProofRecord): Html =>
  html`<td>${label(data === "user" ? ["Your data", ""] : ["Sample application only", "open"])}${minor(ENVIRONMENTS[environment])}${minor(site === null ? null : `site ${site}`)}</td>`;

function measurements(record: ProofRecord): Html {
  const objectives = record.objectives.map((each) =>
    label([describeObjective(each), each.met === null ? "open" : each.met ? "" : "bad"]),
  );
  const figures = otherFigures(record).join(", ");
  return html`${objectives}${figures === "" ? null : label([figures, ""])}`;
}

const outcomeLabel = (record: ProofRecord): Html =>
  label(isUntested(record) ? ["The host could not test it", "open"] : OUTCOMES[record.result.outcome]);

const backups = (record: ProofRecord): Html[] =>
  (record.backups ?? []).map(({ source, location, inventory, additions, ...identity }) => {
    const tables =
      inventory &&
      `${describeTotals(inventory.tableCount, inventory.rows)}: ${describeLargestTables(inventory.tables, inventory.tableCount)}`;
    const added = additions.length === 0 ? null : `${ADDITIONS_TITLE}: ${additions.join("; ")}`;
    return html`${label([`Backup of ${source}: ${describeIdentity(identity)}`, ""])}${[`From ${location}`, tables, added].map(minor)}`;
  });

function provenance({ runBy, versions: { engines, outlast } }: ProofRecord, file: RecordFile): Html | null {
  const versions = engines.map(({ source, engine, version }) => `${source}: ${engine} ${version}`);
  const origin = runBy === undefined ? [] : [`run by ${runBy.user} on ${runBy.host}`];
  return minor([...origin, ...versions, `outlast ${outlast}`, file].join(" · "));
}

function checks(record: ProofRecord): Html[] {
  if (record.checks.length === 0) return [label(["No checks recorded", "open"])];
  const groups = [
    [false, "Checks failed", "bad"],
    [null, "Checks without a result", "open"],
    [true, "Checks passed", ""],
  ] as const;
  return groups.flatMap(([passed, title, tone]) => {
    const names = record.checks.filter((check) => check.passed === passed).map(({ name }) => name);
    return names.length === 0 ? [] : [label([`${title}: ${names.join(", ")}`, tone])];
  });
}

const limitations = (record: ProofRecord): Html[] =>
  (record.limitations ?? []).map((each) => label([each, "open"]));

function runCells(report: AuditReport, file: RecordFile): Html {
  const record = recordOf(report, file);
  return html`<td>${time(report, record.start)}${outcomeLabel(record)}</td>${scopeCell(record)}<td class="prose">${reasons(record)}${record.objectives.length === 0 ? minor("No objectives") : null}${measurements(record)}${checks(record)}${backups(record)}${limitations(record)}${provenance(record, file)}</td>`;
}

function testSection(report: AuditReport, test: AuditedTest): Html {
  const additional = html`<th scope="row">${minor("Additional run")}</th>`;
  const dueRows = test.due.flatMap(({ due, deadline, status, records }) => {
    const head = html`<th scope="row"><span class="narrow">Due</span>${time(report, due)}${label(STATUSES[status])}</th>`;
    const again = html`<th scope="row">${minor("Repeated")}</th>`;
    const cells =
      records.length === 0
        ? [
            html`${head}<td colspan="3">No run is recorded. The deadline ${status === "pending" ? "is" : "was"} ${formatMinute(deadline)}.</td>`,
          ]
        : records.map((file, index) => html`${index === 0 ? head : again}${runCells(report, file)}`);
    return cells.map((row, index) => ({
      at: index === 0 ? due : recordOf(report, records[index] ?? "").start,
      row,
    }));
  });
  const otherRows = test.otherRecords.map((file) => ({
    at: recordOf(report, file).start,
    row: html`${additional}${runCells(report, file)}`,
  }));
  const rows = [...dueRows, ...otherRows]
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .map(({ row }) => row);
  const schedules = test.schedules.map(
    ({ from, until, schedule }) =>
      html`<p class="note">${test.schedules.length === 1 ? capitalise(describeSchedule(schedule)) : `From ${formatMinute(from)} to ${formatMinute(until)}: ${describeSchedule(schedule)}`}.</p>`,
  );
  const title = capitalise(describeTest(test));
  return htmlSection(
    title,
    null,
    html`${schedules}${rows.length === 0 ? html`<p>It was not due and did not run in this period.</p>` : htmlTable(title, ["Due", "Run", "Evidence about", "Objectives and results"], rows)}`,
  );
}

function retestCell(
  report: AuditReport,
  { record, passedRetest, retests, isConfigurationChanged, isClearedByOperator }: AuditedFailure,
): Html {
  const failed = recordOf(report, record);
  if (passedRetest === null) {
    const status =
      retests === 0 ? "Not retested" : `No comparable pass in ${formatPlural(retests, "later run")}`;
    const isFailedDrill = failed.type === "drill" && failed.result.outcome === "failed";
    return html`<td>${label([status, "bad"])}${minor(isFailedDrill ? `To retest, ${describeDrillRetest(failed)}.` : null)}</td>`;
  }
  const { start, scope } = recordOf(report, passedRetest);
  const isOtherSite = failed.scope.site !== null && scope.site !== failed.scope.site;
  const waitMs = Date.parse(start) - Date.parse(failed.start);
  return html`<td><span class="narrow">Retest</span>${time(report, start)}${label(OUTCOMES.passed)}${minor(`${formatLongDuration(waitMs)} later`)}${minor(retests === 1 ? null : `after ${formatPlural(retests - 1, "other run")}`)}${isConfigurationChanged ? label(["With changed settings", "open"]) : null}${isOtherSite ? label(["At another site", "open"]) : null}${isClearedByOperator ? label(["Not comparable; accepted by an operator", "open"]) : null}</td>`;
}

function failuresSection(report: AuditReport): Html {
  const rows = report.failures.map((failure) => {
    const record = recordOf(report, failure.record);
    return html`<td>${time(report, record.start)}${outcomeLabel(record)}</td>${scopeCell(record)}<td class="prose"><div><b>${capitalise(describeTest(record))}</b></div>${reasons(record)}${minor(failure.record)}</td>${retestCell(report, failure)}`;
  });
  return htmlSection(
    "Failures and retests",
    "A retest is a later run of the same test, with the same kind of data and in the same kind of environment. That of a failed drill must hit the same site, and be no easier.",
    rows.length === 0
      ? html`<p>No failure is recorded.</p>`
      : htmlTable("Failures and retests", ["Run", "Evidence about", "Test and cause", "Retest"], rows),
  );
}

function incidentsSection(report: AuditReport): Html {
  const rows = report.incidents.map((file) => {
    const record = recordOf(report, file);
    return html`<td>${time(report, record.start)}${outcomeLabel(record)}</td>${scopeCell(record)}<td class="prose"><div><b>${capitalise(describeTest(record))}</b></div>${reasons(record)}${measurements(record)}${record.type === "failover" ? minor("The clients' downtime was not measured.") : null}${(record.limitations ?? []).map(minor)}${provenance(record, file)}</td>`;
  });
  return htmlSection(
    "Real incidents",
    "The failovers and planned switchovers that Outlast recorded, and the outages that a watcher measured. They do not count as tests. Without a watcher, an outage without a failover is not recorded.",
    rows.length === 0
      ? html`<p>None is recorded.</p>`
      : htmlTable("Real incidents", ["Began", "Evidence about", "What happened"], rows),
  );
}

function availabilitySection({ watches }: AuditReport): Html | null {
  const limitOf = ({ name, unit, limit }: ProofRecord["objectives"][number]) =>
    `${name} ${unit === "ms" ? formatLongDuration(Number(limit)) : formatPlural(Number(limit), "write")}`;
  const rows = watches.map(
    (watch) =>
      html`<td>${capitalise(describeTest(watch))}</td><td class="prose">${describeAvailability(watch)}${minor(`Outages are measured to ${formatLongDuration(watch.resolutionMs)}.`)}</td><td>${watch.objectives.map(limitOf).join(", ") || "No objectives"}</td>`,
  );
  const note =
    "The share of the observed time in which a write succeeded within its deadline. Time without an observation counts neither way.";
  return rows.length === 0
    ? null
    : htmlSection(
        "Observed availability",
        note,
        htmlTable("Observed availability", ["Watcher", "Availability", "Objectives of each incident"], rows),
      );
}

const damagedSection = ({ damaged }: AuditReport): Html | null =>
  damaged.length === 0
    ? null
    : htmlSection(
        "Damaged and unreadable records",
        "Their contents and dates cannot be trusted, so they are listed whatever the period is, and counted nowhere else.",
        html`<ul>${damaged.map(({ file, reason }) => html`<li><code>${file}</code>: ${reason}</li>`)}</ul>`,
      );

function facts(report: AuditReport): Html {
  const { due, runs } = report.summary;
  const isOpen = report.failures.some(({ passedRetest }) => passedRetest === null);
  return html`<dl class="facts">${[
    htmlFact("Tests due", formatCount(totalOf(due)), describeDue(due), ""),
    htmlFact("Runs with your data", formatCount(totalOf(runs.user)), describeRuns(runs.user), ""),
    htmlFact("Sample application runs", formatCount(totalOf(runs.sample)), describeRuns(runs.sample), ""),
    htmlFact(
      "Runs that did not pass",
      formatCount(report.failures.length),
      describeFailures(report),
      isOpen ? "bad" : "",
    ),
    htmlFact("Real incidents", formatCount(report.incidents.length), describeIncidents(report), ""),
  ]}</dl>`;
}

export function auditPage(report: AuditReport): string {
  const { from, to, generated, outlastVersion, location, name } = report.metadata;
  const title = `Recovery tests from ${from} to ${to}`;
  const notices = findings(report).map(
    ({ isSerious, text }) => html`<li class="reasons${isSerious ? " missed" : ""}">${text}</li>`,
  );
  const page = html`${pageHead(title, STYLE, reportPolicy())}
<body>
<header class="top"><div class="kicker"><b>Outlast audit report</b><span>Written ${formatMinute(generated)}</span><span>All times are UTC</span></div>
<div class="verdict"><h1>Recovery tests from <span class="time">${from}</span> to <span class="time">${to}</span></h1></div>
<p class="note">From the records ${name === null ? null : html`of <b>${name}</b> `}in <code>${location}</code>. This report states what was recorded. It does not judge whether that satisfies a policy or a regulation.</p>
${notices.length === 0 ? null : html`<ul style="padding:0">${notices}</ul>`}
${facts(report)}</header>
<main>
${damagedSection(report)}
${failuresSection(report)}
${availabilitySection(report)}
${incidentsSection(report)}
${report.tests.map((test) => testSection(report, test))}
</main>
<footer><dl>${DEFINITIONS.map(([term, meaning]) => html`<div><dt>${term}</dt><dd>${meaning}</dd></div>`)}</dl>
<p style="margin-top:14px">Written by outlast ${outlastVersion}. Records have a digest that reveals damage, but are not signed. Whoever can write to their location can replace or delete them.</p></footer>
</body></html>
`;
  return page.html;
}
