// Runs `outlast drill partition-table` on real members. It must confirm documented behaviour and detect deviations from
// it.
import assert from "node:assert/strict";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { editedExample } from "../../../plan/analysis/plans.ts";
import { runPartitionTable, describeCell } from "../run-partition-table.ts";

const table = (plan: string, ...options: string[]) => runPartitionTable(plan, 170_000, ...options);

test("positive control: etcd reads without a quorum are reported as stale, and its writes are not blamed", async () => {
  const { code, found } = await table("examples/etcd.yaml", "--unsafe-stale-reads");
  assert.equal(code, 1);
  assert.equal(found.cuts.length, 3); // the leader is with one other site, or alone, or all sites are isolated
  for (const { cells, sides } of found.cuts)
    for (const cell of cells) {
      const isMajority = cell.side.length === 2;
      if (cell.question === "write")
        assert.equal(
          describeCell(cell),
          `${cell.side.length} write: ${isMajority ? "yes" : "no"}, as documented`,
        );
      if (cell.question === "read" && !isMajority) assert.equal(describeCell(cell), "1 read: yes, otherwise");
      // The majority kept writing, so local reads at the isolated site are stale.
      if (cell.question === "read-here" && !isMajority && sides.length === 2) assert.ok(cell.stale > 0);
    }
  assert.ok(found.differences.every((difference) => !difference.includes("could write")));
  assert.ok(
    found.differences.some((difference) =>
      difference.includes("stale reads missed previously acknowledged writes"),
    ),
  );
});

test("active/active PostgreSQL: each side keeps serving, and neither sees the other's writes", async () => {
  const { code, found } = await table("examples/active-active.yaml");
  assert.deepEqual(found.differences, []);
  assert.equal(code, 0);
  assert.deepEqual(
    found.cuts.map(({ cells }) => cells.map(describeCell)),
    [
      Array.from({ length: 2 }, () =>
        ["write", "read", "read-here"].map((each) => `1 ${each}: yes, as documented`),
      ).flat(),
    ],
  );
  assert.ok(
    found.cuts[0]?.cells.every(({ question: requestKind, stale }) => requestKind === "write" || stale > 0),
  );
  assert.ok(found.latency.every(({ site, by, p50Ms }) => by === site && p50Ms !== null));
});

test("with readOnlyWithoutQuorum, an isolated standby serves its read-only port, and an isolated primary does not", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-read-only-"));
  const plan = join(directory.path, "plan.yaml");
  await writeFile(plan, editedExample("postgresql-synchronous", { "strategy.readOnlyWithoutQuorum": "5m" }));
  const { found } = await table(plan);
  assert.deepEqual(found.differences, []);
  const isolated = found.cuts.flatMap(({ cells, leader }) =>
    cells
      .filter(({ side, question }) => side.length === 1 && question === "read-here")
      .map(({ side, served }) => `${side[0] === leader ? "primary" : "standby"}: ${served}`),
  );
  assert.deepEqual([...new Set(isolated)].sort(), ["primary: no", "standby: yes"]);
});
