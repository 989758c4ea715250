// Performs the steps of a plan's rollout (src/failover/state-machine/operations/plan-rollout.ts).
import { includesSite, type Rollout, type SiteIdentity } from "../../../core/api/applied-plan.ts";
import type { RoutineOperation } from "../../state-machine/operations/operation.ts";
import { planChangeRefusal, siteIdentities } from "../../state-machine/operations/plan-rollout.ts";
import { bestSwitchoverTarget } from "../../state-machine/workflows/switchover-target.ts";
import type { PlanFollower } from "../plan/follower.ts";
import { isSteadyState, type StoreMember } from "../store/local-member.ts";
import { type ClusterState, clusterStateFrom, readClusterState, servingPrimary } from "./cluster-state.ts";
import { firstOf, notInstalledReason, statusesOf, statusOf } from "./plan-proposal.ts";
import {
  NOTHING_TO_REPORT,
  type OperationStepOutcome,
  type OperationStepsOptions,
  SWITCHOVER_TRIES,
  waitUntilClear,
} from "./steps.ts";

export interface PlanStepsOptions extends OperationStepsOptions {
  readonly planFollower: PlanFollower;
  readonly storeMember: Pick<StoreMember, "removeMember" | "admitLearner">;
  /** Resolves when the agent with the previous plan is gone. */
  readonly started: Promise<void>;
}

type Perform = (
  options: PlanStepsOptions,
  operation: RoutineOperation & { readonly rollout: Rollout },
) => Promise<OperationStepOutcome>;

const STEP_MS = 60_000;
const AGENT_RESTART_MS = 10_000;
/** A switchover, or a clean shutdown. */
const LONG_STEP_MS = 180_000;

const resultOf = (obstacle: string | null, what: string | null): OperationStepOutcome =>
  obstacle === null ? { what } : { refused: obstacle };
const listOf = (sites: readonly SiteIdentity[]) => sites.map(({ name }) => name).join(", ");

const validate: Perform = async (options, { request, rollout }) => {
  const { planFollower, member } = options;
  const target = await planFollower.file.resolve(request.kind === "apply" ? request.settings : {});
  if ("refused" in target) return target;
  if (rollout.added.length > 0 && !(await member.hasData()))
    return { refused: "the site has no data yet; wait until it has been cloned" };
  const known = siteIdentities(planFollower.running().plan);
  const unknownSites = siteIdentities(target).filter((site) => !includesSite(known, site));
  const notInstalled = () => firstOf(unknownSites.map((site) => notInstalledReason(options, site)));
  return resultOf(
    planChangeRefusal(planFollower.running().plan, target) ??
      (await waitUntilClear(options, AGENT_RESTART_MS, notInstalled)),
    null,
  );
};

function misplacedPrimaryReason({ decisions }: PlanStepsOptions, { primaries }: Rollout): string | null {
  const primary = servingPrimary(decisions);
  if (primary === null || !isSteadyState(decisions.state().view))
    return "a failover or switchover has not finished; see 'outlast status'";
  return primaries.includes(primary) ? null : `${primary} is the primary, which the new plan does not allow`;
}

const handover: Perform = async (options, { rollout, by, person, reason, summary }) => {
  const { decisions, workflows } = options;
  const request = { kind: "switchover", by, reason: reason ?? summary } as const;
  let [tries, lastRefusal] = [0, ""];
  let id: string | null = null;
  const obstacle = await waitUntilClear(options, LONG_STEP_MS, async () => {
    const workflow = id === null ? undefined : await workflows.read(id);
    if (workflow !== undefined && workflow?.ended == null) return "the switchover has not finished";
    const misplaced = misplacedPrimaryReason(options, rollout);
    if (misplaced === null) return null;
    if (isSteadyState(decisions.state().view) && tries < SWITCHOVER_TRIES) {
      const { standbys } = await readClusterState(options);
      const target = bestSwitchoverTarget(standbys.filter(({ name }) => rollout.primaries.includes(name)));
      const started =
        typeof target === "string" ? await workflows.begin({ ...request, to: target }, person) : target;
      if ("refused" in started) lastRefusal = `: ${started.refused}`;
      else [id, tries] = [started.id, tries + 1];
    }
    return misplaced + lastRefusal;
  });
  const primary = servingPrimary(decisions);
  return resultOf(obstacle, id === null ? null : `switched over to ${primary}`);
};

/** A site that does not respond leaves the synchronous set as after any failure, if it can. */
const withdraw: Perform = async (options, { rollout }) => {
  const reasonFor = async (site: SiteIdentity) => {
    const status = await statusOf(options, site);
    if (typeof status === "string" || status.recovery?.role === "witness") return null;
    // A fenced site cannot seal either, yet it streams, and so stays in the set until it stops.
    if (status.recovery?.distrust != null) return null;
    const { view } = options.decisions.state();
    // A site publishes no seal while its database is down.
    const cannotSeal = status.recovery?.role === "down";
    const isOut =
      view !== null &&
      (cannotSeal || view.seals[site.name]?.value.unpromotable === true) &&
      view.opened?.value.standbys.includes(site.name) === false;
    return isOut || status.member.data === "empty" ? null : `${site.name} is still a synchronous standby`;
  };
  return resultOf(
    await waitUntilClear(options, STEP_MS, () => firstOf(rollout.removed.map(reasonFor))),
    null,
  );
};

