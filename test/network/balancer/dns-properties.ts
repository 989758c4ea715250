// The properties of the DNS server's parser, cache and encoder. dns-properties.test.ts checks them.
// dns-packet is the independent decoder.
import assert from "node:assert/strict";
import { type Answer as DnsRecord, decode, encode } from "dns-packet";
import fc from "fast-check";
import type { Plan } from "../../../src/core/plan/plan.ts";
import type { Route } from "../../../src/core/routing/route.ts";
import { answerDnsQuery } from "../../../src/network/balancer/dns/answer-query.ts";
import { classifyDnsClient } from "../../../src/network/balancer/dns/client-class.ts";
import { newDnsResponder } from "../../../src/network/balancer/dns/responder.ts";
import { newDnsCounts } from "../../../src/network/balancer/dns/statistics.ts";
import { buildZone, type DnsZone } from "../../../src/network/balancer/dns/zone.ts";
import { exampleBalancerPlan } from "../../../src/network/balancer/plan-example.ts";
import { routeApplications } from "../../../src/network/balancer/routing/applications.ts";
import { DNS_CLASS, DNS_TYPE, EDNS_OPTION, RCODE } from "../../../src/platform/protocols/dns/query.ts";
import { type IpPrefix, prefixOf } from "../../../src/platform/protocols/ip-address.ts";
import { type Random, seededRandom } from "../../../src/platform/runtime/random.ts";
import { decodeResponse, dnsQuery, ednsOption, optRecord, subnetOption, wireLabels } from "./dns-messages.ts";

const example = exampleBalancerPlan();
const plan: Plan = {
  ...example,
  balancer: {
    ...example.balancer,
    readHostname: "read.example.test",
    services: [{ port: 8443, hostname: "app.deep.example.test" }],
    policy: { kind: "weighted", weights: { paris: 1, frankfurt: 2, london: 3 } },
    targets: { paris: ["192.0.2.1", "2001:db8::1"] },
    dnsRecords: [
      { name: "example.test", type: "CAA", ttlSeconds: 300, values: ['0 issue "ca.example"'] },
      { name: "ledger.example.test", type: "TXT", ttlSeconds: 300, values: ["short"] },
      { name: "long.example.test", type: "TXT", ttlSeconds: 300, values: ["x".repeat(700)] },
      { name: "alias.example.test", type: "CNAME", ttlSeconds: 300, values: ["ledger.example.test"] },
    ],
  },
};
const routeOf = (weights: Record<string, number>, because: string): Route => ({
  epoch: 4,
  serial: 9,
  held: false,
  groups: [
    { region: "eu-west", weights, because },
    { region: "eu-central", weights: { frankfurt: 1, london: 2, paris: 3 }, because: "weights" },
    { region: "eu-north", weights: {}, because: `unavailable: ${"no site can serve; ".repeat(20)}` },
  ],
});
const sites = plan.sites.map(({ name }) => name);
const applications = routeApplications(
  plan,
  plan.regions.map(({ name }) => ({
    region: name,
    committingSites: sites,
    reachableSites: sites,
    isHeld: name === "eu-north",
  })),
  new Map(
    sites.map((site, at) => [
      site,
      [{ hostname: "web.example.test", addresses: [`198.51.100.${at + 1}`], ready: true }],
    ]),
  ),
);
const passing = { writers: new Set(["eu-west", "eu-north"]), readers: new Set(["eu-west"]) };
const ZONES: readonly DnsZone[] = [
  buildZone(
    plan,
    "paris",
    routeOf({ paris: 1 }, "nearest"),
    new Map([["eu-west", "london"]]),
    passing,
    applications,
  ),
  buildZone(
    plan,
    "paris",
    routeOf({ london: 1 }, "held, keeping the last route"),
    new Map([["eu-west", null]]),
  ),
  buildZone(plan, "london", null),
];

/** The responders outlive a case, so that earlier cases fill their caches. They get the zone as a worker does. */
function newResponders() {
  const counts = newDnsCounts();
  const cookieKeys = { secrets: [new Uint8Array(16)], unixSeconds: 1_700_000_000 } as const;
  const responders = ZONES.map((zone) => ({
    zone,
    responder: newDnsResponder(
      { clientSubnet: true, rateLimit: null },
      { zone: structuredClone(zone), cookieKeys },
      counts,
      { nowMs: () => 0 },
    ),
  }));
  return { counts, responders };
}

const KNOWN_NAMES = [
  "",
  "web.",
  "ledger.",
  "read.",
  "deep.",
  "app.deep.",
  "long.",
  "alias.",
  "ns-paris.",
].map((prefix) => `${prefix}example.test`);
/** Randomises the case of each letter, as a resolver with 0x20 encoding does. */
const mixedCase = (name: string) =>
  fc
    .nat()
    .map((bits) =>
      name.replaceAll(/[a-z]/g, (letter, at) => ((bits >> at) & 1 ? letter.toUpperCase() : letter)),
    );
