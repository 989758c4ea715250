// Defines what one cluster exports to the others (docs/reference/formats.md), and derives it from the cluster's
// ServiceExports, Services and EndpointSlices. Pure.
import * as z from "zod";
import { objectKey } from "../../informer.ts";
import { type ConditionState, falseCondition } from "../../kubernetes-object.ts";
import { inRanges } from "../address-ranges.ts";
import {
  type ExportObject,
  isManaged,
  type ServiceObject,
  SLICE_LABELS,
  type SliceObject,
} from "./summaries.ts";

/** The limits keep one namespace's export from making the cluster's list too large for the others. */
const METADATA_BYTES_MAX = 16_384;
const ENDPOINTS_MAX = 5_000;

export const DNS_LABEL = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;
const label = z.string().regex(DNS_LABEL);
const texts = z.record(z.string(), z.string());

const port = z.object({
  /** The empty string for a Service's only port, if that has no name. */
  name: z.union([label, z.literal("")]),
  protocol: z.enum(["TCP", "UDP", "SCTP"]),
  port: z.int().min(1).max(65_535),
  appProtocol: z.string().optional(),
});

const endpoint = z.object({
  address: z.ipv4(),
  hostname: label.optional(),
  nodeName: z.string().optional(),
  zone: z.string().optional(),
  ready: z.boolean(),
  serving: z.boolean(),
  terminating: z.boolean(),
});

const exportedService = z.object({
  namespace: label,
  name: label,
  /** The ServiceExport's creationTimestamp. The oldest export wins a conflict. */
  createdAt: z.iso.datetime(),
  type: z.enum(["ClusterSetIP", "Headless"]),
  ports: z.array(port),
  sessionAffinity: z.enum(["None", "ClientIP"]),
  affinityTimeoutSeconds: z.int().optional(),
  internalTrafficPolicy: z.enum(["Cluster", "Local"]),
  trafficDistribution: z.string().optional(),
  labels: texts,
  annotations: texts,
  /** The ports of a slice are the pods' ports, under the names of the Service's ports. */
  slices: z.array(z.object({ name: z.string(), ports: z.array(port), endpoints: z.array(endpoint) })),
});

export const clusterExportsSchema = z.object({
  format: z.literal(1),
  cluster: label,
  /** The members in the cluster's own ClusterSet, so that others can detect a difference. */
  clusters: z.array(
    z.object({ name: label, podRanges: z.array(z.string()), routingDomain: label.optional() }),
  ),
  /** The address of the gateway pod, at which clusters in the same routing domain probe their direct route. */
  gatewayAddress: z.ipv4(),
  /** The addresses of the ready DNS pods, which the other clusters' DNS pods probe. */
  probeAddresses: z.array(z.ipv4()).default([]),
  services: z.array(exportedService),
});

export type ExportedPort = z.infer<typeof port>;
export type ExportedService = z.infer<typeof exportedService>;
export type ExportedSlice = ExportedService["slices"][number];
export type ClusterExports = z.infer<typeof clusterExportsSchema>;

export const serviceKey = ({ namespace, name }: Pick<ExportedService, "namespace" | "name">): string =>
  `${namespace}/${name}`;

/** Removes the endpoints outside the ranges, which other clusters have no route to. */
export const withinRanges = (service: ExportedService, podRanges: readonly string[]): ExportedService => {
  const isInside = inRanges(podRanges);
  return {
    ...service,
    slices: service.slices.map((slice) => ({
      ...slice,
      endpoints: slice.endpoints.filter(({ address }) => isInside(address)),
    })),
  };
};

export type LocalExport =
  | {
      readonly kind: "exported";
      readonly service: ExportedService;
      /** The addresses of the endpoints that are not exported, because they are outside the pod ranges. */
      readonly omitted: readonly string[];
    }
  | { readonly kind: "invalid"; readonly condition: ConditionState };

export interface ExportSources {
  readonly exports: ReadonlyMap<string, ExportObject>;
  readonly services: ReadonlyMap<string, ServiceObject>;
  readonly slices: ReadonlyMap<string, SliceObject>;
}

