// Generates a fence's nftables rules. docs/explanation/failover.md#fencing describes the design.
//
//   client ─► site:readWrite ─► arriving: connection mark (epoch) at SYN ─► translate ─► steering: packet mark ─► engine
//   on input: untranslate ─► the host's firewall ─► entering: translate again ─► to_engine
//   engine ─► from_engine: only while the connection's mark is in @lease ─► client
//   agent ─► datagrams ─► refresh: ticket, then confirm ─► @lease, and for longer @held
//   a packet whose mark is only in @held is dropped, so TCP retransmits it; any other is answered with a reset
import { hostPort } from "../../../core/text/host-port.ts";
import { nftAddress, nftMark, nftPort, nftOwnedName } from "../../../platform/linux/nftables.ts";
import {
  CONNECTION_MASK,
  epochMark,
  LOCAL_MARK,
  readsMark,
  REPLICATION_MARK,
  ROUTING_MARK,
  ROUTING_MASK,
} from "./marks.ts";
import type { FencedAddresses, FenceSpec, FenceState } from "./spec.ts";

export const fenceTable = (spec: Pick<FenceSpec, "owner" | "isScratch">): string =>
  nftOwnedName(`${spec.isScratch === true ? "scratch" : "fence"}_${spec.owner}`);

/** The ports on the site's address that lead to the engine. */
export const fencedPorts = ({ ports }: Pick<FenceSpec, "ports">): number[] => [
  ports.readWrite,
  ports.readOnly,
  ports.replication,
];

/** The set of the addresses whose connections to the read-write port the fence has just refused. */
export const refusalSet = (family: string): string => `refused_${family}`;

/** Tickets and confirmations are sent here. */
export const DATAGRAM_ADDRESS = "127.0.0.1";

/** On their hook, these come before and after the chains of any firewall. */
export const BEFORE_FIREWALLS = -1_000_000;
const AFTER_FIREWALLS = 1_000_000;

/** How long the address of a refused writer is kept. It covers a probe's report, and little more. */
const REFUSAL_KEPT_MS = 5_000;

const READER_SET = "typeof meta mark; flags timeout; size 64;";

/** Only a bare SYN starts a connection, so one that conntrack has forgotten cannot be marked again. */
const NEW_CONNECTION = "ct state new tcp flags & (fin|syn|rst|ack) == syn";

/** The statement that sets the bits of `mask`, and keeps those of other software. */
const setMark = (key: "ct" | "meta", mask: number, mark: number): string =>
  `${key} mark set ${key} mark & ${nftMark(~mask >>> 0)} | ${nftMark(mark)}`;
const markConnection = (mark: number): string => setMark("ct", CONNECTION_MASK, mark);
const MARK_FOR_ROUTING = setMark("meta", ROUTING_MASK, ROUTING_MARK);
const CONNECTION_MARK = `ct mark & ${nftMark(CONNECTION_MASK)}`;

/** Other software's rules must not act on a mark that only carried a value for us. */
const ACCEPT_UNMARKED = "meta mark set 0 accept";

/** A router's report that a packet exceeds the path MTU (RFC 1191, RFC 8201). */
const PACKET_TOO_BIG = {
  ip: "icmp type destination-unreachable icmp code frag-needed",
  ip6: "icmpv6 type packet-too-big",
} as const;

function nftMilliseconds(value: number): string {
  if (!Number.isInteger(value) || value < 1 || value > 3_600_000)
    throw new RangeError(`not a valid timeout in milliseconds: ${value}`);
  return `${value}ms`;
}

/** Datagram fields are little-endian, and nft compares raw payload as big-endian. */
const inDatagram = (value: number): string => {
  const bytes = nftMark(value).slice(2).match(/../g) ?? [];
  return `0x${bytes.reverse().join("")}`;
};

export const chainBlock = (name: string, lines: readonly string[]): string =>
  `  chain ${name} {\n${lines.map((line) => `    ${line}\n`).join("")}  }\n`;

