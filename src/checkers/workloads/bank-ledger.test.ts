import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Operation, OperationOutcome } from "../../core/history.ts";
import { checkBankLedger, lostLedgerWrites } from "./bank-ledger.ts";

const SEED = 38;
const OPENING = { a: 10, b: 10, c: 10 };
const ACCOUNTS = ["a", "b", "c"] as const;

const steps = fc.array(
  fc.record({
    from: fc.integer({ min: 0, max: 2 }),
    amount: fc.integer({ min: 1, max: 9 }),
    outcome: fc.constantFrom<OperationOutcome>("ok", "fail", "unknown"),
    commitsIfUnknown: fc.boolean(),
  }),
  { maxLength: 12 },
);
type Steps = typeof steps extends fc.Arbitrary<infer T> ? T : never;

/** A correct bank runs the steps after one acknowledged transfer, t0, and one failed transfer, t1. */
function simulate(more: Steps) {
  const balances: Record<string, number> = { ...OPENING };
  const entries = ["added"];
  const first = (["ok", "fail"] as const).map((outcome) => ({
    from: 0,
    amount: 3,
    outcome,
    commitsIfUnknown: false,
  }));
  const transfers = [...first, ...more].map((step, index): Operation => {
    const [from = "", to = ""] = [ACCOUNTS[step.from], ACCOUNTS[(step.from + 1) % 3]];
    const { amount, outcome } = step;
    if (outcome === "ok" || (outcome === "unknown" && step.commitsIfUnknown)) {
      balances[from] = (balances[from] ?? 0) - amount;
      balances[to] = (balances[to] ?? 0) + amount;
      entries.push(`t${index}`);
    }
    return {
      process: index,
      op: "transfer",
      input: { id: `t${index}`, from, to, amount },
      invoked: index,
      outcome,
    };
  });
  const operations: Operation[] = [
    ...transfers,
    { process: 50, op: "add", input: "added", invoked: 0, outcome: "ok" },
  ];
  const check = (output: object, stored: readonly string[]) =>
    checkBankLedger(
      [
        ...operations,
        { process: 99, op: "balances", input: { entries: stored }, output, invoked: 99, outcome: "ok" },
      ],
      OPENING,
    );
  /** The balances after moving an amount from a to b. */
  const moved = (debit: number, credit: number) => ({
    ...balances,
    a: (balances["a"] ?? 0) - debit,
    b: (balances["b"] ?? 0) + credit,
  });
  return { operations, balances, entries, check, moved };
}

test("a correct bank is valid, whichever transfers in doubt it commits, and each kind of damage is found", () => {
  fc.assert(
    fc.property(steps, (more) => {
      const { balances, entries, check, moved } = simulate(more);
      assert.equal(check(balances, entries).verdict, "valid");
      const without = (id: string) => entries.filter((entry) => entry !== id);
      const { c: _, ...lacking } = balances;
      for (const [found, expected] of [
        [check(moved(-3, -3), without("t0")), /acknowledged, but missing/],
        [check(balances, without("added")), /acknowledged, but missing/],
        [check(moved(3, 3), [...entries, "t1"]), /reported as failed, but in the ledger/],
        [check(moved(0, -3), entries), /account b holds/], // half of t0 is missing
        [check(moved(3, 3), entries), /account a holds/], // t0 was applied twice
        [check(lacking, entries), /account c holds nothing/],
        [check(balances, [...entries, "stray"]), /no client wrote/],
      ] as const) {
        assert.equal(found.verdict, "invalid");
        assert.match(found.reason, expected);
      }
    }),
    { seed: SEED },
  );
});

test("without a read-back, or without a committed transfer, nothing is proven", () => {
  assert.equal(checkBankLedger(simulate([]).operations, OPENING).verdict, "unknown");
  const empty: Operation = {
    process: 0,
    op: "balances",
    input: { entries: [] },
    output: OPENING,
    invoked: 0,
    outcome: "ok",
  };
  assert.equal(checkBankLedger([empty], OPENING).verdict, "unknown");
});

test("lost writes are listed for the RPO, and are unknown without a read-back", () => {
  const { operations } = simulate([]);
  const read: Operation = {
    process: 9,
    op: "balances",
    input: { entries: ["added"] },
    invoked: 9,
    outcome: "ok",
  };
  assert.deepEqual(lostLedgerWrites([...operations, read]), [operations[0]]);
  assert.equal(lostLedgerWrites(operations), null);
});
