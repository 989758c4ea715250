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
  readonly from: string;
  readonly why: string;
}

const FORWARDED = "forwarded (with ufw, use 'ufw route allow')";
const OPERATORS = "machines where operators run outlast";

const DNS_RULES: readonly FirewallRule[] = [
  { port: `${PORTS.dns}/udp`, from: "the clients' DNS resolvers", why: "DNS server" },
  { port: `${PORTS.dns}/tcp`, from: "the clients' DNS resolvers", why: "DNS server, large responses" },
  { port: `${PORTS.dns}/udp`, from: OPERATORS, why: "status checks the DNS server" },
];

/** DNS servers exchange drains with each other and with gateways. Gateways do not contact each other. */
function balancerRules({ sites, regions }: RoutingPlan, place: InstallTarget): readonly FirewallRule[] {
  const port = `${PORTS.balancer}/tcp`;
  const isGateway = place.kind === "region";
  const others = [
    ...sites.filter(({ name }) => isGateway || name !== place.name),
    ...(isGateway ? [] : regions).map(({ name, gateway }) => ({
      name: `gateway of ${name}`,
      address: gateway,
    })),
  ].flatMap(({ name, address }) => (address === null ? [] : [{ name, address }]));
  return [
    ...(isGateway ? [] : DNS_RULES),
    ...(others.length === 0
      ? []
      : [{ port, from: formatAddresses(others), why: "health reports and drains" }]),
    { port, from: OPERATORS, why: "status and route commands" },
  ];
}

export function requiredFirewallRules(plan: RoutingPlan, place: InstallTarget): readonly FirewallRule[] {
  if (!hasWorkload(plan)) return balancerRules(plan, place);
  return hasEastWest(plan) ? tunnelRules(plan, place) : workloadRules(plan, place);
}

/** Only the endpoint and a gateway's clients arrive outside the tunnel. */
function tunnelRules(plan: Plan & EastWestPlan, place: InstallTarget): readonly FirewallRule[] {
  const self = planMember(plan, tunnelMemberName(place));
  const from = `interface ${tunnelInterfaceName(plan.name, self.name)}`;
  const rules = place.kind === "host" ? [] : workloadRules(plan, place);
  const isOutside = ({ port }: FirewallRule) => place.kind === "region" && port !== `${PORTS.balancer}/tcp`;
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
            from: "the other members, or anywhere",
            why: "WireGuard and its key exchange",
          },
        ]),
    ...rules.filter(isOutside),
    { port: `${TUNNEL_STATUS_PORT}/udp`, from, why: "probes of the tunnel" },
    { port: `${TUNNEL_STATUS_PORT}/tcp`, from, why: "status and metrics of the tunnel" },
    ...[...inside].map(([port, alike]) => ({ port, from, why: alike.map(({ why }) => why).join("; ") })),
  ];
}

function workloadRules(plan: Plan, place: InstallTarget): readonly FirewallRule[] {
  const port = `${plan.balancer.port}/tcp`;
  if (place.kind === "region") {
    const { prefixes = [] } = plan.regions.find(({ name }) => name === place.name) ?? {};
    const clients = prefixes.length === 0 ? `clients of ${place.name}` : prefixes.join(", ");
    return [
      {
        port,
        from: clients,
        why: `clients, at the virtual IP ${plan.balancer.virtualAddress}; ${FORWARDED}`,
      },
      ...extraPortRules(plan, clients, `at the virtual IP; ${FORWARDED}`),
      ...balancerRules(plan, place),
    ];
  }
  const own = siteOf(plan, place.name);
  const others = (of: readonly { readonly name: string }[]) =>
    formatAddresses(
      addressedSites(plan.sites).filter(
        ({ name }) => name !== own.name && of.some((each) => each.name === name),
      ),
    );
  const gateways = plan.regions.flatMap(({ name, gateway }) =>
    gateway === null ? [] : [{ name: `gateway of ${name}`, address: gateway }],
  );
  const fromGateways =
    gateways.length === 0 ? "the gateways of the client regions" : formatAddresses(gateways);
  const everywhere: FirewallRule[] = [
    { port: `${PORTS.agent}/tcp`, from: others(plan.sites), why: "agent-to-agent traffic" },
    { port: `${PORTS.agent}/tcp`, from: OPERATORS, why: "status and operator commands" },
    ...(gateways.length > 0
      ? [{ port: `${PORTS.agent}/tcp`, from: fromGateways, why: "health checks and probe results" }]
      : []),
    ...balancerRules(plan, place),
  ];
  const { ports } = strategyOf(plan);
  const store: FirewallRule[] = ports.store.map((each) => ({
    port: `${each}/tcp`,
    from: others(plan.sites),
    why: "consensus store",
  }));
  if (own.witness === true) return [...store, ...everywhere];
  const { engine: kind } = plan.workload;
  // True for a user database or program, which has no front-end.
  const isReachedItself = ports.clients === plan.balancer.port;
  return [
    ...(ports.clients === null || isReachedItself
      ? []
      : [
          {
            port: `${ports.clients}/tcp`,
            from: "database clients",
            why: `${kind} clients, at the primary`,
          },
        ]),
    ...ports.replication.ports.map((each) => ({
      port: `${each}/tcp`,
      from: others(dataSites(plan)),
      why: ports.replication.purpose,
    })),
    {
      port,
      from: `clients, and ${fromGateways}`,
      why: isReachedItself ? `${kind} clients, at the primary` : "front-end and its health check",
    },
    ...extraPortRules(plan, "clients", "also through gateways"),
    ...(plan.probeFromSites === "never" ? [] : probedPorts(plan)).map((each) => ({
      port: `${each}/tcp`,
      from: others(dataSites(plan)),
      why: "probes of the client port",
    })),
    ...(plan.healthPort === undefined
      ? []
      : [
          {
            port: `${plan.healthPort}/tcp`,
            from: "load balancers",
            why: "health endpoints such as /primary",
          },
        ]),
    ...store,
    ...everywhere,
  ];
}

const probedPorts = ({ balancer: { port, readers } }: Plan): number[] =>
  readers === undefined ? [port] : [port, readers.port];

/** Returns the read-only port and the services' ports. */
function extraPortRules(
  { balancer: { readers, services = [] } }: Plan,
  from: string,
  how: string,
): FirewallRule[] {
  return [
    ...(readers === undefined
      ? []
      : [{ port: `${readers.port}/tcp`, from, why: `read-only clients, ${how}` }]),
    ...services.map((service) => ({ port: `${service.port}/tcp`, from, why: `additional service, ${how}` })),
  ];
}

const formatAddresses = (places: readonly { readonly name: string; readonly address: string }[]): string =>
  places.map(({ name, address }) => `${address} (${name})`).join(", ");