/**
 * Replaces the whole table in one transaction. The fence is closed until an epoch is confirmed. With "flush", the sets keep
 * their elements, so an open fence stays open.
 */
export function fenceRules(
  spec: FenceSpec,
  state: FenceState,
  clearing: "delete" | "flush" = "delete",
): string {
  const table = fenceTable(spec);
  const { ports, users } = spec;
  const controlMatch = `ip daddr ${DATAGRAM_ADDRESS} udp dport { ${nftPort(ports.ticket)}, ${nftPort(ports.confirm)} }`;
  const sitePorts = `{ ${fencedPorts(spec).map(nftPort).join(", ")} }`;
  const enginePort = nftPort(ports.engine);
  const replicationPort = nftPort(ports.replication);
  const perFamily = (buildRules: (address: AddressText) => readonly string[]): string[] =>
    spec.addresses.flatMap((addresses) => buildRules(addressText(addresses)));
  const exempt = `${CONNECTION_MARK} == { ${nftMark(REPLICATION_MARK)}, ${nftMark(LOCAL_MARK)} } accept`;
  const steer = ({ family, engine }: AddressText, verb: string): string =>
    `${family} daddr ${engine} tcp dport ${enginePort} ${verb}`;
  const fromEngine = ({ family, engine }: AddressText): string =>
    `${family} saddr ${engine} tcp sport ${enginePort} jump from_engine`;
  const translate = perFamily(({ family, site, engine }) => [
    `${family} daddr ${site} tcp dport ${sitePorts} dnat ${family} to ${hostPort(engine, enginePort)}`,
  ]);
  const rewrites = (buildRules: (address: AddressText) => readonly string[]): string[] =>
    spec.cannotRewriteHeaders === true ? [] : perFamily(buildRules);
  const replicationOut = (ownerMatch: string) =>
    perFamily(({ family, peers }) =>
      peers === ""
        ? []
        : [
            `${family} daddr ${peers} tcp dport ${replicationPort} ${ownerMatch}counter name "refused" reject with tcp reset`,
          ],
    );
  return [
    `table inet ${table}\n${clearing} table inet ${table}\ntable inet ${table} {\n`,
    `  comment "outlast: fence of ${table}"\n`,
    // With `type` in place of `typeof`, nftables 1.1.3 creates sets on which 1.0.6 crashes, as on the node of a pod.
    "  set ticket { typeof meta mark; flags timeout,dynamic; size 4096; }\n",
    "  set lease { typeof meta mark; flags timeout,dynamic; size 64; }\n",
    `  set readers { ${READER_SET} }\n`,
    "  set held { typeof meta mark; flags timeout,dynamic; size 64; }\n",
    `  set readers_held { ${READER_SET} }\n`,
    "  set seen { typeof meta mark; flags timeout,dynamic; size 4096; }\n",
    ...[...new Set(spec.addresses.map(({ family }) => family))].map(
      (family) =>
        `  set ${refusalSet(family)} { typeof ${family} saddr; flags timeout,dynamic; size 4096; }\n`,
    ),
    ...["to_engine_passed", "from_engine_passed", "refused", "withheld", "dropped"].map(
      (name) => `  counter ${name} { }\n`,
    ),
    chainBlock("data_directory", dataDirectoryRules(spec)),
    chainBlock("refresh", refreshRules(spec, state)),
    chainBlock("current", currentRules(spec, state)),
    chainBlock("begins", [
      ...perFamily(({ family, peers }) =>
        peers === ""
          ? []
          : [`${family} saddr ${peers} tcp dport ${replicationPort} ${markConnection(REPLICATION_MARK)}`],
      ),
      "jump current",
    ]),
    chainBlock("arriving", [
      "type filter hook prerouting priority mangle; policy accept;",
      // The engine is reachable only through our DNAT rule.
      ...perFamily(({ family, engine }) => [
        `iifname != "lo" ${family} daddr ${engine} counter name "refused" drop`,
      ]),
      ...perFamily(({ family, site }) => [
        `${family} daddr ${site} tcp dport ${sitePorts} ${NEW_CONNECTION} jump begins`,
      ]),
    ]),
    // This is last, because other software overwrites whole packet marks, as `CONNMARK --restore-mark` and Tailscale do.
    chainBlock("steering", [
      `type filter hook prerouting priority ${AFTER_FIREWALLS}; policy accept;`,
      ...perFamily((address) => [
        // NAT sends these to the engine's address too. Without a route, large responses would never arrive.
        `${PACKET_TOO_BIG[address.family]} ct reply ${address.family} saddr ${address.engine} ${MARK_FOR_ROUTING}`,
        steer(address, `ct original ${address.family} daddr ${address.site} ${MARK_FOR_ROUTING}`),
      ]),
    ]),
    chainBlock("departing", [
      "type filter hook output priority mangle; policy accept;",
      ...perFamily((address) => [
        `${address.family} daddr ${address.site} tcp dport ${sitePorts} ${NEW_CONNECTION} jump begins`,
        `${steer(address, "")}meta skuid { ${users.agent}, ${users.engine} } ${NEW_CONNECTION} ${markConnection(LOCAL_MARK)}`,
      ]),
    ]),
    chainBlock("translate", ["type nat hook prerouting priority dstnat; policy accept;", ...translate]),
    chainBlock("translate_local", ["type nat hook output priority -100; policy accept;", ...translate]),
    chainBlock("holding", [
      // A reset carries no data, and lets the engine release the locks of a client that has given up.
      "tcp flags & rst == rst accept",
      // "No route" is a soft error for an established connection. On Linux it undoes the client's exponential backoff (RFC 6069).
      'tcp flags & (syn|psh) == psh counter name "dropped" reject with icmpx type no-route',
      'counter name "dropped" drop',
    ]),
    chainBlock("to_engine", [
      exempt,
      // The database trusts its own address as the agent's. Any local user can bind it, and IPv6 accepts it from outside.
      ...perFamily(({ family, engine }) => [
        `ct original ${family} saddr ${engine} counter name "refused" reject with tcp reset`,
      ]),
      `${CONNECTION_MARK} @lease counter name "to_engine_passed" accept`,
      `${CONNECTION_MARK} @readers counter name "to_engine_passed" accept`,
      `${CONNECTION_MARK} @held goto holding`,
      `${CONNECTION_MARK} @readers_held goto holding`,
      ...perFamily(({ family }) => [
        `meta l4proto tcp ct original proto-dst ${nftPort(ports.readWrite)} update @${refusalSet(family)} { ${family} saddr timeout ${nftMilliseconds(REFUSAL_KEPT_MS)} }`,
      ]),
      'counter name "refused" reject with tcp reset',
    ]),
    chainBlock("from_engine", [
      // This must come first, or the resets from our own `reject` are dropped too and clients hang.
      "tcp flags & rst == rst accept",
      exempt,
      `${CONNECTION_MARK} @lease update @seen { ${CONNECTION_MARK} timeout 1h } counter name "from_engine_passed" accept`,
      `${CONNECTION_MARK} @readers update @seen { ${CONNECTION_MARK} timeout 1h } counter name "from_engine_passed" accept`,
      'counter name "withheld" drop',
    ]),
    // The host's firewall gets the address and port that the client used, so that its rules apply as they are written.
    chainBlock("untranslate", [
      `type filter hook input priority ${BEFORE_FIREWALLS}; policy accept;`,
      ...rewrites((address) =>
        fencedPorts(spec).map((port) =>
          steer(
            address,
            `ct original ${address.family} daddr ${address.site} ct original proto-dst ${port} ${address.family} daddr set ${address.site} tcp dport set ${port}`,
          ),
        ),
      ),
    ]),
    chainBlock("entering", [
      `type filter hook input priority ${AFTER_FIREWALLS}; policy accept;`,
      `${controlMatch} drop`,
      ...rewrites(({ family, site, engine }) => [
        `${family} daddr ${site} tcp dport ${sitePorts} ct reply ${family} saddr ${engine} ${family} daddr set ${engine} tcp dport set ${enginePort}`,
      ]),
      ...perFamily((address) => [steer(address, "jump to_engine")]),
    ]),
    chainBlock("passing", [
      "type filter hook forward priority filter; policy accept;",
      // Covers an engine in a local container or pod, and stops forwarded traffic from replicating as this site.
      ...perFamily((address) => [steer(address, "jump to_engine"), fromEngine(address)]),
      ...replicationOut(""),
    ]),
    // A renewal takes effect here even if a firewall drops its datagram afterwards, as firewalld does while it reloads.
    chainBlock("renewing", [
      `type filter hook output priority ${BEFORE_FIREWALLS}; policy accept;`,
      `oifname "lo" meta skuid ${users.agent} ${controlMatch} jump refresh`,
      `${controlMatch} counter name "refused" drop`,
    ]),
    chainBlock("leaving", [
      "type filter hook output priority filter; policy accept;",
      ...perFamily((address) => [fromEngine(address)]),
      // The agent also queries its peers on the replication port.
      ...replicationOut(
        `meta skuid != ${users.agent === users.engine ? users.engine : `{ ${users.agent}, ${users.engine} }`} `,
      ),
    ]),
    "}\n",
  ].join("");
}

