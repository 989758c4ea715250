// Decides which IP address stands for each site that the plan names by a host name (docs/how-to/install.md). Pure.
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { familyOf, type IpFamily, planFamily, isHostName } from "../../core/plan/site-address.ts";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { type Problem, warning } from "../../core/problem.ts";

/** The resolver's addresses for a name in the plan's family, or why it gave none. */
export type HostLookupResult = readonly string[] | { readonly failure: string };
/** By host name. */
export type HostAddresses = Readonly<Record<string, string>>;

export interface ResolvedHost {
  readonly site: string;
  readonly host: string;
  /** The address to use; null: neither the resolver nor an earlier lookup has a usable one. */
  readonly address: string | null;
  readonly problem: Problem | null;
}

export interface KnownAddresses {
  readonly addresses: HostAddresses;
  /** The file in which a daemon has pinned them: they win over the resolver. null: they are a cache, used if the resolver fails. */
  readonly pinnedIn: string | null;
}

export const sitesWithHostNames = ({ sites }: Pick<RoutingPlan, "sites">): { site: string; host: string }[] =>
  sites.flatMap(({ name, address }) => (isHostName(address) ? [{ site: name, host: address }] : []));

type Fault = readonly [code: ErrorCode, what: string, remedy: string];

const CORRECT = "correct DNS or /etc/hosts, or write the site's IP address into the plan";

function usableAddress(
  answer: HostLookupResult,
  family: IpFamily,
  owners: (address: string) => readonly string[],
): string | Fault {
  if ("failure" in answer) return ["HOST_NAME_UNRESOLVED", `does not resolve: ${answer.failure}`, CORRECT];
  const [address, ...more] = answer;
  if (address === undefined)
    return ["HOST_NAME_UNRESOLVED", `does not resolve to an IPv${family} address`, CORRECT];
  if (more.length > 0)
    return [
      "HOST_NAME_AMBIGUOUS",
      `resolves to several addresses (${answer.toSorted().join(", ")})`,
      CORRECT,
    ];
  if (/^(?:(?:127|0)\.|::1?$|fe[89ab][0-9a-f]:)/.test(address))
    return [
      "HOST_NAME_LOOPBACK",
      `resolves to ${address}, which other sites cannot reach`,
      "give the name the server's real address in /etc/hosts (Debian maps a machine's own name to 127.0.1.1), or write that address into the plan",
    ];
  const [owner] = owners(address);
  return owner === undefined
    ? address
    : ["HOST_NAME_SHARED", `resolves to ${address}, which is also the address of ${owner}`, CORRECT];
}

/** `answers`: by host name, for each of `sitesWithHostNames(plan)`. */
export function chooseHostAddresses(
  plan: RoutingPlan,
  answers: ReadonlyMap<string, HostLookupResult>,
  { addresses, pinnedIn }: KnownAddresses,
): ResolvedHost[] {
  const family = planFamily(plan);
  const hasAddress = (written: string | null, address: string): boolean => {
    if (!isHostName(written)) return written === address;
    const answer = answers.get(written) ?? [];
    return !("failure" in answer) && answer.length === 1 && answer[0] === address;
  };
  return sitesWithHostNames(plan).map(({ site, host }) => {
    const cached = Object.hasOwn(addresses, host) ? addresses[host] : undefined;
    // The cache is shared by all plans, and may hold the name's address in the other family.
    const lastAddress = cached !== undefined && familyOf(cached) === family ? cached : null;
    const usable = usableAddress(answers.get(host) ?? [], family, (address) =>
      // A name that still has its known address is not at fault if another name has moved there.
      address === lastAddress
        ? []
        : [
            ...plan.sites
              .filter((each) => each.name !== site && hasAddress(each.address, address))
              .map(({ name }) => `site ${name}`),
            ...plan.regions
              .filter(({ gateway }) => gateway === address)
              .map(({ name }) => `the gateway of ${name}`),
            ...(plan.balancer.virtualAddress === address ? ["the virtual IP"] : []),
          ],
    );
    if (typeof usable === "string" && (pinnedIn === null || lastAddress === null || lastAddress === usable))
      return { site, host, address: usable, problem: null };
    const [code, what, remedy]: Fault =
      typeof usable === "string"
        ? [
            "HOST_NAME_CHANGED",
            `now resolves to ${usable}`,
            `restore the name's address; if the site has really moved, delete ${pinnedIn} and restart this service`,
          ]
        : usable;
    const cause = `the host name ${host} of site ${site} ${what}${lastAddress === null ? "" : `; its last address ${lastAddress} is still used`}`;
    return { site, host, address: lastAddress, problem: warning(code, cause, remedy) };
  });
}

/** A site without a usable address keeps its name, so a request to it fails like one to any lost site. */
export const withResolvedAddresses = <P extends RoutingPlan>(plan: P, hosts: readonly ResolvedHost[]): P => ({
  ...plan,
  sites: plan.sites.map((site) => ({
    ...site,
    address: hosts.find((each) => each.site === site.name)?.address ?? site.address,
  })),
});

export const addressesByHost = (hosts: readonly ResolvedHost[]): HostAddresses =>
  Object.fromEntries(hosts.flatMap(({ host, address }) => (address === null ? [] : [[host, address]])));
