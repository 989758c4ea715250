// Defines the policy routing that lets only local packets, and those marked by our nftables rules, reach the engine's
// address. Without the rules no packet is marked, so neither new connections nor those with an existing NAT entry have
// a route. Pure: each function takes the output of `ip -details rule show` for one address family.
//
// Our three rules must precede the rule that looks up local addresses. They take the first free priorities, so that they
// stay in front wherever other software puts that rule later: Cilium moves it to 100, and the AWS VPC CNI to 20. If it is
// still at priority 0, we move it, as the kernel's VRF documentation describes.
import { nftAddress } from "../../../platform/linux/nftables.ts";
import { ROUTING_MARK, ROUTING_MASK } from "./marks.ts";
import type { FencedAddresses } from "./spec.ts";

export type FenceRouting = Pick<FencedAddresses, "family" | "engine">;

interface PrintedRule {
  readonly priority: number;
  /** The selectors and the action, without "from all". */
  readonly text: string;
  readonly hasKernelProtocol: boolean;
}

/**
 * Labels the rules as the kernel's. When systemd-networkd starts, it removes all rules that it does not know except the
 * kernel's (ManageForeignRoutingPolicyRules=, on by default). The routes to the engine's addresses need no label,
 * because the kernel creates them when an address is added.
 */
const KERNEL_PROTOCOL = "protocol kernel";
const LOOKUP_LOCAL = "lookup local";
/** Where release 0.1.0 puts the local rule. */
const LOCAL_PRIORITY = 103;

const engineOf = ({ engine, family }: FenceRouting): string => nftAddress(engine, family);

/** In order, and as `ip` prints them. */
const fenceRulesOf = (routing: FenceRouting): string[] =>
  [
    `fwmark 0x${ROUTING_MARK.toString(16)}/0x${ROUTING_MASK.toString(16)} ${LOOKUP_LOCAL}`,
    `iif lo ${LOOKUP_LOCAL}`,
    "blackhole",
  ].map((rest) => `to ${engineOf(routing)} ${rest}`);

/** Returns the rules in the order in which the kernel applies them. Other lines are ignored. */
function parseRules(output: string): PrintedRule[] {
  return [...output.matchAll(/^(\d+):\s+(.*)$/gm)].map(([, priority, rest = ""]) => ({
    priority: Number(priority),
    text: rest
      .replace(/^from all | proto \S+/g, "")
      .replace(/\blookup 255\b/, LOOKUP_LOCAL) // without /etc/iproute2/rt_tables
      .trim(),
    hasKernelProtocol: / proto (kernel|2)\b/.test(rest),
  }));
}

const isLocalRule = ({ text }: PrintedRule): boolean => text === LOOKUP_LOCAL;

/** Includes the rules of earlier releases, and of an interrupted installation. */
const ownRules = (routing: FenceRouting, rules: readonly PrintedRule[]): PrintedRule[] =>
  rules.filter(({ text }) => text.startsWith(`to ${engineOf(routing)} `));

const addRule = (priority: number, text: string): string =>
  `rule add priority ${priority} ${text} ${KERNEL_PROTOCOL}`;
const deleteRule = ({ priority, text }: PrintedRule): string => `rule del priority ${priority} ${text}`;

function firstFreePriority(rules: readonly PrintedRule[], after: number): number {
  const usedPriorities = new Set(rules.map(({ priority }) => priority));
  let priority = after + 1;
  while (usedPriorities.has(priority)) priority += 1;
  return priority;
}

/**
 * Returns the `ip` commands that install the routing, or only repeat the address if it is in place. No prefix of the
 * commands exposes an address that was protected before, or leaves the machine without a local rule.
 */
