// Decides which settings of a plan need an administrator's permission, and whether the plan's namespace has it. Pure.
//
// A team writes the plan, but the operator runs it with rights that the team lacks. Every setting that could reach the
// node, or the objects of another team, is therefore listed here.
import type { Plan } from "../../../core/plan/plan.ts";
import { isBalancerOnlyResource } from "../balancer-only/detect.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  OPERATOR_ANNOTATIONS,
} from "../kubernetes-object.ts";
import { declaresCertificates, usesCurrentDefaults } from "../plan-defaults.ts";
import { type PlanCondition, storedConditions } from "../plan-status.ts";
import { usesPodNetwork } from "./placement.ts";

/** On a Namespace, which a team cannot edit: permissions, separated by commas. */
export const ALLOW_ANNOTATION = "outlast.dev/allow";

/**
 * On a Namespace: the names of the plans for which the operator may present its certificate, separated by commas. The
 * operator chooses the certificate by the plan's name, which any team can take, so --allow cannot grant this.
 */
export const CERTIFICATES_ANNOTATION = "outlast.dev/certificates";

/** The ClusterRole that lets teams write plans. Permissions are enforced while it exists, so it cannot be had without them. */
export const TEAM_ROLE = "outlast-edit";

export const PLAN_PERMISSIONS = {
  "host-network":
    "A plan with a workload and without `spec.eastWest`. Its pod is privileged and uses the node's network, so such a plan needs no other permission",
  balancer:
    "A plan without `spec.workload`. It gets a load balancer, and the operator sends requests to the sites' addresses that it names",
  hooks: "`spec.hooks` and `spec.notify`",
  "custom-commands": "The commands in `spec.workload.program`",
  "replicated-claims":
    "`spec.workload.program.claims`. The site's pod is then privileged, and the node's kernel mounts a file system that the plan's other sites send",
  scheduling:
    "`tolerations`, `priorityClassName`, affinity to other pods, and the `podAnnotations` that keep node autoscalers away, under `spec.kubernetes`",
  "pod-metadata":
    "`podLabels` and all other `podAnnotations`. Network policies, Services and admission webhooks act on them, so they can give a pod another team's traffic, a sidecar or a cloud identity",
  "service-settings": "The `annotations` and `loadBalancerIP` of Services, under `spec.kubernetes`",
  "shared-objects":
    "`imagePullSecrets` and `geographyClaim`, which can name any such object in the site namespace",
  "load-balancer":
    "Creating a Service of type `LoadBalancer`, which `endpointService` is by default. A load balancer that the site already has needs no permission",
  "node-port":
    "Creating a Service of type `NodePort`, which opens a port on every node. One that the site already has needs no permission",
  "node-identity":
    "An S3 location or a Route 53 provider with neither access keys in a `credentialsFile` nor a `serviceAccountName`, because its client would use the node's cloud identity. A site keeps the destinations with which it is already deployed",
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

const CERTIFICATE_PREFIX = "certificate:";

/** What shows that a site already uses a setting (prior-use.ts). */
export type PriorUse =
  | { readonly kind: "service"; readonly name: string; readonly type: string }
  | { readonly kind: "plan"; readonly isUsedBy: (deployed: Plan) => boolean };

export interface RequiredPermission {
  readonly permission: PlanPermission | `${typeof CERTIFICATE_PREFIX}${string}`;
  /** The setting that requires it. */
  readonly setting: string;
  /** Present if an earlier release allowed the setting without a permission. */
  readonly priorUse?: PriorUse;
}

const KUBERNETES = String.raw`^spec\.kubernetes\.(?:sites\.[^.]+\.)?`;
const AUTOSCALER_OPT_OUTS = String.raw`karpenter\.sh/do-not-disrupt|cluster-autoscaler\.kubernetes\.io/safe-to-evict`;
/** The first match decides. */
const RESTRICTED_KEYS: readonly (readonly [RegExp, PlanPermission])[] = [
  [/^spec\.(?:hooks|notify)$/, "hooks"],
  [/^spec\.workload\.program\.(?:command|probe\.command|clients)$/, "custom-commands"],
  [/^spec\.workload\.program\.claims$/, "replicated-claims"],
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

export const certificatePermission = (plan: string): RequiredPermission => ({
  permission: `${CERTIFICATE_PREFIX}${plan}`,
  setting: `spec.certificates, with which the operator presents its certificate for the name ${plan}`,
});

function certificatePermissions(resource: KubernetesObject): readonly RequiredPermission[] {
  if (!declaresCertificates(resource)) return [];
  const required = certificatePermission(resource.metadata.name);
  // A plan without a workload has always needed the grant. A new site uses TLS without one, so it is no evidence.
  if (isBalancerOnlyResource(resource) || usesCurrentDefaults(resource)) return [required];
  return [{ ...required, priorUse: { kind: "plan", isUsedBy: (plan) => plan.certificates === "required" } }];
}

/** Reads the resource as it was applied, so that an invalid plan has a verdict too. */
export function requiredPermissions(resource: KubernetesObject): readonly RequiredPermission[] {
  const isBalancerOnly = isBalancerOnlyResource(resource);
  const certificate = certificatePermissions(resource);
  if (!isBalancerOnly && !usesPodNetwork(resource))
    return [{ permission: "host-network", setting: "a plan without spec.eastWest" }, ...certificate];
  const required = [...restrictedSettings(resource["spec"], "spec"), ...certificate];
  if (isBalancerOnly) required.push({ permission: "balancer", setting: "a plan without spec.workload" });
  const { externalDns } = OPERATOR_ANNOTATIONS;
  if (resource.metadata.annotations?.[externalDns] !== undefined)
    required.push({ permission: "external-dns", setting: `the annotation ${externalDns}` });
  return required;
}

/** Reads the plan's status, which a team cannot write. */
export const lastPermitted = (resource: KubernetesObject): Partial<PlanCondition> | undefined =>
  storedConditions(resource).find(({ type }) => type === "Permitted");

export const UNRESTRICTED: ConditionState = {
  status: "True",
  reason: "Unrestricted",
  message: "self-service for teams is not installed, so whoever may create a plan may use every setting",
};

export interface PermissionGrants {
  readonly namespace: string;
  /** The operator's --allow. */
  readonly granted: readonly string[];
  /** Those of the plan's namespace. */
  readonly annotations: Readonly<Record<string, string>>;
}

/** Returns the annotation that grants a permission, and the name to list in it. */
const grantOf = ({ permission }: RequiredPermission): readonly [annotation: string, name: string] =>
  permission.startsWith(CERTIFICATE_PREFIX)
    ? [CERTIFICATES_ANNOTATION, permission.slice(CERTIFICATE_PREFIX.length)]
    : [ALLOW_ANNOTATION, permission];

export function isGranted(required: RequiredPermission, { granted, annotations }: PermissionGrants): boolean {
  const [annotation, name] = grantOf(required);
  return (
    granted.includes(required.permission) || splitPermissions(annotations[annotation] ?? "").includes(name)
  );
}

/** Returns the arguments of `kubectl annotate` that add the missing permissions to the valid ones. */
const suggestedAnnotations = (
  missing: readonly RequiredPermission[],
  { annotations }: PermissionGrants,
): string =>
  [...Map.groupBy(missing.map(grantOf), ([annotation]) => annotation)]
    .map(([annotation, added]) => {
      const kept = splitPermissions(annotations[annotation] ?? "").filter(
        (name) => annotation !== ALLOW_ANNOTATION || isPlanPermission(name),
      );
      return `${annotation}=${[...new Set([...kept, ...added.map(([, name]) => name)])].join(",")}`;
    })
    .join(" ");

export function permittedCondition(
  required: readonly RequiredPermission[],
  grants: PermissionGrants,
): ConditionState {
  const annotated = splitPermissions(grants.annotations[ALLOW_ANNOTATION] ?? "");
  const missing = required.filter((each) => !isGranted(each, grants));
  if (missing.length === 0)
    return {
      status: "True",
      reason: "Permitted",
      message:
        required.length === 0
          ? "the plan needs no permission"
          : `an administrator permits ${[...new Set(required.map(({ permission }) => permission))].join(", ")}`,
    };
  const unknownNames = annotated.filter((name) => !isPlanPermission(name));
  return falseCondition(
    "NotPermitted",
    [
      `an administrator's permission is required for ${missing.map(({ setting }) => setting).join(", ")}`,
      ...(unknownNames.length === 0
        ? []
        : [`The namespace allows ${unknownNames.join(", ")}, which is not a permission`]),
      ...(missing.some(({ permission }) => permission.startsWith(CERTIFICATE_PREFIX))
        ? ["A certificate must not be granted if another team's plan has that name"]
        : []),
      "Running pods are left unchanged",
      `Change the plan, or ask an administrator to run: kubectl annotate --overwrite namespace ${grants.namespace} ${suggestedAnnotations(missing, grants)}`,
    ].join(". "),
  );
}
