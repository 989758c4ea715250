// Builds the supervisor's configuration from a plan. Each host's services are the same command lines that a production
// machine would run. Pure.
import { createHash } from "node:crypto";
import { dnsZoneOf } from "../../core/routing/application-offer.ts";
import { siteAddress } from "../../core/plan/site-address.ts";
import { dataSites, type Plan, PORTS } from "../../core/plan/plan.ts";
import { storeMemberDirectory } from "../../failover/agent/store/local-member.ts";
import { JOIN_TOKEN_FILE } from "../../platform/certificates/join-token.ts";
import { type DiskKind, LAB_DIRECTORY } from "./disks/disks.ts";
import { hostDiskPath, type LabConfig, LAB_PLAN_FILE } from "./supervisor/supervisor.ts";
import { LEDGER_PLAN_FILE, LEDGER_PLAN_NAME, ledgerPlan } from "./standalone-ledger.ts";
import type { LabProcessSpec } from "./supervisor/host.ts";
import type { LinkDriverKind } from "./link.ts";
import { LAB_TUNNEL_SECRET, type LabHost, type LabTopology, topologyOf } from "./topology.ts";
import { strategyOf } from "../../strategies/table.ts";
import { bindCommand, bindFiles, type BindSetup, withBindProvider } from "./bind.ts";

export interface LabOptions {
  readonly name: string;
  readonly seed: number;
  /** Serialises the plan, with the lab's addresses, for the daemons to read. */
  readonly formatPlan: (plan: Plan) => string;
  /** argv of an outlast verb. */
  readonly outlast: (...args: readonly string[]) => readonly string[];
  readonly links: LinkDriverKind;
  readonly disks: DiskKind;
  /** The token required for state-changing requests, shared by all agents of the lab. */
  readonly token: string;
  /** The lab's own join token, because it must hold no secret of the real sites. Unused unless the plan requires TLS. */
  readonly joinToken: string;
  /** Added to every agent's command line (the installed engine, positive controls). */
  readonly agentArguments: readonly string[];
  /**
   * If set, the ledger runs as a separate application on user databases (standalone-ledger.ts), not as the agents'
   * front-end. `otherServices` gives the other services of those sites.
   */
  readonly standaloneLedger?:
    | { readonly otherServices: (host: LabHost) => readonly LabProcessSpec[] }
    | undefined;
}

/** Relative to the lab's directory. */
export const LAB_CERTIFICATES_SUBDIRECTORY = "certificates";
export const LAB_JOIN_TOKEN = `${LAB_CERTIFICATES_SUBDIRECTORY}/${JOIN_TOKEN_FILE}`;
const TOKEN = "token";
export const LAB_TOKEN_FILE = `${LAB_DIRECTORY}/${TOKEN}`;

/** Relative to a site's disk. */
const AGENT_DATA = "agent";

export const DISK_BYTES_PER_HOST = 1024 ** 3;
/**
 * The disk size factor for user databases: a restored copy sits next to the live one, and `outlast adopt` needs space
 * for the WAL.
 */
const LARGE_DISK_FACTOR = 4;

export function labConfig(
  plan: Plan,
  options: LabOptions,
): LabConfig & { readonly topology: LabTopology<Plan> } {
  const topology = topologyOf(plan);
  const gateways = topology.hosts.filter((host) => host.kind === "gateway");
  const bind = labBind(topology, options.token);
  const daemonPlan = bind === null ? topology.plan : withBindProvider(topology.plan, bind);
  const programs = (host: LabHost) => [
    ...(bind?.server === host.address ? [{ name: "named", restart: true, argv: bindCommand(bind) }] : []),
    ...(plan.eastWest === undefined || host.kind === "clients" ? [] : [tunnelOf(host, options)]),
    ...programsOf(host, options),
    ...(options.standaloneLedger !== undefined && holdsData(topology, host)
      ? [ledgerOf(host, options), ...options.standaloneLedger.otherServices(host)]
      : []),
  ];
  return {
    name: options.name,
    topology,
    planText: options.formatPlan(daemonPlan),
    programs: Object.fromEntries(topology.hosts.map((host) => [host.name, programs(host)])),
    files: {
      ...(options.standaloneLedger === undefined
        ? {}
        : { [LEDGER_PLAN_NAME]: options.formatPlan(ledgerPlan(daemonPlan)) }),
      [TOKEN]: `${options.token}\n`,
      ...(plan.certificates === "required" ? { [LAB_JOIN_TOKEN]: options.joinToken } : {}),
      ...(plan.eastWest === undefined ? {} : { [LAB_TUNNEL_SECRET]: labTunnelSecret(options.token) }),
      ...Object.fromEntries(
        Object.entries(bind === null ? {} : bindFiles(bind)).map(([name, text]) => [`${BIND}/${name}`, text]),
      ),
      ...Object.fromEntries(
        gateways.map((gateway) => [resolverFile(gateway), resolverConfig(topology, gateway)]),
      ),
    },
    links: options.links,
    // A user namespace does not allow mounting block devices, or the nftables rules that rewrite the tunnel's ports.
    ...(strategyOf(plan).hostRequirements.mountsBlockDevices || plan.eastWest !== undefined
      ? { machines: {} }
      : {}),
    disks: options.disks,
    diskBytesPerHost: DISK_BYTES_PER_HOST * (options.standaloneLedger === undefined ? 1 : LARGE_DISK_FACTOR),
    storeLogDirectory: `${storeMemberDirectory(AGENT_DATA)}/member/wal`,
    seed: options.seed,
  };
}

