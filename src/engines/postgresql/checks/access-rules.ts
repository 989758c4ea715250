// Compares the pg_hba.conf rules of two sites: a client that the primary admits has to be admitted by the next primary too. Pure.
import * as z from "zod";
import {
  familyOf,
  type IpFamily,
  type IpPrefix,
  parsePrefix,
  prefixContains,
} from "../../../platform/protocols/ip-address.ts";
import { AGENT_ROLE } from "../layout.ts";

/** The rules for clients on other machines, in order. */
export const ACCESS_RULES_SQL = `(SELECT coalesce(json_agg(json_build_object('type', type, 'databases', database, 'users', user_name,
    'address', address, 'netmask', netmask, 'method', auth_method) ORDER BY nth), '[]')
  FROM pg_hba_file_rules() WITH ORDINALITY AS rule, LATERAL (SELECT rule.ordinality AS nth) AS numbered
  WHERE error IS NULL AND type <> 'local' AND user_name <> '{${AGENT_ROLE}}' AND database <> '{replication}')`;

export const accessRules = z.array(
  z.object({
    type: z.string(),
    databases: z.array(z.string()),
    users: z.array(z.string()),
    address: z.string(),
    netmask: z.string().nullable(),
    method: z.string(),
  }),
);
export type AccessRule = z.infer<typeof accessRules>[number];

/** One database and one user of a rule. */
interface Access extends Omit<AccessRule, "databases" | "users"> {
  readonly database: string;
  readonly user: string;
}

const accessesOf = (rules: readonly AccessRule[]): Access[] =>
  rules.flatMap(({ databases, users, ...rule }) =>
    databases
      .filter((database) => database !== "replication")
      .flatMap((database) => users.map((user) => ({ ...rule, database, user }))),
  );

function prefixLength(netmask: string): number {
  const radix = netmask.includes(":") ? 16 : 10;
  const bits = netmask.split(/[.:]/).map((part) => Number.parseInt(part || "0", radix).toString(2));
  return bits.join("").replaceAll("0", "").length;
}

const networkOf = ({ address, netmask }: Access): IpPrefix | null =>
  netmask === null ? null : parsePrefix(`${address}/${prefixLength(netmask)}`);

/** Both rules apply to the clients' address family. */
function networkCovers(outer: Access, inner: Access): boolean {
  if (outer.address === "all") return true;
  const [network, other] = [networkOf(outer), networkOf(inner)];
  if (network === null) return outer.address === inner.address;
  // Clients reach a site in one family, so 0.0.0.0/0 or ::/0 is as good as "all" and as any host name.
  return other === null ? network.length === 0 : prefixContains(network, other);
}

const FIELDS: readonly ((outer: Access, inner: Access) => boolean)[] = [
  (outer, inner) => outer.type === "host" || outer.type === inner.type,
  (outer, inner) => outer.database === "all" || outer.database === inner.database,
  (outer, inner) => outer.user === "all" || outer.user === inner.user,
  networkCovers,
];
const covers = (outer: Access, inner: Access): boolean => FIELDS.every((field) => field(outer, inner));
const overlaps = (a: Access, b: Access): boolean => FIELDS.every((field) => field(a, b) || field(b, a));

/** Whether a client that passes `peerMethod` also passes `localMethod`. Only scram-sha-256 refuses a password that is stored as MD5. */
function accepts(localMethod: string, peerMethod: string, hasMd5Passwords: boolean): boolean {
  if (localMethod === peerMethod || localMethod === "trust") return true;
  if (localMethod === "scram-sha-256" && hasMd5Passwords) return false;
  return [localMethod, peerMethod].every((each) => /^(md5|scram-sha-256|password)$/.test(each));
}

const isRemoteIn =
  (family: IpFamily) =>
  ({ address, netmask }: Access): boolean =>
    !/^127\.|^::1$|^localhost$|^samehost$/.test(address) &&
    (netmask === null || familyOf(address) === family);

const text = ({ type, database, user, address, netmask, method }: Access): string =>
  [type, database, user, netmask === null ? address : `${address}/${prefixLength(netmask)}`, method].join(
    " ",
  );

/**
 * The `peerRules` whose clients `localRules` would refuse, as pg_hba.conf lines. Groups and regular expressions are compared by their text,
 * so a rule that admits the same clients in other words is reported too. Rules of another address family than the site's never
 * match, and are ignored.
 */
export function rulesRefusedLocally(
  localRules: readonly AccessRule[],
  peerRules: readonly AccessRule[],
  hasMd5Passwords = false,
  family: IpFamily = 4,
): string[] {
  const isRemote = isRemoteIn(family);
  const [localAccesses, peerAccesses] = [
    accessesOf(localRules).filter(isRemote),
    accessesOf(peerRules).filter(isRemote),
  ];
  const refused = peerAccesses.filter((access, at) => {
    const earlier = peerAccesses.slice(0, at);
    if (access.method === "reject") return false;
    if (earlier.some((each) => covers(each, access))) return false;
    // A client that matches an earlier rule of `peerRules` never reaches this one.
    const relevant = localAccesses.filter(
      (each) => overlaps(each, access) && !earlier.some((other) => covers(other, each)),
    );
    const last = relevant.findIndex((each) => covers(each, access));
    return (
      last < 0 ||
      relevant.slice(0, last + 1).some(({ method }) => !accepts(method, access.method, hasMd5Passwords))
    );
  });
  return refused.map(text);
}