/** An nftables comment holds 128 bytes and no quotation mark, so the path is percent-encoded and split. */
const dataDirectoryRules = ({ dataDirectory = "" }: FenceSpec): string[] =>
  (encodeURI(dataDirectory).match(/.{1,120}/g) ?? []).map((part) => `return comment "${part}"`);

/** Extracts the data directory from nft's listing of the table. Returns null if none is recorded. */
export function recordedDataDirectory(output: string): string | null {
  const parts = [...output.matchAll(/^\s*return comment "([^"]*)"$/gm)].map(([, part]) => part);
  return parts.length === 0 ? null : decodeURI(parts.join(""));
}

interface AddressText {
  readonly family: "ip" | "ip6";
  readonly site: string;
  readonly engine: string;
  /** Empty if there are no peers. */
  readonly peers: string;
}

function addressText({ family, site, engine, peers }: FencedAddresses): AddressText {
  const checked = (address: string) => nftAddress(address, family);
  return {
    family,
    site: checked(site),
    engine: checked(engine),
    peers: peers.length === 0 ? "" : `{ ${peers.map(checked).join(", ")} }`,
  };
}

/**
 * A ticket adds its nonce to @ticket, and a confirmation opens the epoch only while its nonce is there. Both are
 * refused unless they name the current epoch. The datagrams are dropped on input.
 *
 * Whether nft swaps the bytes of a payload field that is used as a mark depends on its version (it does from 1.0.8, and in
 * 1.0.6.1). So both rules read the nonce with the same statement, and the epoch enters the sets as a constant.
 */
