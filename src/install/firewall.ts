// Who has to reach this machine, where, and what for. Pure: from the plan, and from the ports that its engine's driver has.
import { addressOf } from "../domain/address.ts";
import { dataSites, type Plan, PORTS, siteOf, VOLUME_PORT, volumeOf } from "../domain/plan.ts";
import type { Place } from "./place.ts";

export interface Opening {
  /** "5432/tcp" */
  readonly port: string;
  readonly from: string;
  readonly why: string;
}

/** Of an engine, at each site with data. `clients`: null where they come to the front-end alone. */
export interface EnginePorts {
  readonly clients: number | null;
  readonly members: readonly number[];
}

const OPERATORS = "machines on which people type 'outlast …'";

export function openingsOf(plan: Plan, place: Place, engine: EnginePorts): readonly Opening[] {
  const port = `${plan.balancer.port}/tcp`;
  if (place.kind === "region") {
    const { prefixes = [] } = plan.regions.find(({ name }) => name === place.name) ?? {};
    const clients = prefixes.length === 0 ? `clients of ${place.name}` : prefixes.join(", ");
    return [
      { port, from: clients, why: `clients, at the virtual address ${plan.balancer.virtualAddress}` },
      ...beside(plan, clients, "there too"),
      {
        port: `${PORTS.balancer}/tcp`,
        from: listed(sites(plan)),
        why: "a site says that it can serve again",
      },
    ];
  }
  const own = siteOf(plan, place.name);
  const others = (of: readonly { readonly name: string }[]) =>
    listed(sites(plan).filter(({ name }) => name !== own.name && of.some((each) => each.name === name)));
  const gateways = plan.regions.flatMap(({ name, gateway }) =>
    gateway === null ? [] : [{ name: `gateway of ${name}`, address: gateway }],
  );
  const fromGateways = gateways.length === 0 ? "gateways of the clients' regions" : listed(gateways);
  const everywhere: Opening[] = [
    { port: `${PORTS.agent}/tcp`, from: others(plan.sites), why: "agents ask each other" },
    { port: `${PORTS.agent}/tcp`, from: OPERATORS, why: "status, and what people ask for" },
    { port: `${PORTS.dns}/udp`, from: "resolvers of the clients", why: "name server" },
    { port: `${PORTS.dns}/tcp`, from: "resolvers of the clients", why: "name server, long answers" },
    { port: `${PORTS.balancer}/tcp`, from: fromGateways, why: "gateways say which sites they reach" },
  ];
  const store: Opening[] =
    plan.strategy.kind === "distributed"
      ? []
      : [PORTS.storeClient, PORTS.storePeer].map((each) => ({
          port: `${each}/tcp`,
          from: others(plan.sites),
          why: "the store of the recovery's decisions",
        }));
  if (own.witness === true) return [...store, ...everywhere];
  const { engine: kind } = plan.workload;
  // Of a database or program of the user's own, which has no front-end.
  const isReachedItself = engine.clients === plan.balancer.port;
  return [
    ...(engine.clients === null || isReachedItself
      ? []
      : [
          {
            port: `${engine.clients}/tcp`,
            from: "clients of the database",
            why: `${kind}, the primary's site`,
          },
        ]),
    ...(volumeOf(plan) === null
      ? engine.members.map((each) => ({
          port: `${each}/tcp`,
          from: others(dataSites(plan)),
          why: `${kind}, between its members`,
        }))
      : [{ port: `${VOLUME_PORT}/tcp`, from: others(dataSites(plan)), why: "the disk that both have" }]),
    {
      port,
      from: `clients, and ${fromGateways}`,
      why: isReachedItself ? `${kind}, the primary's site` : "front-end, and whether this site can commit",
    },
    ...beside(plan, "clients", "also through gateways"),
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

/** What clients are led to beside the writers' port. */
function beside({ balancer: { readers, services = [] } }: Plan, from: string, how: string): Opening[] {
  return [
    ...(readers === undefined ? [] : [{ port: `${readers.port}/tcp`, from, why: `readers, ${how}` }]),
    ...services.map((service) => ({ port: `${service.port}/tcp`, from, why: `a service of yours, ${how}` })),
  ];
}

const sites = (plan: Plan) =>
  plan.sites.map(({ name, address }) => ({ name, address: addressOf(address, `site ${name}`) }));

const listed = (places: readonly { readonly name: string; readonly address: string }[]): string =>
  places.map(({ name, address }) => `${address} (${name})`).join(", ");
