// Says which plans `outlast apply` can change. It is not in the table, which a balancer does not load. Pure.
import type { RoutingPlan } from "../core/plan/plan.ts";

/** An agent can hand a database over to its successor, but not a mounted volume. In Kubernetes, the operator owns the plan. */
export const supportsApply = ({ strategy, kubernetes }: RoutingPlan): boolean =>
  strategy?.kind === "transaction-replication" && kubernetes === undefined;
