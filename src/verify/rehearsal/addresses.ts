// Decides at which addresses of the environment's loopback interface the databases and services are found. Pure.
import { isIPv4 } from "node:net";
import { usageError } from "../../core/outcome.ts";

export interface HostClaim {
  readonly name: string;
  readonly hosts: readonly string[];
}

export interface DatabaseClaim extends HostClaim {
  readonly engine: string;
  readonly port: number;
}

export interface AddressPlan {
  /** The address of each host name. */
  readonly names: Readonly<Record<string, string>>;
  /** Production's addresses, which the loopback interface does not have by itself. */
  readonly addresses: readonly string[];
  /** By name. */
  readonly databases: Readonly<
    Record<string, { readonly addresses: readonly string[]; readonly hasDefaultSocket: boolean }>
  >;
}

const LOCALHOST = "127.0.0.1";

/**
 * A host name leads to the first IP address of the entry that lists it. Otherwise a database gets a loopback address of its own, so
 * that several can have the same port. The first database on each port is also at localhost, unless another one claims that.
 */
export function planAddresses(
  databases: readonly DatabaseClaim[],
  services: readonly HostClaim[],
): AddressPlan {
  const names = new Map([["localhost", LOCALHOST]]);
  function addressesOf({ hosts }: HostClaim, fallback: string): string[] {
    const address = hosts.find(isIPv4) ?? fallback;
    for (const host of hosts) if (!isIPv4(host) && !names.has(host)) names.set(host, address);
    return [...new Set(hosts.map((host) => names.get(host) ?? host))];
  }
  // A service decides where it listens, so its names come first.
  const serviceAddresses = services.flatMap((service) => addressesOf(service, LOCALHOST));
  const claims = databases.map((database, index) => {
    const own = `127.0.10.${index + 1}`;
    const addresses = addressesOf(database, own);
    return { ...database, addresses: addresses.length === 0 ? [own] : addresses };
  });
  const listeners = new Map<string, string>();
  for (const { name, port, addresses } of claims)
    for (const address of addresses) {
      const other = listeners.get(`${address}:${port}`);
      if (other !== undefined)
        throw usageError(
          `the databases ${other} and ${name} have a host and the port ${port} in common`,
          "spec.databases",
          "give each its own hosts or port",
        );
      listeners.set(`${address}:${port}`, name);
    }
  for (const { name, port, addresses } of claims)
    if (!listeners.has(`${LOCALHOST}:${port}`)) {
      listeners.set(`${LOCALHOST}:${port}`, name);
      addresses.push(LOCALHOST);
    }
  const local = claims.filter(({ addresses }) => addresses.includes(LOCALHOST));
  return {
    names: Object.fromEntries(names),
    addresses: [...new Set([...serviceAddresses, ...claims.flatMap(({ addresses }) => addresses)])].filter(
      (address) => !address.startsWith("127."),
    ),
    databases: Object.fromEntries(
      claims.map(({ name, engine, addresses }) => [
        name,
        { addresses, hasDefaultSocket: local.find((claim) => claim.engine === engine)?.name === name },
      ]),
    ),
  };
}
