// Defines the schema and defaults of the plan file. Cross-field validation (names, links, quorums, timings) is in
// src/plan/rules/ and src/strategies/.
import * as z from "zod";
import { addressSchema, prefixSchema, siteAddressSchema } from "./addresses.ts";
import { CONSISTENCY_LEVELS } from "../../core/plan/consistency-level.ts";
import { EXPENDABLE_PATTERN } from "../../core/plan/expendable.ts";
import { SERVER_DRILLS, ENGINE_KINDS } from "../../core/plan/plan.ts";
import { backupSchema } from "./backup.ts";
import { dnsServerKeys } from "./dns-server.ts";
import { dnsZoneKeys, targetsSchema } from "./dns-zone.ts";
import { eastWestSchema, endpointSchema } from "./east-west.ts";
import { kubernetesSchema } from "./kubernetes.ts";
import { commandSchema, notifySchema } from "./notify.ts";
import { programSchema } from "./program.ts";
import { ROUTING_OPTION_KEYS } from "./routing-policy.ts";
import { duration, name, positiveDuration, text } from "./scalars.ts";
import { integer, oneOf } from "../../platform/yaml/scalars.ts";
import {
  CHANGE_RATE_PATTERN,
  DATA_SIZE_PATTERN,
  MTBF_PATTERN,
  PERCENT_TO_100_PATTERN,
  POSITIVE_BANDWIDTH_PATTERN,
  parseBandwidth,
  parseChangeRate,
  parseDataSize,
  parseMtbfMs,
  parseRatio,
  parseSize,
  SIZE_PATTERN,
} from "../../core/text/units.ts";
import { expected, quoteInput } from "../../platform/yaml/expected.ts";
import { dnsProvidersSchema } from "./dns-providers.ts";
import { planProofSchema } from "./proof.ts";

const port = integer(1, 65_535);
const stringMap = z.record(z.string(), z.string());

const zone = z.strictObject({
  name: name("a zone name"),
  nodes: z.array(name("a node name")).default([]),
});

const site = z.strictObject({
  name: name("a site name"),
  region: name("a region name"),
  zones: z.array(zone).default([]),
  address: siteAddressSchema.optional(),
  endpoint: endpointSchema.optional(),
  witness: z.boolean(expected("true (a witness) or false (a data site)")).default(false),
  promote: oneOf(["never"]).optional(),
  applyDelay: positiveDuration("1h").optional(),
});

const region = z.strictObject({
  name: name("a region name"),
  gateway: addressSchema.optional(),
  endpoint: endpointSchema.optional(),
  prefixes: z.array(prefixSchema).default([]),
});

const between = z
  .array(z.string(expected("a site name")), expected("two sites such as [paris, london]"))
  .length(2, expected("two sites such as [paris, london]"));

const link = z.strictObject({
  between,
  roundTrip: duration("10ms"),
  jitter: duration("1ms").default("0s"),
  loss: text(
    'a percentage such as "0.1%"',
    PERCENT_TO_100_PATTERN,
    (value) => parseRatio(value) !== null,
  ).default("0%"),
  bandwidth: text(
    'a bandwidth such as "100Mbit/s"',
    POSITIVE_BANDWIDTH_PATTERN,
    (value) => parseBandwidth(value) !== null,
  ).optional(),
});

const workload = z.strictObject({
  engine: oneOf(ENGINE_KINDS),
  version: text('a version such as "3.6.16", in quotes', /^\d+(?:\.\d+){0,2}$/).optional(),
  replicas: integer(1, 9).optional(),
  databases: oneOf(["ledger", "yours"]).optional(),
  expendable: z
    .array(
      text(
        '"role NAME", "database NAME", "subscription NAME", "table DATABASE.SCHEMA.NAME" or "column DATABASE.TABLE.NAME"',
        EXPENDABLE_PATTERN,
      ),
    )
    .optional(),
  ledgerPassword: oneOf(["required", "none"]).optional(),
  heartbeat: positiveDuration("100ms").optional(),
  electionTimeout: positiveDuration("1s").optional(),
  program: programSchema.optional(),
  dataSize: text(
    'a size such as "500GiB"',
    DATA_SIZE_PATTERN,
    (value) => parseDataSize(value) !== null,
  ).optional(),
  changeRate: text(
    'a rate such as "2MiB/s" or "50GiB/d"',
    CHANGE_RATE_PATTERN,
    (value) => parseChangeRate(value) !== null,
  ).optional(),
});

