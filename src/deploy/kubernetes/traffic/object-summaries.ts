// Reduces Services, Ingresses, HTTPRoutes, Gateways and EndpointSlices to the few fields needed, because a cluster has
// thousands of them. Pure.
import * as z from "zod";
import { type ConditionState, OPERATOR_ANNOTATIONS, type KubernetesObject } from "../kubernetes-object.ts";

/** An object that has one of Outlast's annotations. */
export interface AnnotatedObject {
  readonly kind: "Service" | "Ingress" | "HTTPRoute";
  readonly apiVersion: string;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** RFC 3339. If two objects claim the same name, the older one wins. */
  readonly createdAt: string;
  readonly hostnames: readonly string[];
  /** The plan's name, or null for the only plan in the namespace. */
  readonly dependsOn: string | null;
  /** The addresses from the annotation, or null to use the status. */
  readonly annotatedAddresses: readonly string[] | null;
  /** The addresses in the status, or host names if a load balancer has no fixed address. */
  readonly addresses: readonly string[];
  /** Empty unless the object is an HTTPRoute. */
  readonly parents: readonly RouteParent[];
  readonly backends: readonly Backend[];
  /** The annotation's text, or null if the addresses are not probed. */
  readonly probePort: string | null;
}

export interface Backend {
  /** The "namespace/name" of a Service, or null for a backend whose readiness is not known, such as a redirect. */
  readonly service: string | null;
  /** The number or name of the Service's port. Without it, any port counts. */
  readonly port?: number | string | undefined;
  /** The host of an Ingress's rule, which may be a wildcard. */
  readonly host?: string | undefined;
  /** In an Ingress: "root" has the prefix "/", and "default" gets the requests that no rule matches. */
  readonly kind?: "root" | "default";
}

/** A condition that a Gateway's controller has written. */
export interface GatewayApiCondition extends ConditionState {
  /** False if the condition describes an earlier generation of the object. */
  readonly isCurrent: boolean;
}

/** One of an HTTPRoute's `parentRefs`. A condition is null if no controller has written it. */
export interface RouteParent {
  readonly kind: string;
  /** "namespace/name". */
  readonly key: string;
  readonly accepted: GatewayApiCondition | null;
  readonly resolvedRefs: GatewayApiCondition | null;
}

export interface ServiceSummary {
  /** The name of an unnamed port is "". */
  readonly ports: readonly { readonly name: string; readonly port: number }[];
  readonly isExternalName: boolean;
  readonly dataEpoch?: number;
}

/** An EndpointSlice's Service, and whether any of its endpoints is ready. */
export interface EndpointSliceSummary {
  readonly service: string;
  readonly ready: boolean;
  /** The Service's ports that these endpoints serve. A pod that lacks a named `targetPort` is listed without that port. */
  readonly portNames: readonly string[];
}

/** A Gateway. */
export interface GatewaySummary {
  readonly addresses: readonly string[];
  readonly programmed: GatewayApiCondition | null;
}

const splitList = (text: string | undefined): readonly string[] | null =>
  text === undefined
    ? null
    : text
        .split(",")
        .map((item) => item.trim())
        .filter((item) => item !== "");

const ingressPoints = z.array(z.object({ ip: z.string().optional(), hostname: z.string().optional() }));
const loadBalancerStatus = z.object({
  status: z
    .object({ loadBalancer: z.object({ ingress: ingressPoints.default([]) }).prefault({}) })
    .prefault({}),
});
const addressesOf = (object: KubernetesObject): readonly string[] =>
  loadBalancerStatus
    .parse(object)
    .status.loadBalancer.ingress.flatMap(({ ip, hostname }) => ip ?? hostname ?? []);

/** The fields that depend on the kind. The API server has validated the objects, so a parse error is thrown. */
type KindFields = Pick<AnnotatedObject, "addresses" | "parents" | "backends"> & {
  readonly hosts: readonly string[];
};

function serviceFields(object: KubernetesObject, namespace: string): KindFields {
  const backends = [{ service: `${namespace}/${object.metadata.name}` }];
  return { hosts: [], addresses: addressesOf(object), parents: [], backends };
}

