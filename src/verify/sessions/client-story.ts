// Reduces the load generators' events to a few reports: the clients are running, are failing, and are served again.
// These reports only show progress. The RTO is computed from the history. A pure fold.
import type { EventStamp, OutlastEvent } from "../../core/event.ts";
import { profileLabel } from "../../core/results/profile-label.ts";
import { formatCount } from "../../core/text/quantities.ts";

export type EventTime = Pick<EventStamp, "at" | "wall">;

export interface ClientReport {
  readonly kind: "running" | "failing" | "still-failing" | "failing-again" | "served";
  readonly time: EventTime;
  readonly text: string;
}

/** The clients of one region and profile. */
interface ClientGroup {
  readonly region: string;
  readonly profile: string;
  /** "draining": new requests succeed, while those that were sent during the outage are still timing out. */
  readonly status: "served" | "failing" | "draining";
  /** The start of the last progress window in which the group was served. */
  readonly servedAtMs: number;
}

interface OpenOutage {
  readonly fromMs: number;
  /** How long no request may fail before the outage is reported as over. */
  readonly settleMs: number;
  readonly lastFailureAtMs: number;
  /** When the last group recovered so far. */
  readonly recovery: EventTime | null;
}

export interface ClientStory {
  readonly groups: ReadonlyMap<string, ClientGroup>;
  readonly succeeded: number;
  readonly outage: OpenOutage | null;
  readonly lastOutageEndMs: number;
  /** When to report that nothing has changed. */
  readonly reminderAtMs: number;
  readonly lastReportTime: EventTime | null;
}

export const NO_CLIENT_STORY: ClientStory = {
  groups: new Map(),
  succeeded: 0,
  outage: null,
  lastOutageEndMs: -Infinity,
  reminderAtMs: -Infinity,
  lastReportTime: null,
};

const RUNNING_EVERY_MS = 60_000;
const STILL_FAILING_AFTER_MS = 5_000;
const STILL_FAILING_EVERY_MS = 30_000;
/** After one group has recovered, the others get this long before they are named. */
const STRAGGLERS_AFTER_MS = 2_000;
/** Failures that recur within this time are one relapse, so that a lossy link does not print two lines a second. */
const RELAPSE_WITHIN_MS = 5_000;

export const timeMsOf = ({ at }: Pick<EventTime, "at">): number => Number(BigInt(at) / 1_000n) / 1_000;
const keyOf = (region: string, profile: string): string => `${region} ${profile}`;

/** A group whose requests hang has reported no failure yet, so every group must have succeeded since the outage began. */
const areAllServed = ({ groups }: ClientStory, { fromMs }: OpenOutage): boolean =>
  [...groups.values()].every(({ status, servedAtMs }) => status !== "failing" && servedAtMs >= fromMs);

/** An outage after a new fault is not a relapse of an earlier one, and no recovery before the fault is reported after it. */
export const clientsAtFault = (story: ClientStory): ClientStory => ({
  ...story,
  lastOutageEndMs: -Infinity,
  outage:
    story.outage === null || areAllServed(story, story.outage)
      ? null
      : { ...story.outage, settleMs: 0, recovery: null },
});

function describeFailing({ groups }: ClientStory): string {
  const all = [...groups.values()];
  const failing = all.filter(({ status }) => status === "failing");
  if (failing.length === all.length) return "all clients are still failing";
  const names = [...Map.groupBy(failing, ({ region }) => region)].map(([region, inRegion]) =>
    inRegion.length === all.filter((group) => group.region === region).length
      ? `clients in ${region}`
      : `${inRegion.map(({ profile }) => profileLabel(profile)).join(" and ")} clients in ${region}`,
  );
  return `${names.join(", ")} are still failing; the others are served`;
}

type LoadProgress = Extract<OutlastEvent, { event: "load-progress" }>;

