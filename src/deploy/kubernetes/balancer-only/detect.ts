// Tells a RecoveryPlan resource that consists of a balancer alone from one with a workload, before it is validated. Pure.
import { isMap } from "../../../platform/yaml/fields.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";

export const isBalancerOnlyResource = ({ spec }: KubernetesObject): boolean =>
  isMap(spec) && "balancer" in spec && !("workload" in spec) && !("strategy" in spec);
