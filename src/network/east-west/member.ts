// The members of a tunnel, and the names that a member's tunnel has in the kernel.
import { createHash } from "node:crypto";
import { hostPort } from "../../core/text/host-port.ts";
import {
  canonicalAddress,
  formatPrefix,
  hostPrefix,
  parsePrefix,
} from "../../platform/protocols/ip-address.ts";

export interface UdpEndpoint {
  /** An IP address without brackets, or a host name. */
  readonly host: string;
  readonly port: number;
}

export interface TunnelMember {
  /** Unique in the tunnel, and at most MEMBER_NAME_MAX characters long. */
  readonly name: string;
  /** The overlay address. */
  readonly address: string;
  /** Where other members reach this one. If null, it opens its links itself, so it may be behind NAT. */
  readonly endpoint: UdpEndpoint | null;
  /** Further prefixes, in CIDR notation, that are routed to this member and accepted from it. */
  readonly prefixes?: readonly string[];
  /** The address is reachable through the tunnel only. A gateway's is also used by its local clients. */
  readonly tunnelOnly?: boolean;
}

/** Returns HOST:PORT in one spelling, so that endpoints can be compared as text. */
export const canonicalEndpoint = ({ endpoint }: Pick<TunnelMember, "endpoint">): string | null =>
  endpoint === null ? null : hostPort(canonicalAddress(endpoint.host.toLowerCase()), endpoint.port);

export const MEMBER_NAME_MAX = 128;

/** The port on the overlay address for status and metrics (TCP), and for probes (UDP). */
export const TUNNEL_STATUS_PORT = 7421;

/** Members are not relayed, so two members without an endpoint have no link. */
export const areLinked = (one: TunnelMember, other: TunnelMember): boolean =>
  one.name !== other.name && (one.endpoint !== null || other.endpoint !== null);

/** The prefixes that are routed to a member, sorted and spelled as the kernel prints them. Throws RangeError. */
export function routedPrefixes({ name, address, prefixes = [] }: TunnelMember): string[] {
  const canonical = [hostPrefix(address), ...prefixes].map((text) => {
    const prefix = parsePrefix(text);
    if (prefix === null) throw new RangeError(`member ${name} has an invalid address or prefix: ${text}`);
    return formatPrefix(prefix);
  });
  return [...new Set(canonical)].sort();
}

/** The member is part of the hash, because wireguard-go's control sockets are shared between network namespaces. */
const nameHash = (network: string, member: string): string =>
  createHash("sha256").update(`${network}\0${member}`).digest("hex").slice(0, 8);

/** Has 15 characters, the most that Linux allows. */
export const tunnelInterfaceName = (network: string, member: string): string =>
  `outlast${nameHash(network, member)}`;

/** The name of the member's nftables table, in the family `inet`. */
export const tunnelTableName = (network: string, member: string): string =>
  `outlast_tunnel_${nameHash(network, member)}`;
