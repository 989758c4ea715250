// Lists the ports that must be open on this machine, to whom and why, from the plan and the engine's ports. Pure.
import { dataSites, hasWorkload, type Plan, PORTS, type RoutingPlan, siteOf } from "../../core/plan/plan.ts";
import { addressedSites } from "../../core/plan/site-address.ts";
import { TUNNEL_STATUS_PORT, tunnelInterfaceName } from "../../network/east-west/member.ts";
import {
  type EastWestPlan,
  hasEastWest,
  listenPortOf,
  planMember,
} from "../../network/east-west/plan/plan-members.ts";
import { type InstallTarget, tunnelMemberName } from "./layout.ts";
import { strategyOf } from "../../strategies/table.ts";

export interface FirewallRule {
  /** "5432/tcp" */
  readonly port: string;
  readonly allowedFrom: string;
  readonly purpose: string;
}

const FORWARDED = "forwarded (with ufw, use 'ufw route allow')";
const OPERATORS = "machines where operators run outlast";

const DNS_RULES: readonly FirewallRule[] = [
  { port: `${PORTS.dns}/udp`, allowedFrom: "the clients' DNS resolvers", purpose: "DNS server" },
  {
    port: `${PORTS.dns}/tcp`,
    allowedFrom: "the clients' DNS resolvers",
    purpose: "DNS server, large responses",
  },
  { port: `${PORTS.dns}/udp`, allowedFrom: OPERATORS, purpose: "status checks the DNS server" },
  { port: `${PORTS.dns}/tcp`, allowedFrom: OPERATORS, purpose: "status checks the DNS server" },
];

/** The DNS servers probe each other, because none can test its own firewall. */
function dnsProbeRules(sites: RoutingPlan["sites"], ownSite: string): readonly FirewallRule[] {
  const peers = sites.flatMap(({ name, address }) =>
    name === ownSite || address === null ? [] : [{ name, address }],
  );
  return (peers.length === 0 ? [] : ["udp", "tcp"]).map((transport) => ({
    port: `${PORTS.dns}/${transport}`,
    allowedFrom: formatAddresses(peers),
    purpose: "probes of the DNS port",
  }));
}

/** DNS servers exchange drains with each other and with gateways. Gateways do not contact each other. */
function balancerRules({ sites, regions }: RoutingPlan, target: InstallTarget): readonly FirewallRule[] {
  const port = `${PORTS.balancer}/tcp`;
  const isGateway = target.kind === "region";
  const others = [
    ...sites.filter(({ name }) => isGateway || name !== target.name),
    ...(isGateway ? [] : regions).map(({ name, gateway }) => ({
      name: `gateway of ${name}`,
      address: gateway,
    })),
  ].flatMap(({ name, address }) => (address === null ? [] : [{ name, address }]));
  return [
    ...(isGateway ? [] : [...DNS_RULES, ...dnsProbeRules(sites, target.name)]),
    ...(others.length === 0
      ? []
      : [{ port, allowedFrom: formatAddresses(others), purpose: "health reports and drains" }]),
    { port, allowedFrom: OPERATORS, purpose: "status and route commands" },
  ];
}

export function requiredFirewallRules(plan: RoutingPlan, target: InstallTarget): readonly FirewallRule[] {
  if (!hasWorkload(plan)) return balancerRules(plan, target);
  return hasEastWest(plan) ? tunnelRules(plan, target) : workloadRules(plan, target);
}

/** Only the endpoint and a gateway's clients arrive outside the tunnel. */
function tunnelRules(plan: Plan & EastWestPlan, target: InstallTarget): readonly FirewallRule[] {
  const self = planMember(plan, tunnelMemberName(target));
  const allowedFrom = `interface ${tunnelInterfaceName(plan.name, self.name)}`;
  const rules = target.kind === "host" ? [] : workloadRules(plan, target);
  const isOutside = ({ port }: FirewallRule) => target.kind === "region" && port !== `${PORTS.balancer}/tcp`;
  const inside = Map.groupBy(
    rules.filter((rule) => !isOutside(rule)),
    ({ port }) => port,
  );
  return [
    ...(self.endpoint === null
      ? []
      : [
          {
            port: `${listenPortOf(self)}/udp`,
            allowedFrom: "the other members, or anywhere",
            purpose: "WireGuard and its key exchange",
          },
        ]),
    ...rules.filter(isOutside),
    { port: `${TUNNEL_STATUS_PORT}/udp`, allowedFrom, purpose: "probes of the tunnel" },
    { port: `${TUNNEL_STATUS_PORT}/tcp`, allowedFrom, purpose: "status and metrics of the tunnel" },
    ...[...inside].map(([port, samePortRules]) => ({
      port,
      allowedFrom,
      purpose: samePortRules.map(({ purpose }) => purpose).join("; "),
    })),
  ];
}

