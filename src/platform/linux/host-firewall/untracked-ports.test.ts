import assert from "node:assert/strict";
import { test } from "node:test";
import { findUntrackingRule } from "./untracked-ports.ts";

const find = (rule: string) => findUntrackingRule(`table ip raw {\n\t\t${rule}\n}\n`, [5432, 5433]);

test("a rule that untracks one of the ports is found, as a number, in a set or in a range", () => {
  for (const rule of [
    "tcp dport 5432 notrack",
    "tcp sport { 80, 5433 } counter notrack",
    "th dport 5000-6000 notrack",
  ])
    assert.equal(find(rule), rule);
});

test("other ports, other protocols and other actions are no obstacle", () => {
  for (const rule of ["tcp dport 54321 notrack", "udp dport 5432 notrack", "tcp dport 5432 accept"])
    assert.equal(find(rule), null);
});
