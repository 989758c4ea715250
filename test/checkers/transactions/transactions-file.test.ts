import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { writeTransactionFile } from "./transaction-file.ts";
import { checkTransactionsFile } from "../../../src/checkers/run/check-streamed.ts";
import { loadHistory } from "../../../src/checkers/history/read.ts";
import { checkTransactions } from "../../../src/checkers/transactions/transactions.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";

let directory = "";
before(async () => {
  directory = await mkdtemp(join(tmpdir(), "outlast-transactions-"));
});
after(() => rm(directory, { recursive: true }));

/** Asserts that checking the loaded operations and checking the file give identical results. */
async function sameVerdict(path: string): Promise<string> {
  const { header, operations } = await loadHistory(path);
  const inMemory = checkTransactions(operations, "strict-serializable", header.uncertaintyNs);
  const streamed = await checkTransactionsFile(path);
  assert.deepEqual(streamed, inMemory);
  return inMemory.verdict;
}

test("a file gets the expected verdict, the same as its transactions in memory", async () => {
  for (const seed of [1, 2, 3])
    for (const planted of [false, true]) {
      const path = join(directory, `${seed}-${String(planted)}.jsonl`);
      writeTransactionFile(path, {
        transactions: 2_000,
        clients: 8,
        keys: 4,
        appendsEach: 40,
        seed,
        planted,
      });
      assert.equal(await sameVerdict(path), planted ? "invalid" : "valid");
    }
});

test("random steps with all kinds of anomaly get the same verdict from a file as in memory", async () => {
  const verdicts: Record<string, number> = {};
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = seededRandom(seed);
    const lines = [`{"history":"outlast/v1"}`];
    const kinds = seed % 3 === 0 ? ["append", "r", "w"] : seed % 3 === 1 ? ["append", "r"] : ["w", "r"];
    for (let index = 0; index < 6; index += 1) {
      const steps = Array.from({ length: 1 + random.below(3) }, () => {
        const kind = random.pick(kinds);
        const list = Array.from({ length: random.below(4) }, (_, at) => at + 1);
        const seen =
          seed % 3 === 1 || random.next() < 0.3 ? random.pick<unknown>([list, null]) : 1 + random.below(4);
        return [kind, random.pick(["x", "y"]), kind === "r" ? seen : 1 + random.below(6)];
      });
      const outcome = random.pick(["ok", "ok", "ok", "fail", "unknown"]);
      const end = outcome === "unknown" ? {} : { completed: 10 * index + 15 };
      lines.push(
        JSON.stringify({
          process: index,
          op: "txn",
          input: steps,
          output: steps,
          invoked: 10 * index,
          outcome,
          ...end,
        }),
      );
    }
    const path = join(directory, `random-${seed}.jsonl`);
    await writeFile(path, lines.join("\n"));
    const verdict = await sameVerdict(path);
    verdicts[verdict] = (verdicts[verdict] ?? 0) + 1;
  }
  assert.ok((verdicts["invalid"] ?? 0) > 30 && (verdicts["valid"] ?? 0) > 2, JSON.stringify(verdicts));
});
