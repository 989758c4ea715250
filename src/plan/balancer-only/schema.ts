// Defines the schema of a plan that consists of a balancer alone. It differs from other plans in its health check.
import * as z from "zod";
import { expected } from "../../platform/yaml/expected.ts";
import { planDocumentSchema } from "../schema/document.ts";
import { positiveDuration, text } from "../schema/scalars.ts";
import { integer } from "../../platform/yaml/scalars.ts";
import { commitCheckSchema } from "./commit-check.ts";

const planSpec = planDocumentSchema.shape.spec;
const { sites, regions, links, clientRoundTrip, balancer, certificates, kubernetes, ...workloadKeys } =
  planSpec.shape;

const CONTAINS = expected("a text of 1 to 255 characters");
const request = {
  path: text('a path such as "/healthz"', /^\/[!-~]*$/).default("/"),
  host: balancer.shape.hostname.optional(),
  status: z
    .array(integer(200, 599), expected("a list of HTTP status codes such as [200, 204]"))
    .min(1, { error: "expected at least one status code; add one or remove the key" })
    .max(16, { error: "expected at most 16 status codes" })
    .optional(),
  contains: z.string(CONTAINS).min(1, CONTAINS).max(255, CONTAINS).optional(),
};

/** The defaults allow for a TLS handshake between continents, and put little load on the application. */
const health = balancer.shape.health.unwrap().extend({
  http: z.strictObject(request).optional(),
  https: z
    .strictObject({
      ...request,
      caFile: text('an absolute path such as "/etc/outlast/ca.pem"', /^\/.+$/).optional(),
      verify: z.boolean(expected("true or false")).default(true),
    })
    .optional(),
  commit: commitCheckSchema.optional(),
  interval: positiveDuration("3s").default("3s"),
  timeout: positiveDuration("2s").default("2s"),
  fall: integer(1, 100).default(3),
});
const balancerAlone = balancer.extend({ health: health.prefault({}) });

const needsWorkload = z
  .never({ error: "this key needs a workload: remove it, or add spec.workload and spec.strategy" })
  .optional();

export const balancerOnlySchema = planDocumentSchema.extend({
  spec: z.strictObject({
    ...Object.fromEntries(Object.keys(workloadKeys).map((key) => [key, needsWorkload])),
    sites,
    regions,
    links,
    clientRoundTrip,
    balancer: balancerAlone,
    certificates,
    kubernetes,
  }),
});

export type BalancerOnlyDocument = z.output<typeof balancerOnlySchema>;

/** Has the keys of both kinds of plan, for editors and the plan reference. Nothing is parsed with it. */
export const documentedPlanSchema = planDocumentSchema.extend({
  spec: planSpec.extend({ balancer: balancerAlone }),
});
