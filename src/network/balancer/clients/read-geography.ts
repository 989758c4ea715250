// Converts a file in MaxMind DB format into a client map (https://maxmind.github.io/MaxMind-DB/).
//
// The whole search tree is walked once, and neighbouring networks in the same area are merged. So damage is found before
// the file is used, a query never decodes a record, and resolvers may cache answers for large networks. The walk pauses
// often, so that the DNS server keeps answering.
import { setImmediate as nextTurn } from "node:timers/promises";
import { Reader } from "maxmind";
import * as z from "zod";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { AREA_KINDS, type AreaKind, type GeographySpec } from "../../../core/plan/routing-policy.ts";
import { ADDRESS_BITS, formatAddress, type IpFamily } from "../../../platform/protocols/ip-address.ts";
import { type ClientMap, type ClientMapBuilder, newClientMapBuilder, UNKNOWN_ADDRESS } from "./client-map.ts";
import { leafOf, type TrieBuilder, type TrieLink } from "./prefix-trie.ts";

export interface Geography {
  readonly map: ClientMap;
  /** From the file's metadata, in ms since 1970. */
  readonly builtAtMs: number;
  /** The plan's areas that no record has, such as "country XX". */
  readonly absentAreas: readonly string[];
}

const SEPARATOR_BYTES = 16;
/** An IPv6 tree keeps the IPv4 addresses in ::/96. */
const IPV4_DEPTH = 96;
/** The work between two pauses, where decoding a record counts as many nodes. */
const SLICE_NODES = 20_000;
const RECORD_COST_NODES = 200;
/** Records point to shared values, such as a country's names, which are decoded once while they are cached. */
const CACHED_VALUES_MAX = 10_000;

/** Throws an Error that says what is wrong with the file. */
export async function readGeography(
  plan: RoutingPlan,
  site: string,
  spec: GeographySpec,
  bytes: Buffer,
  signal: AbortSignal,
): Promise<Geography> {
  if (bytes[0] === 0x1f && bytes[1] === 0x8b) throw new Error("it is compressed with gzip");
  if (!bytes.subarray(-128 * 1024).includes("\xab\xcd\xefMaxMind.com", 0, "latin1"))
    throw new Error("it is truncated, or is not in MaxMind DB format");
  const cached = new Map<string | number, unknown>();
  const remember = (offset: string | number, value: unknown): void => {
    if (cached.size >= CACHED_VALUES_MAX) cached.clear();
    cached.set(offset, value);
  };
  const reader = new Reader(bytes, { cache: { get: (offset) => cached.get(offset), set: remember } });
  const { binaryFormatMajorVersion, ipVersion, nodeCount, recordSize, buildEpoch } = reader.metadata;
  if (binaryFormatMajorVersion !== 2)
    throw new Error(`its format version is ${binaryFormatMajorVersion}, not 2`);
  const treeBytes = (nodeCount * recordSize) / 4;
  const separator = bytes.subarray(treeBytes, treeBytes + SEPARATOR_BYTES);
  const isLaidOut = nodeCount > 0 && separator.equals(Buffer.alloc(SEPARATOR_BYTES));
  if (!isLaidOut || (ipVersion !== 4 && ipVersion !== 6) || Number.isNaN(buildEpoch.getTime()))
    throw new Error("its metadata does not match its contents");

  const builder = newClientMapBuilder(plan, site);
  const areas = areaMatcher(spec, builder);
  const tree: SearchTree = {
    family: ipVersion,
    nodeCount,
    child: (node, bit) => readLink(bytes, recordSize, node, bit),
    ruleAt: (address) => areas.ruleOf(reader.get(address)),
  };
  const roots = await convertTree(tree, builder.trie, signal);
  const absentAreas = areas.absent();
  if (absentAreas.length === areas.count)
    throw new Error(`it has none of the plan's areas (${absentAreas.join(", ")})`);
  return { map: builder.finish(roots), builtAtMs: buildEpoch.getTime(), absentAreas };
}

/** With 28 bits, the middle byte of a node holds the highest four bits of both links. */
function readLink(bytes: Buffer, recordSize: number, node: number, bit: number): number {
  const at = (node * recordSize) / 4;
  if (recordSize !== 28) return bytes.readUIntBE(at + (bit * recordSize) / 8, recordSize / 8);
  const high = (bytes.readUInt8(at + 3) >> (bit === 0 ? 4 : 0)) & 0x0f;
  return (high << 24) | bytes.readUIntBE(at + bit * 4, 3);
}

interface SearchTree {
  readonly family: IpFamily;
  readonly nodeCount: number;
  /** A smaller value than `nodeCount` is a node, an equal one means no data, and a larger one is a record. */
  child(node: number, bit: number): number;
  ruleAt(address: string): number;
}