const backend = z.object({
  service: z
    .object({
      name: z.string(),
      port: z.object({ name: z.string().optional(), number: z.number().optional() }).optional(),
    })
    .optional(),
});
const ingress = z.object({
  spec: z.object({
    defaultBackend: backend.optional(),
    rules: z
      .array(
        z.object({
          host: z.string().optional(),
          http: z
            .object({
              paths: z.array(
                z.object({ backend, path: z.string().default("/"), pathType: z.string().optional() }),
              ),
            })
            .optional(),
        }),
      )
      .default([]),
  }),
});

function ingressFields(object: KubernetesObject, namespace: string): KindFields {
  const { rules, defaultBackend } = ingress.parse(object).spec;
  // The AWS Load Balancer Controller writes its actions as Services that do not exist.
  const backendOf = ({ service }: z.infer<typeof backend>): Backend =>
    service === undefined || service.port?.name === "use-annotation"
      ? { service: null }
      : { service: `${namespace}/${service.name}`, port: service.port?.number ?? service.port?.name };
  const backends = rules.flatMap(({ host, http }) =>
    (http?.paths ?? []).map(
      (each): Backend => ({
        ...backendOf(each.backend),
        host,
        ...(["/", "/*"].includes(each.path) && each.pathType !== "Exact" && { kind: "root" }),
      }),
    ),
  );
  if (defaultBackend !== undefined) backends.push({ ...backendOf(defaultBackend), kind: "default" });
  return {
    hosts: rules.flatMap(({ host }) => host ?? []),
    addresses: addressesOf(object),
    parents: [],
    backends,
  };
}

const reference = z.object({
  kind: z.string().optional(),
  namespace: z.string().optional(),
  name: z.string(),
  sectionName: z.string().optional(),
  port: z.number().optional(),
  weight: z.number().optional(),
});
type Reference = z.infer<typeof reference>;

const conditionList = z
  .array(
    z.object({
      type: z.string(),
      status: z.enum(["True", "False", "Unknown"]),
      reason: z.string().default(""),
      message: z.string().default(""),
      observedGeneration: z.number().optional(),
    }),
  )
  .default([]);

/** `observedGeneration` is optional in the API, so a condition without it counts as current. */
function findCondition(
  { metadata: { generation = 0 } }: KubernetesObject,
  conditions: z.infer<typeof conditionList>,
  type: string,
): GatewayApiCondition | null {
  const candidates = conditions
    .filter((each) => each.type === type)
    .map(({ status, reason, message, observedGeneration = generation }) => ({
      status,
      reason,
      message,
      isCurrent: observedGeneration >= generation,
    }));
  return candidates.find(({ isCurrent }) => isCurrent) ?? candidates[0] ?? null;
}

const route = z.object({
  spec: z.object({
    hostnames: z.array(z.string()).default([]),
    parentRefs: z.array(reference).default([]),
    rules: z.array(z.object({ backendRefs: z.array(reference).default([]) })).default([]),
  }),
  status: z
    .object({ parents: z.array(z.object({ parentRef: reference, conditions: conditionList })).default([]) })
    .prefault({}),
});

function routeFields(object: KubernetesObject, namespace: string): KindFields {
  const { spec, status } = route.parse(object);
  const keyOf = (each: Reference) => `${each.namespace ?? namespace}/${each.name}`;
  const kindOf = (parent: Reference) => parent.kind ?? "Gateway";
  // A controller may leave the listener out of the reference in its status.
  const isSameParent = (one: Reference, other: Reference) =>
    kindOf(one) === kindOf(other) &&
    keyOf(one) === keyOf(other) &&
    (["sectionName", "port"] as const).every(
      (field) => one[field] === undefined || other[field] === undefined || one[field] === other[field],
    );
  // A route that uses default Gateways names them only in its status.
  const parentRefs =
    spec.parentRefs.length > 0 ? spec.parentRefs : status.parents.map(({ parentRef }) => parentRef);
  return {
    hosts: spec.hostnames,
    addresses: [],
    parents: parentRefs.map((parent) => {
      const conditions = status.parents
        .filter(({ parentRef }) => isSameParent(parent, parentRef))
        .flatMap((each) => each.conditions);
      return {
        kind: kindOf(parent),
        key: keyOf(parent),
        accepted: findCondition(object, conditions, "Accepted"),
        resolvedRefs: findCondition(object, conditions, "ResolvedRefs"),
      };
    }),
    backends: spec.rules
      .flatMap(({ backendRefs }) => backendRefs)
      .filter(({ kind = "Service", weight }) => kind === "Service" && weight !== 0)
      .map((each) => ({ service: keyOf(each), port: each.port })),
  };
}

