// Decides whether a NetworkPolicy lets anybody connect to certain TCP ports of a pod. Pure.
import * as z from "zod";
import type { GatewayPort } from "./gateways.ts";

type Labels = Readonly<Record<string, string>>;

const requirementSchema = z.object({
  key: z.string(),
  operator: z.string(),
  values: z.array(z.string()).default([]),
});
const portRuleSchema = z.object({
  protocol: z.string().default("TCP"),
  port: z.union([z.number(), z.string()]).optional(),
  endPort: z.number().optional(),
});

export const networkPolicySchema = z.object({
  metadata: z.object({ name: z.string(), annotations: z.record(z.string(), z.string()).optional() }),
  spec: z
    .object({
      podSelector: z
        .object({
          matchLabels: z.record(z.string(), z.string()).default({}),
          matchExpressions: z.array(requirementSchema).default([]),
        })
        .prefault({}),
      egress: z.array(z.unknown()).default([]),
      policyTypes: z.array(z.string()).default(["Ingress"]),
      ingress: z.array(z.object({ ports: z.array(portRuleSchema).default([]) })).default([]),
    })
    .prefault({}),
});
export type NetworkPolicy = z.output<typeof networkPolicySchema>;

/** An unknown operator may select the pod. */
function meets(labels: Labels, { key, operator, values }: z.output<typeof requirementSchema>): boolean {
  const exists = Object.hasOwn(labels, key);
  const isListed = values.some((value) => value === labels[key]);
  return { In: isListed, NotIn: !isListed, Exists: exists, DoesNotExist: !exists }[operator] ?? true;
}

function covers({ protocol, port, endPort }: z.output<typeof portRuleSchema>, target: GatewayPort): boolean {
  if (protocol !== "TCP") return false;
  return typeof port === "number"
    ? port <= target.port && target.port <= (endPort ?? port)
    : port === undefined || port === target.name;
}

export const selectsPod = ({ spec: { podSelector } }: NetworkPolicy, labels: Labels): boolean =>
  Object.entries(podSelector.matchLabels).every(([key, value]) => labels[key] === value) &&
  podSelector.matchExpressions.every((requirement) => meets(labels, requirement));

export const admitsConnections = (
  policy: NetworkPolicy,
  labels: Labels,
  targets: readonly GatewayPort[],
): boolean =>
  policy.spec.policyTypes.includes("Ingress") &&
  selectsPod(policy, labels) &&
  policy.spec.ingress.some(
    ({ ports }) => ports.length === 0 || ports.some((rule) => targets.some((target) => covers(rule, target))),
  );
