// Defines the RecoveryPlan CRD in deploy/crd.yaml. scripts/generate-deploy.ts writes the file, and a test fails if it
// is stale.
import { engineFacts } from "../../../engines/table.ts";
import { resourcePlanJsonSchema } from "../../../plan/schema/json-schema.ts";
import { withOldKeys } from "./old-plan-keys.ts";
import {
  type JsonSchema,
  type CelRule,
  type StructuralSchema,
  toStructuralSchema,
} from "./structural-schema.ts";
import { ENGINE_KINDS } from "../../../core/plan/plan.ts";

// Defines the schema of a plan's status. The primary is only reported here: no field that a user or a GitOps tool
// applies names it.

const text = (description: string): StructuralSchema => ({ type: "string", description });

export const CONDITIONS_SCHEMA: StructuralSchema = {
  type: "array",
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": ["type"],
  items: {
    type: "object",
    required: ["type", "status", "reason", "message", "lastTransitionTime"],
    properties: {
      type: { type: "string" },
      status: { type: "string", enum: ["True", "False", "Unknown"] },
      reason: { type: "string" },
      message: { type: "string" },
      observedGeneration: { type: "integer", format: "int64" },
      lastTransitionTime: { type: "string", format: "date-time" },
    },
  },
};

const PLAN_STATUS_SCHEMA: StructuralSchema = {
  type: "object",
  description:
    "The state of the workload, as 'outlast status' reports it and this cluster's operator last observed it. Read-only.",
  properties: {
    observedGeneration: {
      type: "integer",
      format: "int64",
      description: "The generation of the plan that this status describes.",
    },
    site: text("The site of the plan that this cluster hosts."),
    operator: {
      type: "object",
      properties: { version: text("The version of the operator that wrote this status.") },
    },
    phase: text("The phase of the workload: beginning, serving, taking-over, stopped or unknown."),
    serving: text(
      "The primary site or, for a strategy without a primary, all sites that accept writes. Without a workload, the sites that pass their checks.",
    ),
    epoch: {
      type: "integer",
      format: "int64",
      description: "The current epoch (primary term), which increases with every promotion.",
    },
    asPromised: {
      type: "boolean",
      description: "Whether the workload is healthy and meets the plan's objectives. Absent if unknown.",
    },
    lastProof: text("The most recent failover, switchover or drill."),
    next: {
      type: "array",
      description: "Actions that an administrator needs to take.",
      items: { type: "string" },
      "x-kubernetes-list-type": "atomic",
    },
    conditions: CONDITIONS_SCHEMA,
  },
};

export const CRD_GROUP = "outlast.dev";
export const CRD_VERSION = "v1alpha1";
export const CRD_PLURAL = "recoveryplans";
const CRD_NAME = `${CRD_PLURAL}.${CRD_GROUP}`;

/** The API server estimates the cost of CEL rules, so their inputs need bounds. No real plan comes close to them. */
const SITES_MAX = 50;
const LINKS_MAX = (SITES_MAX * (SITES_MAX - 1)) / 2;
const NAME_MAX = 32;

const enginesOf = (strategy: string) =>
  ENGINE_KINDS.filter((kind) => engineFacts(kind).strategy === strategy);

/** The engines that can also run with `backup-restore`. */
const BACKUP_RESTORE_ENGINES = ENGINE_KINDS.filter((kind) => "withColdSite" in engineFacts(kind));

/** The rules of `outlast check` that are short in CEL. The operator reports the others in a condition. */
const SPEC_RULES: readonly CelRule[] = [
  {
    rule: "has(self.workload) == has(self.strategy) && has(self.workload) == has(self.objectives)",
    message:
      "set all of spec.workload, spec.strategy and spec.objectives, or none of them for a balancer alone",
  },
  {
    // Otherwise the database would go on running without an operator, or start under the clients of another one.
    rule: "has(self.workload) == has(oldSelf.workload)",
    message: "spec.workload cannot be added to a plan or removed from it: apply a plan with another name",
  },
  {
    rule: "!has(self.workload) || !has(self.balancer.health) || !(has(self.balancer.health.https) || has(self.balancer.health.commit) || (has(self.balancer.health.http) && (has(self.balancer.health.http.host) || has(self.balancer.health.http.status) || has(self.balancer.health.http.contains))))",
    message:
      "https, commit, http.host, http.status and http.contains under spec.balancer.health are for a plan without a workload",
  },
  {
    rule: `!has(self.workload) || !has(self.strategy) || (self.strategy.kind == "distributed") == (self.workload.engine in ${JSON.stringify(enginesOf("distributed"))}) || (self.strategy.kind == "backup-restore" && self.workload.engine in ${JSON.stringify(BACKUP_RESTORE_ENGINES)})`,
    message: `strategy "distributed" is for ${enginesOf("distributed").join(", ")}; the others are for ${enginesOf("transaction-replication").join(", ")}`,
  },
  {
    rule: "!has(self.links) || self.links.all(link, link.between.all(name, self.sites.exists(site, site.name == name)))",
    message: "a link names a site that is not in spec.sites",
  },
  {
    rule: "!has(self.links) || self.links.all(link, link.between[0] != link.between[1])",
    message: "a link must connect two different sites",
  },
  {
    rule: "!has(self.strategy) || !has(self.strategy.candidates) || self.strategy.candidates.all(name, self.sites.exists(site, site.name == name))",
    message: "spec.strategy.candidates names a site that is not in spec.sites",
  },
  {
    rule: "!has(self.backup) || has(self.backup.repository) != (has(self.backup.external) && self.backup.external)",
    message: "spec.backup needs either a repository or external: true",
  },
  {
    rule: '!has(self.proof) || (has(self.eastWest) && has(self.backup) && has(self.backup.repository) && self.proof.records.startsWith("s3:") && !has(self.proof.schedule))',
    message:
      "in Kubernetes, spec.proof needs spec.eastWest, spec.backup and records on S3, and has no schedule",
  },
];

