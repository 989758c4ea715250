// A routine operation (restart, reload, configuration change, scheduled switchover) as a list of steps. Each step belongs to one site, whose
// agent performs it and records the result. Pure.
//
//   restart      check at each site ─► restart each standby ─► switchover ─► restart the former primary ─► verify at each site
//   reload       check at each site ─► reload at each site
//   config       check at each site ─► commit to the store ─► confirm at each site
//   credentials  check at each site ─► rotate the password in the store ─► login from each site
//   switchover   waits for its time ─► switchover
//   apply        plan-rollout.ts
import type { SettingChanges } from "../../../core/failover/setting-changes.ts";
import type { PlanSettings, Rollout } from "../../../core/api/applied-plan.ts";

export type OperationRequest =
  | {
      readonly kind: "restart";
      /** If absent, all data sites restart. */
      readonly site?: string | undefined;
      readonly pendingOnly?: boolean | undefined;
      /** Accepts that commits wait while a standby restarts. */
      readonly force?: boolean | undefined;
    }
  | { readonly kind: "reload"; readonly site?: string | undefined }
  | { readonly kind: "config"; readonly changes: SettingChanges }
  | { readonly kind: "rotate-credentials" }
  /** `revision` is the one that the requester has compared the settings with. */
  | { readonly kind: "apply"; readonly settings: PlanSettings; readonly revision: number }
  | { readonly kind: "scheduled-switchover"; readonly at: string; readonly to?: string | undefined };

export const OPERATION_STEP_KINDS = [
  "check",
  "restart",
  "switchover",
  "verify",
  "reload",
  "commit",
  "confirm",
  "rotate",
  "login",
  "validate",
  "handover",
  "withdraw",
  "evict",
  "adopt",
  "admit",
  "join",
  "finish",
] as const;

export interface OperationStep {
  readonly kind: (typeof OPERATION_STEP_KINDS)[number];
  readonly site: string;
}

export interface OperationStepResult {
  /** Null if there is nothing to report. */
  readonly what: string | null;
  /**
   * From the check before a restart: the server process to replace, or null if none runs. Absent if the site needs no
   * restart.
   */
  readonly process?: string | null | undefined;
  /** From the check before an unset: the values that this site would fall back to. */
  readonly fallbacks?: SettingChanges | undefined;
  /** From a rotation: the store revision of the new password. */
  readonly passwordRevision?: number | undefined;
}

export interface RoutineOperation {
  readonly id: string;
  readonly request: OperationRequest;
  readonly summary: string;
  /** The primary at the time of the request. */
  readonly primary: string;
  readonly by: string;
  readonly person: string | null;
  readonly reason: string | null;
  /** RFC 3339. */
  readonly askedAt: string;
  readonly changedAt: string;
  /** Present if the request is to apply a plan. */
  readonly rollout?: Rollout | undefined;
  readonly steps: readonly OperationStep[];
  /** results[i] belongs to steps[i]; the current step is steps[results.length]. */
  readonly results: readonly OperationStepResult[];
  readonly ended: "done" | "refused" | "cancelled" | null;
  readonly endedBecause: string | null;
}

/** `sites` lists all data sites. */
export function operationSteps(
  request: Exclude<OperationRequest, { kind: "apply" }>,
  primary: string,
  dataSites: readonly string[],
): OperationStep[] {
  const onlySite = "site" in request ? request.site : undefined;
  const standbys = dataSites.filter((site) => site !== primary && (onlySite ?? site) === site);
  const primaryIfIncluded = (onlySite ?? primary) === primary ? [primary] : [];
  const stepsAt = (kind: OperationStep["kind"], stepSites = [...standbys, ...primaryIfIncluded]) =>
    stepSites.map((site) => ({ kind, site }));
  switch (request.kind) {
    case "restart":
      return [
        ...stepsAt("check"),
        ...stepsAt("restart", standbys),
        ...stepsAt("switchover", primaryIfIncluded),
        ...stepsAt("restart", primaryIfIncluded),
        ...stepsAt("verify"),
      ];
    case "reload":
      return [...stepsAt("check"), ...stepsAt("reload")];
    case "config":
      return [...stepsAt("check"), ...stepsAt("commit", primaryIfIncluded), ...stepsAt("confirm")];
    case "rotate-credentials":
      return [...stepsAt("check"), ...stepsAt("rotate", primaryIfIncluded), ...stepsAt("login")];
    case "scheduled-switchover":
      return stepsAt("switchover", primaryIfIncluded);
    default:
      return request satisfies never;
  }
}

