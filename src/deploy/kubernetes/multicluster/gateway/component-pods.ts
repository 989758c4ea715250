// Reduces the pods in the cluster set's namespace to the DNS pods, probe pods and node agents that are ready. Pure.
import { isIPv4 } from "node:net";
import { type KubernetesObject, OPERATOR_LABELS } from "../../kubernetes-object.ts";
import { CLUSTER_SET_COMPONENTS } from "../cluster-set.ts";
import type { PodObject } from "../network/summaries.ts";
import { isReadyPod } from "../watchdog/gateway-absence.ts";

export interface ComponentPod {
  readonly component: "dns" | "node" | "probe";
  readonly name: string;
  readonly address: string;
  readonly node: string;
}

/** Returns null for any other pod. */
export function summariseComponentPod(object: KubernetesObject): ComponentPod | null {
  const { metadata, spec, status } = object as PodObject;
  const label = metadata.labels?.[OPERATOR_LABELS.name];
  const component = (["dns", "node", "probe"] as const).find(
    (each) => CLUSTER_SET_COMPONENTS[each] === label,
  );
  const address = status?.podIPs?.find(({ ip }) => isIPv4(ip))?.ip;
  return component === undefined || address === undefined || !isReadyPod(object)
    ? null
    : { component, name: metadata.name, address, node: spec?.nodeName ?? "" };
}