/** A depth-first walk. Several paths can lead to one node, such as 2002::/16 to the IPv4 tree, and it is converted once. */
async function convertTree(
  { family, nodeCount, child, ruleAt }: SearchTree,
  trie: TrieBuilder,
  signal: AbortSignal,
): Promise<Record<IpFamily, TrieLink>> {
  const unknown = leafOf(UNKNOWN_ADDRESS);
  const converted = new Int32Array(nodeCount);
  const isConverted = new Uint8Array(nodeCount);
  const records = new Map<number, TrieLink>([[nodeCount, unknown]]);
  const linkOf = (value: number): TrieLink | undefined =>
    value >= nodeCount ? records.get(value) : isConverted[value] === 1 ? converted[value] : undefined;
  /** The nodes from the root to the current one, and the bit that was followed from each. */
  const path = [0];
  const bits: number[] = [];
  let work = 0;
  for (let node = path.at(-1); node !== undefined; node = path.at(-1)) {
    const zero = linkOf(child(node, 0));
    const one = linkOf(child(node, 1));
    work += 1;
    if (zero !== undefined && one !== undefined) {
      converted[node] = trie.join(zero, one);
      isConverted[node] = 1;
      path.pop();
      bits.pop();
    } else {
      const bit = zero === undefined ? 0 : 1;
      const next = child(node, bit);
      if (next > nodeCount) {
        records.set(next, leafOf(ruleAt(addressOf(family, [...bits, bit]))));
        work += RECORD_COST_NODES;
      } else if (path.push(next) > ADDRESS_BITS[family]) throw new Error("its search tree has a cycle");
      else bits.push(bit);
    }
    if (work < SLICE_NODES) continue;
    work = 0;
    await nextTurn(undefined, { signal });
  }
  const root = linkOf(0) ?? unknown;
  if (family === 4) return { 4: root, 6: unknown };
  let ipv4 = 0;
  for (let depth = 0; depth < IPV4_DEPTH && ipv4 < nodeCount; depth += 1) ipv4 = child(ipv4, 0);
  return { 4: linkOf(ipv4) ?? unknown, 6: root };
}

/** Returns the first address that begins with these bits. */
function addressOf(family: IpFamily, bits: readonly number[]): string {
  const bytes = Buffer.alloc(ADDRESS_BITS[family] / 8);
  for (const [at, bit] of bits.entries()) bytes[at >> 3] = (bytes[at >> 3] ?? 0) | (bit << (7 - (at & 7)));
  return formatAddress({ family, bytes });
}

const isoCodeSchema = z.object({ iso_code: z.string().optional() });
/** MaxMind and DB-IP nest the codes. IPinfo and ip-location-db have flat records. */
const recordSchema = z.object({
  subdivisions: z.array(isoCodeSchema).optional(),
  country: z.union([isoCodeSchema, z.string().transform(() => undefined)]).optional(),
  registered_country: isoCodeSchema.optional(),
  continent: z
    .union([z.object({ code: z.string().optional() }), z.string().transform(() => undefined)])
    .optional(),
  country_code: z.string().optional(),
  continent_code: z.string().optional(),
});

const AREA_LABELS = {
  subdivisions: "subdivision",
  countries: "country",
  continents: "continent",
} as const satisfies Record<AreaKind, string>;

/** Returns a record's areas, such as "country FR", the most specific first. */
function areasOf(value: unknown): string[] {
  const parsed = recordSchema.safeParse(value);
  if (!parsed.success) throw new Error("one of its records is damaged, or is not a location");
  const record = parsed.data;
  const country = record.country?.iso_code ?? record.country_code ?? record.registered_country?.iso_code;
  const codes: Record<AreaKind, readonly (string | undefined)[]> = {
    subdivisions: (record.subdivisions ?? [])
      .map(({ iso_code: code }) => code && `${country}-${code}`)
      .toReversed(),
    countries: [country],
    continents: [record.continent?.code ?? record.continent_code],
  };
  return AREA_KINDS.flatMap((kind) =>
    codes[kind].flatMap((code) => (code ? [`${AREA_LABELS[kind]} ${code}`] : [])),
  );
}

function areaMatcher({ regions, otherwise }: GeographySpec, { addRule }: ClientMapBuilder) {
  const rules = new Map<string, number>();
  for (const [region, codes] of Object.entries(regions))
    for (const kind of AREA_KINDS)
      for (const area of codes[kind].map((code) => `${AREA_LABELS[kind]} ${code}`))
        rules.set(area, addRule({ region, because: `the geography file places it in ${area}` }));
  const otherwiseRule = addRule({
    region: otherwise,
    because: "the geography file places it in none of the plan's areas, so geography.otherwise applies",
  });
  const absent = new Set(rules.keys());
  return {
    count: rules.size,
    absent: (): string[] => [...absent],
    ruleOf: (record: unknown): number => {
      const areas = areasOf(record);
      for (const area of areas) absent.delete(area);
      const matched = areas.map((area) => rules.get(area)).find((rule) => rule !== undefined);
      return matched ?? (areas.length === 0 ? UNKNOWN_ADDRESS : otherwiseRule);
    },
  };
}
