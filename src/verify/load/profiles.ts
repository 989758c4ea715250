// The table of client profiles.
import { definiteError } from "../../core/outcome.ts";
import { dataSites, type Plan, siteOf } from "../../core/plan/plan.ts";
import type { EngineClient } from "../../engines/contracts/engine.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { ClientProfile } from "./client-profile.ts";
import {
  DNS_FLOOR_POLICY,
  DNS_POLICY,
  KEEP_ALIVE_POLICY,
  PINNED_POLICY,
  SERVICE_POLICY,
  virtualIpAddressing,
  type AddressPolicy,
  dnsResolverOf,
  startResolvedAddress,
} from "./resolved-address.ts";
import { startCommandProfile } from "./profiles/command.ts";
import { type Addressing, startHttpProfile } from "./profiles/http.ts";
import { startDirectProfile } from "./profiles/direct.ts";
import { planDelay } from "../../core/failover/link-timings.ts";

export interface ClientProfileOptions {
  readonly plan: Plan;
  /** The region's recursive resolver; null if none was given. */
  readonly resolver: string | null;
  /** The DNS name of the plan's Kubernetes Service, if the clients run in a cluster. */
  readonly service?: string | undefined;
  readonly engineClient: (member: { readonly name: string; readonly address: string }) => EngineClient;
  readonly clock: Clock;
}

type Start = (options: ClientProfileOptions) => ClientProfile;

/** Chooses the transport for a profile's addresses: HTTP, or the plan's client commands. */
const httpOver = (
  { workload: { program }, balancer }: Plan,
  clock: Clock,
  start: (drop: (address: string) => void) => Addressing,
): ClientProfile =>
  program === undefined
    ? startHttpProfile(balancer.port, clock, start)
    : startCommandProfile(
        program,
        clock,
        start(() => undefined),
      );

/** Throws PROFILE_NEEDS_DRIVER. */
export function assertProfilesSupported(
  { workload }: Pick<Plan, "workload">,
  names: readonly string[],
): void {
  if (workload.program === undefined || !names.includes("direct")) return;
  throw definiteError(
    "PROFILE_NEEDS_DRIVER",
    2,
    "the direct profile connects to each member, but Outlast has no driver for this application",
    "--profiles",
    "remove direct from --profiles; the other profiles use the client commands in the plan",
  );
}

const resolved =
  (name: string, policy: AddressPolicy): Start =>
  ({ plan, resolver, service, clock }) => {
    if (resolver === null)
      throw definiteError(
        "RESOLVER_MISSING",
        2,
        `the profile ${name} uses DNS and needs the region's resolver`,
        "--resolver",
        "pass --resolver, or use profiles that do not need DNS (virtual-ip, direct)",
      );
    const resolve = dnsResolverOf(resolver, service ?? plan.balancer.hostname);
    return httpOver(plan, clock, (drop) => startResolvedAddress(resolve, policy, clock, drop));
  };

export const CLIENT_PROFILES = {
  kernel: ({ plan, clock }) => httpOver(plan, clock, () => virtualIpAddressing(plan.balancer.virtualAddress)),
  dns: resolved("dns", DNS_POLICY),
  "dns-floor": resolved("dns-floor", DNS_FLOOR_POLICY),
  pinned: resolved("pinned", PINNED_POLICY),
  "keep-alive": resolved("keep-alive", KEEP_ALIVE_POLICY),
  service: resolved("service", SERVICE_POLICY),
  direct: ({ plan, engineClient, clock }) => {
    const endpoints = dataSites(plan).map(({ name }) => {
      const { address } = siteOf(plan, name);
      if (address === null) throw new RangeError(`site ${name} has no address`);
      return { site: name, client: engineClient({ name, address }) };
    });
    const profile = startDirectProfile(endpoints, clock, planDelay(plan));
    return {
      send: profile.send,
      async [Symbol.asyncDispose]() {
        await profile[Symbol.asyncDispose]();
        await Promise.all(endpoints.map(({ client }) => client[Symbol.asyncDispose]()));
      },
    };
  },
} as const satisfies Readonly<Record<string, Start>>;

export type ClientProfileName = keyof typeof CLIENT_PROFILES;
export const CLIENT_PROFILE_NAMES = Object.keys(CLIENT_PROFILES) as ClientProfileName[];
