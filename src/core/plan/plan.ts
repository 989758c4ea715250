// The parsed plan, with defaults applied, durations in milliseconds and names validated. `plan/` reads it from YAML.
// docs/explanation/concepts.md defines the terms.
import type { BackupSpec } from "../backup.ts";
import type { ConsistencyLevel } from "./consistency-level.ts";
import type { LeaseTimings } from "../failover/epoch-records.ts";
import type { ProgramSpec } from "./program.ts";
import type { RoutingOptions } from "./routing-policy.ts";
import type { DnsProviderSpec } from "./dns-provider.ts";
import type { KubernetesSpec } from "./kubernetes.ts";
import type { DnsServerSpec } from "./dns-server.ts";
import type { EastWestSpec, PlanEndpoint } from "./east-west.ts";
import type { ProofSpec } from "../api/proof-record.ts";
import type { NotifySpec } from "../notify/message.ts";

export type FailureDomain = "node" | "zone" | "site" | "region";

/** The engines that a plan can name, in the order that messages list them. Each has a row in src/engines/table.ts. */
export const ENGINE_KINDS = [
  "etcd",
  "postgresql",
  "postgresql-pair",
  "cassandra",
  "mariadb",
  "program",
] as const;
export type EngineKind = (typeof ENGINE_KINDS)[number];

export interface Zone {
  readonly name: string;
  readonly nodes: readonly string[];
}

export interface Site {
  readonly name: string;
  readonly region: string;
  readonly zones: readonly Zone[];
  /**
   * The IP address of the site's peers, front-end and DNS server, or null if the lab assigns one. A plan may give a
   * host name, which plan/load.ts resolves.
   */
  readonly address: string | null;
  readonly endpoint?: PlanEndpoint;
  /** A witness runs only a store member, with no data and no front-end. Absent for a data site. */
  readonly witness?: true;
  /** The site replicates, but is never promoted and never synchronous (docs/how-to/operate.md). */
  readonly promote?: "never";
  /** The site replays each commit this much later. Like `promote: "never"`, it is never promoted and never synchronous. */
  readonly applyDelayMs?: number;
}

/** A region with clients. Each has one gateway, which provides the virtual IP, health checks and a resolver. */
export interface ClientRegion {
  readonly name: string;
  /** The gateway's own IP address, or null if the lab assigns one. */
  readonly gateway: string | null;
  readonly endpoint?: PlanEndpoint;
  /** The source prefixes (CIDR) of this region's clients and resolvers. */
  readonly prefixes: readonly string[];
}

export interface SiteLink {
  readonly between: readonly [string, string];
  readonly roundTripMs: number;
  /** Uniform, ± around half the round trip, per direction. */
  readonly jitterMs: number;
  /** 0 … 1, per packet and direction. */
  readonly lossRatio: number;
  /** Null if unlimited. */
  readonly bandwidthBitsPerSecond: number | null;
}

export interface Objective {
  readonly survive: FailureDomain;
  readonly recoveryTimeMs: number;
  readonly recoveryPointMs: number;
}

/** A TCP check tests only that the port is open. */
export type HealthCheck = HttpHealthCheck | { readonly kind: "tcp" };

/** Of Outlast's own workload, this checks that the site can commit. The optional fields are for plans without one. */
export interface HttpHealthCheck {
  readonly kind: "http";
  readonly path: string;
  /** For the Host header, SNI and certificate verification. If absent, the balancer's host name is used. */
  readonly host?: string;
  /** The status codes that pass. If absent, 200 to 299 do. */
  readonly statuses?: readonly number[];
  /** A text that the body must contain. */
  readonly contains?: string;
  /** Present for HTTPS. If `caFile` is null, the public CAs are trusted. */
  readonly tls?: { readonly verify: boolean; readonly caFile: string | null };
}

/** Asks whether each site's instance of a database that Outlast does not run can commit. */
export interface CommitCheck {
  /** Site → the URL of its own instance, with one host and no secret. */
  readonly urls: Readonly<Record<string, string>>;
  /** Null if the database needs no password. */
  readonly passwordFile: string | null;
  readonly singlePrimary?: boolean;
}

