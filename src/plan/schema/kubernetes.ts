// Defines `spec.kubernetes`. The parsed plan holds it as it is written.
import * as z from "zod";
import { type ContainerRole, SERVICE_TYPES, TRAFFIC_POLICIES } from "../../core/plan/kubernetes.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { integer, oneOf } from "../../platform/yaml/scalars.ts";
import { addressSchema, prefixSchema } from "./addresses.ts";
import { text } from "./scalars.ts";

const QUANTITY_PATTERN = /^(?:\d+(?:\.\d*)?|\.\d+)(?:[KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$/;
const TOLERATIONS_MAX = 64;
const PULL_SECRETS_MAX = 16;
const CLIENT_NAMESPACES_MAX = 64;

const isQuantity = (value: unknown): boolean =>
  (typeof value === "string" || typeof value === "number") && QUANTITY_PATTERN.test(String(value));

/** A CRD cannot express a union of a string and a number, so the JSON Schema leaves the type open. */
const quantities = z.record(
  z.string(),
  z.unknown().refine(isQuantity, expected('a quantity such as "500m", "2Gi" or 2')),
);

const containerResources = z
  .strictObject({ requests: quantities.optional(), limits: quantities.optional() })
  .optional();

const objectName = (what: string) => text(`the name of ${what}`, /^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/);
const stringMap = z.record(z.string(), z.string(expected("a string, in quotes")));

const toleration = z.strictObject({
  key: z.string().optional(),
  operator: oneOf(["Exists", "Equal"]).optional(),
  value: z.string(expected("a string, in quotes")).optional(),
  effect: oneOf(["NoSchedule", "PreferNoSchedule", "NoExecute"]).optional(),
  tolerationSeconds: integer(0, 2 ** 31 - 1).optional(),
});

const serviceKeys = {
  type: oneOf(SERVICE_TYPES).optional(),
  annotations: stringMap.optional(),
  loadBalancerClass: z.string().optional(),
  loadBalancerIP: addressSchema.optional(),
  loadBalancerSourceRanges: z.array(prefixSchema).optional(),
};

const siteKeys = {
  resources: z
    .strictObject({
      agent: containerResources,
      dns: containerResources,
      backup: containerResources,
      tunnel: containerResources,
      gateway: containerResources,
    } satisfies Record<ContainerRole, unknown>)
    .optional(),
  podLabels: stringMap.optional(),
  podAnnotations: stringMap.optional(),
  nodeSelector: stringMap.optional(),
  affinity: z.record(z.string(), z.unknown()).optional(),
  tolerations: z
    .array(toleration)
    .max(TOLERATIONS_MAX, { error: `expected at most ${TOLERATIONS_MAX} tolerations` })
    .optional(),
  priorityClassName: objectName("a PriorityClass").optional(),
  imagePullSecrets: z
    .array(z.strictObject({ name: objectName("a Secret") }))
    .max(PULL_SECRETS_MAX, { error: `expected at most ${PULL_SECRETS_MAX} secrets` })
    .optional(),
  serviceAccountName: objectName("a ServiceAccount").optional(),
  clientNamespaces: z
    .array(text("the name of a namespace", /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/))
    .max(CLIENT_NAMESPACES_MAX, { error: `expected at most ${CLIENT_NAMESPACES_MAX} namespaces` })
    .optional(),
  disruptionBudget: z.boolean(expected("true or false")).optional(),
  endpointService: z.strictObject(serviceKeys).optional(),
  dnsService: z
    .strictObject({
      ...serviceKeys,
      address: addressSchema.optional(),
      externalTrafficPolicy: oneOf(TRAFFIC_POLICIES).optional(),
    })
    .optional(),
  geographyClaim: objectName("a PersistentVolumeClaim").optional(),
};

export const kubernetesSchema = z.strictObject({
  ...siteKeys,
  sites: z.record(z.string(), z.strictObject(siteKeys)).optional(),
});
