// Checks that the sites, gateways and virtual IP of a workload have one address family. The fence and the virtual IP
// translate addresses in the kernel, which cannot translate between IPv4 and IPv6.
import type { Plan, SiteLayout } from "../../core/plan/plan.ts";
import { familyOf, type IpFamily, isHostName, planFamily } from "../../core/plan/site-address.ts";
import { type PlanPath, type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";
import { engineFacts } from "../../engines/table.ts";

interface WrittenAddress {
  readonly address: string;
  readonly owner: string;
  readonly path: PlanPath;
}

/** Host names are left out, because they are resolved in the family of the other addresses. */
const machineAddresses = ({ sites, regions }: SiteLayout): WrittenAddress[] =>
  [
    ...sites.map(({ name, address }, index) => ({
      address,
      owner: `site ${name}`,
      path: ["spec", "sites", index, "address"],
    })),
    ...regions.map(({ name, gateway }, index) => ({
      address: gateway,
      owner: `the gateway of ${name}`,
      path: ["spec", "regions", index, "gateway"],
    })),
  ].flatMap(({ address, ...rest }) =>
    address === null || isHostName(address) ? [] : [{ address, ...rest }],
  );

/** The family of the first IP address of a site or gateway, which selects the default virtual IP. */
export const layoutFamily = (layout: SiteLayout): IpFamily =>
  familyOf(machineAddresses(layout)[0]?.address ?? "");

function mixedFamilies(plan: Plan): RuleViolation[] {
  const [first, ...others] = [
    ...machineAddresses(plan),
    {
      address: plan.balancer.virtualAddress,
      owner: "the virtual IP",
      path: ["spec", "balancer", "virtualAddress"],
    },
  ];
  const family = familyOf(first.address);
  return others
    .filter(({ address }) => familyOf(address) !== family)
    .map(({ address, path }) =>
      ruleError(
        path,
        `${address} is an IPv${familyOf(address)} address, but ${first.owner} uses IPv${family}: give all sites, gateways and the virtual IP addresses of one family`,
      ),
    );
}

function unsupportedEngine(plan: Plan): RuleViolation[] {
  const { engine } = plan.workload;
  return planFamily(plan) === 6 && "ipv4Only" in engineFacts(engine)
    ? [
        ruleError(
          ["spec", "workload", "engine"],
          `the engine ${engine} does not support IPv6: give the sites IPv4 addresses`,
        ),
      ]
    : [];
}

/** A dual-stack server's second address looks like a valid target, but nothing that Outlast runs listens on it. */
const unservedTargets = (plan: Plan): RuleViolation[] =>
  Object.entries(plan.balancer.targets ?? {}).flatMap(([site, targets]) =>
    targets.flatMap((target, index) =>
      familyOf(target) === planFamily(plan) || isHostName(target)
        ? []
        : [
            ruleWarning(
              "target-in-other-family",
              ["spec", "balancer", "targets", site, index],
              `DNS clients are sent to ${targets[index]}, but site ${site} accepts connections only on its IPv${planFamily(plan)} address`,
            ),
          ],
    ),
  );

export function addressFamilyRules(plan: Plan): RuleViolation[] {
  const mixed = mixedFamilies(plan);
  return mixed.length > 0 ? mixed : [...unsupportedEngine(plan), ...unservedTargets(plan)];
}
