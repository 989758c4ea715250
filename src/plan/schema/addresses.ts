// Defines the schemas of a plan's IP addresses and prefixes. IPv6 is rewritten in its canonical form (RFC 5952), because
// addresses are compared as text with those that the kernel, the databases and earlier runs report.
import * as z from "zod";
import { canonicalAddress, familyOf, parseAddress } from "../../platform/protocols/ip-address.ts";
import { expected } from "../../platform/yaml/expected.ts";

const OCTET = "(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
const IPV4 = `(?:${OCTET}\\.){3}${OCTET}`;
/** Only the outline, for editors and the CRD. The parser checks the rest. */
const IPV6 = "(?:[0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]{0,15}";
const LABEL_REST = "(?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?";
/** The last label begins with a letter, so that a mistyped IPv4 address is not taken for a name. */
const HOST_NAME = `(?:[A-Za-z0-9]${LABEL_REST}\\.)*[A-Za-z]${LABEL_REST}\\.?`;
const HOST_NAME_MAX = 254;

/** Returns the usual spelling of an address or prefix. Any other text is unchanged. */
export const canonicalSpelling = (text: string): string => text.replace(/^[^/]+/, canonicalAddress);

/** An IPv4-mapped address is refused, because no packet carries one. */
const isWellFormed = (text: string): boolean =>
  familyOf(text) === 4 ? text.length <= HOST_NAME_MAX : parseAddress(text.replace(/\/.*/, ""))?.family === 6;

/** The unspecified, link-local and multicast IPv6 addresses cannot stand for one machine in every site's network. */
const isRoutable = (text: string): boolean => !/^(?:::$|fe[89ab][0-9a-f]:|ff[0-9a-f]{2}:)/.test(text);

const matching = (what: string, ...forms: readonly string[]) =>
  z
    .string(expected(what))
    .regex(new RegExp(`^(?:${forms.join("|")})$`), { ...expected(what), abort: true })
    .refine(isWellFormed, { ...expected(what), abort: true })
    .overwrite(canonicalSpelling);

const ROUTABLE = expected(
  "a global or unique local IPv6 address, not a link-local, multicast or unspecified one",
);

export const addressSchema = matching('an IP address such as "10.0.0.1" or "2001:db8::1"', IPV4, IPV6).refine(
  isRoutable,
  ROUTABLE,
);

export const siteAddressSchema = matching(
  'an IP address such as "10.0.0.1" or "2001:db8::1", or a host name such as "db1.example.com"',
  IPV4,
  IPV6,
  HOST_NAME,
).refine(isRoutable, ROUTABLE);

export const prefixSchema = matching(
  'a prefix such as "10.1.0.0/16" or "2001:db8:1::/48"',
  `${IPV4}/(?:3[0-2]|[12]?\\d)`,
  `${IPV6}/(?:12[0-8]|1[01]\\d|[1-9]?\\d)`,
);
