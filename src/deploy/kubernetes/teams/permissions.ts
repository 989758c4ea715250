// Decides which settings of a plan need an administrator's permission, and whether the plan's namespace has it. Pure.
//
// A team writes the plan, but the operator runs it with rights that the team lacks. Every setting that could reach the
// node, or the objects of another team, is therefore listed here.
import { isBalancerOnlyResource } from "../balancer-only/detect.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  OPERATOR_ANNOTATIONS,
} from "../kubernetes-object.ts";
import { usesPodNetwork } from "./placement.ts";

/** On a Namespace, which a team cannot edit: permissions, separated by commas. */
export const ALLOW_ANNOTATION = "outlast.dev/allow";

/** The ClusterRole that lets teams write plans. Permissions are enforced while it exists, so it cannot be had without them. */
export const TEAM_ROLE = "outlast-edit";

export const PLAN_PERMISSIONS = {
  "host-network":
    "A plan with a workload and without `spec.eastWest`. Its pod is privileged and uses the node's network, so such a plan needs no other permission",
  balancer:
    "A plan without `spec.workload`. It gets a load balancer, and the operator sends requests to the sites' addresses that it names",
  hooks: "`spec.hooks`",
  "custom-commands": "`spec.workload.program`",
  scheduling:
    "`tolerations`, `priorityClassName`, affinity to other pods, and the `podAnnotations` that keep node autoscalers away, under `spec.kubernetes`",
  "pod-metadata":
    "`podLabels` and all other `podAnnotations`. Network policies, Services and admission webhooks act on them, so they can give a pod another team's traffic, a sidecar or a cloud identity",
  "service-settings": "The `annotations` and `loadBalancerIP` of Services, under `spec.kubernetes`",
  "shared-objects":
    "`imagePullSecrets` and `geographyClaim`, which can name any such object in the site namespace",
  "load-balancer":
    "Creating a Service of type `LoadBalancer`, which `endpointService` is by default. A load balancer that the site already has needs no permission",
  "service-account:NAME":
    "`serviceAccountName: NAME`, which gives the site's pod and its restores that account's cloud identity",
  "external-dns": "The annotation `outlast.dev/external-dns`, which can publish another team's DNS names",
} as const;
export type PlanPermission = keyof typeof PLAN_PERMISSIONS | `service-account:${string}`;

/** Each account is a permission of its own, because the site namespace holds those of all teams. */
export const SERVICE_ACCOUNT_PERMISSION = /^service-account:[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/;

export const isPlanPermission = (name: string): name is PlanPermission =>
  name.includes(":") ? SERVICE_ACCOUNT_PERMISSION.test(name) : Object.hasOwn(PLAN_PERMISSIONS, name);

export const splitPermissions = (text: string): readonly string[] =>
  text.split(/[\s,]+/).filter((name) => name !== "");

export interface RequiredPermission {
  readonly permission: PlanPermission;
  /** The setting that requires it. */
  readonly setting: string;
  /** A Service in the site namespace. If it is a load balancer already, the permission is not needed. */
  readonly service?: string;
}

const KUBERNETES = String.raw`^spec\.kubernetes\.(?:sites\.[^.]+\.)?`;
const AUTOSCALER_OPT_OUTS = String.raw`karpenter\.sh/do-not-disrupt|cluster-autoscaler\.kubernetes\.io/safe-to-evict`;
/** The first match decides. */
const RESTRICTED_KEYS: readonly (readonly [RegExp, PlanPermission])[] = [
  [/^spec\.hooks$/, "hooks"],
  [/^spec\.workload\.program$/, "custom-commands"],
  [new RegExp(`${KUBERNETES}(?:tolerations|priorityClassName|affinity\\.pod\\w+)$`), "scheduling"],
  [new RegExp(`${KUBERNETES}podAnnotations\\.(?:${AUTOSCALER_OPT_OUTS})$`), "scheduling"],
  [new RegExp(`${KUBERNETES}pod(?:Labels|Annotations)\\.`), "pod-metadata"],
  [new RegExp(`${KUBERNETES}\\w+Service\\.(?:annotations|loadBalancerIP)$`), "service-settings"],
  [new RegExp(`${KUBERNETES}(?:imagePullSecrets|geographyClaim)$`), "shared-objects"],
];

function* restrictedSettings(value: unknown, path: string): Generator<RequiredPermission> {
  const permission = RESTRICTED_KEYS.find(([pattern]) => pattern.test(path))?.[1];
  if (permission !== undefined) yield { permission, setting: path };
  else if (typeof value === "object" && value !== null)
    for (const [key, item] of Object.entries(value)) yield* restrictedSettings(item, `${path}.${key}`);
}

/** Reads the resource as it was applied, so that an invalid plan has a verdict too. */
export function requiredPermissions(resource: KubernetesObject): readonly RequiredPermission[] {
  const isBalancerOnly = isBalancerOnlyResource(resource);
  if (!isBalancerOnly && !usesPodNetwork(resource))
    return [{ permission: "host-network", setting: "a plan without spec.eastWest" }];
  const required = [...restrictedSettings(resource["spec"], "spec")];
  if (isBalancerOnly) required.push({ permission: "balancer", setting: "a plan without spec.workload" });
  const { externalDns } = OPERATOR_ANNOTATIONS;
  if (resource.metadata.annotations?.[externalDns] !== undefined)
    required.push({ permission: "external-dns", setting: `the annotation ${externalDns}` });
  return required;
}

/** Reads the plan's status, which a team cannot write. */
export function wasRefused(resource: KubernetesObject): boolean {
  const { conditions = [] } = (resource["status"] ?? {}) as {
    readonly conditions?: readonly { readonly type?: string; readonly reason?: string }[];
  };
  return conditions.some(({ type, reason }) => type === "Permitted" && reason === "NotPermitted");
}

export const UNRESTRICTED: ConditionState = {
  status: "True",
  reason: "Unrestricted",
  message: "self-service for teams is not installed, so whoever may create a plan may use every setting",
};

/** `granted` has the operator's --allow. `annotation` is that of the plan's namespace. */
export function permittedCondition(
  required: readonly RequiredPermission[],
  { namespace, granted, annotation }: { namespace: string; granted: readonly string[]; annotation: string },
): ConditionState {
  const annotated = splitPermissions(annotation);
  const names = (list: readonly RequiredPermission[]) => [
    ...new Set(list.map(({ permission }) => permission)),
  ];
  const missing = required.filter(({ permission }) => ![...granted, ...annotated].includes(permission));
  if (missing.length === 0)
    return {
      status: "True",
      reason: "Permitted",
      message:
        required.length === 0
          ? "the plan needs no permission"
          : `an administrator permits ${names(required).join(", ")}`,
    };
  const unknownNames = annotated.filter((name) => !isPlanPermission(name));
  const suggestedAnnotation = [...annotated.filter(isPlanPermission), ...names(missing)].join(",");
  return falseCondition(
    "NotPermitted",
    [
      `an administrator's permission is required for ${missing.map(({ setting }) => setting).join(", ")}`,
      ...(unknownNames.length === 0
        ? []
        : [`The namespace allows ${unknownNames.join(", ")}, which is not a permission`]),
      "Running pods are left unchanged",
      `Change the plan, or ask an administrator to run: kubectl annotate --overwrite namespace ${namespace} ${ALLOW_ANNOTATION}=${suggestedAnnotation}`,
    ].join(". "),
  );
}