export interface HealthTiming {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Consecutive failed probes that mark a site as down. */
  readonly fall: number;
  /** Consecutive successful probes that mark a site as up again. */
  readonly rise: number;
}

export type BalancerPolicy =
  | { readonly kind: "latency" }
  | { readonly kind: "primary-secondary"; readonly order: readonly string[] }
  | { readonly kind: "weighted"; readonly weights: Readonly<Record<string, number>> };

export interface BalancerSpec extends RoutingOptions {
  /** Without a trailing dot. */
  readonly hostname: string;
  /** The host name for read-only clients that accept stale data, without a trailing dot. */
  readonly readHostname?: string;
  readonly policy: BalancerPolicy;
  readonly dnsTtlSeconds: number;
  /** The apex of the DNS servers' zone. If absent, it is the parent of `hostname`. */
  readonly dnsZone?: string;
  readonly dnsRecords?: readonly StaticRecordSet[];
  /** Site → the IP addresses at which resolvers reach its DNS server, if they differ from the site's address. */
  readonly dnsNameServers?: Readonly<Record<string, readonly string[]>>;
  /** External DNS services in which the host names are kept up to date. Never empty. */
  readonly dnsProviders?: readonly DnsProviderSpec[];
  readonly dnsServer?: DnsServerSpec;
  /** Site → the IP addresses or the one host name that DNS clients are given instead of the site's address. */
  readonly targets?: Readonly<Record<string, readonly string[]>>;
  readonly check: HealthCheck;
  /** Only in a plan without a workload. A site must then pass both checks. */
  readonly commitCheck?: CommitCheck;
  readonly timing: HealthTiming;
  /** The virtual IP on every gateway, in the address family of the sites. Unused in a plan without a workload. */
  readonly virtualAddress: string;
  /** The TCP port of the front-end or the user database, both at the sites and on the virtual IP. */
  readonly port: number;
  /** The read-only port, at standbys and on the virtual IP. If absent, the virtual IP has none. */
  readonly readers?: ReadersSpec;
  /** Other services that are routed to the same site as the database. */
  readonly services?: readonly ServiceSpec[];
}

export const STATIC_RECORD_TYPES = ["A", "AAAA", "CNAME", "TXT", "CAA", "MX", "SRV"] as const;
export type StaticRecordType = (typeof STATIC_RECORD_TYPES)[number];

/** Records of one name and type that do not depend on routing. */
export interface StaticRecordSet {
  /** In lower case, without a trailing dot. */
  readonly name: string;
  readonly type: StaticRecordType;
  readonly ttlSeconds: number;
  /** One for each record, as `parseStaticRecord` reads it. */
  readonly values: readonly string[];
}

export interface ReadersSpec {
  readonly port: number;
  /** A standby that lags by more than this receives no readers. */
  readonly maximumLagMs: number;
  /** Where readers go if no standby is eligible. */
  readonly otherwise: "primary" | "nobody";
}

export interface ServiceSpec {
  /** The same at the sites and on the virtual IP. */
  readonly port: number;
  /** Without a trailing dot. If absent, clients use the balancer's host name. */
  readonly hostname?: string;
}

/** The default for `maximumLagMs`. */
export const READERS_LAG_MAX_MS = 10_000;

export interface Workload {
  readonly engine: EngineKind;
  /** For example "3.6.16". Null selects the newest supported version available. */
  readonly version: string | null;
  readonly replicas: number;
  /**
   * The user manages databases, roles and settings, and applications connect directly to the engine. If absent, the
   * ledger runs.
   */
  readonly databases?: "yours";
  /** The roles, databases, subscriptions and tables whose writes a failover may lose (expendable.ts). */
  readonly expendable?: readonly string[];
  /** Whether the ledger's database has passwords. Present only if `supportsLedgerPassword`. If absent, it has none. */
  readonly ledgerPassword?: "required" | "none";
  /** If null, these timings are derived from the links (docs/explanation/failover.md). */
  readonly heartbeatMs: number | null;
  readonly electionTimeoutMs: number | null;
  /** Configures the engine "program". Absent for engines that have a driver. */
  readonly program?: ProgramSpec;
  /** The size of the production data. Only estimates use it. */
  readonly dataBytes?: number;
  /** The WAL, binlog or changed blocks that production writes. Only estimates use it. */
  readonly changeBytesPerSecond?: number;
}

