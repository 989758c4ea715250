// The schemas and routes of the balancer's control API, shared by the balancer and its clients.
import * as z from "zod";
import { TLS_STAGE_PATH } from "./tls-stage.ts";
import type { ReachabilityRow, SiteHealth } from "../routing/health.ts";
import { drainStatusSchema } from "./drains.ts";
import type { Route } from "../routing/route.ts";

const addressList = z.array(z.string().max(64)).max(64).readonly();

const siteHealth = z.object({
  site: z.string().min(1).max(253),
  reachable: z.boolean(),
  ableToCommit: z.boolean(),
  because: z.string().max(2_000),
  epoch: z.number().int().nullable(),
  ableToRead: z.boolean().optional(),
  isStale: z.boolean().optional(),
  generation: z.int().optional(),
  unsure: z.boolean().optional(),
  roundTripMs: z.number().nonnegative().optional(),
  latencyRank: z.number().int().nonnegative().optional(),
  returnShare: z.number().min(0).max(1).optional(),
  returnStopped: z.boolean().optional(),
  probed: z
    .object({ addresses: z.array(z.string().max(253)).max(256), check: z.string().max(64) })
    .optional(),
  failedAddresses: addressList.optional(),
  uncheckedAddresses: addressList.optional(),
  commitFailure: z
    .object({
      code: z.string().max(64),
      cause: z.string().max(2_000),
      remedy: z.string().max(2_000),
      frontEndPasses: z.boolean(),
    })
    .optional(),
  agentError: z.string().max(2_000).optional(),
});

export const reachabilityRowSchema = z.object({
  region: z.string().min(1).max(253),
  observer: z.string().min(1).max(253).optional(),
  sequence: z.number().int().nonnegative(),
  startedAt: z.string().max(64),
  sites: z.array(siteHealth).max(64),
});

/** A DNS server's current answers, by name and client region. */
export const dnsNamesResponseSchema = z.object({
  names: z.array(
    z.object({
      hostname: z.string(),
      regions: z.array(
        z.object({
          region: z.string(),
          /** Not reported for read-only names. */
          sites: z.array(z.string()),
          /** IPv4 only. */
          addresses: z.array(z.string()),
          /** All IPv4 addresses, IPv6 addresses and host names. Absent if `addresses` is complete. */
          targets: z.array(z.string()).optional(),
          because: z.string(),
          /** The answer is transient and may change to another site shortly. */
          passing: z.boolean(),
        }),
      ),
    }),
  ),
});
export type DnsNamesResponse = z.infer<typeof dnsNamesResponseSchema>;

export const probeRequestSchema = z.object({ site: z.string().min(1).max(253) });

/** A site's response at its readiness endpoint. All fields are optional, and the probe supplies defaults. */
export const siteHealthReportSchema = z.object({
  site: z.string().optional(),
  ableToCommit: z.boolean().optional(),
  because: z.string().max(2_000).optional(),
  epoch: z.number().int().nullable().optional(),
  evidenceAgeMs: z.number().nonnegative().nullable().optional(),
  errorRatio: z.number().min(0).max(1).optional(),
  ableToRead: z.boolean().optional(),
  isStale: z.boolean().optional(),
  generation: z.int().optional(),
});

export const routeSchema = z.object({
  epoch: z.number().int().nullable(),
  serial: z.number().int().nonnegative(),
  groups: z.array(
    z.object({
      region: z.string(),
      weights: z.record(z.string(), z.number().positive()),
      split: z.boolean().optional(),
      because: z.string(),
    }),
  ),
  held: z.boolean(),
});

/** The result of one DNS server's probes of another's DNS port. */
const peerDnsStatusSchema = z.object({
  site: z.string(),
  /** Empty if every transport works. Null before the first result, and while the peer's control API is silent too. */
  failures: z.array(z.object({ transport: z.string(), because: z.string() })).nullable(),
});
export type PeerDnsStatus = z.infer<typeof peerDnsStatusSchema>;