const labels: fc.Arbitrary<readonly (string | Uint8Array)[]> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc
      .constantFrom(...KNOWN_NAMES)
      .chain(mixedCase)
      .map((name) => name.split(".")),
  },
  fc.constantFrom(
    [],
    ["test"],
    ["nothing", "example", "test"],
    ["a", "ledger", "example", "test"],
    ["notexample", "test"],
    ["a\u0007example", "test"], // Ends with the zone's name, but not at a label boundary.
    ["a.example", "test"],
    ["ledger.example.test"],
    ["a".repeat(63), "b".repeat(63), "c".repeat(63), "d".repeat(48), "example", "test"], // The longest name.
  ),
  fc.array(fc.uint8Array({ minLength: 1, maxLength: 63 }), { maxLength: 3 }),
);
const subnet: fc.Arbitrary<IpPrefix> = fc.oneof(
  fc
    .tuple(fc.integer({ min: 0, max: 4 }), fc.nat(255), fc.oneof(fc.constant(24), fc.nat(32)))
    .map(([net, host, length]) => prefixOf({ family: 4, bytes: Uint8Array.of(127, 78, net, host) }, length)),
  fc
    .tuple(fc.uint8Array({ minLength: 16, maxLength: 16 }), fc.nat(128))
    .map(([bytes, length]) => prefixOf({ family: 6, bytes }, length)),
);
const validQuery = fc.record({
  id: fc.nat(65_535),
  flags: fc.constantFrom(0, 0x0100, 0x0130),
  labels,
  type: fc.oneof(fc.constant(DNS_TYPE.A), fc.constantFrom(...Object.values(DNS_TYPE), 65), fc.nat(65_535)),
  class: fc.constantFrom(DNS_CLASS.IN, DNS_CLASS.IN, DNS_CLASS.IN, DNS_CLASS.IN, DNS_CLASS.ANY, 3),
  edns: fc.option(
    fc.record({
      size: fc.constantFrom(0, 512, 700, 1232, 65_535),
      flags: fc.constantFrom(0, 0x8000, 0xffff),
      subnet: fc.option(subnet, { freq: 2 }),
      cookie: fc.option(
        fc.constantFrom(8, 16, 24, 40).map((length) => Buffer.alloc(length, 1)),
        { freq: 2 },
      ),
      unknown: fc.array(fc.tuple(fc.constantFrom(3, 11, 12, 14, 65_001), fc.uint8Array()), { maxLength: 2 }),
    }),
  ),
  source: fc.constantFrom("127.78.1.2", "127.78.2.2", "127.78.3.2", "192.0.2.1", "2001:db8::53"),
  transport: fc.constantFrom("udp", "udp", "tcp"),
});
type ValidQuery = typeof validQuery extends fc.Arbitrary<infer Query> ? Query : never;

const encodeSubnet = ({ family, length, bytes }: IpPrefix, scope = 0): Buffer =>
  subnetOption(family === 4 ? 1 : 2, length, [...bytes.subarray(0, Math.ceil(length / 8))], scope);

function encodeQuery(query: ValidQuery): Buffer {
  const { edns } = query;
  const options = [
    ...(edns?.unknown ?? []).map(([code, data]) => ednsOption(code, data)),
    ...(edns?.subnet ? [encodeSubnet(edns.subnet)] : []),
    ...(edns?.cookie ? [ednsOption(EDNS_OPTION.COOKIE, edns.cookie)] : []),
  ];
  return dnsQuery(wireLabels(query.labels), {
    ...query,
    additionals: edns ? [optRecord(options, edns)] : [],
  });
}

/** Brings records into the form in which dns-packet decodes them. */
const normalised = (records: readonly DnsRecord[]) =>
  decode(encode({ answers: records.map((record) => ({ ...record, name: record.name.toLowerCase() })) }))
    .answers;

