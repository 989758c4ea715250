// The schemas with which a DNS server explains one of its answers.
import * as z from "zod";

export const explainQuerySchema = z.object({
  name: z.string().min(1).max(254),
  /** The address that the DNS query comes from. */
  source: z.string().max(64),
  /** The query's EDNS client subnet, as a prefix. */
  subnet: z.string().max(64).optional(),
});
export type ExplainQuery = z.infer<typeof explainQuerySchema>;

const siteFactsSchema = z.object({
  site: z.string(),
  /** Whether the site is healthy enough to serve the region's writers. Null if there is no current health report. */
  healthy: z.boolean().nullable(),
  because: z.string(),
  /** When, by whom and why the site was drained, or null if it is not. */
  drained: z.string().nullable(),
  /** Null unless the policy uses it. */
  roundTrip: z.object({ ms: z.number(), measured: z.boolean() }).nullable(),
  /** Further facts that matter for this name, such as an application's readiness. */
  notes: z.array(z.string()),
});
export type SiteFacts = z.infer<typeof siteFactsSchema>;

export const routeExplanationSchema = z.object({
  /** The DNS server's site. */
  place: z.string(),
  name: z.string(),
  /** The A, AAAA and CNAME records that the server returns now, in its order. */
  records: z.array(z.object({ type: z.string(), ttl: z.number(), value: z.string() })),
  /** `address` is the source address or the client subnet, whichever determined the region. */
  client: z.object({ address: z.string(), region: z.string(), because: z.string() }),
  /** The rules that chose the sites, in the order in which they applied. */
  rules: z.array(z.string()),
  /** The source and age of the facts. */
  basis: z.string(),
  sites: z.array(siteFactsSchema),
});
export type RouteExplanation = z.infer<typeof routeExplanationSchema>;

/** Returns the site of the DNS server that has answered. The field keeps its released name. */
export const answeringSiteOf = (explanation: RouteExplanation): string => explanation.place;
