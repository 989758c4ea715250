import assert from "node:assert/strict";
import { test } from "node:test";
import { ERROR_CATALOGUE } from "../../core/errors/catalogue.ts";
import { figureRows, type ProductRun } from "./measurement.ts";
import { assembleProducts, loadProducts, productNames } from "./products.ts";
import { productText } from "./text.ts";

const run = (
  writeGapMs: number | null,
  lostWrites: number | null,
  inconclusive: string | null = null,
): ProductRun => ({
  preset: "tuned",
  scenario: "isolate-site",
  writeGapMs,
  untilHealed: false,
  otherRegionsWriteGapMs: 800,
  lostWrites,
  commitLatencyMs: 21,
  inconclusive,
});

test("every product of the paper's tables is described, and no name has two meanings", async () => {
  const names = (await loadProducts()).flatMap(productNames);
  const paper =
    "etcd consul zookeeper elasticsearch cassandra mongodb cockroachdb yugabytedb tikv spanner kafka dynamodb mysql";
  assert.deepEqual(
    paper.split(" ").filter((name) => !names.includes(name)),
    [],
  );
  assert.equal(new Set(names).size, names.length);
  assert.deepEqual(
    names.filter((name) => ERROR_CATALOGUE.has(name.toUpperCase().replaceAll("-", "_"))),
    [],
  );
});

test("a recipe belongs to the product that its name begins with, and otherwise stands alone", async () => {
  const facts = (await loadProducts()).flatMap((product) =>
    product.name === "mongodb" ? (product.facts ?? []) : [],
  );
  const products = assembleProducts(facts, ["mongodb", "mongodb-sharded", "mongodbx"], []);
  assert.deepEqual(products.map(productNames), [["mongodb", "mongodb-sharded"], ["mongodbx"]]);
  assert.match(products.map(productText)[1] ?? "", /^Recipe mongodbx: not measured$/m);
});

test("inconclusive runs count towards the median and the worst, and are shown", () => {
  const rows = figureRows([run(1_000, 0), run(9_000, 1_200, "the relay was late"), run(2_000, 3)]);
  assert.deepEqual(rows.at(-1), [
    "tuned",
    "site is partitioned",
    "2.00 s / 9.00 s",
    "800 ms / 800 ms",
    "3 / 1 200",
    "21 ms",
    "3 (1 inconclusive)",
  ]);
  assert.deepEqual(rows[0]?.slice(2), ["not measured", "not measured", "not measured", "not measured", "0"]);
});

test("a run without a figure makes the worst unknown, never zero", () => {
  const row = figureRows([run(1_000, 0), run(null, null, "aborted"), run(2_000, 0)]).at(-1);
  assert.deepEqual(row?.slice(2, 5), ["2.00 s / unknown", "800 ms / 800 ms", "0 / unknown"]);
});

test("a gap that only the heal ended is not shown as a time", () => {
  const row = figureRows([run(1_000, 0), { ...run(null, 0), untilHealed: true }, run(2_000, 0)]).at(-1);
  assert.equal(row?.[2], "2.00 s / until healed");
});

test("recorded figures are printed with their origin", () => {
  const measurement = {
    recipe: "nats",
    date: "2026-01-02",
    commit: "abc1234",
    machine: "2 cores",
    runs: [run(1_500, 0)],
  };
  const [text = ""] = assembleProducts([], ["nats"], [measurement]).map(productText);
  assert.match(text, /1 run on 2026-01-02 \(2 cores\)/);
  assert.match(text, /^tuned +site is partitioned +1\.50 s \/ 1\.50 s +800 ms \/ 800 ms +0 \/ 0 +21 ms +1$/m);
});
