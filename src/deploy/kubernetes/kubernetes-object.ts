// Defines the parts of Kubernetes objects that the operator uses. The API server itself rejects unknown fields.

export interface ObjectMetadata {
  readonly name: string;
  readonly namespace?: string;
  readonly uid?: string;
  readonly resourceVersion?: string;
  readonly generation?: number;
  readonly creationTimestamp?: string;
  readonly deletionTimestamp?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly finalizers?: readonly string[];
  readonly ownerReferences?: readonly object[];
}

export interface KubernetesObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: ObjectMetadata;
  readonly [more: string]: unknown;
}

/** The status of a condition, with its cause and remedy. */
export interface ConditionState {
  readonly status: "True" | "False" | "Unknown";
  /** A single machine-readable word. */
  readonly reason: string;
  readonly message: string;
}

export const trueCondition = (reason: string, message: string): ConditionState => ({
  status: "True",
  reason,
  message,
});

export const falseCondition = (reason: string, message: string): ConditionState => ({
  status: "False",
  reason,
  message,
});

/** Returns the first condition that is false or, if there is none, the first that is unknown. */
export const firstUnmet = (conditions: readonly ConditionState[]): ConditionState | undefined =>
  conditions.find(({ status }) => status === "False") ??
  conditions.find(({ status }) => status === "Unknown");

/** Converts an error code to a Kubernetes reason: ADDRESS_MISSING → AddressMissing. */
export const reasonFromCode = (code: string): string =>
  code.toLowerCase().replaceAll(/(?:^|_)([a-z0-9])/g, (_, letter: string) => letter.toUpperCase());

export const OPERATOR_LABELS = {
  name: "app.kubernetes.io/name",
  instance: "app.kubernetes.io/instance",
  manager: "app.kubernetes.io/managed-by",
  plan: "outlast.dev/plan",
  site: "outlast.dev/site",
} as const;

/** The values of the label `app.kubernetes.io/name`. */
export const POD_ROLES = {
  site: "outlast-site",
  gateway: "outlast-gateway",
  balancer: "outlast-balancer",
  permit: "outlast-drain-permit",
} as const;

export const FIELD_MANAGER = "outlast-operator";

export const OPERATOR_ANNOTATIONS = {
  /** On a Service: the epoch of its ApplicationBackup if this cluster has the data, and otherwise 0. */
  dataEpoch: "outlast.dev/data-epoch",
  /** On the site pods' NetworkPolicy: a digest of the network plugin's own policies, which an administrator has reviewed. */
  reviewedPolicies: "outlast.dev/reviewed-policies",
  /** On a pod: its plan, which is mounted as a file. */
  plan: "outlast.dev/plan",
  /** On a site's pod: a digest of the template from which it was created. */
  template: "outlast.dev/template",
  /** On a plan with a tunnel: the site that this cluster hosts. */
  site: "outlast.dev/site",
  /** On applied objects: the operator's version. */
  operator: "outlast.dev/operator",
  /** On a site's StatefulSet: the node that has the site's address. */
  node: "outlast.dev/node",
  /** On the claim of a site with a tunnel: the overlay network and address to which its data is bound. */
  overlayNetwork: "outlast.dev/overlay-network",
  overlayAddress: "outlast.dev/overlay-address",
  /** On a site's claim and StatefulSet, or on a plan that joins a workload: whose defaults apply (plan-defaults.ts). */
  defaults: "outlast.dev/defaults",
  /** On a site's claim, and its gateways' Secret: identifies the join token to which it is bound. */
  joinToken: "outlast.dev/join-token",
  /** On a plan: the size and storage class of its volume in this cluster. */
  storage: "outlast.dev/storage",
  storageClass: "outlast.dev/storage-class",
  /** On a plan: "answers" or "delegation", to publish a DNSEndpoint for external-dns. */
  externalDns: "outlast.dev/external-dns",
  /** On a Service, Ingress or HTTPRoute: its host names, separated by commas. */
  hostname: "outlast.dev/hostname",
  /** On the same kinds: the plan whose workload the application depends on. */
  dependsOn: "outlast.dev/depends-on",
  /** On the same kinds: the addresses that clients connect to, overriding those in the status. */
  addresses: "outlast.dev/addresses",
  /** On the same kinds: the TCP port on which the other sites probe those addresses. */
  probePort: "outlast.dev/probe-port",
} as const;

export const unknownCondition = (reason: string, message: string): ConditionState => ({
  status: "Unknown",
  reason,
  message,
});

/** The reason of an unknown condition that an administrator has accepted. */
export const VERIFICATION_WAIVED = "VerificationWaived";