/** Relative to the lab's directory. */
const BIND = "bind";

/** If the plan has DNS providers, returns the host that runs BIND in their place. No fault hits a gateway. */
const bindHostOf = ({ plan, hosts }: LabTopology<Plan>): LabHost | undefined =>
  plan.balancer.dnsProviders === undefined ? undefined : hosts.find(({ kind }) => kind === "gateway");

function labBind(topology: LabTopology<Plan>, token: string): BindSetup | null {
  const host = bindHostOf(topology);
  if (host === undefined) return null;
  return {
    server: host.address,
    port: PORTS.dns,
    zone: dnsZoneOf(topology.plan.balancer),
    directory: `${LAB_DIRECTORY}/${BIND}`,
    secret: Buffer.from(token).toString("base64"),
  };
}

const resolverFile = (gateway: LabHost) => `resolver-${gateway.namespace}.conf`;

const holdsData = ({ plan }: LabTopology, { name }: LabHost): boolean =>
  dataSites(plan).some((site) => site.name === name);

const ledgerOf = ({ name }: LabHost, { outlast }: LabOptions): LabProcessSpec => ({
  name: "ledger",
  restart: true,
  argv: outlast("ledger", "-f", LEDGER_PLAN_FILE, "--site", name),
});

/** Derived from the lab's random token, so that this file stays pure. */
export const labTunnelSecret = (token: string): string =>
  `${createHash("sha256").update(`east-west ${token}`).digest("base64")}\n`;

/** All hosts share the machine's cores, so further threads of wireguard-go would only spend time waking each other. */
const WITH_ONE_GO_THREAD = ["env", "GOMAXPROCS=1"];

/** A lab host has the same name as its tunnel member. */
const tunnelOf = (host: LabHost, { outlast }: LabOptions): LabProcessSpec => ({
  name: "eastwest",
  restart: true,
  argv: [
    ...WITH_ONE_GO_THREAD,
    ...outlast("eastwest", "run", "-f", LAB_PLAN_FILE, "--member", host.name),
    "--state",
    `${hostDiskPath(host)}/east-west`,
  ],
});

function programsOf(host: LabHost, { outlast, agentArguments }: LabOptions): LabProcessSpec[] {
  const disk = hostDiskPath(host);
  switch (host.kind) {
    case "site":
      return [
        {
          name: "agent",
          restart: true,
          argv: outlast(
            "agent",
            "-f",
            LAB_PLAN_FILE,
            "--site",
            host.name,
            "--data",
            `${disk}/${AGENT_DATA}`,
            "--token-file",
            LAB_TOKEN_FILE,
            ...agentArguments,
          ),
        },
        {
          name: "balancer",
          restart: true,
          argv: outlast("balancer", "-f", LAB_PLAN_FILE, "--site", host.name, "--state", `${disk}/balancer`),
        },
      ];
    case "gateway":
      return [
        {
          name: "balancer",
          restart: true,
          argv: outlast(
            "balancer",
            "-f",
            LAB_PLAN_FILE,
            "--region",
            host.region,
            "--state",
            `${disk}/balancer`,
          ),
        },
        {
          name: "unbound",
          restart: true,
          argv: ["unbound", "-d", "-p", "-c", `/run/outlast/${resolverFile(host)}`],
        },
      ];
    case "clients":
      return [];
    default:
      return host.kind satisfies never;
  }
}

/** The address of a region's recursive resolver. */
export function resolverAddress(topology: LabTopology, region: string): string {
  const gateway = topology.hosts.find((host) => host.kind === "gateway" && host.region === region);
  if (gateway === undefined) throw new RangeError(`no gateway for region ${region}`);
  return `${gateway.clientNetwork}.1`;
}

/**
 * Generates the unbound.conf(5) of a client region's recursive resolver. It queries the DNS servers of all sites, with
 * the settings that docs/how-to/route-clients.md recommends. Pure.
 */
function resolverConfig(topology: LabTopology<Plan>, gateway: LabHost): string {
  const zone = dnsZoneOf(topology.plan.balancer);
  const topLevelDomain = zone.split(".").at(-1) ?? zone;
  const bindHost = bindHostOf(topology);
  const nameServers =
    bindHost === undefined
      ? topology.plan.sites.map(({ name }) => siteAddress(topology.plan, name))
      : [bindHost.address];
  return `server:
  interface: ${gateway.clientNetwork}.1
  access-control: ${gateway.clientNetwork}.0/24 allow
  do-daemonize: no
  do-ip6: no
  chroot: ""
  username: ""
  directory: "/run/outlast"
  pidfile: ""
  use-syslog: no
  logfile: ""
  verbosity: 0
  num-threads: 1
  module-config: "iterator"
  qname-minimisation: no
  # The nearest name server that answers, and only now and then another one: a lost one then costs one timeout, not several. Unbound
  # doubles a server's 50 ms with each timeout, and takes one that it never asked for as slow as this: so that is less than the double.
  fast-server-permil: 900
  fast-server-num: 1
  unknown-server-time-limit: 75
  target-fetch-policy: "0 0 0 0 0"
  # "test." and "invalid." are answered by unbound itself unless told otherwise (RFC 6761).
  local-zone: "${topLevelDomain}." nodefault
  local-zone: "${zone}." nodefault
remote-control:
  control-enable: no
stub-zone:
  name: "${zone}."
  # Unbound counts TTLs in whole seconds, so it could cache a 1 s record for up to 2 s. Clients still cache records for their TTL.
  stub-no-cache: yes
${nameServers.map((address) => `  stub-addr: ${address}`).join("\n")}
`;
}
