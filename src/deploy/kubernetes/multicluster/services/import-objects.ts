// Builds the objects that represent a combined Service in an importing cluster. Pure.
//
//    ClusterSet ◄─ owns ─ ServiceImport ◄─ owns ─ EndpointSlices, one for each exported slice
//                                       ◄─ owns ─ a Service without a selector, unless the import is headless
//
// The Service's cluster IP is the ClusterSetIP, so the cluster's own service proxy balances the connections.
import { createHash } from "node:crypto";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import type { ExportedPort, ExportedService, ExportedSlice } from "./exported-services.ts";
import { type ClusterExport, type MergedService, servingPortName } from "./merge-exports.ts";
import { MANAGER, MANAGER_LABEL, SLICE_LABELS } from "./summaries.ts";

/** Every release of the upstream CRDs serves this version. */
export const MCS_API_VERSION = "multicluster.x-k8s.io/v1alpha1";

export interface OwnerReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
}

const MANAGED = { [MANAGER_LABEL]: MANAGER };

export const shortHash = (value: unknown): string =>
  createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 10);

/** At most 63 characters, as a Service's name must be. */
export const derivedServiceName = (name: string): string =>
  `${name.slice(0, 41)}-clusterset-${shortHash(name)}`;

/** A Service with several ports must name all of them, but a union can include an unnamed one. */
const localPortName = ({ name, port }: ExportedPort, { ports, oldest }: MergedService): string =>
  name === "" && ports.length > 1 && oldest.type === "ClusterSetIP" ? `unnamed-${port}` : name;

/** The API server omits an empty name. */
const portOf = ({ protocol, port, appProtocol }: ExportedPort, name: string) => ({
  ...(name === "" ? {} : { name }),
  protocol,
  port,
  ...(appProtocol === undefined ? {} : { appProtocol }),
});

const trafficFields = (service: ExportedService) => ({
  sessionAffinity: service.sessionAffinity,
  ...(service.affinityTimeoutSeconds === undefined
    ? {}
    : { sessionAffinityConfig: { clientIP: { timeoutSeconds: service.affinityTimeoutSeconds } } }),
  internalTrafficPolicy: service.internalTrafficPolicy,
  ...(service.trafficDistribution === undefined ? {} : { trafficDistribution: service.trafficDistribution }),
});

/** `address` is the ClusterSetIP, or null if there is none. */
export function serviceImport(
  { oldest, ports }: MergedService,
  address: string | null,
  clusterSet: OwnerReference,
): KubernetesObject {
  const { namespace, name, labels, annotations, type } = oldest;
  return {
    apiVersion: MCS_API_VERSION,
    kind: "ServiceImport",
    metadata: {
      namespace,
      name,
      labels: { ...labels, ...MANAGED },
      annotations,
      ownerReferences: [clusterSet],
    },
    spec: {
      type,
      ports: ports.map((port) => portOf(port, port.name)),
      ...(address === null ? {} : { ips: [address] }),
      ...trafficFields(oldest),
    },
  };
}

export function derivedService(merged: MergedService, owner: OwnerReference): KubernetesObject {
  const { namespace, name } = merged.oldest;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: {
      namespace,
      name: derivedServiceName(name),
      labels: { ...MANAGED, [SLICE_LABELS.import]: name },
      ownerReferences: [owner],
    },
    spec: {
      type: "ClusterIP",
      ipFamilies: ["IPv4"],
      ports: merged.ports.map((port) => portOf(port, localPortName(port, merged))),
      ...trafficFields(merged.oldest),
    },
  };
}

/** `isLocal`: the export is this cluster's, so its node names have a meaning here. */
export function importedSlices(
  merged: MergedService,
  { cluster, service }: ClusterExport,
  isLocal: boolean,
  owner: OwnerReference,
): readonly KubernetesObject[] {
  const { namespace, name } = service;
  const portsOf = (slice: ExportedSlice) =>
    merged.ports.flatMap((port) => {
      const ownName = servingPortName(port, service.ports);
      const target = slice.ports.find((each) => each.name === ownName);
      return target === undefined ? [] : [portOf(target, localPortName(port, merged))];
    });
  return service.slices
    .filter(({ endpoints }) => endpoints.length > 0)
    .map((slice) => ({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: {
        namespace,
        name: `${name}-${cluster}-${shortHash([name, cluster, slice.name])}`,
        labels: {
          ...MANAGED,
          [SLICE_LABELS.manager]: MANAGER,
          [SLICE_LABELS.import]: name,
          [SLICE_LABELS.cluster]: cluster,
          // A headless import has no such Service. Without the label, CoreDNS builds an invalid name for the reverse
          // lookup of an endpoint, which may be one of this cluster's own pods.
          [SLICE_LABELS.service]: derivedServiceName(name),
          ...(merged.oldest.type === "Headless" ? { [SLICE_LABELS.headless]: "" } : {}),
        },
        ownerReferences: [owner],
      },
      addressType: "IPv4",
      ports: portsOf(slice),
      endpoints: slice.endpoints.map(
        ({ address, hostname, nodeName, zone, ready, serving, terminating }) => ({
          addresses: [address],
          conditions: { ready, serving, terminating },
          ...(hostname === undefined ? {} : { hostname }),
          ...(zone === undefined ? {} : { zone }),
          ...(nodeName === undefined || !isLocal ? {} : { nodeName }),
        }),
      ),
    }));
}
