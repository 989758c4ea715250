import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProofRecord } from "../../core/api/proof-record.ts";
import { otherFigures } from "./wording.ts";

test("only a real failover's positive count of lost writes is given as a lower bound", () => {
  const figuresOf = (type: string, lostWrites: number) =>
    otherFigures({
      type,
      objectives: [],
      result: { rtoMs: null, rpoMs: null, lostWrites },
    } as unknown as ProofRecord);
  assert.deepEqual(figuresOf("failover", 3), ["at least 3 writes lost"]);
  assert.deepEqual(figuresOf("failover", 0), ["0 writes lost"]);
  assert.deepEqual(figuresOf("drill", 3), ["3 writes lost"]);
});
