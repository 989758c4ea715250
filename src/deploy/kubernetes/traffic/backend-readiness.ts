// Decides whether all the Services behind one of an application's host names are ready. Pure.
import { type ConditionState, falseCondition } from "../kubernetes-object.ts";
import type { Backend } from "./object-summaries.ts";

export type ServiceState = "ready" | "unready" | "missing";

export interface BackendReadiness {
  readonly ready: "all" | "some" | "none";
  readonly problem: ConditionState | null;
}

/** A name that no rule has may be the target of a CNAME for any of the rules' hosts, so all of them count for it. */
function servicesBehind(hostname: string, backends: readonly Backend[]): readonly string[] {
  const rules = backends.filter(({ kind }) => kind !== "default");
  const matching =
    [hostname, hostname.replace(/^[^.]+/, "*")]
      .map((name) => rules.filter(({ host }) => host === name))
      .find(({ length }) => length > 0) ?? rules;
  const fallback = matching.some(({ kind }) => kind === "root")
    ? []
    : backends.filter(({ kind }) => kind === "default");
  return [...new Set([...matching, ...fallback].flatMap(({ service }) => service ?? []))];
}

export function assessBackends(
  hostname: string,
  backends: readonly Backend[],
  stateOf: (service: string) => ServiceState,
): BackendReadiness {
  const {
    ready = [],
    unready = [],
    missing = [],
  } = Object.groupBy(servicesBehind(hostname, backends), stateOf);
  if (unready.length + missing.length === 0) return { ready: "all", problem: null };
  return {
    ready: ready.length > 0 ? "some" : "none",
    // A standby cluster may run no pods on purpose, so only a missing Service is a mistake.
    problem:
      missing.length === 0
        ? null
        : falseCondition(
            "BackendMissing",
            `Service ${missing.join(", ")} does not exist, so the application is advertised as not ready`,
          ),
  };
}
