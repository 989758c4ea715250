// Defines the CRDs in deploy/cluster-set-crds.yaml: Outlast's ClusterSet, and ServiceExport and ServiceImport with the
// fields of the Multi-Cluster Services API. A cluster can keep upstream CRDs that have all of these fields.
import * as z from "zod";
import {
  type JsonSchema,
  type StructuralSchema,
  toStructuralSchema,
} from "../manifests/structural-schema.ts";
import { CLUSTER_SET_NAME, clusterSetSpecSchema } from "./cluster-set.ts";

const text = (description: string): StructuralSchema => ({ type: "string", description });
const oneOf = (description: string, ...values: readonly string[]): StructuralSchema => ({
  ...text(description),
  enum: values,
});
const record = (
  properties: Record<string, StructuralSchema>,
  ...required: readonly string[]
): StructuralSchema => ({
  type: "object",
  properties,
  ...(required.length === 0 ? {} : { required }),
});
const listBy = (key: string, items: StructuralSchema): StructuralSchema => ({
  type: "array",
  items,
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": [key],
});
const texts = (description: string): StructuralSchema => ({
  type: "object",
  description,
  additionalProperties: { type: "string" },
});

const CONDITIONS = listBy(
  "type",
  record(
    {
      type: { type: "string" },
      status: { type: "string", enum: ["True", "False", "Unknown"] },
      reason: { type: "string" },
      message: { type: "string" },
      observedGeneration: { type: "integer", format: "int64" },
      lastTransitionTime: { type: "string", format: "date-time" },
    },
    "type",
    "status",
    "reason",
    "message",
    "lastTransitionTime",
  ),
);

const column = (name: string, jsonPath: string, type = "string") => ({ name, type, jsonPath });
const conditionColumn = (type: string) => column(type, `.status.conditions[?(@.type=="${type}")].status`);

interface Resource {
  readonly group: string;
  /** The last one is stored. */
  readonly versions: readonly string[];
  readonly kind: string;
  readonly shortNames: readonly string[];
  readonly scope: "Cluster" | "Namespaced";
  readonly columns: readonly object[];
  readonly schema: StructuralSchema;
}

function crd({ group, versions, kind, shortNames, scope, columns, schema }: Resource): object {
  const singular = kind.toLowerCase();
  const properties = {
    apiVersion: { type: "string" },
    kind: { type: "string" },
    metadata: { type: "object" },
    ...schema.properties,
  };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${singular}s.${group}` },
    spec: {
      group,
      scope,
      names: { kind, listKind: `${kind}List`, plural: `${singular}s`, singular, shortNames },
      versions: versions.map((name) => ({
        name,
        served: true,
        storage: name === versions.at(-1),
        subresources: { status: {} },
        additionalPrinterColumns: [...columns, column("Age", ".metadata.creationTimestamp", "date")],
        schema: { openAPIV3Schema: { ...schema, properties } },
      })),
    },
  };
}

const specJsonSchema = (): JsonSchema => {
  const { $schema: _, ...schema } = z.toJSONSchema(clusterSetSpecSchema, { io: "input" });
  return schema as JsonSchema;
};

const clusterSetCrd = (): object =>
  crd({
    group: "outlast.dev",
    versions: ["v1alpha1"],
    kind: "ClusterSet",
    shortNames: ["cset"],
    scope: "Cluster",
    columns: [
      column("Cluster", ".spec.localCluster"),
      conditionColumn("Ready"),
      column("Reason", '.status.conditions[?(@.type=="Ready")].reason'),
      column("Heartbeat", ".status.lastHeartbeatTime", "date"),
    ],
    schema: {
      ...record(
        {
          metadata: record({ name: { type: "string", enum: [CLUSTER_SET_NAME] } }),
          spec: toStructuralSchema(
            specJsonSchema(),
            { "spec.clusters": { "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"] } },
            "spec",
          ),
          status: record({
            active: {
              type: "object",
              description:
                "The latest accepted spec, with its defaults. It stays in effect while a newer one is refused.",
              "x-kubernetes-preserve-unknown-fields": true,
              "x-kubernetes-map-type": "atomic",
            },
            gateway: record({
              pod: text("The name of the gateway pod."),
              address: text("The pod's address, to which the nodes send the other clusters' traffic."),
              nodeAddress: text("The address of the pod's node."),
            }),
            lastHeartbeatTime: {
              ...text(
                "The gateway renews this every minute. If it stops, the DNS pods report that in the condition Ready.",
              ),
              format: "date-time",
            },
            conditions: CONDITIONS,
          }),
        },
        "spec",
      ),
      description: "The Kubernetes clusters that share exported Services. Create it in each of them.",
    },
  });

const MCS = {
  group: "multicluster.x-k8s.io",
  versions: ["v1alpha1", "v1beta1"],
  scope: "Namespaced",
} as const;

const serviceExportCrd = (): object =>
  crd({
    ...MCS,
    kind: "ServiceExport",
    shortNames: ["svcex", "svcexport"],
    columns: ["Valid", "Ready", "Conflict"].map(conditionColumn),
    schema: {
      ...record({
        spec: record({
          exportedLabels: texts("Labels for the ServiceImports."),
          exportedAnnotations: texts("Annotations for the ServiceImports."),
        }),
        status: record({ conditions: CONDITIONS }),
      }),
      description: "Exports the Service of the same name and namespace to all clusters of the cluster set.",
    },
  });

const PORT = record(
  {
    name: text("The port's name, which appears in SRV records."),
    protocol: text("TCP, UDP or SCTP."),
    appProtocol: text("The application protocol, as in a Service."),
    port: { type: "integer", format: "int32" },
  },
  "port",
);

const serviceImportCrd = (): object =>
  crd({
    ...MCS,
    kind: "ServiceImport",
    shortNames: ["svcim", "svcimport"],
    columns: [column("Type", ".spec.type"), column("IP", ".spec.ips"), conditionColumn("Ready")],
    schema: {
      ...record({
        spec: record(
          {
            type: oneOf(
              "Whether clients use a virtual IP or the pods' addresses.",
              "ClusterSetIP",
              "Headless",
            ),
            ports: { type: "array", items: PORT, "x-kubernetes-list-type": "atomic" },
            ips: {
              type: "array",
              maxItems: 2,
              items: text("The ClusterSetIP, which is valid in this cluster only."),
            },
            ipFamilies: { type: "array", maxItems: 2, items: { type: "string" } },
            sessionAffinity: text("None or ClientIP."),
            sessionAffinityConfig: record({
              clientIP: record({ timeoutSeconds: { type: "integer", format: "int32" } }),
            }),
            internalTrafficPolicy: text("Cluster or Local, as in a Service."),
            trafficDistribution: text("A preference among the endpoints, as in a Service."),
          },
          "ports",
          "type",
        ),
        status: record({
          clusters: listBy(
            "cluster",
            record({ cluster: text("A cluster that exports the Service.") }, "cluster"),
          ),
          endpointSliceObjects: oneOf("Whether the import has EndpointSlices.", "Present", "Absent"),
          conditions: CONDITIONS,
        }),
      }),
      description:
        "The combination of all clusters' exports of a Service. The cluster set's gateway manages it.",
    },
  });

export const clusterSetCrds = (): readonly object[] => [
  clusterSetCrd(),
  serviceExportCrd(),
  serviceImportCrd(),
];
