import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Operation } from "../../../src/core/history.ts";
import { writeRegisterFile } from "./register-file.ts";
import { checkKeysOnThreads } from "../../../src/checkers/run/key-threads.ts";
import { checkRegisterFile } from "../../../src/checkers/run/check-register-file.ts";
import { registerOfKey } from "../../../src/checkers/columns/register-columns.ts";
import { readRegisters } from "../../../src/checkers/history/columns/read-registers.ts";
import { loadHistory } from "../../../src/checkers/history/read.ts";
import { fastCheckRegister } from "../../../src/checkers/register/fast-check.ts";
import { CHECKER_LIMITS } from "../../../src/checkers/limits.ts";
import { checkLinearizableRegister } from "../../../src/checkers/register/linearizable-register.ts";
import { bruteForceRegister } from "./brute-force.ts";
import { randomRegister } from "./random-register.ts";

let directory = "";
before(async () => {
  directory = await mkdtemp(join(tmpdir(), "outlast-judge-file-"));
});
after(() => rm(directory, { recursive: true }));

async function fileOf(name: string, operations: readonly Operation[]): Promise<string> {
  const path = join(directory, name);
  const lines = operations.map((operation) => JSON.stringify(operation));
  await writeFile(path, ['{"history":"outlast/v1"}', ...lines, ""].join("\n"));
  return path;
}

test("the etcd histories get the same verdict from a file as in memory", async () => {
  for (let number = 0; number < 20; number += 1) {
    const path = `test/checkers/histories/etcd_${String(number).padStart(3, "0")}.jsonl`;
    const verdict = await checkRegisterFile(path, CHECKER_LIMITS);
    const expected = checkLinearizableRegister((await loadHistory(path)).operations, CHECKER_LIMITS);
    assert.equal(verdict.verdict, expected.verdict);
    assert.deepEqual({ ...verdict.statistics, steps: 0 }, { ...expected.statistics, steps: 0 });
    if (verdict.verdict === "invalid")
      assert.equal(checkLinearizableRegister(verdict.witness, CHECKER_LIMITS).verdict, "invalid");
  }
});

test("random history files get the brute-force verdict and a sound counterexample", async () => {
  let invalid = 0;
  for (let seed = 1; seed <= 400; seed += 1) {
    const operations = randomRegister(seed, {
      operations: 8,
      processes: 3,
      values: seed % 4 === 0 ? 3 : 0,
      casRatio: seed % 3 === 0 ? 0.4 : 0,
      unknownRatio: 0.1,
      lieRatio: 0.15,
      lateRatio: 0.05,
      overlap: 2,
    }).map((operation, index) => ({ ...operation, process: index })); // a process's operations may overlap here
    const verdict = await checkRegisterFile(await fileOf(`${seed}.jsonl`, operations), CHECKER_LIMITS);
    assert.equal(verdict.verdict, bruteForceRegister(operations) ? "valid" : "invalid", `seed ${seed}`);
    if (verdict.verdict === "invalid") {
      invalid += 1;
      assert.ok(!bruteForceRegister(verdict.witness), `seed ${seed}: the witness proves nothing`);
      assert.match(verdict.reason, /process \d+/);
      assert.doesNotMatch(verdict.reason, /of nothing/); // the placeholder for an operation that was not reread
      const nobody = / saw (\S+), which no client wrote/.exec(verdict.reason)?.[1];
      const written = operations.map(({ op, input }) => (op === "cas" ? (input as unknown[])[1] : input));
      assert.ok(
        nobody === undefined || !written.includes(JSON.parse(nobody)),
        `seed ${seed}: ${verdict.reason}`,
      );
    }
  }
  assert.ok(invalid > 60 && invalid < 340, `${invalid} of 400`);
});

test("a stale read after swaps is explained by the swaps, not as an unwritten value", async () => {
  const at = (index: number, fields: Partial<Operation>): Operation => ({
    process: index,
    op: "cas",
    key: "k",
    output: true,
    invoked: index * 10,
    completed: index * 10 + 5,
    outcome: "ok",
    ...fields,
  });
  const swaps = [at(2, { input: [1, 2] }), at(3, { input: [2, 3] })];
  const stale = at(5, { op: "read", output: 2 });
  const cases: [string, Operation[], RegExp][] = [
    [
      "written",
      [at(1, { op: "write", input: 1 }), ...swaps, stale],
      /^key "k": cas 2 → 3 .* before read of 2 /,
    ],
    [
      "initial",
      [at(1, { input: [null, 1] }), ...swaps.slice(0, 1), at(4, { op: "write", input: 9 }), stale],
      /^key "k": write of 9 .* before read of 2 .* a value derived from the initial value by compare-and-sets alone$/,
    ],
  ];
  for (const [name, operations, reason] of cases) {
    assert.match(checkLinearizableRegister(operations, CHECKER_LIMITS).reason, reason);
    assert.match(
      (await checkRegisterFile(await fileOf(`${name}.jsonl`, operations), CHECKER_LIMITS)).reason,
      reason,
    );
  }
});

test("large files with refused swaps and unknown outcomes are decided correctly without a search", async () => {
  for (const mixed of [false, true])
    for (const planted of [false, true])
      for (const seed of [1, 2, 3]) {
        const path = join(directory, `${String(mixed)}-${String(planted)}-${seed}.jsonl`);
        writeRegisterFile(path, { keys: 4, clients: 20, operations: 20_000, seed, mixed, planted });
        const verdict = await checkRegisterFile(path, CHECKER_LIMITS);
        assert.equal(verdict.verdict, planted ? "invalid" : "valid", `${path}: ${verdict.reason}`);
        if (planted) assert.ok(verdict.witness.length <= 8, `${verdict.witness.length} operations`);
        else assert.equal(verdict.statistics["steps"], 0);
      }
  assert.ok((await readFile(join(directory, "true-false-1.jsonl"), "utf8")).includes("false"));
});

test("checking keys on several threads gives the same results and counterexample as on one", async () => {
  const operations = Array.from({ length: 12 }, (_, key) =>
    randomRegister(500 + key, {
      operations: 12,
      processes: 3,
      values: key === 2 ? 3 : 0,
      casRatio: key % 2 === 0 ? 0.3 : 0,
      unknownRatio: 0.1,
      lieRatio: key > 3 ? 0.1 : 0,
      lateRatio: 0,
      overlap: 2,
    }).map((operation, index) => ({ ...operation, key: `k${key}`, process: 100 * key + index })),
  );
  for (const list of [operations.slice(0, 4).flat(), operations.flat()]) {
    const path = await fileOf(`threads-${list.length}.jsonl`, list);
    const registers = await readRegisters(path);
    const one = registers.keys.map((key) => fastCheckRegister(registerOfKey(registers, key)));
    assert.deepEqual(await checkKeysOnThreads(registers, { threadsMax: 3, rowsMin: 0 }), one);
    const verdict = await checkRegisterFile(path, CHECKER_LIMITS, { threadsMax: 1, rowsMin: 0 });
    assert.deepEqual(await checkRegisterFile(path, CHECKER_LIMITS, { threadsMax: 2, rowsMin: 0 }), verdict);
    const kinds = new Set(one.map((each) => each.verdict));
    assert.ok(kinds.has("valid") && (list.length < 50 || kinds.has("invalid")), [...kinds].join(" "));
  }
});