/** The paper's four strategies. Their behaviour is in src/strategies/. */
export type Strategy = FailoverStrategy | Distributed;
export type StrategyKind = Strategy["kind"];

/** The strategies with one primary at a time. They share the failover state machine. */
export type FailoverStrategy = BackupRestore | VolumeReplication | TransactionReplication;

/** Lets a setting be read from any strategy. It is undefined in those that do not have it. */
type Without<Settings> = { readonly [Key in keyof Settings]?: undefined };

/** The other sites are cold: they have no data until an operator restores a backup. */
export interface BackupRestore extends FailoverSettings, Without<ConsistencySettings> {
  readonly kind: "backup-restore";
}

/** The engine's disk is replicated instead of its log (docs/how-to/volumes.md). */
export interface VolumeReplication extends FailoverSettings, Without<ConsistencySettings> {
  readonly kind: "volume-replication";
  readonly volume: VolumeSpec;
}

/** One primary commits; its log is replayed at the other sites. */
export interface TransactionReplication extends FailoverSettings, Without<ConsistencySettings> {
  readonly kind: "transaction-replication";
}

/** Every site accepts writes: through a quorum if consistency is strong, and locally if it is eventual. */
export interface Distributed extends ConsistencySettings, Without<FailoverSettings> {
  readonly kind: "distributed";
  readonly consistency: "strong" | "eventual";
}

/** For eventual consistency only. */
interface ConsistencySettings {
  /**
   * How concurrent updates of a row at two sites are resolved. If absent, each site keeps the last update that it
   * received.
   */
  readonly conflicts?: "newest-wins";
  /** The consistency level, if the engine offers a choice. If absent, a request waits only for the local replica. */
  readonly level?: ConsistencyLevel;
}

export interface FailoverSettings {
  /** The number of standbys that must flush a commit before it is acknowledged. 0 means asynchronous replication. */
  readonly acknowledgements: number;
  /** Only standbys outside the primary's region are synchronous. If absent, any standby may be. */
  readonly acknowledgeFrom?: "other-regions";
  /** Sites that may become primary, in order of preference. */
  readonly candidates: readonly string[];
  /** Who decides on a failover. */
  readonly trigger: "automatic" | "human";
  /** Whether writes block or continue unprotected if too few synchronous standbys remain. The default is "block". */
  readonly whenReplicaLost?: WhenReplicaLost;
  /** Asynchronous only: what to do if every standby lags too far for the RPO objective. If absent, nothing is done. */
  readonly whenBehind?: WhenBehind;
  /** If absent, the defaults in src/core/failover/lease-timings.ts apply. */
  readonly lease?: LeaseTimings;
  /** The store has a dedicated disk, which allows shorter leases. */
  readonly storeDisk?: "own";
  /** How long a silent primary is tolerated before a failover begins. `planToleranceMs` supplies the default. */
  readonly toleranceMs?: number;
  /**
   * A standby that can no longer catch up waits for `outlast reinitialise`. If absent, it is reseeded automatically.
   */
  readonly reseed?: "manual";
  /** How stale a standby's data may become while it serves readers without a primary. If absent, it does not serve them. */
  readonly readOnlyWithoutQuorumMs?: number;
}

export interface VolumeSpec {
  readonly bytes: number;
  /** The snapshot interval for asynchronous replication. If absent, every flush is replicated synchronously. */
  readonly everyMs?: number;
}

export type WhenReplicaLost = "block" | "continue";
/**
 * "throttle" slows writers to the fastest standby's pace. "block" stops them before the lag exceeds the RPO objective.
 */
export type WhenBehind = "throttle" | "block";