export function routingInstallCommands(routing: FenceRouting, output: string): string[] {
  const rules = parseRules(output);
  const installedRules = ownRules(routing, rules);
  const expectedRules = fenceRulesOf(routing);
  const isInstalled =
    installedRules.length === expectedRules.length &&
    installedRules.every(
      ({ text, hasKernelProtocol }, index) => hasKernelProtocol && text === expectedRules[index],
    );
  const commands: string[] = [];
  let lastPriority = isInstalled ? (installedRules.at(-1)?.priority ?? 0) : 0;
  if (!isInstalled)
    for (const text of expectedRules) {
      lastPriority = firstFreePriority(rules, lastPriority);
      commands.push(addRule(lastPriority, text));
    }
  const localRules = rules.filter(isLocalRule);
  const earlyLocalRules = localRules.filter(({ priority }) => priority <= lastPriority);
  if (earlyLocalRules.length === localRules.length) {
    // The local rule must not fall behind other software's rules, which would then capture this machine's own traffic.
    const nextPriority =
      rules.find((rule) => rule.priority > lastPriority && !installedRules.includes(rule))?.priority ??
      Infinity;
    const isClear = lastPriority < LOCAL_PRIORITY && LOCAL_PRIORITY < nextPriority;
    commands.push(addRule(isClear ? LOCAL_PRIORITY : firstFreePriority(rules, lastPriority), LOOKUP_LOCAL));
  }
  commands.push(...[...earlyLocalRules, ...(isInstalled ? [] : installedRules)].map(deleteRule));
  const engine = engineOf(routing);
  return [
    ...commands,
    // Last, so that the address never exists without the rules.
    routing.family === "ip"
      ? `address replace ${engine}/32 dev lo`
      : // A deprecated address is not chosen as the source of other connections (RFC 6724 §5, rule 3).
        `address replace ${engine}/128 dev lo nodad preferred_lft 0`,
  ];
}

/**
 * Removes the address first, so that deleting a rule cannot expose it. A local rule that other software has moved stays
 * where it is.
 */
export function routingRemovalCommands(routing: FenceRouting, output: string): string[] {
  const rules = parseRules(output);
  const installedRules = ownRules(routing, rules);
  const localRules = rules.filter(isLocalRule);
  const otherRules = rules.filter((rule) => !isLocalRule(rule));
  const priorityAfterFence =
    installedRules.length === 0 ? null : firstFreePriority(otherRules, installedRules.at(-1)?.priority ?? 0);
  const movedLocalRules = localRules.filter(
    ({ priority }) => priority === LOCAL_PRIORITY || priority === priorityAfterFence,
  );
  return [
    `address del ${engineOf(routing)}/${routing.family === "ip" ? 32 : 128} dev lo`,
    ...(movedLocalRules.length === localRules.length ? [addRule(0, LOOKUP_LOCAL)] : []),
    ...[...movedLocalRules, ...installedRules].map(deleteRule),
  ];
}

/** `output` holds the output of `ip route show table local`. */
export const hasEngineRoute = (routing: FenceRouting, output: string): boolean =>
  output.split("\n").some((line) => line.startsWith(`local ${engineOf(routing)} dev lo `));

/**
 * Describes each difference from the installed routing. `output` also holds the output of `ip route show table local`.
 */
export function routingDifferences(routing: FenceRouting, output: string): string[] {
  const rules = parseRules(output);
  const expectedRules = fenceRulesOf(routing);
  const positions = expectedRules.map((text) => rules.findIndex((rule) => rule.text === text));
  const missingRules = expectedRules
    .filter((_, index) => positions[index] === -1)
    .map((text) => `the rule '${text}'`);
  // If the kernel's default first rule has been restored, it routes all packets to the engine before our rules apply.
  const misorderedRules = rules
    .slice(0, Math.max(0, ...positions))
    .filter(isLocalRule)
    .map(({ priority }) => `rule ${priority} looks up local addresses before the fence's rules`);
  return [
    ...missingRules,
    ...misorderedRules,
    ...(rules.some(isLocalRule) ? [] : [`the rule '${LOOKUP_LOCAL}'`]),
    ...(hasEngineRoute(routing, output) ? [] : [`the route to ${engineOf(routing)}`]),
  ];
}

/** The kernel's defaults of FENCE_SYSCTLS. */
export const DEFAULT_SYSCTLS = {
  "net/netfilter/nf_conntrack_tcp_loose": "1",
  "net/ipv4/ip_early_demux": "1",
} as const satisfies Record<keyof typeof FENCE_SYSCTLS, string>;

export const FENCE_SYSCTLS = {
  // Stops conntrack from picking up a forgotten connection in mid-stream.
  "net/netfilter/nf_conntrack_tcp_loose": "0",
  // Otherwise, packets of an established connection use its cached route and skip our rules. This also covers IPv6.
  "net/ipv4/ip_early_demux": "0",
} as const;
