import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type HostLookupResult, type KnownAddresses, chooseHostAddresses } from "./host-names.ts";
import { parsePlan } from "../parse.ts";

const parsed = (address: string) =>
  parsePlan(
    readFileSync("examples/postgresql-yours.yaml", "utf8")
      .replace("eu-west }", `eu-west, address: "${address}" }`)
      .replace("eu-central }", "eu-central, address: 10.0.0.2 }"),
    "p",
  );

function resolved(answer: HostLookupResult, known: KnownAddresses = { addresses: {}, pinnedIn: null }) {
  const found = parsed("db1");
  assert.ok("plan" in found);
  const [host] = chooseHostAddresses(found.plan, new Map([["db1", answer]]), known);
  return [host?.address, host?.problem?.code];
}

test("a site's address may be a host name, but not a mistyped IPv4 address or a URL", () => {
  for (const good of ["db1", "DB-1.example.com", "1.example.com."]) assert.ok("plan" in parsed(good), good);
  for (const bad of ["10.0.0", "10.0.0.256", "0x7f000001", "db1:5432", "-db", "a..b", "a b", "[fd00::1]"])
    assert.ok("errors" in parsed(bad), bad);
});

test("a name is usable if it has exactly one address, which others can reach and nothing else has", () => {
  assert.deepEqual(resolved(["10.0.0.1"]), ["10.0.0.1", undefined]);
  assert.deepEqual(resolved([]), [null, "HOST_NAME_UNRESOLVED"]);
  assert.deepEqual(resolved({ failure: "timed out" }), [null, "HOST_NAME_UNRESOLVED"]);
  assert.deepEqual(resolved(["10.0.0.1", "10.0.0.9"]), [null, "HOST_NAME_AMBIGUOUS"]);
  assert.deepEqual(resolved(["127.0.1.1"]), [null, "HOST_NAME_LOOPBACK"]);
  assert.deepEqual(resolved(["10.0.0.2"]), [null, "HOST_NAME_SHARED"]);
  assert.deepEqual(resolved(["10.79.0.1"]), [null, "HOST_NAME_SHARED"]);
});

test("a cached address stands in for a failed lookup, and a pinned one also wins over a new address", () => {
  const addresses = { db1: "10.0.0.1" };
  assert.deepEqual(resolved([], { addresses, pinnedIn: null }), ["10.0.0.1", "HOST_NAME_UNRESOLVED"]);
  assert.deepEqual(resolved(["10.0.0.9"], { addresses, pinnedIn: null }), ["10.0.0.9", undefined]);
  assert.deepEqual(resolved(["10.0.0.9"], { addresses, pinnedIn: "f" }), ["10.0.0.1", "HOST_NAME_CHANGED"]);
});

test("a name is resolved in the family of the plan's addresses, and a cached address of the other family is ignored", () => {
  const found = parsed("db1");
  assert.ok("plan" in found);
  const plan = { ...found.plan, balancer: { ...found.plan.balancer, virtualAddress: "fd79::1" } };
  const choose = (answer: HostLookupResult) =>
    chooseHostAddresses(plan, new Map([["db1", answer]]), {
      addresses: { db1: "10.0.0.1" },
      pinnedIn: null,
    })[0];
  assert.equal(choose(["2001:db8::1"])?.address, "2001:db8::1");
  assert.equal(choose([])?.address, null);
  assert.match(choose([])?.problem?.what ?? "", /IPv6 address/);
  for (const local of ["::1", "fe80::1"]) assert.equal(choose([local])?.problem?.code, "HOST_NAME_LOOPBACK");
});
