// Decides whether a running cluster can change to another plan, what that involves, and in which order. Pure.
//
//   validate at each site ─► handover ─► withdraw ─► commit ─► evict ─► adopt at each site ─► admit ─► join ─► restarts ─► finish
//
//   handover   moves the primary, if the new plan does not allow it where it is
//   withdraw   takes the removed sites out of the synchronous set, while they can still seal
//   commit     stores the plan, and in the same swap bars the removed and the added sites from writing to the store
//   evict      waits until the removed sites have stopped, and removes their store members
//   admit      lifts the bar on the added sites, which every other site now knows
import { formatPlural } from "../../../core/text/quantities.ts";
import {
  type AppliedPlan,
  includesSite,
  type PlanSettings,
  type Rollout,
  type SiteIdentity,
  type StoredPlan,
} from "../../../core/api/applied-plan.ts";
import { planToleranceMs } from "../../../core/failover/lease-timings.ts";
import { planLeaseTimings, storeTimings } from "../../../core/failover/link-timings.ts";
import { formatDurationMs } from "../../../core/text/units.ts";
import { dataSites, hasSingleVoter, type Plan } from "../../../core/plan/plan.ts";
import { addressedSites } from "../../../core/plan/site-address.ts";
import { canonicalJson } from "../../../core/text/canonical-json.ts";
import { type OperationStep, operationSteps, type RoutineOperation, withStepResult } from "./operation.ts";

export interface RolloutInputs {
  readonly current: Plan;
  readonly target: Plan;
  readonly revision: number;
  readonly primary: string;
  /** The sites of the current plan whose agents respond. */
  readonly responding: readonly string[];
  /** The standbys that stream from the primary. */
  readonly streaming: readonly string[];
  /** An earlier rollout that has not finished. This one completes it. */
  readonly unfinished: Rollout | null;
}

export interface PlannedRollout {
  readonly rollout: Rollout;
  readonly steps: readonly OperationStep[];
  /** What clients will notice. */
  readonly effects: readonly string[];
}

const NEEDS_INSTALL = "needs 'outlast install' on every machine";
/** Enough for every site that may still return, and a bound on the record's size. */
const BARRED_MAX = 32;

const namesOf = (sites: readonly { readonly name: string }[]): string[] => sites.map(({ name }) => name);
export const siteIdentities = ({ sites }: Pick<Plan, "sites">): SiteIdentity[] =>
  addressedSites(sites).map(({ name, address }) => ({ name, address }));
const without = (sites: readonly SiteIdentity[], others: readonly SiteIdentity[]): SiteIdentity[] =>
  sites.filter((site) => !includesSite(others, site));
const union = (a: readonly SiteIdentity[], b: readonly SiteIdentity[]) => [...without(a, b), ...b];

const tunnelMembersOf = ({ sites, regions }: Plan): string =>
  canonicalJson([
    sites.map(({ name, address, endpoint }) => ({ name, address, endpoint })),
    regions.map(({ name, gateway, endpoint }) => ({ name, gateway, endpoint })),
  ]);

/** Returns why no running site may change from one plan to the other, whatever the cluster's state, or null. */
export function planChangeRefusal(current: Plan, target: Plan): string | null {
  if (current.eastWest !== undefined && tunnelMembersOf(current) !== tunnelMembersOf(target))
    return `a change to the tunnel's sites or gateways ${NEEDS_INSTALL}`;
  const converted = target.sites.find((site) =>
    current.sites.some(
      ({ name, address, witness }) =>
        name === site.name && address === site.address && witness !== site.witness,
    ),
  );
  if (converted !== undefined)
    return `${converted.name} cannot change between a witness and a data site: remove it, and then add it again`;
  const [before, after] = [siteIdentities(current), siteIdentities(target)];
  if (without(before, after).length + without(after, before).length === 0) return null;
  if (hasSingleVoter(current)) return `a change to the sites of a two-site plan ${NEEDS_INSTALL}`;
  return target.sites.length < 3
    ? `${target.sites.length} sites cannot keep the consensus store's quorum through a failure: keep at least three`
    : null;
}

