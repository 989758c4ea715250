// Renders the sections of the status page below its headline. Pure.
import { actualLossLabel, historyKindLabel, historyOutcomeLabel } from "../../../core/api/history-labels.ts";
import { formatCount, formatDuration } from "../../../core/text/quantities.ts";
import { type Html, html } from "../../../core/text/html.ts";
import { isFailing } from "../../../core/problem.ts";
import { formatAge } from "../progress.ts";
import { formatLagAmount } from "../status-lines.ts";
import type { SiteStatus, WorkloadStatus } from "../workload-status.ts";
import { type StatusPageSnapshot, LAG_WINDOW_MS, type LagSample, STALE_AFTER_MS } from "./snapshot.ts";
import type { AgentHistoryEntry } from "../../../core/api/agent-workflows.ts";

const EVENTS_MAX = 10;

export const timeElement = (at: string): Html =>
  html`<time datetime="${at}">${at.replace("T", " ").replace(/(\.\d+)?Z$/, " UTC")}</time>`;

const fact = (name: string, figure: string, note: string, tone: "good" | "bad" | "open" | ""): Html =>
  html`<div class="fact ${tone}"><dt>${name}</dt><dd class="figure">${figure}</dd><dd class="small">${note}</dd></div>`;

function primaryFact({ phase, primary, epoch, running }: WorkloadStatus): Html {
  const state = running === null ? phase : `${phase}, ${running.workflow} in progress`;
  const tone = phase === "serving" ? "good" : phase === "stopped" ? "bad" : "open";
  if (primary === null) return fact("State", phase, epoch === null ? "" : `epoch ${epoch}`, tone);
  return fact("Primary", primary, `${state}, epoch ${epoch ?? "unknown"}`, tone);
}

function readinessFact({ primary, sites }: WorkloadStatus): Html | null {
  if (primary === null) return null;
  const others = sites.filter(({ site }) => site !== primary);
  const ready = others.filter(({ canTakeOver }) => canTakeOver === "yes").map(({ site }) => site);
  if (ready.length > 0)
    return fact(
      "Can take over",
      `${ready.length} site${ready.length === 1 ? "" : "s"}`,
      ready.join(", "),
      "good",
    );
  return others.some(({ canTakeOver }) => canTakeOver === "unknown")
    ? fact("Can take over", "unknown", "no standby was verified recently", "open")
    : fact("Can take over", "none", "no standby is ready", "bad");
}

function backupFacts({ backups }: StatusPageSnapshot): Html | null {
  if (backups === null) return null;
  if (backups.kind === "unknown") return fact("Backup age", "unknown", "the repository was not read", "open");
  const { value } = backups;
  const { ageMs, recoveryPointMs } = value.together ?? value;
  const objective = `RPO objective ${formatAge(recoveryPointMs)}, checked ${formatAge(backups.ageMs)} ago`;
  const tone = ageMs !== null && ageMs <= recoveryPointMs ? "good" : "bad";
  const tested = value.provenAgeMs === null ? "never" : `${formatAge(value.provenAgeMs)} ago`;
  return html`${fact("Backup age", ageMs === null ? "no backup" : formatAge(ageMs), objective, tone)}
${fact("Last restore test", tested, `${value.copies} restorable backup${value.copies === 1 ? "" : "s"}`, "")}`;
}

export function factsSection(snapshot: StatusPageSnapshot): Html {
  const { lag } = snapshot.status;
  const lagFact =
    lag === null
      ? null
      : fact(
          "Replication lag",
          lag.ms === null ? "unknown" : formatAge(lag.ms),
          `at ${lag.standby}, the best standby`,
          "",
        );
  return html`<dl class="facts">${primaryFact(snapshot.status)}${readinessFact(snapshot.status)}${lagFact}${backupFacts(snapshot)}</dl>`;
}

/** A site that the plan never promotes cannot take over, and nothing is wrong with it. */
function readinessTone({ canTakeOver, problems }: SiteStatus): string {
  if (canTakeOver !== "no") return canTakeOver === "yes" ? "good" : "open";
  return problems.some(isFailing) ? "bad" : "";
}

const notesOf = ({
  answers: isResponding,
  because,
  remark,
  applyDelayMs,
  pendingRestart,
  problems,
}: SiteStatus) => [
  isResponding ? because : `no answer: ${because}`,
  remark,
  applyDelayMs === null ? null : `replay is delayed by ${formatAge(applyDelayMs)}`,
  pendingRestart.length === 0 ? null : `restart pending for ${pendingRestart.join(", ")}`,
  ...problems.map(({ what }) => what),
];

function siteRow(status: SiteStatus, { primary, lagUnit }: WorkloadStatus): Html {
  const { site, role, canTakeOver, lagMs, lagBytes } = status;
  const lag = [
    lagMs === null ? null : formatAge(lagMs),
    lagBytes === null ? null : formatLagAmount(lagBytes, lagUnit, formatCount(lagBytes)),
  ];
  const isReplica = primary !== null && site !== primary && role !== "witness";
  const lagText = lag.filter((part) => part !== null).join(", ") || (isReplica ? "unknown" : "–");
  return html`<tr><th scope="row">${site}</th>
<td data-name="Role" class="${role === "down" ? "bad" : role === "unknown" ? "open" : ""}">${role}</td>
<td data-name="Can take over" class="${isReplica ? readinessTone(status) : ""}">${isReplica ? canTakeOver : "–"}</td>
<td data-name="Lag">${lagText}</td>
<td>${[...new Set(notesOf(status))].map((note) => (note === null ? null : html`<div>${note}</div>`))}</td></tr>`;
}

