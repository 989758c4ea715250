// Folds the lab's events into its current state. Pure. The state is used to wait for conditions and to display
// progress; no measurement depends on it.
import { type OutlastEvent, eventLocationOf } from "../../../core/event.ts";
import { dataSites, type Plan } from "../../../core/plan/plan.ts";
import type { RedundancyView } from "../../../strategies/contract.ts";
import { strategyOf } from "../../../strategies/table.ts";
import { hostsStoppedBy, type StoredLabChange } from "../../lab/stored-change.ts";
import { type ClientProgress, withProgressReport } from "./client-progress.ts";

export interface LabView extends RedundancyView, ClientProgress {
  /** Site → since when its member of the consensus store has been ready, or null if it has stopped since. */
  readonly storeReadyNs: ReadonlyMap<string, bigint | null>;
  /** The sites whose agent has reported that its store member hangs or has no quorum. */
  readonly storeOutages: ReadonlySet<string>;
  /** Client region → the sites in its gateway's latest route. */
  readonly routes: ReadonlyMap<string, readonly string[]>;
  /** Site → its agent's latest warning or error since its member was last ready. */
  readonly agentWarnings: ReadonlyMap<string, string>;
}

export const EMPTY_LAB_VIEW: LabView = {
  commitStatus: new Map(),
  storeReadyNs: new Map(),
  storeOutages: new Set(),
  leader: null,
  term: 0,
  standbyReport: null,
  routes: new Map(),
  agentWarnings: new Map(),
  progress: new Map(),
};

const withEntry = <K, V>(map: ReadonlyMap<K, V>, key: K, value: V): ReadonlyMap<K, V> =>
  new Map([...map, [key, value]]);

const withoutWarning = (view: LabView, site: string): LabView => ({
  ...view,
  agentWarnings: new Map([...view.agentWarnings].filter(([each]) => each !== site)),
});

const STORE_PROBLEM = "problem STORE_MEMBER_DOWN";

function withStoreOutage(view: LabView, site: string, isDown: boolean): LabView {
  const others = [...view.storeOutages].filter((each) => each !== site);
  return { ...view, storeOutages: new Set(isDown ? [...others, site] : others) };
}

/** Agents log each problem when it appears and when it is resolved (src/failover/agent/readiness/problem-board.ts). */
function withAgentLog(
  view: LabView,
  site: string,
  { level, message }: { readonly level: string; readonly message: string },
): LabView {
  if (message.startsWith(STORE_PROBLEM)) return withStoreOutage(view, site, level !== "info");
  if (level !== "info") return { ...view, agentWarnings: withEntry(view.agentWarnings, site, message) };
  const resolved = /^(problem \w+) is resolved$/.exec(message)?.[1];
  const isLastWarning =
    resolved !== undefined && view.agentWarnings.get(site)?.startsWith(`${resolved}:`) === true;
  return isLastWarning ? withoutWarning(view, site) : view;
}

/** Logs are read one after another, so an older event from another log must not override a newer one. */
function withReadiness(view: LabView, site: string, able: boolean, atNs: bigint, because?: string): LabView {
  const previous = view.commitStatus.get(site);
  const current = { able, atNs, ...(because === undefined ? {} : { because }) };
  return previous !== undefined && previous.atNs > atNs
    ? view
    : { ...view, commitStatus: withEntry(view.commitStatus, site, current) };
}

/** The workload's member has the name of its site, so any other is the store's. */
function withStoreMember(
  view: LabView,
  event: OutlastEvent & { readonly member: string },
  readyNs: bigint | null,
): LabView {
  const site = eventLocationOf(event);
  return event.member === site
    ? view
    : {
        ...(readyNs === null ? view : withStoreOutage(view, site, false)),
        storeReadyNs: withEntry(view.storeReadyNs, site, readyNs),
      };
}

function withStoppedSite(view: LabView, site: string, atNs: bigint): LabView {
  const hasStoreStopped = (view.storeReadyNs.get(site) ?? atNs) < atNs;
  return {
    ...withReadiness(view, site, false, atNs),
    storeReadyNs: hasStoreStopped ? withEntry(view.storeReadyNs, site, null) : view.storeReadyNs,
  };
}

