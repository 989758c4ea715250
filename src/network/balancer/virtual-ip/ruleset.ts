// Generates the nftables rules of a gateway's virtual IP. Pure. The rules carry their own comments.
//
//    client ─► [untracked] ─► [marks: new SYN gets the mark of a site] ─► [nat: DNAT by mark] ─► [forward: dead marks reset] ─► site
//
// A mark is generation << 8 | site number (from 1). A site that lost the route returns with a new generation, so its
// old connections stay dead. Bit 0x80 is left to the AWS VPC CNI: no rule changes or compares it.
//
// There is no SNAT: sites see the client's address and reply through this gateway. Only a tunnel needs SNAT, because
// WireGuard accepts nothing but the gateway's own overlay address from it.
import { PORTS } from "../../../core/plan/plan.ts";
import { nftFamily, nftAddress, nftMark, nftPort } from "../../../platform/linux/nftables.ts";

/** The loopback UDP port on which the VXLAN device receives frames from packet-injector.ts. */
export const INJECTION_PORT = 14_789;
export const INJECTION_DEVICE = "poke";
/** The source port of the test packets from forwarding-check.ts. No client uses it. */
export const TEST_PACKET_PORT = 1;
export const TEST_PACKET_COUNTER = "knocks";
const GENERATION_MAX = 0xffffff;
export const SITE_NUMBER_MAX = 0x7f;
/** The virtual IP's bits of the connection mark. Release 0.1.0 sets the same ones, so its connections are adopted. */
export const VIP_MARK_MASK = 0xffffff7f;
const OWN_MARK = `ct mark & ${nftMark(VIP_MARK_MASK)}`;
const CLEAR_MARK = `ct mark set ct mark & ${nftMark(~VIP_MARK_MASK >>> 0)}`;
const setMark = (mark: number): string => `${CLEAR_MARK} | ${nftMark(mark)}`;

type Shares = readonly { readonly mark: number; readonly weight: number }[];

export interface VipTable {
  readonly table: string;
  readonly virtualAddress: string;
  readonly port: number;
  /** Further ports that are routed to the same site. */
  readonly otherPorts?: readonly number[];
  /** The mark and weight of each destination for new connections. If empty, they are refused. */
  readonly shares: Shares;
  /** The read-only port, which is routed separately. If `shares` is null, it currently follows the main port. */
  readonly readers?: { readonly port: number; readonly shares: Shares | null };
  /** Every mark in use → the site's address. */
  readonly targets: readonly { readonly mark: number; readonly address: string }[];
  readonly dead: readonly number[];
  /** The sites' overlay addresses, if the plan has a tunnel. */
  readonly tunnelledSites?: readonly string[];
  /** In a pod: its overlay address. Only the virtual IP's connections are then forwarded. */
  readonly sourceAddress?: string;
}

export function conntrackMark(generation: number, siteNumber: number): number {
  if (generation < 1 || generation > GENERATION_MAX || siteNumber < 1 || siteNumber > SITE_NUMBER_MAX)
    throw new RangeError(`no mark for generation ${generation}, site ${siteNumber}`);
  return generation * 256 + siteNumber;
}
export const markGeneration = (mark: number): number => Math.floor(mark / 256);
export const markSiteNumber = (mark: number): number => mark % 256;

/** Returns a script that replaces any table of this name with the complete ruleset. */
export function vipTableScript(vipTable: VipTable): string {
  const family = nftFamily(vipTable.virtualAddress);
  const table = qualifiedTable(vipTable);
  const vip = `${family} daddr ${nftAddress(vipTable.virtualAddress)} tcp dport ${portsOf(vipTable)}`;
  // Other software may give the same marks to its own connections.
  const dead = `ct original ${family} daddr ${nftAddress(vipTable.virtualAddress)} ${OWN_MARK} @dead`;
  return `table ${table}
delete table ${table}
table ${table} {
  set dead ${deadSet(vipTable)}
  map target ${targetMap(vipTable)}
  counter ${TEST_PACKET_COUNTER} { }
  chain untracked {
    type filter hook prerouting priority raw; policy accept;
    # but those of forwarding-check.ts go the way of a client's first packet
    iifname "${INJECTION_DEVICE}" tcp sport ${TEST_PACKET_PORT} accept
    # frames of packet-injector.ts belong to no connection
    iifname "${INJECTION_DEVICE}" notrack
  }
  chain marks {
    type filter hook prerouting priority mangle; policy accept;
    ${vip} goto arriving
  }
  chain arriving {
    ct state invalid drop
    ${OWN_MARK} != 0 accept
    tcp flags & (fin | syn | rst | ack) == syn jump choose
    # nobody can serve, or the middle of a connection that nobody knows
    ${OWN_MARK} == 0 reject with tcp reset
  }
  chain choose {
    ${chooseRules(vipTable).join("\n    ")}
  }
  chain translate {
    type nat hook prerouting priority dstnat; policy accept;
    ${vip} dnat to ${OWN_MARK} map @target
  }
  chain forward {
    type filter hook forward priority filter; policy accept;
    # the reset itself must pass
    ${dead} tcp flags & rst == rst accept
    # the port of a dead connection is used again before its entry is gone: this SYN is sent again, a refused one is not
    ${dead} tcp flags & (fin | syn | rst | ack) == syn drop
    ${dead} meta l4proto tcp reject with tcp reset
  }
  chain knocked {
    type filter hook postrouting priority raw; policy accept;
    # it came through everybody's rules, and no site is to see it
    ct original ${family} daddr ${nftAddress(vipTable.virtualAddress)} tcp sport ${TEST_PACKET_PORT} counter name ${TEST_PACKET_COUNTER} drop
  }
  chain input {
    type filter hook input priority filter; policy accept;
    # nobody else may inject frames
    udp dport ${INJECTION_PORT} iifname != "lo" drop
  }
${tunnelChain(vipTable)}${podChains(vipTable)}}
`;
}