function countWindow(story: ClientStory, event: LoadProgress): ClientStory {
  const { region, windowMs } = event;
  const groups = new Map(story.groups);
  let { outage, succeeded } = story;
  for (const { profile, ok, fail, unknown } of event.profiles) {
    const before = groups.get(keyOf(region, profile));
    const { status: previous = "served", servedAtMs = -Infinity } = before ?? {};
    const isDraining = previous === "draining" && ok > 0;
    const status = fail + unknown > 0 ? (isDraining ? "draining" : "failing") : ok > 0 ? "served" : previous;
    const isServed = ok > 0 && status !== "failing";
    groups.set(keyOf(region, profile), {
      region,
      profile,
      status,
      servedAtMs: isServed ? timeMsOf(event) - windowMs : servedAtMs,
    });
    succeeded += ok;
    if (outage === null) continue;
    if (status === "failing") outage = { ...outage, lastFailureAtMs: timeMsOf(event) };
    else if (previous === "failing") outage = withRecovery(outage, event);
  }
  return { ...story, groups, outage, succeeded };
}

/** The regions' logs are not merged in order of time. */
const laterOf = (known: EventTime | null, { at, wall }: EventTime): EventTime =>
  known !== null && BigInt(known.at) > BigInt(at) ? known : { at, wall };

const withRecovery = (outage: OpenOutage, time: EventTime): OpenOutage => ({
  ...outage,
  recovery: laterOf(outage.recovery, time),
});

type Step = { readonly story: ClientStory; readonly report: ClientReport | null };

function reportOn(story: ClientStory, time: EventTime): Step {
  const nowMs = timeMsOf(time);
  const { outage, succeeded } = story;
  const isFailing = [...story.groups.values()].some(({ status }) => status === "failing");
  const report = (kind: ClientReport["kind"], text: string, remindInMs: number, change = {}): Step => ({
    story: { ...story, ...change, reminderAtMs: nowMs + remindInMs },
    report: { kind, time, text },
  });
  // The drill itself reports clients that never succeed.
  if (succeeded === 0) return { story, report: null };
  if (outage === null && isFailing) {
    const isRelapse = nowMs - story.lastOutageEndMs < RELAPSE_WITHIN_MS;
    const settleMs = isRelapse ? RELAPSE_WITHIN_MS : 0;
    const opened: OpenOutage = { fromMs: nowMs, settleMs, lastFailureAtMs: nowMs, recovery: null };
    return isRelapse
      ? report("failing-again", "requests are failing again", STILL_FAILING_EVERY_MS, { outage: opened })
      : report("failing", "requests are failing", STILL_FAILING_AFTER_MS, { outage: opened });
  }
  const isOver =
    outage !== null && nowMs - outage.lastFailureAtMs >= outage.settleMs && areAllServed(story, outage);
  if (isOver)
    return {
      story: { ...story, outage: null, lastOutageEndMs: nowMs, reminderAtMs: nowMs + RUNNING_EVERY_MS },
      report: { kind: "served", time: outage.recovery ?? time, text: "all clients are served again" },
    };
  if (nowMs < story.reminderAtMs) return { story, report: null };
  if (isFailing) return report("still-failing", describeFailing(story), STILL_FAILING_EVERY_MS);
  if (outage !== null) return { story, report: null };
  const count = Number.isFinite(story.reminderAtMs) ? `: ${formatCount(succeeded)} so far` : "";
  return report("running", `requests are succeeding${count}`, RUNNING_EVERY_MS);
}

function inTimeOrder({ story, report }: Step): Step {
  if (report === null) return { story, report };
  const time = laterOf(story.lastReportTime, report.time);
  return { story: { ...story, lastReportTime: time }, report: { ...report, time } };
}

export function followClients(story: ClientStory, event: OutlastEvent): Step {
  if (event.event === "load-progress") return inTimeOrder(reportOn(countWindow(story, event), event));
  if (event.event !== "first-success" || story.outage === null) return { story, report: null };
  const key = keyOf(event.region, event.profile);
  const group = story.groups.get(key);
  if (group === undefined) return { story, report: null };
  const groups = new Map(story.groups).set(key, { ...group, status: "draining" });
  const outage = withRecovery(story.outage, event);
  const remindInMs = outage.settleMs === 0 ? STRAGGLERS_AFTER_MS : Infinity;
  const reminderAtMs = Math.min(story.reminderAtMs, timeMsOf(event) + remindInMs);
  return { story: { ...story, groups, outage, reminderAtMs }, report: null };
}