function quorumRefusal({ current, responding, unfinished }: RolloutInputs, { added, removed }: Rollout) {
  if (added.length + removed.length === 0) return null;
  const kept = namesOf(without(without(siteIdentities(current), removed), added));
  const silent = kept.filter((name) => !responding.includes(name));
  const up = kept.length - silent.length;
  if (added.length > 0 && silent.length > 0)
    return `a site can be added only while all others are up, but ${silent.join(", ")} does not answer: bring it back, or remove it from the plan`;
  // A removed site stops before its store member is removed, so it counts as a voter that is down. A site that an
  // unfinished rollout has failed to add has nothing to stop.
  const voters = siteIdentities(current).filter(
    (site) => responding.includes(site.name) || !includesSite(unfinished?.added ?? [], site),
  );
  const stopping = voters.filter((site) => includesSite(removed, site));
  return up >= 2 && 2 * up > kept.length + stopping.length
    ? null
    : `the consensus store would lose its quorum: only ${up} of the ${kept.length} sites that stay ${up === 1 ? "is" : "are"} up; change fewer sites at once`;
}

/** Commits that have enough synchronous standbys now must have enough at every step. */
function commitRefusal({ current, target, primary, streaming }: RolloutInputs, rollout: Rollout) {
  const { acknowledgements = 0, whenReplicaLost } = target.strategy;
  if (acknowledgements === 0) return null;
  const countStandbys = (sites: readonly string[]) =>
    sites.filter((site) => site === primary || streaming.includes(site)).length - 1;
  const remaining = countStandbys(rollout.primaries);
  const restartsStandby = rollout.restarts.some((site) => rollout.primaries.includes(site));
  if (remaining - Number(restartsStandby) >= acknowledgements) return null;
  const isBlocked =
    countStandbys(current.strategy.candidates ?? []) < (current.strategy.acknowledgements ?? 0);
  if (!restartsStandby && (whenReplicaLost === "continue" || isBlocked)) return null;
  return `commits would stop: they need ${formatPlural(acknowledgements, "synchronous standby")}, and only ${Math.max(0, remaining - Number(restartsStandby))} would be streaming; add or bring back a standby first`;
}

function rolloutOf({ current, target, revision, primary, streaming, unfinished }: RolloutInputs): Rollout {
  const [before, after] = [siteIdentities(current), siteIdentities(target)];
  const added = union(
    (unfinished?.added ?? []).filter((site) => includesSite(after, site)),
    without(after, before),
  );
  const kept = dataSites(target).filter(({ name }) => name === primary || !namesOf(added).includes(name));
  const keptNames = namesOf(
    kept.filter(({ name, address }) => includesSite(before, { name, address: address ?? "" })),
  );
  const delayOf = (plan: Plan, site: string) => plan.sites.find(({ name }) => name === site)?.applyDelayMs;
  const candidates = (target.strategy.candidates ?? []).filter((site) => keptNames.includes(site));
  return {
    revision,
    added: added.filter(({ name }) => !keptNames.includes(name)),
    removed: without(union(unfinished?.removed ?? [], before), after),
    primaries: candidates.toSorted((a, b) => Number(streaming.includes(b)) - Number(streaming.includes(a))),
    restarts: keptNames.filter(
      (site) =>
        delayOf(current, site) !== delayOf(target, site) || unfinished?.restarts.includes(site) === true,
    ),
    // A primary waits for its synchronous standbys until its epoch ends.
    restartsPrimary:
      target.strategy.acknowledgements === 0 &&
      (current.strategy.acknowledgements !== 0 || unfinished?.restartsPrimary === true),
  };
}

