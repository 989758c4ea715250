import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decideSuspension,
  identityFromRead,
  identityFromRecovery,
  nextStoreTrust,
  type StoreIdentity,
  storeRelation,
} from "./generations.ts";

const read = (id: string | null, generation: number) => identityFromRead({ id, generation });
const recoveryAt = (site: string, generation: number, at = "2026-01-01T00:00:00Z") => ({
  generation,
  site,
  lost: ["paris"],
  by: "ada",
  reason: "fire",
  at,
  possibleLoss: "",
});
const forced = (...args: Parameters<typeof recoveryAt>) => identityFromRecovery(recoveryAt(...args));
const first = identityFromRecovery(null);
const decide = (own: StoreIdentity, other: StoreIdentity) =>
  decideSuspension({ site: "paris", peer: "london" }, own, other);

test("a site joins a store that was rebuilt more recently, and keeps its own otherwise", () => {
  assert.deepEqual(decide(read("a", 1), read("b", 2))?.replacement, { kind: "join", generation: 2 });
  assert.deepEqual(decide(first, forced("oslo", 3))?.replacement, {
    kind: "join",
    generation: 3,
    recovery: recoveryAt("oslo", 3),
  });
  assert.equal(decide(read("b", 2), read("a", 1)), null);
  assert.equal(decide(read("a", 1), read("a", 1)), null);
  assert.equal(decide(forced("oslo", 2), first), null);
  assert.equal(decide(forced("oslo", 2), forced("oslo", 2)), null);
  assert.equal(decide(first, first), null);
});

test("two stores of the same generation are both suspended, and neither is abandoned", () => {
  for (const suspension of [
    decide(read("b", 2), read("c", 2)),
    decide(forced("paris", 2), forced("london", 2)),
    decide(forced("paris", 2), forced("paris", 2, "2026-01-02T00:00:00Z")),
  ]) {
    assert.match(suspension?.reason ?? "", /^split brain/);
    assert.equal(suspension?.replacement, undefined);
  }
});

test("a site that has never read a store has none to abandon, and is not in the rebuilt one", () => {
  assert.equal(decide(identityFromRead(null), read("b", 3)), null);
  assert.equal(decide(read("a", 1), read(null, 1)), null);
  assert.equal(storeRelation(read("b", 2), read(null, 1)), "unknown");
});

test("a silent site may have been promoted, so only its earlier response or an operator's declaration gives trust", () => {
  assert.equal(nextStoreTrust("unconfirmed", null, false), "unconfirmed");
  assert.equal(nextStoreTrust("suspended", null, false), "unconfirmed");
  assert.equal(nextStoreTrust("unconfirmed", null, true), "trusted");
  assert.equal(nextStoreTrust("trusted", null, false), "trusted");
});

test("a response decides the trust, even if its site was declared lost", () => {
  for (const relation of ["newer", "conflicting"] as const)
    assert.equal(nextStoreTrust("trusted", relation, true), "suspended");
  for (const relation of ["same", "older", "unknown"] as const)
    assert.equal(nextStoreTrust("unconfirmed", relation, false), "trusted");
});
