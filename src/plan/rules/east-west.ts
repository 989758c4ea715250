// Checks a plan's tunnel: every member has its own overlay address, and the members that need a link can open one.
import { dataSites, type Plan, type SiteLayout } from "../../core/plan/plan.ts";
import { isHostName } from "../../core/plan/site-address.ts";
import { type PlanPath, type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";
import { hostPort } from "../../core/text/host-port.ts";
import { formatDurationMs } from "../../core/text/units.ts";
import { TUNNEL_STATUS_PORT } from "../../network/east-west/member.ts";
import {
  declaredMembers,
  type EastWestPlan,
  hasEastWest,
  type PlanMember,
} from "../../network/east-west/plan/plan-members.ts";
import {
  ADDRESS_BITS,
  parseAddress,
  parsePrefix,
  prefixContains,
} from "../../platform/protocols/ip-address.ts";
import type { PlanDocument } from "../schema/document.ts";
import { requireParsed } from "../schema/validated.ts";

const BASE = ["spec", "eastWest"];
const ROTATION_MIN_MS = 60_000;

interface LocatedMember extends PlanMember {
  readonly path: PlanPath;
  readonly addressKey: string;
  readonly isDerived: boolean;
}

function locateMembers(plan: EastWestPlan, spec: PlanDocument["spec"]): LocatedMember[] {
  const at = (path: PlanPath, addressKey: string, written: string | undefined) => ({
    path,
    addressKey,
    isDerived: written === undefined,
  });
  const locations = [
    ...spec.sites.map(({ address }, index) => at(["spec", "sites", index], "address", address)),
    ...plan.regions.map((_, index) =>
      at(["spec", "regions", index], "gateway", spec.regions?.[index]?.gateway),
    ),
    ...(spec.eastWest?.hosts ?? []).map(({ address }, index) =>
      at([...BASE, "hosts", index], "address", address),
    ),
  ];
  return declaredMembers(plan).map((member, index) => ({
    ...member,
    ...requireParsed(locations[index] ?? null),
  }));
}

function isWithin(network: string, text: string): boolean {
  const address = parseAddress(text);
  return address !== null && prefixContains(requireParsed(parsePrefix(network)), address);
}

function addressRules(
  { eastWest: { network } }: EastWestPlan,
  members: readonly LocatedMember[],
): RuleViolation[] {
  return members.flatMap((member, index): RuleViolation[] => {
    const { name, address, addressKey, isDerived } = member;
    const path = [...member.path, addressKey];
    if (!isWithin(network, address)) {
      const what = isHostName(address) ? "a host name" : `outside the overlay network ${network}`;
      const instead = member.kind === "host" ? "" : `, and put the machine's own address into endpoint`;
      return [
        ruleError(
          path,
          `${address} is ${what}: remove ${addressKey} to have an overlay address derived${instead}`,
        ),
      ];
    }
    const other = members.slice(0, index).find((each) => each.address === address);
    // Two written addresses of sites or gateways are reported by the name rules.
    if (
      other === undefined ||
      other.name === name ||
      !(isDerived || other.isDerived || member.kind === "host")
    )
      return [];
    return [
      ruleError(
        path,
        `${name} and ${other.name} both have the overlay address ${address}: give the newer of them another address in ${network}`,
      ),
    ];
  });
}

function endpointRules(
  { eastWest: { network } }: EastWestPlan,
  members: readonly LocatedMember[],
): RuleViolation[] {
  const seen = new Map<string, string>();
  return members.flatMap(({ name, endpoint, path }): RuleViolation[] => {
    if (endpoint === null) return [];
    const wrong = (message: string) => [ruleError([...path, "endpoint"], message)];
    const written = hostPort(endpoint.host, endpoint.port).toLowerCase();
    const other = seen.get(written);
    seen.set(written, name);
    if (other !== undefined)
      return wrong(
        `${written} is also the endpoint of ${other}: members behind one address need different ports`,
      );
    if (isWithin(network, endpoint.host))
      return wrong(
        `${endpoint.host} is inside the overlay network ${network}: use the machine's address outside the tunnel, or change spec.eastWest.network`,
      );
    return /^(?:(?:127|0)\.[\d.]+|::1|localhost\.?)$/i.test(endpoint.host)
      ? wrong(`other members cannot reach ${endpoint.host}: use the machine's own or public address`)
      : [];
  });
}

/** Only a warning, because a router may forward the endpoint to another port. */
const reservedPortRules = (members: readonly LocatedMember[]): RuleViolation[] =>
  members
    .filter(({ endpoint }) => endpoint?.port === TUNNEL_STATUS_PORT)
    .map(({ name, path }) =>
      ruleWarning(
        "endpoint-port-reserved",
        [...path, "endpoint"],
        `the tunnel of ${name} cannot listen on port ${TUNNEL_STATUS_PORT}, which it uses for its own probes`,
      ),
    );

/** A link needs an endpoint at one of its ends. A plan without any endpoint is for the lab, which assigns them. */
function reachabilityRules(plan: EastWestPlan): RuleViolation[] {
  const withoutEndpoint = plan.sites.filter(({ endpoint }) => endpoint === undefined);
  const [first, ...others] = withoutEndpoint;
  if (first === undefined || withoutEndpoint.length === plan.sites.length) return [];
  const pathOf = (site: SiteLayout["sites"][number]) => ["spec", "sites", plan.sites.indexOf(site)];
  if (others.length > 0)
    return others.map((site) =>
      ruleError(
        pathOf(site),
        `neither ${first.name} nor ${site.name} has an endpoint, so they cannot reach each other: at most one site may omit it`,
      ),
    );
  const regions = plan.regions.filter(({ endpoint }) => endpoint === undefined).map(({ name }) => name);
  if (first.witness === true || regions.length === 0) return [];
  return [
    ruleWarning(
      "site-unreachable-from-gateway",
      pathOf(first),
      `neither ${first.name} nor the gateway of ${regions.join(", ")} has an endpoint, so clients there cannot reach ${first.name}, even if it becomes the primary`,
    ),
  ];
}

function settingRules(plan: Plan & EastWestPlan): RuleViolation[] {
  const { network, rotateKeysEveryMs, hosts, gatewayPods } = plan.eastWest;
  const prefix = requireParsed(parsePrefix(network));
  const memberCount = declaredMembers(plan).length + gatewayPods * dataSites(plan).length;
  const errorIf = (isWrong: boolean, path: PlanPath, message: string) =>
    isWrong ? [ruleError(path, message)] : [];
  return [
    ...errorIf(
      memberCount > 2 ** (ADDRESS_BITS[prefix.family] - prefix.length) - 2,
      [...BASE, "network"],
      `${network} is too small for ${memberCount} members: use a larger network`,
    ),
    ...errorIf(
      isWithin(network, plan.balancer.virtualAddress),
      [...BASE, "network"],
      `${network} contains the virtual IP ${plan.balancer.virtualAddress}: change one of them`,
    ),
    ...errorIf(
      rotateKeysEveryMs < ROTATION_MIN_MS,
      [...BASE, "rotateKeysEvery"],
      `expected at least ${formatDurationMs(ROTATION_MIN_MS)}, got ${formatDurationMs(rotateKeysEveryMs)}`,
    ),
    ...hosts.flatMap(({ name }, index) =>
      errorIf(
        hosts.findIndex((host) => host.name === name) < index,
        [...BASE, "hosts", index, "name"],
        `duplicate host "${name}"`,
      ),
    ),
  ];
}

/** For every kind of plan that has no tunnel. */
export const unusedEndpointRules = (layout: SiteLayout): RuleViolation[] =>
  (["sites", "regions"] as const).flatMap((list) =>
    layout[list].flatMap(({ endpoint }, index) =>
      endpoint === undefined
        ? []
        : [
            ruleError(
              ["spec", list, index, "endpoint"],
              "an endpoint belongs to the tunnel, but the plan has no spec.eastWest: remove this key",
            ),
          ],
    ),
  );

export function eastWestRules(plan: Plan, spec: PlanDocument["spec"]): RuleViolation[] {
  if (!hasEastWest(plan)) return unusedEndpointRules(plan);
  const members = locateMembers(plan, spec);
  return [
    ...settingRules(plan),
    ...addressRules(plan, members),
    ...endpointRules(plan, members),
    ...reservedPortRules(members),
    ...reachabilityRules(plan),
  ];
}