export function applyLabEvent(view: LabView, event: OutlastEvent): LabView {
  switch (event.event) {
    case "able-changed":
      return withReadiness(view, eventLocationOf(event), event.able, BigInt(event.at), event.because);
    case "member-exited":
      return withStoreMember(view, event, null);
    case "member-ready":
      return withoutWarning(withStoreMember(view, event, BigInt(event.at)), event.member);
    case "log":
      return event.component === "agent" ? withAgentLog(view, eventLocationOf(event), event) : view;
    case "epoch-changed":
      return event.phase === "opened" && event.epoch >= view.term && event.primary !== null
        ? { ...view, term: event.epoch, leader: event.primary }
        : view;
    case "term-changed":
      if (event.member !== eventLocationOf(event)) return view; // The consensus store's term, not the workload's.
      // A returning member may report an older term, so the highest wins.
      return event.term >= view.term && event.leader !== null
        ? { ...view, term: event.term, leader: event.leader }
        : view;
    case "replicas-changed": {
      const { primary, epoch, behind: laggingSites, isUnprotected = false } = event;
      const previous = view.standbyReport;
      const atNs = BigInt(event.at);
      const isOlder =
        previous !== null && (epoch < previous.epoch || (epoch === previous.epoch && atNs < previous.atNs));
      return isOlder
        ? view
        : { ...view, standbyReport: { primary, epoch, laggingSites, isUnprotected, atNs } };
    }
    case "route-changed": {
      const location = eventLocationOf(event);
      const region = location.startsWith("gateway/") ? location.slice("gateway/".length) : null;
      const group = event.groups.find((candidate) => candidate.region === region);
      return region === null || group === undefined
        ? view
        : { ...view, routes: withEntry(view.routes, region, group.sites) };
    }
    case "fault-applied":
      return stoppedBy(event).reduce(
        (updated, site) => withStoppedSite(updated, site, BigInt(event.at)),
        view,
      );
    case "load-progress":
      return withProgressReport(view, event);
    default:
      return view;
  }
}

/** Returns the sites whose processes the fault has stopped. */
export function stoppedBy({
  fault,
  target,
  detail,
}: Extract<OutlastEvent, { event: "fault-applied" }>): readonly string[] {
  const changes = (detail["changes"] ?? []) as readonly StoredLabChange[];
  return fault.startsWith("lose-site") ? [target] : changes.flatMap(hostsStoppedBy);
}

export const canSiteCommit = (view: LabView, site: string): boolean =>
  view.commitStatus.get(site)?.able === true;

export function isLabRedundant(view: LabView, plan: Plan): boolean {
  const { drillRules } = strategyOf(plan);
  return (
    drillRules.writableSites(view.leader).every((site) => canSiteCommit(view, site)) &&
    drillRules.redundancyGaps(view).length === 0
  );
}

/** Like `isLabRedundant`, but the reports about the lost sites must be newer than `sinceNs`, and every site must be in the store. */
export function isLabRedundantSince(
  view: LabView,
  plan: Plan,
  lostSites: readonly string[],
  sinceNs: bigint,
): boolean {
  if (!isLabRedundant(view, plan) || view.storeOutages.size > 0) return false;
  if (lostSites.some((site) => view.storeReadyNs.get(site) === null)) return false;
  // A witness does not appear in reports about redundancy.
  if (!dataSites(plan).some(({ name }) => lostSites.includes(name))) return true;
  return strategyOf(plan).drillRules.isReportedSince(view, lostSites, sinceNs);
}

/** Whether the workload is fully redundant, and every region's gateway has a route. */
export function isLabServing(view: LabView, plan: Plan): boolean {
  return (
    view.leader !== null &&
    isLabRedundant(view, plan) &&
    plan.regions.every((region) => (view.routes.get(region.name) ?? []).length > 0)
  );
}

/** Describes what `isLabServing` is still waiting for. */
export function describeNotServing(view: LabView, plan: Plan, otherwise = "nothing"): string {
  const unrouted = plan.regions
    .filter((region) => (view.routes.get(region.name) ?? []).length === 0)
    .map((region) => `${region.name} has no route`);
  const reasons = [...view.commitStatus]
    .map(([site, { because }]) => `${site}: ${because ?? "lost"}`)
    .join("; ");
  const leader = view.leader === null ? [reasons === "" ? "no leader" : `no leader (${reasons})`] : [];
  const outsideStore = [...view.storeReadyNs]
    .filter(([, readyNs]) => readyNs === null)
    .map(([site]) => `${site} has not rejoined the consensus store`);
  const obstacles = [
    ...leader,
    ...strategyOf(plan).drillRules.redundancyGaps(view),
    ...outsideStore,
    ...[...view.storeOutages].map(
      (site) => `the consensus store's member at ${site} does not answer or has no quorum`,
    ),
    ...unrouted,
  ];
  // The remedy is for a server, and the process ID is that of the site's own namespace.
  const warnings = [...view.agentWarnings].map(
    ([site, message]) => `last warning at ${site}: ${message.replace(/; run 'kill [^']*'$/, "")}`,
  );
  return [obstacles.join(", ") || otherwise, ...warnings].join("; ");
}
