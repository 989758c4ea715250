import assert from "node:assert/strict";
import { test } from "node:test";
import { firstIdentity, interfaceLabel } from "./first-identity.ts";
import type { Standing } from "./state.ts";

test("a restarted process stays down if its interface or its volume records a successor", () => {
  const identity = { incarnation: 1, run: 5, key: 9, publicKey: "key" };
  const standing = (run: number, labelled: Standing, retired = false) =>
    firstIdentity({ identity, joined: true, retired }, interfaceLabel({ incarnation: 1, run }, labelled), {
      ms: 0,
      wallMs: 1.8e12,
      random: 0,
    }).standing;
  assert.equal(standing(5, "active"), "active");
  assert.equal(standing(4, "active"), "superseded");
  assert.equal(standing(5, "superseded"), "superseded");
  assert.equal(standing(5, "retired"), "retired");
  assert.equal(standing(5, "active", true), "retired");
});
