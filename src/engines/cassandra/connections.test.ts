import assert from "node:assert/strict";
import { test } from "node:test";
import { CqlError } from "../../platform/protocols/cql/connection.ts";
import { classifyCassandraError } from "./connections.ts";

const classify = (code: number, consistency: "SERIAL" | "QUORUM" | null = null, readOnly = false) => {
  const cause = new CqlError({ kind: "error", code, message: "…", consistency });
  const failure = classifyCassandraError(cause, readOnly, false, "site a");
  return `${failure.code} ${failure.definite ? "definite" : "open"}`;
};

test("only a request that was rejected before it was sent fails definitely", () => {
  assert.equal(classify(0x1000, "SERIAL"), "TOO_FEW_COPIES definite");
  // Paxos had already accepted the write when too few replicas were left to commit it.
  assert.equal(classify(0x1000, "QUORUM"), "TOO_FEW_COPIES open");
  assert.equal(classify(0x1001), "NODE_BUSY definite");
  assert.equal(classify(0x1100, "SERIAL"), "NOT_ANSWERED_BY_COPIES open");
  assert.equal(classify(0x2200), "REFUSED definite");
  assert.equal(classify(0x1200, "QUORUM", true), "NOT_ANSWERED_BY_COPIES definite");
  assert.equal(classifyCassandraError(new Error("closed"), false, false, "site a").definite, false);
  assert.equal(classifyCassandraError(new Error("closed"), false, true, "site a").code, "DEADLINE");
});
