// Reads from a pod what the operator needs in order to route to it and to query it. Pure.
import * as z from "zod";
import { hasReadyCondition } from "../reported-status.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { familyOf, type IpFamily } from "../../../core/plan/site-address.ts";
import { parsePlan } from "../../../plan/parse.ts";
import { type KubernetesObject, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import { type DeployedSite, podPlanText } from "./objects.ts";

const container = z.object({
  name: z.string(),
  ready: z.boolean().default(false),
  state: z.object({ running: z.object({}).optional() }).prefault({}),
});
const podSchema = z.object({
  spec: z
    .object({
      nodeName: z.string().optional(),
      containers: z
        .array(
          z.object({
            ports: z.array(z.object({ name: z.string().default(""), containerPort: z.number() })).default([]),
          }),
        )
        .default([]),
    })
    .prefault({}),
  status: z
    .object({
      phase: z.string().default("Pending"),
      podIPs: z.array(z.object({ ip: z.string() })).default([]),
      conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
      initContainerStatuses: z.array(container).default([]),
      containerStatuses: z.array(container).default([]),
    })
    .prefault({}),
});

export interface ObservedPod {
  readonly name: string;
  readonly node: string | null;
  /** Null before the pod has started, and after it has ended, when another pod may have the address. */
  readonly address: string | null;
  readonly isReady: boolean;
  /** What the kubelet last reported. It differs from `isReady` while the node does not report. */
  readonly areContainersReady: boolean;
  readonly isTerminating: boolean;
  /** The names of the running containers, including sidecars. */
  readonly running: readonly string[];
  /** Port name → number. */
  readonly ports: ReadonlyMap<string, number>;
}

/** Returns the plan that the site's pod was started with. Without a pod, that is the plan that the next one gets. */
export function podPlan(deployed: DeployedSite, pod: KubernetesObject | undefined): Plan {
  const text = pod?.metadata.annotations?.[OPERATOR_ANNOTATIONS.plan];
  if (text === undefined || text === podPlanText(deployed)) return deployed.plan;
  const parsed = parsePlan(text, "plan.yaml");
  return "plan" in parsed && parsed.plan.sites.some(({ name }) => name === deployed.site)
    ? parsed.plan
    : deployed.plan;
}

const withTemplate = z.object({
  spec: z.object({
    template: z.object({ metadata: z.object({ annotations: z.record(z.string(), z.string()) }) }),
  }),
});

/** Returns the plan of the site's pod or, without a pod, of its StatefulSet. Null if there is no valid one. */
export function runningPlan(
  workload: KubernetesObject | undefined,
  pod: KubernetesObject | undefined,
): Plan | null {
  const annotations =
    pod?.metadata.annotations ?? withTemplate.safeParse(workload).data?.spec.template.metadata.annotations;
  const parsed = parsePlan(annotations?.[OPERATOR_ANNOTATIONS.plan] ?? "", "plan.yaml");
  return "plan" in parsed ? parsed.plan : null;
}

export function observePod(pod: KubernetesObject, family: IpFamily): ObservedPod {
  const { spec, status } = podSchema.parse(pod);
  const { phase, podIPs, conditions, initContainerStatuses, containerStatuses } = status;
  const hasEnded = phase === "Succeeded" || phase === "Failed";
  return {
    name: pod.metadata.name,
    node: spec.nodeName ?? null,
    address: hasEnded ? null : (podIPs.find(({ ip }) => familyOf(ip) === family)?.ip ?? null),
    isReady: hasReadyCondition(conditions),
    areContainersReady: containerStatuses.length > 0 && containerStatuses.every(({ ready }) => ready),
    isTerminating: pod.metadata.deletionTimestamp !== undefined,
    running: [...initContainerStatuses, ...containerStatuses].flatMap(({ name, state }) =>
      state.running === undefined ? [] : [name],
    ),
    ports: new Map(
      spec.containers.flatMap(({ ports }) =>
        ports.map(({ name, containerPort }) => [name, containerPort] as const),
      ),
    ),
  };
}