export const sitesSection = (status: WorkloadStatus): Html => html`<section id="sites"><h2>Sites</h2>
<table><thead><tr><th>Site</th><th>Role</th><th>Can take over</th><th>Lag</th><th>Details</th></tr></thead>
<tbody>${status.sites.map((site) => siteRow(site, status))}</tbody></table></section>`;

export const lagSection = ({
  status,
  lags,
}: StatusPageSnapshot): Html => html`<section id="lag"><h2>Replication lag</h2>
<p class="note">The age of the oldest write that each standby lacks. A gap means that the lag was unknown.</p>
${lagChart(
  status.sites.map(({ site }) => site),
  lags,
)}</section>`;

function eventRow(entry: AgentHistoryEntry): Html {
  const { at, from, to, epoch, by, why: reason, because } = entry;
  const actualLoss = actualLossLabel(entry);
  const direction = [from, to].filter((site) => site !== null).join(" → ");
  const details = [
    `${historyOutcomeLabel(entry)}, by ${by}`,
    epoch === null ? null : `epoch ${epoch}`,
    reason,
    because,
    actualLoss === null ? null : `data loss: ${actualLoss}`,
  ];
  return html`<tr><td class="nowrap">${at === null ? "unknown" : timeElement(at)}</td><th scope="row">${historyKindLabel(entry)} ${direction}</th>
<td>${details.filter((part) => part !== null).join("; ")}</td></tr>`;
}

function eventTable(events: NonNullable<StatusPageSnapshot["events"]>): Html {
  if (events.kind === "unknown")
    return html`<p class="note">The history is unavailable: ${events.reason}</p>`;
  if (events.value.length === 0) return html`<p class="note">No events have been recorded.</p>`;
  return html`<table><thead><tr><th>Time</th><th>Event</th><th>Details</th></tr></thead>
<tbody>${events.value.slice(-EVENTS_MAX).reverse().map(eventRow)}</tbody></table>`;
}

export const eventsSection = ({ events }: StatusPageSnapshot): Html | null =>
  events === null ? null : html`<section id="history"><h2>Recent events</h2>${eventTable(events)}</section>`;

// Draws each standby's replication lag over time as inline SVG. Unknown lag leaves a gap and is never drawn as zero. Pure.

const WIDTH = 1_000;
const HEIGHT = 100;
/** Keeps lines at zero and at the maximum inside the plot. */
const MARGIN = 4;
const COLOURS = 6;
const CEILING_MIN_MS = 10;
const WINDOWS_MS = [60_000, 5 * 60_000];

/** The smallest of 1, 2 or 5 times a power of ten that is at least `value`. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5].find((step) => step * power >= value) ?? 10) * power;
}

function pathOf(site: string, samples: readonly LagSample[], windowMs: number, ceilingMs: number): string {
  return samples
    .map(({ ageMs, lagMs }, index) => {
      const ms = lagMs.get(site);
      if (ms === undefined) return "";
      const x = (WIDTH * (1 - ageMs / windowMs)).toFixed(1);
      const y = (HEIGHT - MARGIN - ((HEIGHT - 2 * MARGIN) * ms) / ceilingMs).toFixed(1);
      const previous = samples[index - 1];
      const continues = previous?.lagMs.has(site) === true && previous.ageMs - ageMs <= STALE_AFTER_MS;
      return continues ? `L${x} ${y}` : `M${x} ${y}h0`;
    })
    .join("");
}

export function lagChart(sites: readonly string[], samples: readonly LagSample[]): Html {
  const values = samples.flatMap(({ lagMs }) => [...lagMs.values()]);
  if (values.length === 0) return html`<p class="note">No site has reported its lag yet.</p>`;
  const windowMs = WINDOWS_MS.find((ms) => ms >= (samples[0]?.ageMs ?? 0)) ?? LAG_WINDOW_MS;
  const ceilingMs = roundUp(Math.max(CEILING_MIN_MS, ...values));
  const lines = sites
    .map((site, index) => ({
      site,
      colour: index % COLOURS,
      path: pathOf(site, samples, windowMs, ceilingMs),
    }))
    .filter(({ path }) => path !== "");
  const peakOf = (site: string) =>
    formatDuration(Math.max(...samples.map(({ lagMs }) => lagMs.get(site) ?? 0)));
  return html`<ul class="legend">${lines.map(
    ({ site, colour }) => html`<li><i class="line b${colour}"></i>${site}, peak ${peakOf(site)}</li>`,
  )}</ul>
<div class="plot latency"><svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" role="img" aria-label="Replication lag of each standby">${lines.map(
    ({ colour, path }) => html`<path class="s${colour}" d="${path}"/>`,
  )}</svg><span class="ylabel ceiling">${formatDuration(ceilingMs)}</span></div>
<div class="ticks"><span class="first">${windowMs / 60_000} min ago</span><span class="last" style="left:100%">now</span></div>`;
}