export const currentOperationStep = (operation: RoutineOperation): OperationStep | null =>
  operation.ended === null ? (operation.steps[operation.results.length] ?? null) : null;

export const operationStepResult = (operation: RoutineOperation, kind: OperationStep["kind"], site: string) =>
  operation.results[operation.steps.findIndex((step) => step.kind === kind && step.site === site)];

export function withStepResult(operation: RoutineOperation, result: OperationStepResult): RoutineOperation {
  const results = [...operation.results, result];
  return { ...operation, results, ended: results.length >= operation.steps.length ? "done" : null };
}

const isCommitted = ({ steps, results }: RoutineOperation): boolean =>
  steps.slice(0, results.length).some(({ kind }) => kind === "commit");

export function isPastChecks(operation: RoutineOperation): boolean {
  const { steps, results, request } = operation;
  const kind = steps[results.length]?.kind;
  // A withdrawal ends with its operation. A handover reports something only if it has moved the primary.
  // `commit` begins with another handover.
  if (request.kind === "apply")
    return kind === "handover" || kind === "commit" || results.some(({ what }) => what !== null);
  return kind !== "check" && kind !== "commit";
}

/** Ends the operation at its current step, with a message that states what was changed. */
export function withOperationFailure(operation: RoutineOperation, cause: string): RoutineOperation {
  const changeNote = !isPastChecks(operation)
    ? "; nothing was changed"
    : isCommitted(operation) || operationStepResult(operation, "rotate", operation.primary) !== undefined
      ? "; the change is stored, and every site applies it as soon as it can"
      : "";
  return { ...operation, ended: "refused", endedBecause: cause + changeNote };
}

/** Explains why an unset would leave the sites with different values. Returns null if they would agree. */
export function unsetMismatch({ steps, results }: RoutineOperation): string | null {
  const siteFallbacks = results.flatMap(({ fallbacks }, index) =>
    fallbacks === undefined ? [] : [{ site: steps[index]?.site, fallbacks }],
  );
  const differingSetting = Object.keys(siteFallbacks[0]?.fallbacks ?? {}).find(
    (each) => new Set(siteFallbacks.map(({ fallbacks }) => fallbacks[each])).size > 1,
  );
  if (differingSetting === undefined) return null;
  const groups = Map.groupBy(siteFallbacks, ({ fallbacks }) => fallbacks[differingSetting]).values();
  const siteLists = [...groups].map((group) => group.map(({ site }) => site).join(", "));
  return `the sites' own postgresql.conf files give ${differingSetting} different values (${siteLists.join(" versus ")}): make them agree first, or set the value that you want`;
}

/**
 * A scheduled switchover is cancelled if it has not begun within this time, because operators would no longer expect
 * it.
 */
export const SWITCHOVER_OVERDUE_MS = 5 * 60_000;

export function decideScheduledSwitchover(
  { primary: expectedPrimary, at: scheduledAt }: { readonly primary: string; readonly at: string },
  current: { readonly primary: string | null; readonly paused: boolean; readonly wallMs: number },
): "wait" | "run" | { readonly cancel: string } {
  if (current.primary !== null && current.primary !== expectedPrimary)
    return {
      cancel: `the primary has changed from ${expectedPrimary} to ${current.primary} since it was scheduled`,
    };
  const lateMs = current.wallMs - Date.parse(scheduledAt);
  if (lateMs > SWITCHOVER_OVERDUE_MS)
    return {
      cancel: `it could not begin within ${SWITCHOVER_OVERDUE_MS / 60_000} minutes of ${scheduledAt}`,
    };
  if (lateMs < 0 || current.primary === null) return "wait";
  return current.paused ? { cancel: `the workload was paused at ${scheduledAt}` } : "run";
}
