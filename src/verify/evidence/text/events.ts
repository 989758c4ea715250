// Formats a component's event as a sentence, and classifies its tone. Pure.
import type { TimelineEvent } from "../../../core/results/drill-result.ts";
import { planeLabel, profileLabel } from "../../../core/results/profile-label.ts";
import { formatDuration } from "../../../core/text/quantities.ts";

export type EventTone = "bad" | "good" | "change" | "plain";

export interface EventDescription {
  readonly text: string;
  readonly tone: EventTone;
}

const describeExit = (code: number | null, signal: string | null): string =>
  signal === null ? `exited with code ${code ?? "unknown"}` : `terminated by ${signal}`;

function formatDetail(detail: Readonly<Record<string, unknown>>): string {
  const entries = Object.entries(detail).map(
    ([key, value]) => `${key} ${typeof value === "string" ? value : JSON.stringify(value)}`,
  );
  return entries.length === 0 ? "" : ` (${entries.join(", ")})`;
}

const bad = (text: string): EventDescription => ({ text, tone: "bad" });
const good = (text: string): EventDescription => ({ text, tone: "good" });
const change = (text: string): EventDescription => ({ text, tone: "change" });
const plain = (text: string): EventDescription => ({ text, tone: "plain" });

function describeKnownEvent(event: TimelineEvent): EventDescription {
  switch (event.event) {
    case "started":
      return plain(`started, version ${event.version}`);
    case "stopping":
      return plain(`stopping: ${event.because}`);
    case "log":
      return event.level === "info" ? plain(event.message) : bad(`${event.level}: ${event.message}`);
    case "member-started":
      return plain(`${event.attached ? "attached to" : "started"} member ${event.member}`);
    case "member-exited":
      return bad(`member ${event.member} ${describeExit(event.code, event.signal)}`);
    case "member-moved":
      return change(`${event.member}: ${event.action}: ${event.what}`);
    case "epoch-changed":
      return change(
        `epoch ${event.epoch} ${event.phase}, led by ${event.phase === "sealing" ? event.coordinator : (event.primary ?? "no site")}`,
      );
    case "workflow-asked": {
      const reasonSuffix = event.why === null ? "" : `: ${event.why}`;
      return change(
        `${event.workflow} requested by ${event.by}${event.certified ? " (authenticated by certificate)" : ""}${reasonSuffix}`,
      );
    }
    case "workflow-step":
      return change(`${event.workflow}, ${event.step}: ${event.what}`);
    case "store-leader-moved":
      return plain(`consensus store leadership moved to ${event.to}`);
    case "loss-judged":
      return event.within
        ? change(`data loss check for failover from ${event.from}: ${event.what}`)
        : bad(`data loss check for failover from ${event.from}: ${event.what}`);
    case "fence-opened":
      return good(`fence opened for epoch ${event.epoch}: clients are admitted`);
    case "fence-closed":
      return change(`fence closed for epoch ${event.epoch}: clients are blocked`);
    case "lease-lapsed":
      return bad(
        `lease of epoch ${event.epoch} was expired for ${formatDuration(event.forMs)}, connections ${event.connections}`,
      );
    case "member-ready":
      return good(`member ${event.member} ready as ${event.role}, term ${event.term}`);
    case "term-changed":
      return change(`term ${event.term}, leader ${event.leader ?? "unknown"} (reported by ${event.member})`);
    case "link-measured":
      return event.deviates
        ? bad(
            `round trip to ${event.to} is ${event.measuredMs.toFixed(1)} ms, but the plan specifies ${event.plannedMs} ms`,
          )
        : good(`round trip to ${event.to} is ${event.measuredMs.toFixed(1)} ms, as planned`);
    case "replicas-changed": {
      const text = `epoch ${event.epoch}: standbys caught up with ${event.primary}: ${event.keepingUp.join(", ") || "none"}`;
      if (event.behind.length > 0) return bad(`${text}; lagging: ${event.behind.join(", ")}`);
      return event.isUnprotected === true
        ? plain(`${text}; commits are not yet protected as planned`)
        : good(text);
    }
    case "member-replaced":
      return change(`member ${event.member} replaced: ${event.because}`);
    case "frontend-started":
      return plain("front-end started");
    case "frontend-exited":
      return bad(`front-end ${describeExit(event.code, event.signal)}`);
    case "able-changed":
      return event.able ? good(`can commit: ${event.because}`) : bad(`cannot commit: ${event.because}`);
    case "readiness-changed":
      return event.ready ? good("ready") : bad(`not ready: ${event.because}`);
    case "leadership-changed": {
      const processSuffix = event.process === null ? "" : ` of ${event.process}`;
      return change(
        `${event.site} ${event.leads ? "is" : "is no longer known to be"} the leader${processSuffix}`,
      );
    }
    case "start-failed":
      return bad(`could not start: ${event.failure.what}`);
    case "site-health-changed": {
      const state = !event.reachable
        ? "not reachable"
        : event.able
          ? "reachable and able to commit"
          : "reachable, not able to commit";
      const text = `${event.site} ${state}: ${event.because}`;
      return event.reachable && event.able ? good(text) : bad(text);
    }
    case "route-changed": {
      const groups = event.groups.map(
        ({ region, sites, because }) => `${region} → ${sites.join(", ") || "no site"} (${because})`,
      );
      return change(`route ${event.serial}${event.held ? ", held" : ""}: ${groups.join("; ")}`);
    }
    case "route-applied":
      return change(
        `route ${event.serial} applied to ${planeLabel(event.plane)} in ${formatDuration(event.tookMs)}`,
      );
    case "connections-reset":
      return change(
        `${event.count} ${event.readers ? "read-only " : ""}connections to ${event.site} reset in ${formatDuration(event.tookMs)}`,
      );
    case "drain-changed":
      return change(`${event.site} ${event.drained ? "drained" : "enabled"} by ${event.by}`);
    case "plane-repaired":
      return change(`${planeLabel(event.plane)} repaired: ${event.because}`);
    case "fault-applied":
      return bad(`FAULT ${event.fault} at ${event.target}${formatDetail(event.detail)}`);
    case "fault-healed":
      return good(`HEALED ${event.fault} at ${event.target}: ${event.because}`);
    case "process-started":
      return plain(`process ${event.process} started`);
    case "process-exited":
      return bad(`process ${event.process} ${describeExit(event.code, event.signal)}`);
    case "first-success":
      return good(
        `first success of ${profileLabel(event.profile)} clients in ${event.region} after ${event.afterFailures} failures`,
      );
    case "untold": {
      const { waiting } = event;
      const oldestMs = Math.max(0, ...waiting.map(({ ageMs }) => ageMs ?? 0));
      return plain(`replication lag is ${formatDuration(oldestMs)}`);
    }
    case "load-progress": {
      const counts = event.profiles.map(
        ({ profile, ok, fail, unknown }) =>
          `${profileLabel(profile)} ${ok} ok, ${fail + unknown} failed or indeterminate`,
      );
      return plain(`clients in ${event.region}: ${counts.join("; ")}`);
    }
    default:
      event satisfies never;
      return plain("");
  }
}

const COMMON_FIELDS = new Set(["atMs", "at", "wall", "component", "place", "event"]);

/** An event from another version, or with a missing field, is shown raw. */
export function describeEvent(event: TimelineEvent): EventDescription {
  const raw = (): EventDescription => {
    const rest = Object.entries(event).filter(([key]) => !COMMON_FIELDS.has(key));
    return plain(`${event.event}${formatDetail(Object.fromEntries(rest))}`);
  };
  try {
    const description = describeKnownEvent(event);
    return description.text === "" || description.text.includes("undefined") ? raw() : description;
    // oxlint-disable-next-line outlast/no-discarded-error -- Events come from files, unvalidated, and are then shown as they are.
  } catch {
    return raw();
  }
}
