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

export const IMMUTABLE: CelRule = {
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
const DEPOSAL_EXPLAINED: CelRule = {
  rule: "has(self.reason) || !has(self.deposePrimary) || !self.deposePrimary",
  message: "deposePrimary requires a reason, which is recorded in the history",
};
const SPEC_RULES: Partial<Record<RequestKind, readonly CelRule[]>> = {
  FailoverRequest: [REASON_GIVEN, DEPOSAL_EXPLAINED],
  RestoreRequest: [ONE_TARGET, EXHAUSTIVE_SEARCH],
};

export const REQUEST_COLUMNS = [
  { name: "Phase", type: "string", jsonPath: ".status.phase" },
  { name: "Reason", type: "string", jsonPath: ".status.reason" },
  { name: "Message", type: "string", jsonPath: ".status.message", priority: 1 },
  { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
];

interface CrdDefinition {
  readonly kind: string;
  readonly description: string;
  /** Constraints on the names of objects. */
  readonly name?: StructuralSchema;
  readonly spec: z.ZodType;
  readonly specRules?: readonly CelRule[];
  /** Without the conditions. */
  readonly status: z.ZodType;
  readonly columns: readonly object[];
}

export function namespacedCrd(definition: CrdDefinition): object {
  const { kind, description, name, spec, specRules, columns } = definition;
  const plural = `${kind.toLowerCase()}s`;
  const status = structural(definition.status);
  const openAPIV3Schema = {
    type: "object",
    description,
    required: ["spec"],
    properties: {
      apiVersion: { type: "string" },
      kind: { type: "string" },
      metadata: { type: "object", ...(name && { properties: { name } }) },
      spec: { ...structural(spec), ...(specRules && { "x-kubernetes-validations": specRules }) },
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
          additionalPrinterColumns: columns,
          schema: { openAPIV3Schema },
        },
      ],
    },
  };
}

export const requestCrds = (): readonly object[] =>
  REQUEST_KIND_NAMES.map((kind) =>
    namespacedCrd({
      kind,
      description: `${REQUEST_KINDS[kind].description} A request is carried out once by each cluster in which it is created.`,
      spec: REQUEST_KINDS[kind].spec,
      specRules: [IMMUTABLE, ...(SPEC_RULES[kind] ?? [])],
      status: requestStatusSchema,
      columns: [{ name: "Plan", type: "string", jsonPath: ".spec.plan" }, ...REQUEST_COLUMNS],
    }),
  );

/** The contents of deploy/self-service.yaml. */
export const aggregatedRoles = (): readonly object[] =>
  teamRoles({ view: "outlast-view", edit: TEAM_ROLE }, [
    CRD_PLURAL,
    ...REQUEST_KIND_NAMES.map(requestPlural),
  ]);

/** Adds resources to Kubernetes' default roles. No role may write a status, which the controllers trust. */
export function teamRoles(
  names: { readonly view: string; readonly edit: string },
  resources: readonly string[],
): readonly object[] {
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
    rules: [{ apiGroups: [CRD_GROUP], resources, verbs }],
  });
  const read = ["get", "list", "watch"];
  return [
    role(names.view, ["view"], read),
    role(names.edit, ["edit", "admin"], [...read, "create", "update", "patch", "delete", "deletecollection"]),
  ];
}