function checkAnswer(zone: DnsZone, query: ValidQuery, bytes: Buffer | null): void {
  const { edns, source, transport } = query;
  const name = query.labels
    .map((label) => Buffer.from(label).toString("latin1").replaceAll(".", "\\046").toLowerCase())
    .join(".");
  const client = classifyDnsClient(zone, source, edns?.subnet ?? null);
  const expected = answerDnsQuery(zone, { name, type: query.type, class: query.class }, client);
  const response = decodeResponse(bytes);
  const bytesMax = transport === "tcp" ? 65_535 : Math.min(1232, Math.max(512, edns?.size ?? 0));
  assert.ok((bytes?.length ?? 0) <= bytesMax);
  assert.deepEqual(
    [response.id, response.rcode, response.authoritative, response.options !== null, response.dnssecOk],
    [query.id, expected.rcode, expected.authoritative, edns !== null, (edns?.flags ?? 0) !== 0],
  );
  assert.equal((bytes?.readUInt16BE(2) ?? 0) & 0x01f0, query.flags & 0x0100, "only RD is copied");
  const question = dnsQuery(wireLabels(query.labels), query).subarray(12);
  assert.deepEqual(bytes?.subarray(12, 12 + question.length), question);
  assert.deepEqual(response.options?.get(EDNS_OPTION.COOKIE)?.subarray(0, 8), edns?.cookie?.subarray(0, 8));

  const isRouted = /^(web|ledger|read|app\.deep)\./.test(name);
  const hasAddress = expected.answers.some(({ type }) => type === "A" || type === "AAAA");
  const echoed = edns?.subnet
    ? encodeSubnet(edns.subnet, isRouted && hasAddress ? client.scopeBits : 0)
    : null;
  assert.deepEqual(response.options?.get(EDNS_OPTION.CLIENT_SUBNET), echoed?.subarray(4));

  const isLong = name === "long.example.test" && expected.answers.length > 0;
  assert.equal(response.truncated, isLong && bytesMax < 1232);
  for (const section of ["answers", "authorities", "additionals"] as const)
    assert.deepEqual(normalised(response[section]), response.truncated ? [] : normalised(expected[section]));
  const error = response.options?.get(EDNS_OPTION.EXTENDED_ERROR);
  if (edns !== null && bytesMax >= 1232) assert.equal(error?.readUInt16BE(0), expected.extendedError?.code);
  if (error !== undefined)
    assert.equal(error.toString("utf8", 2), expected.extendedError?.text.slice(0, 200));
}

const BOUNDARY_BYTES = [0, 1, 2, 8, 10, 12, 24, 33, 41, 63, 64, 0x80, 0xc0, 0xff];

function corrupt(message: Buffer, random: Random): Buffer {
  const at = random.below(message.length + 1);
  const [head, tail] = [message.subarray(0, at), message.subarray(at)];
  const byte = Buffer.of(random.below(2) === 0 ? random.pick(BOUNDARY_BYTES) : random.below(256));
  return Buffer.concat(
    random.pick([
      [head, byte, tail.subarray(1)],
      [head, byte, tail.subarray(1)],
      [head, byte, tail],
      [head, tail.subarray(1)],
      [head],
      [message, tail],
    ]),
  );
}

const CORRUPTIONS_PER_QUERY = 20;

export const DNS_PROPERTIES: Readonly<
  Record<string, (runs: { readonly seed?: number; readonly numRuns: number }) => void>
> = {
  "DNS: the response to a valid query holds the zone's answer for that client": (runs) => {
    const { responders } = newResponders();
    fc.assert(
      fc.property(validQuery, (query) => {
        for (const { zone, responder } of responders)
          checkAnswer(zone, query, responder.respond(encodeQuery(query), query.source, query.transport));
      }),
      runs,
    );
  },
  "DNS: a corrupt message gets a well-formed response or none": (runs) => {
    const { responders, counts } = newResponders();
    const original = fc.oneof(
      { weight: 9, arbitrary: validQuery.map(encodeQuery) },
      fc.uint8Array({ maxLength: 600, size: "max" }).map((bytes): Buffer => Buffer.from(bytes)),
    );
    fc.assert(
      fc.property(original, fc.nat(), (start, seed) => {
        const random = seededRandom(seed);
        const { responder } = random.pick(responders);
        for (let count = 0, message = start; count < CORRUPTIONS_PER_QUERY; count += 1) {
          message = corrupt(count % 3 === 0 ? start : message, random);
          const hex = message.toString("hex");
          const bytes = responder.respond(message, "127.78.1.2", "udp");
          assert.equal(message.toString("hex"), hex, "the message is unchanged");
          assert.equal(counts.problems.get("internal_error")?.latestDetail, undefined, hex);
          if (message.length < 12 || message.readUInt8(2) >= 0x80) assert.equal(bytes, null, hex);
          else if (message.readUInt8(2) >> 3 === 0) assert.notEqual(bytes, null, hex); // The opcode is QUERY.
          if (bytes === null) continue;
          const { id, rcode, options } = decodeResponse(bytes);
          assert.equal(id, message.readUInt16BE(0), hex);
          assert.ok(bytes.length <= (options === null ? 512 : 1232), hex);
          // Only a server cookie can make the response to a malformed message larger than the message.
          if (rcode === RCODE.FORMERR) assert.ok(bytes.length <= message.length + 16, hex);
          assert.deepEqual(responder.respond(message, "127.78.1.2", "udp"), bytes, hex);
        }
      }),
      runs,
    );
  },
};
