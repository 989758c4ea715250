// Formats a plan's status for `kubectl outlast status`, and decides its exit code. Pure.
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { HEARTBEAT_MS, type PlanResourceStatus, REQUIRED_FOR_READY } from "../../plan-status.ts";
import { hasNoTests } from "../../site/checks/proof-check.ts";

export interface PlanReport {
  readonly lines: readonly string[];
  /**
   * 0 if the workload meets its objectives, this cluster runs the current plan and the applications' names work, 1 if
   * not, and 5 if that is unknown.
   */
  readonly exitCode: 0 | 1 | 5;
}

/** Allows for a late heartbeat, and for clocks that differ. */
const STALE_MS = 3 * HEARTBEAT_MS;
const DECISIVE = ["Ready", "Applied"];
/** Ready leaves out the applications, because they are often deployed only once the plan is ready. */
const DECISIVE_IF_PRESENT = [
  ...REQUIRED_FOR_READY,
  "Offered",
  "ApplicationsReady",
  "Published",
  "SafeDefaults",
];

/** Returns why the status may no longer be true, or null if it is current. */
function staleness({ metadata }: KubernetesObject, status: PlanResourceStatus, now: string): string | null {
  const observed = status.conditions.find(({ type }) => type === "Observed")?.lastTransitionTime;
  if (observed === undefined) return "this operator's release does not record when it last checked the plan";
  if (Date.parse(now) - Date.parse(observed) > STALE_MS)
    return `the operator last checked the plan at ${observed}; ask an administrator whether it is running`;
  return status.observedGeneration === metadata.generation
    ? null
    : "the operator has not seen the latest change yet";
}

/** The agents' advice names the command of a server, which a team cannot run. */
export const withPluginCommands = (text: string, plan: string): string =>
  text.replaceAll("'outlast failover", `'kubectl outlast failover ${plan}`);

export function planReport(plan: KubernetesObject, now: string): PlanReport {
  const name = `${plan.metadata.namespace}/${plan.metadata.name}`;
  const status = plan["status"] as PlanResourceStatus | undefined;
  if (status?.conditions === undefined)
    return {
      lines: [`${name}: no operator has reported on this plan; ask an administrator whether one is running`],
      exitCode: 5,
    };
  const stale = staleness(plan, status, now);
  const conditions = status.conditions.filter(({ type }) => type !== "Observed");
  const width = Math.max(...conditions.map(({ type }) => type.length));
  const facts = [
    ["serving", status.serving === "" ? "none" : status.serving],
    ["epoch", status.epoch],
    ["this cluster", status.site],
  ].flatMap(([label, fact]) => (fact === undefined ? [] : [`${label}: ${fact}`]));
  const lines = [
    [name, ...facts].join("  "),
    ...(stale === null ? [] : [`warning: this may be out of date: ${stale}`]),
    "",
    ...conditions.map(({ type, status: state, reason, message }) => {
      const first = conditions.find((each) => each.message === message)?.type;
      const text =
        first === type || state === "True" ? withPluginCommands(message, plan.metadata.name) : `see ${first}`;
      return `${type.padEnd(width)}  ${state.padEnd(7)}  ${state === "True" ? "" : `${reason}: `}${text}`;
    }),
    ...(status.lastProof === undefined ? [] : ["", `last proof: ${status.lastProof}`]),
  ];
  const stateOf = (type: string) =>
    conditions.find((each) => each.type === type && !hasNoTests(each))?.status;
  const states = [...DECISIVE.map(stateOf), ...DECISIVE_IF_PRESENT.flatMap((type) => stateOf(type) ?? [])];
  if (stale !== null) return { lines, exitCode: 5 };
  return {
    lines,
    exitCode: states.includes("False") ? 1 : states.every((state) => state === "True") ? 0 : 5,
  };
}