/** The drills that can run on production servers (docs/how-to/drills.md). */
export const SERVER_DRILLS = ["isolate-site"] as const;
export type ServerDrill = (typeof SERVER_DRILLS)[number];

export interface ServerDrillPolicy {
  readonly allowed: readonly ServerDrill[];
  /** The fault is healed once clients have failed for this long. */
  readonly failedClientTimeMs: number;
}

/** What an agent runs or calls when its site's role changes. */
export type RoleChangeHook =
  | { readonly kind: "command"; readonly command: readonly string[]; readonly timeoutMs: number }
  | { readonly kind: "url"; readonly url: string; readonly timeoutMs: number };

export interface Plan<S extends Strategy = Strategy> {
  readonly name: string;
  readonly sites: readonly Site[];
  /** The client regions. By default, these are the sites' regions. */
  readonly regions: readonly ClientRegion[];
  /** One per unordered pair of sites. */
  readonly links: readonly SiteLink[];
  /** The round trip from clients to a site in their own region. For other sites, the link's round trip is added. */
  readonly clientRoundTripMs: number;
  readonly workload: Workload;
  readonly strategy: S;
  readonly objectives: readonly Objective[];
  /** The mean time between failures of one node, zone, site or region. Only `outlast check` uses it. */
  readonly mtbfMs?: Readonly<Partial<Record<FailureDomain, number>>>;
  readonly balancer: BalancerSpec;
  /**
   * Whether agents, the store and balancers require mutual TLS (docs/how-to/security.md). If absent, they do if the
   * machine has a join token.
   */
  readonly certificates?: "required" | "none";
  /** If present, the addresses of sites and gateways are overlay addresses, and none is null. */
  readonly eastWest?: EastWestSpec;
  /** The drills allowed on the plan's own servers. If absent, none are. */
  readonly drills?: ServerDrillPolicy;
  /** If absent, no backups are taken (docs/how-to/backup.md). */
  readonly backup?: BackupSpec;
  /** The plan states that another tool takes the backups. Never set together with `backup`. */
  readonly hasExternalBackup?: true;
  /** If absent, no proof records are kept (docs/how-to/schedule.md). */
  readonly proof?: ProofSpec;
  /** The TCP port of the load balancer health endpoints at every data site. If absent, they are disabled. */
  readonly healthPort?: number;
  /** Whether the sites probe each other's client ports. If absent, they do, and a port that never admitted them is no problem. */
  readonly probeFromSites?: "always" | "never";
  readonly roleChangeHook?: RoleChangeHook;
  /** If absent, the agents tell nobody (docs/how-to/notify.md). */
  readonly notify?: NotifySpec;
  readonly kubernetes?: KubernetesSpec;
}

/** The part of a plan from which a lab builds its hosts and network. */
export type SiteLayout = Pick<Plan, "name" | "sites" | "regions" | "links" | "clientRoundTripMs">;

/**
 * The part of a plan that DNS servers and gateways use. A plan that consists of a balancer alone has only this part,
 * and neither a workload nor a strategy.
 */
export type RoutingPlan = SiteLayout &
  Pick<Plan, "balancer" | "certificates" | "eastWest" | "kubernetes"> &
  Partial<Pick<Plan, "workload" | "strategy">>;

/** Whether Outlast runs the plan's workload, so that its sites have agents. */
export const hasWorkload = (plan: RoutingPlan): plan is Plan => plan.workload !== undefined;

export function siteOf(plan: SiteLayout, name: string): Site {
  const site = plan.sites.find((candidate) => candidate.name === name);
  if (site === undefined) throw new RangeError(`no site ${name} in plan ${plan.name}`);
  return site;
}

/**
 * Whether only one store member votes. Two sites have no majority after a failure, so the member at the primary's site
 * votes and the other is a learner. An operator decides when the voter has failed (ADR 7).
 */
export const hasSingleVoter = ({ sites }: Pick<Plan, "sites">): boolean => sites.length === 2;

/**
 * Whether applications connect directly to the engine. If so, there is no front-end, and the agent reports the site's
 * health.
 */
