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
  readonly isKernels: boolean;
}

/**
 * Labels the rules as the kernel's. When systemd-networkd starts, it removes all rules that it does not know except the
 * kernel's (ManageForeignRoutingPolicyRules=, on by default). The routes to the engine's addresses need no label,
 * because the kernel creates them when an address is added.
 */
const KERNEL_PROTOCOL = "protocol kernel";
const LOOKUP_LOCAL = "lookup local";
/** Where earlier releases put the local rule. They do not start if it is before priority 100. */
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
function parseRules(printed: string): PrintedRule[] {
  return [...printed.matchAll(/^(\d+):\s+(.*)$/gm)].map(([, priority, rest = ""]) => ({
    priority: Number(priority),
    text: rest
      .replace(/^from all | proto \S+/g, "")
      .replace(/\blookup 255\b/, LOOKUP_LOCAL) // without /etc/iproute2/rt_tables
      .trim(),
    isKernels: / proto (kernel|2)\b/.test(rest),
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
  const taken = new Set(rules.map(({ priority }) => priority));
  let priority = after + 1;
  while (taken.has(priority)) priority += 1;
  return priority;
}

/**
 * Returns the `ip` commands that install the routing, or only repeat the address if it is in place. No prefix of the
 * commands exposes an address that was protected before, or leaves the machine without a local rule.
 */
export function routingInstallCommands(routing: FenceRouting, printed: string): string[] {
  const rules = parseRules(printed);
  const own = ownRules(routing, rules);
  const wanted = fenceRulesOf(routing);
  const isInstalled =
    own.length === wanted.length && own.every(({ text, isKernels }, at) => isKernels && text === wanted[at]);
  const commands: string[] = [];
  let last = isInstalled ? (own.at(-1)?.priority ?? 0) : 0;
  if (!isInstalled)
    for (const text of wanted) {
      last = firstFreePriority(rules, last);
      commands.push(addRule(last, text));
    }
  const locals = rules.filter(isLocalRule);
  const early = locals.filter(({ priority }) => priority <= last);
  if (early.length === locals.length) {
    // The local rule must not fall behind other software's rules, which would then capture this machine's own traffic.
    const next = rules.find((rule) => rule.priority > last && !own.includes(rule))?.priority ?? Infinity;
    const isClear = last < LOCAL_PRIORITY && LOCAL_PRIORITY < next;
    commands.push(addRule(isClear ? LOCAL_PRIORITY : firstFreePriority(rules, last), LOOKUP_LOCAL));
  }
  commands.push(...[...early, ...(isInstalled ? [] : own)].map(deleteRule));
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
export function routingRemovalCommands(routing: FenceRouting, printed: string): string[] {
  const rules = parseRules(printed);
  const own = ownRules(routing, rules);
  const locals = rules.filter(isLocalRule);
  const others = rules.filter((rule) => !isLocalRule(rule));
  const behindOurs = own.length === 0 ? null : firstFreePriority(others, own.at(-1)?.priority ?? 0);
  const moved = locals.filter(({ priority }) => priority === LOCAL_PRIORITY || priority === behindOurs);
  return [
    `address del ${engineOf(routing)}/${routing.family === "ip" ? 32 : 128} dev lo`,
    ...(moved.length === locals.length ? [addRule(0, LOOKUP_LOCAL)] : []),
    ...[...moved, ...own].map(deleteRule),
  ];
}

/** `printed` holds the output of `ip route show table local`. */
export const hasEngineRoute = (routing: FenceRouting, printed: string): boolean =>
  printed.split("\n").some((line) => line.startsWith(`local ${engineOf(routing)} dev lo `));

/**
 * Describes each difference from the installed routing. `printed` also holds the output of `ip route show table local`.
 */
export function routingDifferences(routing: FenceRouting, printed: string): string[] {
  const rules = parseRules(printed);
  const wanted = fenceRulesOf(routing);
  const positions = wanted.map((text) => rules.findIndex((rule) => rule.text === text));
  const gone = wanted.filter((_, at) => positions[at] === -1).map((text) => `the rule '${text}'`);
  // If the kernel's default first rule has been restored, it routes all packets to the engine before our rules apply.
  const inFront = rules
    .slice(0, Math.max(0, ...positions))
    .filter(isLocalRule)
    .map(({ priority }) => `rule ${priority} looks up local addresses before the fence's rules`);
  return [
    ...gone,
    ...inFront,
    ...(rules.some(isLocalRule) ? [] : [`the rule '${LOOKUP_LOCAL}'`]),
    ...(hasEngineRoute(routing, printed) ? [] : [`the route to ${engineOf(routing)}`]),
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
