// Defines the CRDs of the teams' requests, and the roles that give teams access to them and to their plans.
import * as z from "zod";
import { TEAM_ROLE } from "../teams/permissions.ts";
import {
  REQUEST_KIND_NAMES,
  REQUEST_KINDS,
  type RequestKind,
  requestPlural,
} from "../teams/requests/request-kinds.ts";
import { requestStatusSchema } from "../teams/requests/request-status.ts";
import { CONDITIONS_SCHEMA, CRD_GROUP, CRD_PLURAL, CRD_VERSION } from "./crd.ts";
import {
  type CelRule,
  type JsonSchema,
  type StructuralSchema,
  toStructuralSchema,
} from "./structural-schema.ts";

function structural(schema: z.ZodType): StructuralSchema {
  const { $schema: _dialect, ...json } = z.toJSONSchema(schema, { io: "input" });
  return toStructuralSchema(json as JsonSchema);
}

const IMMUTABLE: CelRule = {
  rule: "self == oldSelf",
  message: "a request cannot be changed: create another",
};
const ONE_TARGET: CelRule = {
  rule: "!(has(self.targetTime) && has(self.targetQuery))",
  message: "targetTime and targetQuery are mutually exclusive: remove one of them",
};
const EXHAUSTIVE_SEARCH: CelRule = {
  rule: "!has(self.exhaustive) || !self.exhaustive || has(self.targetQuery)",
  message: "exhaustive applies only to a search: add targetQuery, or remove exhaustive",
};

const REASON_GIVEN: CelRule = {
  rule: "has(self.reason) || !(has(self.lost) || (has(self.allowDataLoss) && self.allowDataLoss))",
  message: "lost and allowDataLoss require a reason, which is recorded in the history",
};
const SPEC_RULES: Partial<Record<RequestKind, readonly CelRule[]>> = {
  FailoverRequest: [REASON_GIVEN],
  RestoreRequest: [ONE_TARGET, EXHAUSTIVE_SEARCH],
};

const COLUMNS = [
  { name: "Plan", type: "string", jsonPath: ".spec.plan" },
  { name: "Phase", type: "string", jsonPath: ".status.phase" },
  { name: "Reason", type: "string", jsonPath: ".status.reason" },
  { name: "Message", type: "string", jsonPath: ".status.message", priority: 1 },
  { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
];

function requestCrd(kind: RequestKind): object {
  const { spec, description } = REQUEST_KINDS[kind];
  const plural = requestPlural(kind);
  const status = structural(requestStatusSchema);
  const rules = [IMMUTABLE, ...(SPEC_RULES[kind] ?? [])];
  const openAPIV3Schema = {
    type: "object",
    description: `${description} A request is carried out once by each cluster in which it is created.`,
    required: ["spec"],
    properties: {
      apiVersion: { type: "string" },
      kind: { type: "string" },
      metadata: { type: "object" },
      spec: { ...structural(spec), "x-kubernetes-validations": rules },
      status: { ...status, properties: { ...status.properties, conditions: CONDITIONS_SCHEMA } },
    },
  };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${CRD_GROUP}`, labels: { "app.kubernetes.io/name": "outlast" } },
    spec: {
      group: CRD_GROUP,
      scope: "Namespaced",
      names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase(), categories: ["outlast"] },
      versions: [
        {
          name: CRD_VERSION,
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: COLUMNS,
          schema: { openAPIV3Schema },
        },
      ],
    },
  };
}

export const requestCrds = (): readonly object[] => REQUEST_KIND_NAMES.map(requestCrd);

/**
 * The contents of deploy/self-service.yaml, which adds Outlast's resources to Kubernetes' default roles. No role may
 * write a status, which the operator trusts.
 */
export function aggregatedRoles(): readonly object[] {
  const role = (name: string, aggregateTo: readonly string[], verbs: readonly string[]) => ({
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRole",
    metadata: {
      name,
      labels: {
        "app.kubernetes.io/name": "outlast",
        ...Object.fromEntries(
          aggregateTo.map((each) => [`rbac.authorization.k8s.io/aggregate-to-${each}`, "true"]),
        ),
      },
    },
    rules: [
      { apiGroups: [CRD_GROUP], resources: [CRD_PLURAL, ...REQUEST_KIND_NAMES.map(requestPlural)], verbs },
    ],
  });
  const read = ["get", "list", "watch"];
  return [
    role("outlast-view", ["view"], read),
    role(TEAM_ROLE, ["edit", "admin"], [...read, "create", "update", "patch", "delete", "deletecollection"]),
  ];
}
