// Defines `spec.eastWest` and the members' endpoints, and converts them to and from the parsed plan.
import * as z from "zod";
import {
  DEFAULT_OVERLAY_NETWORK,
  DEFAULT_SECRET_FILE,
  type EastWestSpec,
  gatewayMemberName,
  hostMemberName,
  type PlanEndpoint,
} from "../../core/plan/east-west.ts";
import type { SiteLayout } from "../../core/plan/plan.ts";
import { unbracketed } from "../../core/text/host-port.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import { deriveOverlayAddress } from "../../network/east-west/plan/overlay-address.ts";
import { ADDRESS_BITS, formatPrefix, parsePrefix } from "../../platform/protocols/ip-address.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { integer, oneOf } from "../../platform/yaml/scalars.ts";
import { addressSchema, prefixSchema, siteAddressSchema } from "./addresses.ts";
import { name, positiveDuration, text } from "./scalars.ts";
import { requireParsed, validatedDurationMs } from "./validated.ts";

const ENDPOINT_PATTERN = /^(\[[0-9A-Fa-f:.]{2,45}\]|[A-Za-z0-9.-]{1,254}):([1-9]\d{0,4})$/;
const HOSTS_MAX = 64;

/** Parses "203.0.113.1:7420", "[2001:db8::1]:7420" or "paris.example.com:7420". Returns null for other text. */
export function parseEndpoint(written: string): PlanEndpoint | null {
  const [, host = "", port] = ENDPOINT_PATTERN.exec(written) ?? [];
  const parsed = siteAddressSchema.safeParse(unbracketed(host));
  if (!parsed.success || Number(port) > 65_535) return null;
  return parsed.data.includes(":") === host.startsWith("[")
    ? { host: parsed.data, port: Number(port) }
    : null;
}

export const endpointSchema = text(
  'a host and a UDP port such as "203.0.113.1:7420", "[2001:db8::1]:7420" or "paris.example.com:7420"',
  ENDPOINT_PATTERN,
  (written) => parseEndpoint(written) !== null,
);

function isOverlayNetwork(written: string): boolean {
  const prefix = parsePrefix(written);
  if (prefix === null || formatPrefix(prefix) !== written) return false;
  return prefix.length >= 8 && ADDRESS_BITS[prefix.family] - prefix.length >= 8;
}

export const eastWestSchema = z.strictObject({
  tunnel: oneOf(["wireguard"]),
  network: prefixSchema
    .refine(
      isOverlayNetwork,
      expected(
        `a network without host bits, from /8 to /24 (IPv6: to /120), such as "${DEFAULT_OVERLAY_NETWORK}"`,
      ),
    )
    .default(DEFAULT_OVERLAY_NETWORK),
  mtu: integer(1280, 8920).default(1280),
  rotateKeysEvery: positiveDuration("30d").default("30d"),
  secretFile: text(`an absolute path such as "${DEFAULT_SECRET_FILE}"`, /^\/.+$/).default(
    DEFAULT_SECRET_FILE,
  ),
  gatewayPods: integer(1, 8).default(2),
  hosts: z
    .array(z.strictObject({ name: name("a host name"), address: addressSchema.optional() }))
    .max(HOSTS_MAX, { error: `expected at most ${HOSTS_MAX} hosts` })
    .default([]),
});

export const toEndpoint = (written: string | undefined): { readonly endpoint?: PlanEndpoint } =>
  written === undefined ? {} : { endpoint: requireParsed(parseEndpoint(written)) };

/** Adds the tunnel to a layout, and an overlay address to every member that has none. */
export function withEastWest(
  layout: SiteLayout,
  written: z.output<typeof eastWestSchema> | undefined,
): SiteLayout & { readonly eastWest?: EastWestSpec } {
  if (written === undefined) return layout;
  const { rotateKeysEvery, hosts, ...same } = written;
  const derive = (member: string): string => deriveOverlayAddress(written.network, layout.name, member);
  return {
    ...layout,
    sites: layout.sites.map((site) => ({ ...site, address: site.address ?? derive(site.name) })),
    regions: layout.regions.map((region) => ({
      ...region,
      gateway: region.gateway ?? derive(gatewayMemberName(region.name)),
    })),
    eastWest: {
      ...same,
      rotateKeysEveryMs: validatedDurationMs(rotateKeysEvery),
      hosts: hosts.map((host) => ({
        name: host.name,
        address: host.address ?? derive(hostMemberName(host.name)),
      })),
    },
  };
}

export const eastWestDocument = ({
  rotateKeysEveryMs,
  hosts,
  ...same
}: EastWestSpec): z.input<typeof eastWestSchema> => ({
  ...same,
  rotateKeysEvery: formatDurationMs(rotateKeysEveryMs),
  ...(hosts.length === 0 ? {} : { hosts: [...hosts] }),
});