export function refreshRules(
  {
    ports,
    timings,
  }: Pick<FenceSpec, "timings"> & { readonly ports: Pick<FenceSpec["ports"], "ticket" | "confirm"> },
  { epoch }: Pick<FenceState, "epoch">,
): string[] {
  if (epoch === null) return [];
  const mark = epochMark(epoch);
  const nonceToMark = `@th,96,32 ${inDatagram(mark)} meta mark set @th,64,32`;
  const add = (set: string, forMs: number) =>
    `update @${set} { meta mark timeout ${nftMilliseconds(forMs)} }`;
  return [
    `udp dport ${nftPort(ports.ticket)} ${nonceToMark} ${add("ticket", timings.ticketMs)} ${ACCEPT_UNMARKED}`,
    `udp dport ${nftPort(ports.confirm)} ${nonceToMark} meta mark @ticket meta mark set ${nftMark(mark)} ${add("lease", timings.fenceMs)} ${add("held", timings.holdMs ?? timings.fenceMs)} ${ACCEPT_UNMARKED}`,
  ];
}

/** Marks new connections with the current epoch or reader generation. */
function currentRules(
  { ports, readersAtPrimary }: FenceSpec,
  { epoch, readerGeneration }: FenceState,
): string[] {
  const markRule = (port: number, mark: number) => `tcp dport ${nftPort(port)} ${markConnection(mark)}`;
  const readerMark =
    readerGeneration !== null
      ? readsMark(readerGeneration)
      : epoch !== null && readersAtPrimary
        ? epochMark(epoch)
        : null;
  return [
    ...(epoch === null ? [] : [markRule(ports.readWrite, epochMark(epoch))]),
    ...(readerMark === null ? [] : [markRule(ports.readOnly, readerMark)]),
  ];
}

