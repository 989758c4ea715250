// Renders the event timeline: a lane per location, both around the fault and for the whole drill, and a list of all
// events. The lanes duplicate the list, so they are hidden from screen readers. Pure.
import type { TimelineEvent } from "../../../core/results/drill-result.ts";
import { type EventTone, describeEvent } from "../text/events.ts";
import { isRoutineEvent } from "../timeline.ts";
import { type Html, html } from "../../../core/text/html.ts";
import { eventLocationOf } from "../../../core/event.ts";
import { markLabels } from "./mark-labels.ts";
import { markLayer, axisPercent, formatSinceFault, type TimeAxis, tickRow, isOnAxis } from "./time-axis.ts";

/** Keeps the report small; events.jsonl has all events. */
const LISTED_MAX = 1_200;
const LANE_ROW_PX = 13;
const LANE_ROWS_MAX = 5;
/** Dots closer than this percentage of the width would overlap. */
const DOT_SPACING_PERCENT = 1.1;

interface ListedEvent {
  readonly id: number;
  readonly event: TimelineEvent;
  readonly text: string;
  readonly tone: EventTone;
}

const locationSortKey = (location: string): string =>
  location === "lab" ? `0${location}` : location.startsWith("gateway/") ? `2${location}` : `1${location}`;

/** Puts each dot in the first row of its lane in which it overlaps no other. */
function packDots(
  axis: TimeAxis,
  events: readonly ListedEvent[],
): { rows: number; dots: { listedEvent: ListedEvent; row: number }[] } {
  const lastInRow: number[] = [];
  const dots = events.map((listedEvent) => {
    const x = axisPercent(axis, listedEvent.event.atMs);
    let row = lastInRow.findIndex((last) => x - last >= DOT_SPACING_PERCENT);
    if (row === -1) row = lastInRow.length < LANE_ROWS_MAX ? lastInRow.length : LANE_ROWS_MAX - 1;
    lastInRow[row] = x;
    return { listedEvent, row };
  });
  return { rows: Math.max(1, lastInRow.length), dots };
}

function lane(axis: TimeAxis, location: string, events: readonly ListedEvent[]): Html {
  const { rows, dots } = packDots(axis, events);
  return html`<div class="row"><div class="name"><b>${location}</b></div><div class="lane" style="height:${rows * LANE_ROW_PX + 9}px">${markLayer(axis)}${dots.map(
    ({ listedEvent, row }) =>
      html`<a class="dot ${listedEvent.tone}" tabindex="-1" href="#e${listedEvent.id}" data-event="${listedEvent.id}" style="left:${axisPercent(axis, listedEvent.event.atMs)}%;top:${row * LANE_ROW_PX + 11}px"></a>`,
  )}</div></div>`;
}

function lanes(axis: TimeAxis, title: string, listed: readonly ListedEvent[]): Html {
  const visible = listed.filter(({ event }) => isOnAxis(axis, event.atMs));
  const locations = [...new Set(visible.map(({ event }) => eventLocationOf(event)))].sort((a, b) =>
    locationSortKey(a).localeCompare(locationSortKey(b), "en"),
  );
  return html`<h3>${title}</h3><div aria-hidden="true"><div class="row axis"><div class="name"></div>${markLabels(axis)}</div>${locations.map(
    (location) =>
      lane(
        axis,
        location,
        visible.filter(({ event }) => eventLocationOf(event) === location),
      ),
  )}<div class="row axis"><div class="name"></div>${tickRow(axis)}</div></div>`;
}

function listRow(axis: TimeAxis, { id, event, text, tone }: ListedEvent): Html {
  const className = event.event === "fault-applied" ? "fault" : event.event === "fault-healed" ? "heal" : "";
  return html`<tr id="e${id}" class="${className}" data-place="${eventLocationOf(event)}" data-component="${event.component}"><td class="number">${formatSinceFault(axis, event.atMs)}</td><td class="nowrap">${eventLocationOf(event)}</td><td class="nowrap">${event.component}</td><td><span class="tone ${tone}"></span>${text}</td></tr>
`;
}

const option = (value: string): Html => html`<option>${value}</option>`;

export function timelineSection(
  axis: TimeAxis,
  zoom: TimeAxis | null,
  events: readonly TimelineEvent[],
  brokenLines: number,
): Html {
  const listed = events
    .filter((event) => !isRoutineEvent(event))
    .slice(0, LISTED_MAX)
    .map((event, id) => ({ id, event, ...describeEvent(event) }));
  const omittedCount = events.length - listed.length;
  const distinct = (fieldOf: (event: TimelineEvent) => string) =>
    [...new Set(listed.map(({ event }) => fieldOf(event)))].sort();
  return html`<section class="long lanes" aria-labelledby="timeline"><h2 id="timeline">Event timeline</h2>
<p class="note">Events of all components, ordered by their shared monotonic clock.${
    omittedCount > 0 ? ` ${omittedCount} more (mostly log lines) are in events.jsonl.` : ""
  }${brokenLines > 0 ? ` ${brokenLines} log lines could not be read and are missing here.` : ""}</p>
<ul class="legend"><li><span class="tone bad"></span>failure</li><li><span class="tone good"></span>recovery</li><li><span class="tone change"></span>change of term or route</li><li><span class="tone"></span>other</li></ul>
${zoom === null ? null : lanes(zoom, "Around the fault", listed)}
${lanes(axis, "The whole drill", listed)}
<h3>All events</h3>
<div class="controls"><label>Location <select id="by-place"><option value="">all</option>${distinct(eventLocationOf).map(option)}</select></label><label>Component <select id="by-component"><option value="">all</option>${distinct(({ component }) => component).map(option)}</select></label><label>Containing <input id="by-text" type="search"></label><span id="shown" role="status"></span></div>
<div class="scroll tall" tabindex="0" role="region" aria-label="All events"><table id="events"><caption>${listed.length} events, time counted from ${axis.zeroLabel}</caption><thead><tr><th scope="col" class="number">Time</th><th scope="col">Location</th><th scope="col">Component</th><th scope="col">Event</th></tr></thead><tbody>
${listed.map((listedEvent) => listRow(axis, listedEvent))}</tbody></table></div>
</section>`;
}