function effectsOf({ primary, current, target }: RolloutInputs, rollout: Rollout): string[] {
  const { primaries, removed, added, restarts, restartsPrimary } = rollout;
  const isWitness = (site: string) => !namesOf(dataSites(target)).includes(site);
  const resets = [
    ...(primaries.includes(primary)
      ? []
      : [`a switchover from ${primary} to ${primaries[0]} comes first, and clients reconnect`]),
    ...removed.map(({ name }) => `${name} stops serving and keeps its data; its read-only clients reconnect`),
    ...restarts.map((site) => `the database of ${site} restarts, and its clients reconnect`),
    ...(restartsPrimary ? ["the primary restarts after a switchover, and clients reconnect"] : []),
  ];
  const [before, after] = [current, target].map(planToleranceMs);
  return [
    ...(resets.length === 0 ? ["no connection is reset"] : resets),
    ...(after === undefined || after === before
      ? []
      : [
          `a silent primary is tolerated for ${formatDurationMs(after)}${before === undefined ? "" : `, instead of ${formatDurationMs(before)}`}`,
        ]),
    ...added.map(({ name }) => `${name} joins${isWitness(name) ? "" : ", and is cloned from the primary"}`),
    ...(storeTimings(target).electionTimeoutMs < storeTimings(current).electionTimeoutMs
      ? ["the consensus store keeps its longer election timeout until you restart the agents, one at a time"]
      : []),
  ];
}

export function planRollout(inputs: RolloutInputs): PlannedRollout | { readonly refused: string } {
  const { current, target, primary, responding, streaming } = inputs;
  const changeRefusal = planChangeRefusal(current, target);
  if (changeRefusal !== null) return { refused: changeRefusal };
  const rollout = rolloutOf(inputs);
  const { added, removed, primaries, restarts } = rollout;
  const coordinator = primaries.includes(primary) ? primary : primaries[0];
  if (coordinator === undefined || (coordinator !== primary && !streaming.includes(coordinator)))
    return {
      refused: `${primary} cannot stay the primary, and no standby that may take over is streaming; add or bring back a standby first`,
    };
  const silentRestart = restarts.find((site) => !responding.includes(site));
  const refused =
    quorumRefusal(inputs, rollout) ??
    commitRefusal(inputs, rollout) ??
    (silentRestart === undefined ? null : `${silentRestart} must restart, but does not answer`);
  if (refused !== null) return { refused };

  const standbys = namesOf(dataSites(target)).filter(
    (site) => site !== coordinator && responding.includes(site) && !namesOf(added).includes(site),
  );
  // No standby may lose patience sooner than the primary renews its lease.
  const isSlower = planLeaseTimings(target).renewalMs > planLeaseTimings(current).renewalMs;
  const sites = isSlower ? [...standbys, coordinator] : [coordinator, ...standbys];
  const atEach = (kind: OperationStep["kind"]) => sites.map((site) => ({ kind, site }));
  const once = (isNeeded: boolean, kind: OperationStep["kind"]) =>
    isNeeded ? [{ kind, site: coordinator }] : [];
  const steps = [
    ...atEach("validate"),
    ...once(
      (current.strategy.candidates ?? []).some((site) => !primaries.includes(site)),
      "handover",
    ),
    ...once(removed.length > 0, "withdraw"),
    ...once(true, "commit"),
    ...once(removed.length > 0, "evict"),
    ...atEach("adopt"),
    ...once(added.length + removed.length > 0, "admit"),
    ...once(true, "join"),
    ...once(true, "finish"),
  ];
  return { rollout, steps, effects: effectsOf(inputs, rollout) };
}

/** Inserts the rolling restart before the last step. It is planned this late, because the primary may have moved. */
export function withRestartSteps(operation: RoutineOperation, primary: string): RoutineOperation {
  const { restarts = [], restartsPrimary = false } = operation.rollout ?? {};
  const sites = [
    ...restarts.filter((site) => site !== primary),
    ...(restartsPrimary || restarts.includes(primary) ? [primary] : []),
  ];
  const restartSteps = sites.flatMap((site) => operationSteps({ kind: "restart", site }, primary, [site]));
  return { ...operation, primary, steps: operation.steps.toSpliced(-1, 0, ...restartSteps) };
}

/**
 * Lets `successor` go on with a rollout whose current site is silent. Until the plan is stored, a silent site ends it if the
 * sites change, because the quorum was counted with that site. Returns null if the operation must end.
 */