/** A failover may have moved the primary since the handover. */
const commit: Perform = async (options, operation) => {
  const outcome = await handover(options, operation);
  if ("refused" in outcome) return outcome;
  const stored = `stored revision ${operation.rollout.revision} of the plan`;
  return { what: outcome.what === null ? stored : `${outcome.what}, and ${stored}` };
};

const removeStoreMembers = (options: PlanStepsOptions, { removed }: Rollout) =>
  waitUntilClear(options, STEP_MS, async () => {
    for (const site of removed) {
      const outcome = await options.storeMember.removeMember(site, options.signal);
      if (outcome.kind !== "done")
        return `cannot remove ${site.name} from the consensus store: ${outcome.failure.what}`;
    }
    return null;
  });

/** A site that still runs would join the store again. If it does not stop, it is barred all the same, and `admit` removes it. */
const evict: Perform = async (options, { rollout }) => {
  const isRunning = async (site: SiteIdentity) =>
    typeof (await statusOf(options, site)) === "string" ? null : "";
  await waitUntilClear(options, LONG_STEP_MS, () => firstOf(rollout.removed.map(isRunning)));
  return resultOf(
    await removeStoreMembers(options, rollout),
    `removed ${listOf(rollout.removed)} from the consensus store`,
  );
};

/** If the plan differs, this agent is replaced during the step, and its successor completes it. */
const adopt: Perform = async (options, { rollout }) => {
  const { planFollower } = options;
  await options.started;
  const isAdopted = () => (planFollower.running().revision ?? 0) >= rollout.revision;
  await waitUntilClear(options, STEP_MS, async () =>
    isAdopted() || planFollower.refusal() !== null ? null : "",
  );
  if (isAdopted()) return { what: "runs the new plan" };
  const busyReason = planFollower.busyReason();
  return busyReason === null
    ? { refused: planFollower.refusal() ?? "the site cannot record the plan; see 'outlast status'" }
    : { what: `will adopt the plan when it no longer ${busyReason}` };
};

/** Any data site may become the primary, so each must know a new site before that can start an epoch. */
const admit: Perform = async (options, { rollout }) => {
  const { added, revision } = rollout;
  const reasonFor = async (site: SiteIdentity) => {
    const status = await statusOf(options, site);
    return typeof status === "object" && (status.plan?.revision ?? 0) >= revision
      ? null
      : `${listOf(added)} cannot be admitted until ${site.name} runs the new plan; then run the command again`;
  };
  const others = added.length === 0 ? [] : options.plan.members.filter((site) => !includesSite(added, site));
  const obstacle =
    (await removeStoreMembers(options, rollout)) ??
    (await waitUntilClear(options, LONG_STEP_MS, () => firstOf(others.map(reasonFor))));
  return resultOf(obstacle, null);
};

/** Waits for the sites that have no steps of their own: witnesses and new sites. */
const join: Perform = async (options, { rollout, primary: formerPrimary }) => {
  const { plan } = options.planFollower.running();
  const notes = new Map<string, string>();
  const sites = siteIdentities(plan);
  const reasonFor = (site: SiteIdentity, { statuses, standbys }: ClusterState) => {
    const isAdded = includesSite(rollout.added, site);
    const status = statuses.get(site.name) ?? "no response";
    if (typeof status === "string") {
      notes.set(site.name, `${site.name} does not answer, and catches up when it is back`);
      return isAdded ? `${site.name} has not started: ${status}` : null;
    }
    notes.delete(site.name);
    const { recovery } = status;
    if (!isAdded && recovery?.role !== "witness") return null;
    if (isAdded && recovery?.store.inContact !== true)
      return `${site.name} has not joined the consensus store: ${recovery?.store.because}`;
    if ((status.plan?.revision ?? 0) < rollout.revision) return `${site.name} has not adopted the plan`;
    if (isAdded) notes.set(site.name, `${site.name} has joined`);
    if (recovery?.role === "witness") return null;
    if (standbys.some(({ name, lagBytes }) => name === site.name && lagBytes !== null)) return null;
    notes.set(
      site.name,
      `${site.name} has joined, and does not stream yet: 'outlast status' shows its clone`,
    );
    return "";
  };
  const obstacle = await waitUntilClear(options, STEP_MS, async () => {
    const state = clusterStateFrom(options, await statusesOf(options, sites));
    const reasons = sites.map((site) => reasonFor(site, state));
    const allVote = rollout.added.length === 0 || (await options.storeMember.admitLearner(options.signal));
    if (!allVote)
      reasons.push(`the consensus store has not given ${listOf(rollout.added)} a vote: check the firewalls`);
    return reasons.find(Boolean) ?? (reasons.includes("") ? "" : null);
  });
  const primary = servingPrimary(options.decisions);
  if (primary !== formerPrimary && rollout.primaries.includes(formerPrimary))
    notes.set("", `${formerPrimary} has ceased to be the primary meanwhile: 'outlast history' says why`);
  return resultOf(obstacle || null, [...notes.values()].join("; ") || null);
};

export const PLAN_PERFORMERS = {
  validate,
  handover,
  withdraw,
  commit,
  evict,
  adopt,
  admit,
  join,
  finish: async () => NOTHING_TO_REPORT,
} as const satisfies Record<string, Perform>;
