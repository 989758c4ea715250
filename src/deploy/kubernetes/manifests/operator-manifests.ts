// Defines the operator's manifests for deploy/operator.yaml and the Helm chart (scripts/generate-deploy.ts).
import { FIELD_MANAGER } from "../kubernetes-object.ts";
import { SITE_NAMESPACE } from "../teams/placement.ts";
import { admissionPolicies } from "./admission-policy.ts";
import { operatorNetworkPolicy, siteNetworkPolicy } from "./network-policies.ts";
import { defaultRoles, OPERATOR_OBJECT_LABELS as LABELS, siteNamespaceRole } from "./operator-roles.ts";

export interface OperatorManifestOptions {
  readonly image: string;
  readonly namespace: string;
  /** Extra arguments for `outlast operator`. */
  readonly extraArgs: readonly string[];
  /** These replace OPERATOR_DEFAULTS. The Helm chart passes templates. */
  readonly runAsUser?: unknown;
  readonly resources?: unknown;
  readonly tolerations?: unknown;
  /** Additional fields of the pod's spec, and of its container. */
  readonly pod?: object;
  readonly container?: object;
}

export const OPERATOR_DEFAULTS = {
  runAsUser: 65_532,
  resources: { requests: { cpu: "20m", memory: "96Mi" }, limits: { memory: "512Mi" } },
  // The operator takes a failed node's gateways out of PLAN-rw, so it must leave such a node sooner than after 5 minutes.
  tolerations: ["not-ready", "unreachable"].map((state) => ({
    key: `node.kubernetes.io/${state}`,
    operator: "Exists",
    effect: "NoExecute",
    tolerationSeconds: 10,
  })),
} as const;

/**
 * Returns the namespace of the sites in pod networking, and the operator's permissions for them. They are apart from
 * the operator's own manifests, because deleting this namespace deletes the sites' data.
 */
export function siteNamespaceManifests(namespace: string, operatorNamespace: string): readonly object[] {
  return [
    {
      apiVersion: "v1",
      kind: "Namespace",
      metadata: {
        name: namespace,
        labels: { ...LABELS, "pod-security.kubernetes.io/enforce": "privileged" },
        annotations: {
          "helm.sh/resource-policy": "keep",
          "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
        },
      },
    },
    ...siteNamespaceRole(namespace, operatorNamespace),
  ];
}

/** Returns the operator without its roles. */
export function operatorManifests(options: OperatorManifestOptions): readonly object[] {
  const { image, namespace, extraArgs, pod, container, runAsUser, resources, tolerations } = {
    ...OPERATOR_DEFAULTS,
    ...options,
  };
  const namespaced = { name: FIELD_MANAGER, labels: LABELS, namespace };
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata: namespaced },
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: namespaced,
      spec: {
        replicas: 1,
        // Two versions of the operator must never run at once.
        strategy: { type: "Recreate" },
        selector: { matchLabels: LABELS },
        template: {
          metadata: { labels: LABELS },
          spec: {
            serviceAccountName: FIELD_MANAGER,
            securityContext: {
              runAsNonRoot: true,
              runAsUser,
              seccompProfile: { type: "RuntimeDefault" },
            },
            tolerations,
            ...pod,
            containers: [
              {
                name: "operator",
                image,
                command: ["outlast", "operator", `--image=${image}`, ...extraArgs],
                resources,
                ...container,
                securityContext: {
                  allowPrivilegeEscalation: false,
                  readOnlyRootFilesystem: true,
                  capabilities: { drop: ["ALL"] },
                },
              },
            ],
          },
        },
      },
    },
  ];
}

export const OPERATOR_NAMESPACE = "outlast-system";

/** The contents of deploy/operator.yaml. */
export const plainOperatorManifests = (version: string): readonly object[] => [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: OPERATOR_NAMESPACE, labels: LABELS } },
  ...defaultRoles(OPERATOR_NAMESPACE),
  ...operatorManifests({ image: `outlast:${version}`, namespace: OPERATOR_NAMESPACE, extraArgs: [] }),
];

/** The contents of deploy/network-policies.yaml. */
export const plainNetworkPolicies = (): readonly object[] => [
  operatorNetworkPolicy(OPERATOR_NAMESPACE),
  siteNetworkPolicy(SITE_NAMESPACE, OPERATOR_NAMESPACE),
];

/** The contents of deploy/admission-policy.yaml. */
export const plainAdmissionPolicies = (version: string): readonly object[] =>
  admissionPolicies({
    image: `outlast:${version}`,
    siteNamespace: SITE_NAMESPACE,
    operatorNamespace: OPERATOR_NAMESPACE,
  });

/** What the chart installs by default, without the CRDs. */
export const defaultOperatorManifests = (version: string): readonly object[] => [
  ...plainOperatorManifests(version),
  ...siteNamespaceManifests(SITE_NAMESPACE, OPERATOR_NAMESPACE),
  ...plainNetworkPolicies(),
  ...plainAdmissionPolicies(version),
];