export const balancerStatusSchema = z.object({
  /** A DNS server's site, or "gateway/REGION". */
  place: z.string(),
  route: routeSchema.nullable(),
  /** Whether the route was computed by this process or restored after a restart, and if so, its age. */
  routeFrom: z.string(),
  /** This balancer's own probe results. Empty for a DNS server, unless the plan has no workload. */
  health: z.array(siteHealth),
  /** Present if a gateway routes readers separately. `sites` is null while they go to the same sites as writers. */
  readers: z.object({ sites: z.array(z.string()).readonly().nullable(), because: z.string() }).optional(),
  /** The gateway reports that the route is based on, with their ages. */
  rows: z.array(
    z.object({ region: z.string(), ageMs: z.number(), fresh: z.boolean(), row: reachabilityRowSchema }),
  ),
  /** Present if a DNS server has received application offers. */
  offers: z
    .array(z.object({ site: z.string(), ageMs: z.number(), applications: z.number().int() }))
    .optional(),
  /** The host names that a DNS server answers with a site where the application is not ready. */
  unreadyApplications: z.array(z.string()).optional(),
  /** The sites in whose name two processes send health reports or offers to this DNS server. */
  duplicateSenders: z.array(z.string()).optional(),
  /** Plan key → a digest of the value with which the balancer runs. */
  settings: z.record(z.string(), z.string()),
  drains: drainStatusSchema,
  /** Absent on a gateway, and in a pod with its own network. */
  peerDns: z.array(peerDnsStatusSchema).optional(),
  planes: z.array(
    z.object({
      plane: z.string(),
      state: z.string(),
      serial: z.number().int().nullable(),
      /** Why clients are not served although the route is in effect. */
      problem: z
        .object({
          code: z.string(),
          what: z.string(),
          where: z.string(),
          next: z.string(),
          /** False if a check could not run. */
          definite: z.boolean().optional(),
        })
        .nullish(),
    }),
  ),
});
/** The same status, expressed with the domain types. */
export interface BalancerStatus
  extends Omit<z.infer<typeof balancerStatusSchema>, "route" | "health" | "rows"> {
  readonly route: Route | null;
  readonly health: readonly SiteHealth[];
  readonly rows: readonly {
    readonly region: string;
    readonly ageMs: number;
    readonly fresh: boolean;
    readonly row: ReachabilityRow;
  }[];
}

/** Returns a DNS server's site, or "gateway/REGION". The field keeps its released name. */
export const balancerNameOf = (status: Pick<BalancerStatus, "place">): string => status.place;

export const apiErrorSchema = z.object({
  error: z.object({ code: z.string(), definite: z.boolean(), what: z.string(), next: z.string() }),
});

export const BALANCER_ROUTES = {
  rows: {
    method: "POST",
    path: "/v1/rows",
    summary: "Submit a gateway's health check results for all sites",
  },
  offers: {
    method: "POST",
    path: "/v1/offers",
    summary: "Submit the applications and host names that a site's cluster serves",
  },
  offerProbes: {
    method: "GET",
    path: "/v1/offers/probes",
    summary: "Probe the addresses of the applications that one site's cluster has submitted",
  },
  names: {
    method: "GET",
    path: "/v1/names",
    summary: "Get the current DNS answer for each name, with the reason",
  },
  explain: {
    method: "GET",
    path: "/v1/explain",
    summary: "Get the answer for one name and client, with the rules and facts behind it",
  },
  checkNow: {
    method: "POST",
    path: "/v1/look",
    summary: "Report that a site can now commit, so that the gateway checks it immediately",
  },
  drain: {
    method: "POST",
    path: "/v1/drains",
    summary: "Drain or enable a site, and get the resulting record",
  },
  drains: {
    method: "GET",
    path: "/v1/drains",
    summary: "Get the recorded requests to drain or enable a site",
  },
  drainExchange: {
    method: "POST",
    path: "/v1/drains/exchange",
    summary: "Exchange drain logs with another balancer",
  },
  route: { method: "GET", path: "/v1/route", summary: "Get the current route" },
  status: {
    method: "GET",
    path: "/v1/status",
    summary: "Get site health, gateway reports, the route and the data planes, each with its reason",
  },
  metrics: { method: "GET", path: "/metrics", summary: "Get the metrics in Prometheus's text format" },
  tlsStage: {
    method: "GET",
    path: TLS_STAGE_PATH,
    summary: "Get the balancer's stage on the way from clear text to TLS",
  },
  live: { method: "GET", path: "/livez", summary: "Check that the balancer process is alive" },
} as const;