function workloadRules(plan: Plan, target: InstallTarget): readonly FirewallRule[] {
  const port = `${plan.balancer.port}/tcp`;
  if (target.kind === "region") {
    const { prefixes = [] } = plan.regions.find(({ name }) => name === target.name) ?? {};
    const clients = prefixes.length === 0 ? `clients of ${target.name}` : prefixes.join(", ");
    return [
      {
        port,
        allowedFrom: clients,
        purpose: `clients, at the virtual IP ${plan.balancer.virtualAddress}; ${FORWARDED}`,
      },
      ...extraPortRules(plan, clients, `at the virtual IP; ${FORWARDED}`),
      ...balancerRules(plan, target),
    ];
  }
  const ownSite = siteOf(plan, target.name);
  const addressesOfOthers = (sites: readonly { readonly name: string }[]) =>
    formatAddresses(
      addressedSites(plan.sites).filter(
        ({ name }) => name !== ownSite.name && sites.some((each) => each.name === name),
      ),
    );
  const gateways = plan.regions.flatMap(({ name, gateway }) =>
    gateway === null ? [] : [{ name: `gateway of ${name}`, address: gateway }],
  );
  const fromGateways =
    gateways.length === 0 ? "the gateways of the client regions" : formatAddresses(gateways);
  const commonRules: FirewallRule[] = [
    {
      port: `${PORTS.agent}/tcp`,
      allowedFrom: addressesOfOthers(plan.sites),
      purpose: "agent-to-agent traffic",
    },
    { port: `${PORTS.agent}/tcp`, allowedFrom: OPERATORS, purpose: "status and operator commands" },
    ...(gateways.length > 0
      ? [
          {
            port: `${PORTS.agent}/tcp`,
            allowedFrom: fromGateways,
            purpose: "health checks and probe results",
          },
        ]
      : []),
    ...balancerRules(plan, target),
  ];
  const { ports } = strategyOf(plan);
  const store: FirewallRule[] = ports.storePorts.map((each) => ({
    port: `${each}/tcp`,
    allowedFrom: addressesOfOthers(plan.sites),
    purpose: "consensus store",
  }));
  if (ownSite.witness === true) return [...store, ...commonRules];
  const { engine: kind } = plan.workload;
  // True for a user database or program, which has no front-end.
  const isReachedDirectly = ports.directClientPort === plan.balancer.port;
  return [
    ...(ports.directClientPort === null || isReachedDirectly
      ? []
      : [
          {
            port: `${ports.directClientPort}/tcp`,
            allowedFrom: "database clients",
            purpose: `${kind} clients, at the primary`,
          },
        ]),
    ...ports.replication.ports.map((each) => ({
      port: `${each}/tcp`,
      allowedFrom: addressesOfOthers(dataSites(plan)),
      purpose: ports.replication.purpose,
    })),
    {
      port,
      allowedFrom: `clients, and ${fromGateways}`,
      purpose: isReachedDirectly ? `${kind} clients, at the primary` : "front-end and its health check",
    },
    ...extraPortRules(plan, "clients", "also through gateways"),
    ...(plan.probeFromSites === "never" ? [] : probedPorts(plan)).map((each) => ({
      port: `${each}/tcp`,
      allowedFrom: addressesOfOthers(dataSites(plan)),
      purpose: "probes of the client port",
    })),
    ...(plan.healthPort === undefined
      ? []
      : [
          {
            port: `${plan.healthPort}/tcp`,
            allowedFrom: "load balancers",
            purpose: "health endpoints such as /primary",
          },
        ]),
    ...store,
    ...commonRules,
  ];
}

const probedPorts = ({ balancer: { port, readers } }: Plan): number[] =>
  readers === undefined ? [port] : [port, readers.port];

/** Returns the read-only port and the services' ports. */
function extraPortRules(
  { balancer: { readers, services = [] } }: Plan,
  allowedFrom: string,
  routeNote: string,
): FirewallRule[] {
  return [
    ...(readers === undefined
      ? []
      : [{ port: `${readers.port}/tcp`, allowedFrom, purpose: `read-only clients, ${routeNote}` }]),
    ...services.map((service) => ({
      port: `${service.port}/tcp`,
      allowedFrom,
      purpose: `additional service, ${routeNote}`,
    })),
  ];
}

const formatAddresses = (hosts: readonly { readonly name: string; readonly address: string }[]): string =>
  hosts.map(({ name, address }) => `${address} (${name})`).join(", ");