export function withSilentSite(operation: RoutineOperation, successor: string): RoutineOperation | null {
  const { rollout, steps, results } = operation;
  const step = steps[results.length];
  if (rollout === undefined || step === undefined || isRestartStep(step)) return null;
  const isStored = results.length > steps.findIndex(({ kind }) => kind === "commit");
  if (!isStored && rollout.added.length + rollout.removed.length > 0) return null;
  if (step.kind === "validate" || step.kind === "adopt") return withStepResult(operation, { what: null });
  return { ...operation, steps: steps.with(results.length, { ...step, site: successor }) };
}

export const isRestartStep = ({ kind }: OperationStep): boolean =>
  ["check", "restart", "switchover", "verify"].includes(kind);

/** Returns the store's record after a step that changes it, and otherwise null. */
export function storedPlanAfter(
  kind: OperationStep["kind"],
  { request, rollout }: RoutineOperation,
  stored: StoredPlan | null,
): StoredPlan | null {
  if (request.kind !== "apply" || rollout === undefined) return null;
  const { revision, added, removed } = rollout;
  if (kind === "commit") {
    const earlier = without(stored?.barred ?? [], stored?.rollout?.added ?? []);
    const barred = union(earlier, [...removed, ...added]).slice(-BARRED_MAX);
    return { revision, settings: request.settings, barred, rollout };
  }
  if (stored === null) return null;
  if (kind === "admit") return { ...stored, barred: without(stored.barred, added) };
  return kind === "finish" ? { ...stored, rollout: null } : null;
}

export type PlanAdoption =
  /** The site has been removed. */
  | "leave"
  /** The stored settings replace the site's, including those that it has from `install`. */
  | "adopt"
  /** The site has missed the rollout, so it keeps what `install` has changed there meanwhile. */
  | "catch-up"
  /** The site keeps its settings, as those of the stored revision. */
  | "keep"
  /** The site is newly installed, perhaps from an outdated file (`planForNewSite`). */
  | "ask-peers"
  | "wait";

/** `revision` is the site's own. A newly installed site has none. */
export function decidePlanAdoption(
  self: SiteIdentity,
  revision: number | null,
  stored: StoredPlan | null,
  running: RoutineOperation | null,
): PlanAdoption {
  if (stored === null) return (revision ?? 0) === 0 ? "keep" : "wait";
  if (includesSite(without(stored.barred, stored.rollout?.added ?? []), self)) return "leave";
  if (revision !== null && revision >= stored.revision) return revision === stored.revision ? "keep" : "wait";
  if (running?.rollout?.revision !== stored.revision) return revision === null ? "ask-peers" : "catch-up";
  const { steps, results } = running;
  const ownTurn = steps.findIndex(({ kind, site }) => kind === "adopt" && site === self.name);
  const turn = ownTurn === -1 ? steps.findIndex(({ kind }) => kind === "adopt") : ownTurn;
  return results.length >= turn ? "adopt" : "wait";
}

/**
 * Returns the plan that a newly installed site takes, or null if that is unknown. The peers' plans are newer than the stored
 * one, because they include what `install` has changed since.
 */
export function planForNewSite(
  own: PlanSettings,
  stored: AppliedPlan,
  published: readonly AppliedPlan[],
): AppliedPlan | null {
  const current = published.filter(({ revision }) => revision === stored.revision);
  const isOwn = ({ settings }: AppliedPlan) => canonicalJson(settings) === canonicalJson(own);
  return [stored, ...current].find(isOwn) ?? current[0] ?? null;
}

/** Whether a site that is being removed must no longer be promoted or synchronous. */
export const isWithdrawn = (self: SiteIdentity, running: RoutineOperation | null): boolean =>
  running !== null &&
  includesSite(running.rollout?.removed ?? [], self) &&
  running.results.length >= running.steps.findIndex(({ kind }) => kind === "withdraw");

/**
 * Whether a new site must wait before it starts its store member. `peers` are those that respond. Without a rollout, one
 * site that knows it suffices, because an operator is then installing the plan site by site.
 */
export function mustAwaitRollout(
  self: SiteIdentity,
  peers: readonly { readonly sites: readonly SiteIdentity[]; readonly isApplying: boolean }[],
): boolean {
  const knowing = peers.filter(({ sites }) => includesSite(sites, self));
  return (
    knowing.length < peers.length && (knowing.length === 0 || peers.some(({ isApplying }) => isApplying))
  );
}
