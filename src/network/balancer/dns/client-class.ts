// Classifies a DNS client: finds its region, and orders that region's sites by weighted rendezvous hashing of the
// client's network, so that a client gets the same order from every DNS server. Pure.
import { hash } from "node:crypto";
import {
  clientNetwork,
  formatPrefix,
  type IpAddress,
  type IpPrefix,
  parseAddress,
} from "../../../platform/protocols/ip-address.ts";
import { type ClientMap, locateClient } from "../clients/client-map.ts";

export interface WeightedSite {
  readonly site: string;
  readonly weight: number;
}

/** The part of a zone that classifies clients. */
interface ClientTables {
  readonly clients: ClientMap;
  readonly groups: ReadonlyMap<
    string,
    { readonly targets: readonly WeightedSite[]; readonly split: boolean }
  >;
}

/** Everything besides the question that determines an answer. Equal values get identical bytes. */
export interface DnsClientClass {
  readonly region: string;
  /** The group's targets, ordered for this client. Only the first is listed if the group is split. */
  readonly targets: readonly WeightedSite[];
}

export interface ClassifiedDnsClient extends DnsClientClass {
  /** The scope of an answer that depends on the class (RFC 7871 §7.2.1). 0 without a subnet. */
  readonly scopeBits: number;
}

/** `source` is the address that the query came from, and `subnet` is its client subnet option. */
export function classifyDnsClient(
  zone: ClientTables,
  source: string,
  subnet: IpPrefix | null = null,
): ClassifiedDnsClient {
  const from = parseAddress(source);
  if (from === null) throw new RangeError(`${source} is not an IP address`);
  const { region, scopeBits } = locateClient(zone.clients, from, subnet);
  const { targets = [], split = false } = zone.groups.get(region) ?? {};
  // Even a subnet of unknown location tells the clients of one resolver apart.
  const client = subnet === null || subnet.length === 0 ? null : subnet;
  // Some resolvers give an answer with scope 0 to the clients of the other address family too.
  if (targets.length < 2) return { region, targets, scopeBits: client === null ? 0 : Math.max(1, scopeBits) };
  const ordered = rendezvousOrder(client ?? from, targets);
  return {
    region,
    targets: split ? ordered.slice(0, 1) : ordered,
    scopeBits: client === null ? 0 : Math.max(scopeBits, clientNetwork(client).length),
  };
}

/**
 * Weighted rendezvous hashing (Schindelhauer and Schomaker 2005): highest weight ÷ −ln(hash) first. If a site's weight
 * grows, clients move only to that site.
 */
export function rendezvousOrder(
  client: IpAddress,
  targets: readonly WeightedSite[],
): readonly WeightedSite[] {
  // Release 0.1.0 hashes this spelling of a /24, and servers of different releases must agree.
  const network =
    client.family === 4 ? client.bytes.subarray(0, 3).join(".") : formatPrefix(clientNetwork(client));
  const scored = targets.map((target) => {
    const uniform = (hash("sha256", `${network}|${target.site}`, "buffer").readUInt32BE(0) + 0.5) / 2 ** 32;
    return { target, score: target.weight / -Math.log(uniform) };
  });
  return scored.sort((a, b) => b.score - a.score).map(({ target }) => target);
}