export const hasUserDatabases = ({ workload }: Pick<RoutingPlan, "workload">): boolean =>
  workload?.databases === "yours";

/** The values, as written in a plan, that are fixed when a workload is created (src/plan/creation-defaults.ts). */
export const creationValuesOf = ({ workload, certificates }: Plan): Record<string, string> => ({
  databases: workload.databases ?? "ledger",
  ...(workload.ledgerPassword === "required" ? { ledgerPassword: workload.ledgerPassword } : {}),
  ...(certificates === undefined ? {} : { certificates }),
});

export const supportsLedgerPassword = ({
  workload,
}: {
  readonly workload: { readonly engine: EngineKind; readonly databases?: string | undefined };
}): boolean => workload.databases !== "yours" && ["postgresql", "mariadb"].includes(workload.engine);

/** Whether agents and standbys log in to the database with the sites' password. */
export const usesEnginePassword = ({ workload }: Pick<Plan, "workload">): boolean =>
  workload.program === undefined &&
  (workload.databases === "yours" || workload.ledgerPassword === "required");

/** Returns all sites except witnesses. */
export const dataSites = ({ sites }: Pick<Plan, "sites">): readonly Site[] =>
  sites.filter(({ witness }) => witness !== true);

/** Whether the plan lets a data site become the primary, and so a synchronous standby. */
export const isPromotable = ({ promote, applyDelayMs }: Pick<Site, "promote" | "applyDelayMs">): boolean =>
  promote === undefined && applyDelayMs === undefined;

/** The longest round trip between any two sites, without jitter. */
export const longestLinkMs = ({ links }: Pick<Plan, "links">): number =>
  Math.max(0, ...links.map((link) => link.roundTripMs));

/** The longest round trip between any two sites, including jitter in both directions. */
export const longestRoundTripMs = ({ links }: Pick<Plan, "links">): number =>
  Math.max(0, ...links.map((link) => link.roundTripMs + 2 * link.jitterMs));

export function linkBetween(plan: SiteLayout, a: string, b: string): SiteLink {
  const link = plan.links.find(({ between: [x, y] }) => (x === a && y === b) || (x === b && y === a));
  if (link === undefined) throw new RangeError(`no link ${a}–${b} in plan ${plan.name}`);
  return link;
}

/** Round trip between clients of a region and a site, in ms: the nearest site of the region, then the link. */
export function clientRoundTripMs(plan: SiteLayout, region: string, site: string): number {
  const localSites = plan.sites.filter((candidate) => candidate.region === region);
  if (localSites.some((local) => local.name === site)) return plan.clientRoundTripMs;
  const links = localSites.map((local) => linkBetween(plan, local.name, site).roundTripMs);
  if (links.length === 0)
    return plan.clientRoundTripMs + Math.max(...plan.links.map((link) => link.roundTripMs));
  return plan.clientRoundTripMs + Math.min(...links);
}

/** The ports that every site uses on its own address. Each engine's driver defines further ports. */
export const PORTS = {
  dns: 53,
  frontend: 8080,
  /** The consensus store (docs/explanation/failover.md), which is separate from any etcd workload. */
  storeClient: 2479,
  storePeer: 2480,
  /** Destinations of the fence's local datagrams. No process listens on them (docs/explanation/failover.md#fencing). */
  fenceTicket: 7461,
  fenceConfirm: 7462,
  agent: 7400,
  balancer: 7500,
} as const;

/** The volume replication port at both sites. */
export const VOLUME_PORT = 7410;

/**
 * The address on which a fenced engine listens at every site. Only packets marked by the site's rules are routed to it.
 * The IPv6 address is unique local (RFC 4193), because a link-local one would need a zone in every connection string.
 */
export const FENCED_ENGINE_ADDRESSES = { 4: "169.254.77.1", 6: "fd6f:7574:6c61::1" } as const;

export const DEFAULT_VIRTUAL_ADDRESSES = { 4: "10.79.0.1", 6: "fd6f:7574:6c61:79::1" } as const;
