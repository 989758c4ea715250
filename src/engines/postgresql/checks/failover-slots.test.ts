import assert from "node:assert/strict";
import { test } from "node:test";
import { failoverSlotProblems, type SlotCopies } from "./failover-slots.ts";

const copy = { name: "audit", isSynced: true, isTemporary: false, invalidatedBy: null };
const found = (slots: SlotCopies["slots"], isConfigured = true) =>
  failoverSlotProblems("new-york", ["audit"], { isConfigured, slots })
    .map(({ what, next }) => `${what}; ${next}`)
    .join("\n");

test("only a synchronised, persistent and valid copy of a slot survives a promotion", () => {
  assert.equal(found([copy]), "");
  assert.match(found([]), /lack logical replication slot audit: it has not been synchronised/);
  assert.match(found([{ ...copy, isTemporary: true }]), /has not been synchronised/);
  assert.match(found([{ ...copy, invalidatedBy: "wal_removed" }]), /invalidated \(wal_removed\)/);
  assert.match(found([{ ...copy, isSynced: false }]), /pg_drop_replication_slot\('audit'\)/);
});

test("a copy that no longer advances, because the standby lacks the settings, is reported", () => {
  assert.match(found([copy], false), /primary_slot_name = 'outlast_standby_new_york'/);
});