/**
 * Returns the commands of one transaction that changes the state. It flushes the sets of an epoch or generation that
 * ends.
 */
export function fenceChangeRules(spec: FenceSpec, before: FenceState, after: FenceState): string[] {
  const table = fenceTable(spec);
  const fill = (chain: string, rules: readonly string[]): string[] => [
    `flush chain inet ${table} ${chain}`,
    ...rules.map((rule) => `add rule inet ${table} ${chain} ${rule}`),
  ];
  const flush = (...sets: readonly string[]) => sets.map((set) => `flush set inet ${table} ${set}`);
  return [
    ...fill("refresh", refreshRules(spec, after)),
    ...fill("current", currentRules(spec, after)),
    ...(before.epoch === after.epoch && after.epoch !== null ? [] : flush("ticket", "lease", "held")),
    ...(before.readerGeneration === after.readerGeneration && after.readerGeneration !== null
      ? []
      : flush("readers", "readers_held")),
  ];
}

/** Returns the commands of one transaction that changes the timings. What was held stays held. */
export function fenceRetimingRules(before: FenceSpec, after: FenceSpec, state: FenceState): string[] {
  const isSameLease =
    before.timings.ticketMs === after.timings.ticketMs && before.timings.fenceMs === after.timings.fenceMs;
  const table = fenceTable(after);
  return [
    `flush chain inet ${table} refresh`,
    ...refreshRules(after, state).map((rule) => `add rule inet ${table} refresh ${rule}`),
    ...(isSameLease ? [] : ["ticket", "lease"].map((set) => `flush set inet ${table} ${set}`)),
  ];
}

/**
 * Resets the generation's remaining time. When that expires, readers are held for as long as writers are after a lapse.
 */
export function readRefreshRules(spec: FenceSpec, generation: number, ttlMs: number): string[] {
  const table = fenceTable(spec);
  const { fenceMs, holdMs = fenceMs } = spec.timings;
  const replace = (set: string, forMs: number) => [
    `flush set inet ${table} ${set}`,
    // For `add element`, nft first reads the elements of every set on the host, which takes seconds beside a large blocklist.
    `add set inet ${table} ${set} { ${READER_SET} elements = { ${nftMark(readsMark(generation))} timeout ${nftMilliseconds(forMs)} }; }`,
  ];
  return [...replace("readers", ttlMs), ...replace("readers_held", ttlMs + holdMs - fenceMs)];
}

/** A transaction that changes nothing, and fails if the table is gone. */
export const fenceProbeRules = (spec: FenceSpec): string[] => [
  `add counter inet ${fenceTable(spec)} refused`,
];

export const fenceRemovalRules = (spec: FenceSpec): string =>
  `table inet ${fenceTable(spec)}\ndelete table inet ${fenceTable(spec)}\n`;
