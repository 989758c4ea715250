// Fetches a workload's history from its agents (failovers and operations) and its DNS servers (drains), and formats it.
import type { z } from "zod";
import {
  actualLossLabel,
  causesLabel,
  historyKindLabel,
  historyOutcomeLabel,
} from "../../core/api/history-labels.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { hasWorkload, type Plan, type RoutingPlan } from "../../core/plan/plan.ts";
import { planBalancers } from "../../network/balancer/balancer-client.ts";
import { fetchDrainHistory } from "../../network/balancer/drains/drain-history.ts";
import { requestErrorMessage } from "../../platform/protocols/http/client.ts";
import { agentUrl } from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import { type AgentHistoryEntry, agentHistorySchema } from "../../core/api/agent-workflows.ts";
import { abortAfter } from "../../platform/runtime/clock.ts";
import { currentHost } from "../host.ts";
import { isHandover } from "../state-machine/workflows/steps.ts";

const CALL_TIMEOUT_MS = 3_000;

export interface WorkloadHistory {
  /** The site whose agent returned the history, or, without a primary, the first whose DNS server did. */
  readonly toldBy: string;
  /** The sites whose DNS servers returned their drains. If there is none, drains are missing from `items`. */
  readonly drainsFrom: readonly string[];
  readonly items: readonly AgentHistoryEntry[];
}

/** Throws NO_HISTORY (exit 3). Only a workload with a primary has failovers, and it need not run DNS servers. */
export async function fetchHistory(
  plan: RoutingPlan,
  via: string | undefined,
  signal: AbortSignal,
): Promise<WorkloadHistory> {
  const servers = planBalancers(plan).filter(
    ({ kind, name: site }) => kind === "dns" && (via ?? site) === site,
  );
  const [failovers, drains] = await Promise.all([
    hasWorkload(plan) ? fetchFailoverHistory(plan, via, signal) : null,
    fetchDrainHistory(plan.name, servers),
  ]);
  const sourceSite = failovers?.site ?? drains.sources[0];
  if (sourceSite === undefined)
    throw definiteError(
      "NO_HISTORY",
      3,
      drains.failures.join("; ") || "the plan has no address for a DNS server",
      `plan ${plan.name}`,
      "check that a DNS server is running; the history of a plan without a primary consists of its drains",
    );
  const items = [...(failovers?.items ?? []), ...drains.items].toSorted((a, b) =>
    (a.at ?? "").localeCompare(b.at ?? ""),
  );
  return { toldBy: sourceSite, drainsFrom: drains.sources, items };
}

/** Returns the history from the first of the plan's agents that gives it, or null if the workload has no primary and so keeps none. */
export async function fetchFailoverHistory(
  plan: Plan,
  via: string | undefined,
  signal: AbortSignal,
): Promise<z.infer<typeof agentHistorySchema> | null> {
  const answered = new AbortController();
  const deadline = AbortSignal.any([signal, answered.signal, abortAfter(CALL_TIMEOUT_MS)]);
  /** Returns the reason if the agent gives no history. */
  async function ask(name: string, baseUrl: string) {
    try {
      const { status, body } = await currentHost().requestJson(baseUrl + AGENT_ROUTES.history.path, deadline);
      if (status === 200) return agentHistorySchema.parse(body);
      if (status === 404) return null;
      return `${name}: ${(body as { error?: string } | null)?.error ?? `HTTP ${status}`}`;
    } catch (cause) {
      return `${name}: ${requestErrorMessage(cause)}`;
    }
  }
  const sites = plan.sites.filter(({ name }) => via === undefined || name === via);
  const reasons: string[] = [];
  // All are asked at once, so that silent sites cost one timeout together.
  for (const asking of sites.map((site) => ask(site.name, agentUrl(site)))) {
    const answer = await asking;
    if (typeof answer !== "string") {
      answered.abort();
      return answer;
    }
    reasons.push(answer);
  }
  throw new OutlastError({
    code: "NO_HISTORY",
    definite: true,
    what: reasons.join("; "),
    where: `plan ${plan.name}`,
    next: "check that an agent is running and that the consensus store has a quorum",
  });
}

const EVENT_LABELS: Readonly<Record<string, string>> = {
  "last-renewal": "last renewal",
  released: "lease released",
  detected: "new epoch",
  restarted: "failover restarted",
};

function explanationLines({
  kind,
  why,
  causes = [],
  observations = [],
  timeline,
}: AgentHistoryEntry): string[] {
  // The headline names the requester.
  const faults = causes.filter((cause) => cause.kind !== "requested");
  const cause = causesLabel(faults);
  const events = (timeline?.events ?? []).map(
    ({ event, site, atMs }) =>
      `${site === undefined ? "" : `${site} `}${EVENT_LABELS[event] ?? event} ${(atMs / 1_000).toFixed(2)} s`,
  );
  const isRoutine = isHandover(kind) && faults.length === 0;
  return [
    ...(why === null ? [] : [`  reason: ${why}`]),
    ...(cause === null || cause === why ? [] : [`  cause: ${cause}`]),
    ...(isRoutine ? [] : observations.map(({ site, words }) => `  observed by ${site}: ${words}`)),
    ...(timeline === undefined ? [] : [`  timeline at ${timeline.site}: ${events.join(", ")}`]),
  ];
}

export function formatFailoverHistory(items: readonly AgentHistoryEntry[]): string[] {
  if (items.length === 0) return ["no events have been recorded"];
  return items.flatMap((entry) => {
    const direction = [entry.from, entry.to].filter((site) => site !== null).join(" → ");
    const headline = [
      entry.at ?? "at an unknown time",
      `${historyKindLabel(entry)}${direction === "" ? "" : ` ${direction}`}`,
      ...(entry.epoch === null ? [] : [`epoch ${entry.epoch}`]),
      `${entry.person == null ? "" : "certified "}by ${entry.by}`, // A prefix, so a typed name cannot fake it.
      historyOutcomeLabel(entry),
    ].join("  ");
    const actualLoss = actualLossLabel(entry);
    return [
      headline,
      ...explanationLines(entry),
      ...(entry.because === null ? [] : [`  outcome: ${entry.because}`]),
      ...(entry.predictedLoss === null ? [] : [`  predicted data loss: ${entry.predictedLoss.words}`]),
      ...(actualLoss === null ? [] : [`  actual data loss: ${actualLoss}`]),
      ...(entry.emptiedTables === undefined ? [] : [`  emptied: ${entry.emptiedTables.join(", ")}`]),
      ...(entry.needsReview === true
        ? ["  the loss exceeds the RPO objective, and awaits 'outlast review'"]
        : []),
      ...entry.steps.map(({ step, what, by }) => `  ${step} (${by}): ${what}`),
    ];
  });
}
