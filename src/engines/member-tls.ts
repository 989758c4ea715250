// Decides whether a plan's traffic between sites can be encrypted. Pure.
import type { Plan } from "../core/plan/plan.ts";
import { engineFacts } from "./table.ts";

/** Outlast runs the eventually consistent engines without TLS between their members, so only the tunnel encrypts them. */
export function canEncryptReplication({ workload, eastWest }: Pick<Plan, "workload" | "eastWest">): boolean {
  const facts = engineFacts(workload.engine);
  return eastWest !== undefined || !("consistency" in facts) || facts.consistency !== "eventual";
}