const mtbf = text(
  'a time in hours, days or years such as "2y"',
  MTBF_PATTERN,
  (value) => parseMtbfMs(value) !== null,
).optional();

const candidates = z
  .array(z.string(expected("a site name")))
  .min(1, { error: "expected at least one candidate; add one or remove the key" })
  .optional();
const lease = z
  .strictObject({
    ticket: positiveDuration("400ms").optional(),
    fence: positiveDuration("600ms").optional(),
    margin: positiveDuration("50ms").optional(),
    renewal: positiveDuration("200ms").optional(),
    silence: positiveDuration("700ms").optional(),
  })
  .optional();
const storeDisk = oneOf(["own", "shared"]).default("shared");

const tolerance = positiveDuration("5s").optional();

const KINDS = ["distributed", "transaction-replication", "volume-replication", "backup-restore"] as const;
const strategy = z.discriminatedUnion(
  "kind",
  [
    z.strictObject({
      kind: z.literal("distributed"),
      consistency: oneOf(["strong", "eventual"]),
      conflicts: oneOf(["newest-wins"]).optional(),
      level: oneOf(CONSISTENCY_LEVELS).optional(),
    }),
    z.strictObject({
      kind: z.literal("transaction-replication"),
      mode: oneOf(["synchronous", "asynchronous"]),
      acknowledgements: integer(1, 8).optional(),
      acknowledgeFrom: oneOf(["any-site", "other-regions"]).optional(),
      candidates,
      trigger: oneOf(["automatic", "human"]).default("automatic"),
      whenReplicaLost: oneOf(["block", "continue"]).optional(),
      whenBehind: oneOf(["throttle", "block"]).optional(),
      tolerance,
      readOnlyWithoutQuorum: positiveDuration("5m").optional(),
      reseed: oneOf(["automatic", "manual"]).optional(),
      lease,
      storeDisk,
    }),
    z.strictObject({
      kind: z.literal("volume-replication"),
      mode: oneOf(["synchronous", "asynchronous"]),
      size: text('a size such as "20GiB"', SIZE_PATTERN, (value) => parseSize(value) !== null),
      interval: positiveDuration("10s").optional(),
      candidates,
      trigger: oneOf(["automatic", "human"]).default("automatic"),
      whenReplicaLost: oneOf(["block", "continue"]).optional(),
      whenBehind: oneOf(["throttle", "block"]).optional(),
      tolerance,
      lease,
      storeDisk,
    }),
    z.strictObject({ kind: z.literal("backup-restore"), candidates, lease, storeDisk }),
  ],
  {
    error: (issue) => {
      const { kind } = (issue.input ?? {}) as { kind?: unknown };
      return `expected one of ${KINDS.map((each) => `"${each}"`).join(", ")}, got ${quoteInput(kind)}`;
    },
  },
);

const objective = z.strictObject({
  survive: oneOf(["node", "zone", "site", "region"]),
  rto: positiveDuration("5s"),
  rpo: duration("0s"),
});

const POLICY = "latency, { primarySecondary: [SITE, ...] } or { weighted: { SITE: WEIGHT } }";
const policy = z.union(
  [
    z.literal("latency"),
    z.strictObject({ primarySecondary: z.array(z.string()).min(1) }),
    z.strictObject({
      weighted: z.record(
        z.string(),
        z
          .number(expected("a weight from 0 to 1000000"))
          .min(0, expected("a weight from 0 to 1000000"))
          .max(1e6, expected("a weight from 0 to 1000000")),
      ),
    }),
  ],
  expected(POLICY),
);

const health = z.strictObject({
  http: z
    .strictObject({ path: text('a path such as "/health/ready"', /^\/[!-~]*$/).default("/health/ready") })
    .optional(),
  tcp: z.strictObject({}).optional(),
  interval: positiveDuration("250ms").optional(),
  timeout: positiveDuration("200ms").optional(),
  fall: integer(1, 100).default(2),
  rise: integer(1, 100).default(3),
});

const hostname = text(
  'a host name of at least two labels such as "ledger.example.test"',
  /^(?=.{3,253}$)[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)+$/,
);