const FIELDS_BY_KIND = { Service: serviceFields, Ingress: ingressFields, HTTPRoute: routeFields } as const;

/** Returns null if the object has no annotation, or is being deleted. */
export function summarizeAnnotatedObject(object: KubernetesObject): AnnotatedObject | null {
  const { name, namespace = "", uid = "", creationTimestamp = "", annotations = {} } = object.metadata;
  const names = splitList(annotations[OPERATOR_ANNOTATIONS.hostname]);
  const dependsOn = annotations[OPERATOR_ANNOTATIONS.dependsOn] ?? null;
  if ((names === null && dependsOn === null) || object.metadata.deletionTimestamp !== undefined) return null;
  const kind = object.kind as AnnotatedObject["kind"];
  const { hosts, ...kindFields } = FIELDS_BY_KIND[kind](object, namespace);
  return {
    kind,
    apiVersion:
      kind === "Service"
        ? "v1"
        : kind === "Ingress"
          ? "networking.k8s.io/v1"
          : "gateway.networking.k8s.io/v1",
    namespace,
    name,
    uid,
    createdAt: creationTimestamp,
    hostnames: [...new Set((names ?? hosts).map((each) => each.toLowerCase().replace(/\.$/, "")))],
    dependsOn,
    annotatedAddresses: splitList(annotations[OPERATOR_ANNOTATIONS.addresses]),
    probePort: annotations[OPERATOR_ANNOTATIONS.probePort] ?? null,
    ...kindFields,
  };
}

const gateway = z.object({
  status: z
    .object({ addresses: z.array(z.object({ value: z.string() })).default([]), conditions: conditionList })
    .prefault({}),
});
export function summarizeGateway(object: KubernetesObject): GatewaySummary {
  const { addresses, conditions } = gateway.parse(object).status;
  return {
    addresses: addresses.map(({ value }) => value),
    programmed: findCondition(object, conditions, "Programmed"),
  };
}

const portName = z.string().default("");
const serviceSpec = z.object({
  type: z.string().optional(),
  ports: z.array(z.object({ name: portName, port: z.number() })).default([]),
});
export function summarizeService({ spec = {}, metadata }: KubernetesObject): ServiceSummary {
  const { type, ports } = serviceSpec.parse(spec);
  const epoch = metadata.annotations?.[OPERATOR_ANNOTATIONS.dataEpoch] ?? "";
  return {
    ports,
    isExternalName: type === "ExternalName",
    ...(/^\d{1,9}$/.test(epoch) && { dataEpoch: Number(epoch) }),
  };
}

const flag = z.boolean().nullish();
const endpointSlice = z.object({
  ports: z.array(z.object({ name: portName })).nullish(),
  endpoints: z
    .array(z.object({ conditions: z.object({ ready: flag, serving: flag, terminating: flag }).nullish() }))
    .nullish(),
});
export function summarizeEndpointSlice(object: KubernetesObject): EndpointSliceSummary | null {
  const service = object.metadata.labels?.["kubernetes.io/service-name"];
  if (service === undefined) return null;
  const { endpoints, ports } = endpointSlice.parse(object);
  // The API defines an unset condition as ready. With `publishNotReadyAddresses`, `ready` is true of every pod.
  const ready = (endpoints ?? []).some(
    ({ conditions }) =>
      conditions?.ready !== false && conditions?.serving !== false && conditions?.terminating !== true,
  );
  return {
    service: `${object.metadata.namespace}/${service}`,
    ready,
    portNames: (ports ?? []).map(({ name }) => name),
  };
}