const namedList = (maxItems: number): StructuralSchema => ({
  maxItems,
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": ["name"],
});
const site = { maxLength: NAME_MAX };

/**
 * Additional constraints by path (structural-schema.ts). Lists of named items are merged by name, which must be unique.
 */
const EXTRA_CONSTRAINTS: Readonly<Record<string, StructuralSchema>> = {
  spec: { "x-kubernetes-validations": SPEC_RULES },
  "spec.sites": namedList(SITES_MAX),
  "spec.sites[].name": site,
  "spec.sites[].zones": namedList(1_000),
  "spec.regions": namedList(1_000),
  "spec.objectives": { maxItems: 1_000 },
  "spec.links": { maxItems: LINKS_MAX },
  "spec.links[].between[]": site,
  "spec.strategy.candidates": { maxItems: SITES_MAX },
  "spec.strategy.candidates[]": site,
  "spec.balancer.dns.providers[]": {
    "x-kubernetes-validations": [
      {
        rule: "has(self.rfc2136) != has(self.route53)",
        message: "expected exactly one of rfc2136 and route53",
      },
    ],
  },
  "spec.balancer.health": {
    "x-kubernetes-validations": [
      {
        rule: "!(has(self.http) && has(self.tcp))",
        message: "http and tcp are mutually exclusive: remove one of them",
      },
    ],
  },
};

interface Column {
  readonly name: string;
  readonly type: "string" | "date" | "integer";
  readonly jsonPath: string;
  readonly description: string;
  /** Priority 1 shows the column only with `-o wide`. */
  readonly priority?: 1;
}

const condition = (type: string) => `.status.conditions[?(@.type=="${type}")].status`;
const COLUMNS: readonly Column[] = [
  {
    name: "Serves",
    type: "string",
    jsonPath: ".status.serving",
    description: "The sites that accept writes",
  },
  {
    name: "Protected",
    type: "string",
    jsonPath: condition("Protected"),
    description: "Whether acknowledged writes would survive the failures in the plan's objectives",
  },
  {
    name: "Ready",
    type: "string",
    jsonPath: condition("Ready"),
    description: "Whether the plan is applied, and the workload meets its objectives",
  },
  {
    name: "Last proof",
    type: "string",
    jsonPath: ".status.lastProof",
    description: "The most recent failover, switchover or drill",
  },
  {
    name: "Here",
    type: "string",
    jsonPath: ".status.site",
    description: "The site that this cluster hosts",
    priority: 1,
  },
  {
    name: "Applied",
    type: "string",
    jsonPath: condition("Applied"),
    description: "Whether the resources in this cluster match the plan",
    priority: 1,
  },
  {
    name: "Age",
    type: "date",
    jsonPath: ".metadata.creationTimestamp",
    description: "Time since the plan was created",
  },
];

/** Returns the plan's structural schema. */
export function planStructuralSchema(): StructuralSchema {
  const { properties = {}, description } = withOldKeys(resourcePlanJsonSchema()) as JsonSchema;
  const { metadata, spec } = properties;
  const name = metadata?.properties?.["name"];
  if (spec === undefined || name === undefined)
    throw new RangeError("the plan schema has no spec or no metadata.name");
  return {
    type: "object",
    description: String(description),
    required: ["spec"],
    properties: {
      apiVersion: { type: "string" },
      kind: { type: "string" },
      metadata: { type: "object", properties: { name: toStructuralSchema(name) } },
      spec: toStructuralSchema(spec, EXTRA_CONSTRAINTS, "spec"),
      status: PLAN_STATUS_SCHEMA,
    },
  };
}

export function recoveryPlanCrd(): Record<string, unknown> {
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: CRD_NAME, labels: { "app.kubernetes.io/name": "outlast" } },
    spec: {
      group: CRD_GROUP,
      scope: "Namespaced",
      names: {
        kind: "RecoveryPlan",
        listKind: "RecoveryPlanList",
        plural: CRD_PLURAL,
        singular: "recoveryplan",
        shortNames: ["rplan"],
        categories: ["outlast"],
      },
      versions: [
        {
          name: CRD_VERSION,
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: COLUMNS,
          schema: { openAPIV3Schema: planStructuralSchema() },
        },
      ],
    },
  };
}