/** Clients that route the overlay network through this gateway reach the same ports as the virtual IP, and DNS. */
function tunnelChain(vipTable: VipTable): string {
  if (vipTable.tunnelledSites === undefined) return "";
  const sites = `${nftFamily(vipTable.virtualAddress)} daddr { ${vipTable.tunnelledSites.map((address) => nftAddress(address)).join(", ")} }`;
  return `  chain tunnel {
    type nat hook postrouting priority srcnat; policy accept;
    ${sites} tcp dport ${portsOf(vipTable)} masquerade fully-random
    ${sites} meta l4proto { tcp, udp } th dport ${PORTS.dns} masquerade fully-random
  }
`;
}

function podChains({ virtualAddress, sourceAddress }: VipTable): string {
  if (sourceAddress === undefined) return "";
  const family = nftFamily(virtualAddress);
  const source = nftAddress(sourceAddress, family);
  const clientConnections = `ct status dnat ct original ${family} daddr ${nftAddress(virtualAddress)}`;
  return `  chain separate {
    # nothing else passes between the clients' network and the sites'
    type filter hook forward priority filter + 1; policy drop;
    iifname "${INJECTION_DEVICE}" accept
    ${clientConnections} accept
  }
  chain untranslated {
    # a reply outside the window is not translated, and the kernel would answer it with a reset
    type filter hook input priority filter; policy accept;
    ${family} daddr ${source} meta l4proto tcp ct state invalid drop
  }
`;
}

/**
 * Returns the commands of one transaction that turns `before` into `after`. Only newly dead connections are affected.
 * A set is declared again with its elements, because `add element` and `delete element` take seconds beside a large blocklist.
 */
export function vipTableChanges(before: VipTable, after: VipTable): string[] {
  const table = qualifiedTable(after);
  function update(
    kind: "set" | "map",
    name: string,
    body: string,
    marks: (of: VipTable) => readonly number[],
  ) {
    const [oldMarks, newMarks] = [new Set(marks(before)), new Set(marks(after))];
    const add = `add ${kind} ${table} ${name} ${body}`;
    if ([...oldMarks].some((mark) => !newMarks.has(mark))) return [`flush ${kind} ${table} ${name}`, add];
    return oldMarks.size === newMarks.size ? [] : [add];
  }
  return [
    ...update("map", "target", targetMap(after), ({ targets }) => targets.map(({ mark }) => mark)),
    ...update("set", "dead", deadSet(after), ({ dead }) => dead),
    `flush chain ${table} choose`,
    ...chooseRules(after).map((rule) => `add rule ${table} choose ${rule}`),
  ];
}

const deadSet = ({ dead }: VipTable): string =>
  `{ typeof meta mark; size 65536; ${elements(dead.map(nftMark))} }`;
const targetMap = ({ virtualAddress, targets }: VipTable): string =>
  `{ typeof meta mark : ${nftFamily(virtualAddress)} daddr; size 65536; ${elements(targets.map(targetElement))} }`;

type VipTableName = Pick<VipTable, "table" | "virtualAddress">;

export const removeVipTableScript = (name: VipTableName): string =>
  `table ${qualifiedTable(name)}\ndelete table ${qualifiedTable(name)}\n`;

const qualifiedTable = ({ table, virtualAddress }: VipTableName): string =>
  `${nftFamily(virtualAddress)} ${table}`;

const elements = (items: readonly string[]): string =>
  items.length === 0 ? "" : `elements = { ${items.join(", ")} };`;
const targetElement = ({ mark, address }: VipTable["targets"][number]): string =>
  `${nftMark(mark)} : ${nftAddress(address)}`;

export const vipPorts = ({ port, otherPorts = [], readers }: VipTable): number[] => [
  port,
  ...(readers === undefined ? [] : [readers.port]),
  ...otherPorts,
];

function portsOf(vipTable: VipTable): string {
  const ports = vipPorts(vipTable).map(nftPort);
  return ports.length === 1 ? ports.join() : `{ ${ports.join(", ")} }`;
}

/** The last matching rule wins. */
function chooseRules({ shares, readers }: VipTable): string[] {
  return [
    ...(shares.length === 0 ? [] : shareRules(shares)),
    ...(readers === undefined || readers.shares === null
      ? []
      : shareRules(readers.shares).map((rule) => `tcp dport ${nftPort(readers.port)} ${rule}`)),
  ];
}

/**
 * Rule k overrides the earlier ones with probability share(k) / (share(1) + … + share(k)), which gives every mark its
 * share. A map cannot be used, because nftables combines the other software's bits only with a constant.
 */
function shareRules(shares: Shares): string[] {
  if (shares.length === 0) return [CLEAR_MARK];
  let sum = 0;
  return integerShares(shares).map(({ mark, share }, index) => {
    sum += share;
    return index === 0 ? setMark(mark) : `numgen random mod ${sum} < ${share} ${setMark(mark)}`;
  });
}

/** Scales the weights to integers ≥ 1 that sum to about 1000. */
function integerShares(shares: Shares): { mark: number; share: number }[] {
  const sum = shares.reduce((total, { weight }) => total + weight, 0);
  return shares.map(({ mark, weight }) => ({ mark, share: Math.max(1, Math.round((weight / sum) * 1_000)) }));
}