const readers = z.strictObject({
  port: port.optional(), // Defaults to the engine's reader port.
  hostname: hostname.optional(),
  maximumLag: positiveDuration("10s").default("10s"),
  otherwise: oneOf(["primary", "nobody"]).default("primary"),
});

const service = z.strictObject({ port, hostname: hostname.optional() });

const balancer = z.strictObject({
  hostname,
  readHostname: hostname.optional(),
  policy: policy.default("latency"),
  ...ROUTING_OPTION_KEYS,
  dns: z
    .strictObject({
      ttl: duration("5s").default("5s"),
      ...dnsZoneKeys,
      ...dnsServerKeys,
      providers: dnsProvidersSchema.optional(),
    })
    .prefault({}),
  targets: targetsSchema.optional(),
  health: health.prefault({}),
  virtualAddress: addressSchema.optional(), // The default depends on the family of the sites' addresses.
  port: port.optional(), // Defaults to 8080, or to the engine's port for user databases.
  readers: readers.optional(),
  services: z
    .array(service)
    .min(1, { error: "expected at least one service; add one or remove the key" })
    .optional(),
});

const drills = z.strictObject({
  allowed: z
    .array(oneOf(SERVER_DRILLS))
    .min(1, { error: `expected at least one of ${SERVER_DRILLS.join(", ")}; add one or remove spec.drills` }),
  failedClientTime: positiveDuration("30s"),
});

/** The value is not quoted, because such URLs often hold a token. */
const HOOK_URL = 'expected an http or https URL such as "https://hooks.example.com/outlast"';
const hook = z.strictObject({
  command: commandSchema.optional(),
  url: z
    .string({ error: HOOK_URL })
    .regex(/^https?:\/\/\S+$/, { error: HOOK_URL, abort: true })
    .refine((value) => URL.canParse(value), { error: HOOK_URL })
    .optional(),
  timeout: positiveDuration("10s").default("10s"),
});

/** Metadata that Kubernetes adds to a stored object. It is accepted so that an exported plan can be read unchanged. */
export const ADDED_BY_KUBERNETES = [
  "creationTimestamp",
  "deletionGracePeriodSeconds",
  "deletionTimestamp",
  "finalizers",
  "generateName",
  "generation",
  "managedFields",
  "ownerReferences",
  "resourceVersion",
  "selfLink",
  "uid",
] as const;
const anyValue = z.unknown().optional();
const addedByKubernetes = Object.fromEntries(ADDED_BY_KUBERNETES.map((key) => [key, anyValue])) as Record<
  (typeof ADDED_BY_KUBERNETES)[number],
  typeof anyValue
>;

export const planDocumentSchema = z.strictObject({
  apiVersion: oneOf(["outlast.dev/v1alpha1"]),
  kind: oneOf(["RecoveryPlan"]),
  metadata: z.strictObject({
    name: name("a plan name"),
    namespace: z.string().optional(),
    labels: stringMap.optional(),
    annotations: stringMap.optional(),
    ...addedByKubernetes,
  }),
  status: anyValue,
  spec: z.strictObject({
    sites: z.array(site).min(1, { error: "expected at least one site, got none" }),
    regions: z
      .array(region)
      .min(1, { error: "expected at least one region; add one or remove the key" })
      .optional(),
    links: z.array(link).default([]),
    clientRoundTrip: duration("2ms").default("2ms"),
    workload,
    strategy,
    objectives: z.array(objective).min(1, { error: "expected at least one objective, got none" }),
    mtbf: z.strictObject({ node: mtbf, zone: mtbf, site: mtbf, region: mtbf }).optional(),
    balancer,
    certificates: oneOf(["required", "none"]).optional(),
    eastWest: eastWestSchema.optional(),
    drills: drills.optional(),
    backup: backupSchema.optional(),
    proof: planProofSchema.optional(),
    health: z.strictObject({ port }).optional(),
    probeFromSites: oneOf(["auto", "always", "never"]).optional(),
    hooks: z.strictObject({ onRoleChange: hook }).optional(),
    notify: notifySchema.optional(),
    kubernetes: kubernetesSchema.optional(),
  }),
});

/** The plan document with its defaults filled in. */
export type PlanDocument = z.output<typeof planDocumentSchema>;
