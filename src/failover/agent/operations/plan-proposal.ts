// Gathers the cluster's state from which the rollout of a plan is decided.
import { AGENT_ROUTES } from "../../../core/api/agent-routes.ts";
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { PlanSettings, SiteIdentity } from "../../../core/api/applied-plan.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { componentUrl } from "../../../platform/certificates/tls-identity.ts";
import { callAgent } from "../../client/call-agent.ts";
import {
  type PlannedRollout,
  planRollout,
  siteIdentities,
} from "../../state-machine/operations/plan-rollout.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";
import type { PlanFollower } from "../plan/follower.ts";
import { clusterStateFrom, type ClusterStateOptions } from "./cluster-state.ts";
import type { StoredOperations } from "./store.ts";

const PROBE_MS = 2_000;

export const statusOf = ({ plan, signal }: ClusterStateOptions, site: SiteIdentity) =>
  fetchPeerStatus({ ...site, excessRoundTripMs: plan.timings.excessRoundTripMs }, signal);
export const statusesOf = async (options: ClusterStateOptions, sites: readonly SiteIdentity[]) =>
  new Map(await Promise.all(sites.map(async (site) => [site.name, await statusOf(options, site)] as const)));
export const firstOf = async (reasons: readonly Promise<string | null>[]) =>
  (await Promise.all(reasons)).find((reason) => reason !== null) ?? null;

/** With TLS, the answer proves that the machine has a site's certificate, before any site admits its address. */
export async function notInstalledReason(
  { plan, signal }: ClusterStateOptions,
  { name, address }: SiteIdentity,
) {
  const timeoutMs = linkTimeoutMs(PROBE_MS, "request", plan.timings);
  const baseUrl = componentUrl(address, PORTS.agent);
  const response = await callAgent(baseUrl, AGENT_ROUTES.live.path, signal, undefined, timeoutMs);
  return (response?.body as { site?: unknown } | undefined)?.site === name
    ? null
    : `no agent of ${name} answers at ${address}: first run 'outlast install --site ${name}' there, with the new plan`;
}

const cannotApplyReason = ({ site, plan }: AgentStatus): string | null =>
  plan === undefined ? `the agent of ${site} runs release 0.1.0: upgrade Outlast on every site first` : null;

/** Changes nothing. */
export async function proposeRollout(
  options: ClusterStateOptions & { readonly planFollower: PlanFollower },
  settings: PlanSettings,
  stored: StoredOperations,
): Promise<PlannedRollout | { readonly refused: string }> {
  const { plan: current } = options.planFollower.running();
  const target = await options.planFollower.file.resolve(settings);
  if ("refused" in target) return target;
  const answers = await statusesOf(options, siteIdentities(current));
  const { primary, standbys } = clusterStateFrom(options, answers);
  if (primary === null) return { refused: "no site is the primary now; see 'outlast status'" };
  const statuses = [...answers.values()].filter((status) => typeof status !== "string");
  const outdated = statuses.map(cannotApplyReason).find((reason) => reason !== null);
  if (outdated !== undefined) return { refused: outdated };
  const planned = planRollout({
    current,
    target,
    revision: 1 + Math.max(stored.plan?.revision ?? 0, ...statuses.map(({ plan }) => plan?.revision ?? 0)),
    primary,
    responding: statuses.map(({ site }) => site),
    streaming: standbys.filter(({ lagBytes }) => lagBytes !== null).map(({ name }) => name),
    unfinished: stored.plan?.rollout ?? null,
  });
  if ("refused" in planned) return planned;
  const refused = await firstOf(planned.rollout.added.map((site) => notInstalledReason(options, site)));
  return refused === null ? planned : { refused };
}