/** Returns the outcome of each ServiceExport, by "namespace/name". */
export function localExports(
  { exports, services, slices }: ExportSources,
  podRanges: readonly string[],
): ReadonlyMap<string, LocalExport> {
  const slicesOf = Map.groupBy(
    slices.values(),
    ({ metadata }) => `${metadata.namespace}/${metadata.labels?.[SLICE_LABELS.service]}`,
  );
  return new Map(
    [...exports]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, each]) => [key, localExport(each, services.get(key), slicesOf.get(key) ?? [], podRanges)]),
  );
}

const invalid = (reason: string, message: string): LocalExport => ({
  kind: "invalid",
  condition: falseCondition(reason, message),
});

function localExport(
  resource: ExportObject,
  service: ServiceObject | undefined,
  slices: readonly SliceObject[],
  podRanges: readonly string[],
): LocalExport {
  const key = objectKey(resource);
  if (service === undefined)
    return invalid(
      "NoService",
      `Service ${key} does not exist. A ServiceExport must have the name of its Service`,
    );
  const { spec } = service;
  if (spec.type === "ExternalName")
    return invalid(
      "InvalidServiceType",
      `Service ${key} has the type ExternalName. Create it in each cluster instead of exporting it`,
    );
  if (isManaged(service))
    return invalid(
      "InvalidServiceType",
      `Service ${key} belongs to a ServiceImport. Export the original Service instead`,
    );
  if (spec.ipFamilies?.includes("IPv4") === false)
    return invalid(
      "IPFamilyNotSupported",
      `Service ${key} has no IPv4 endpoints, and a cluster set routes only IPv4. Add IPv4 to its spec.ipFamilies`,
    );
  const { exportedLabels: labels = {}, exportedAnnotations: annotations = {} } = resource.spec ?? {};
  if (Buffer.byteLength(JSON.stringify([labels, annotations])) > METADATA_BYTES_MAX)
    return invalid(
      "TooLarge",
      `the exported labels and annotations exceed ${METADATA_BYTES_MAX} bytes. Remove some of them`,
    );
  const parsed = exportedService.safeParse({
    namespace: resource.metadata.namespace,
    name: resource.metadata.name,
    createdAt: resource.metadata.creationTimestamp,
    type: spec.clusterIP === "None" ? "Headless" : "ClusterSetIP",
    ports: (spec.ports ?? []).map((each) => ({ name: "", ...each })),
    sessionAffinity: spec.sessionAffinity ?? "None",
    affinityTimeoutSeconds: spec.sessionAffinityConfig?.clientIP?.timeoutSeconds,
    internalTrafficPolicy: spec.internalTrafficPolicy ?? "Cluster",
    trafficDistribution: spec.trafficDistribution,
    labels,
    annotations,
    slices: slices.map(exportedSlice).toSorted((a, b) => (a.name < b.name ? -1 : 1)),
  });
  if (!parsed.success)
    return invalid(
      "InvalidService",
      `Service ${key} cannot be exported: ${describeIssue(parsed.error)}. Correct the Service or its EndpointSlices`,
    );
  const addresses = parsed.data.slices.flatMap(({ endpoints }) => endpoints.map(({ address }) => address));
  if (addresses.length > ENDPOINTS_MAX)
    return invalid(
      "TooLarge",
      `Service ${key} has more than ${ENDPOINTS_MAX} endpoints. Split it into several Services`,
    );
  const isInside = inRanges(podRanges);
  return {
    kind: "exported",
    service: withinRanges(parsed.data, podRanges),
    omitted: addresses.filter((address) => !isInside(address)),
  };
}

/** Describes the first problem of a document: "spec.clusters.0.name: Invalid string". */
export const describeIssue = ({ issues: [first] }: z.ZodError): string =>
  `${first?.path.join(".")}: ${first?.message}`;

/** Absent conditions have the defaults of the EndpointSlice API, and only an endpoint's first address has a meaning. */
const exportedSlice = ({ metadata, ports, endpoints }: SliceObject) => ({
  name: metadata.name,
  ports: (ports ?? []).filter((each) => each.port !== undefined).map((each) => ({ name: "", ...each })),
  endpoints: (endpoints ?? []).map(({ addresses: [address], conditions = {}, ...rest }) => ({
    ...rest,
    address,
    ready: conditions.ready ?? true,
    serving: conditions.serving ?? conditions.ready ?? true,
    terminating: conditions.terminating ?? false,
  })),
});
