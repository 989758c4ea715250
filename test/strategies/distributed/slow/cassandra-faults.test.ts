// Cassandra at three sites, under network partitions and other faults.
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeDivergence } from "../../../../src/verify/evidence/text/divergence.ts";
import { LAB_PLAN_FILE } from "../../../../src/verify/lab/supervisor/supervisor.ts";
import { outlastCommand } from "../../../../src/platform/runtime/process.ts";
import type { PositiveControl } from "../../../../src/verify/sites/lab/positive-controls.ts";
import { isolateSite } from "../../../../src/verify/sites/lab/faults/partitions.ts";
import { loseSiteWithDisks } from "../../../../src/verify/sites/lab/faults/lose-site.ts";
import type { LabFault } from "../../../../src/verify/sites/lab/faults/fault.ts";
import { LINEARIZABLE_REGISTER } from "../../../../src/checkers/register/linearizable-register.ts";
import {
  type DivergenceDrillOptions,
  assertPurchasesCounted,
  differingAccounts,
  runDivergenceDrill,
} from "../../../verify/drills/divergence-drill.ts";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";
import { runPartitionTable } from "../../../verify/drills/run-partition-table.ts";

const EXAMPLE = "examples/cassandra.yaml";

const drill = (
  controls: readonly PositiveControl[],
  afterwards?: DivergenceDrillOptions["afterwards"],
  fault: LabFault = isolateSite,
) =>
  runDivergenceDrill({
    file: EXAMPLE,
    fault,
    phasesMs: { before: 2_000, hold: 12_000, after: 2_000 },
    ratePerSecond: 15,
    timeoutMs: 270_000,
    controls,
    ...(afterwards === undefined ? {} : { afterwards }),
  });

test("a site is isolated: all sites converge, and the reported lost updates match the balances", async () => {
  const drilled = await drill([]);
  const { result, divergence } = drilled;
  assertPurchasesCounted(drilled);
  assert.ok((divergence.overwritten ?? 0) > 0);
  assert.ok(divergence.agreedAtMs !== null && divergence.differed.length > 0);
  assert.equal(result.status.verdicts.find(({ model }) => model === "convergence")?.verdict, "valid");
  assert.equal(divergence.olderWon, null);
  const { most, over = [] } = divergence.backlog ?? {};
  assert.ok((most?.ageMs ?? 0) > 8_000 && (most?.bytes ?? 0) > 0); // the backlog grew during the partition
  assert.ok((over.at(-1)?.ageMs ?? Infinity) < (most?.ageMs ?? 0)); // and then drained
});

test("positive control: a clock that is a minute ahead is reported with its site, and the counts stay exact", async () => {
  const drilled = await drill(["clock-apart"]);
  assertPurchasesCounted(drilled);
  assert.equal(drilled.divergence.olderWon?.site, "paris");
});

test("positive control: without hints the sites diverge until a repair, which is reported", async () => {
  const { divergence, contents } = await drill(["no-hints"], async (inSite, ask) => {
    assert.match(
      await inSite("paris", outlastCommand("repair", "--file", LAB_PLAN_FILE)),
      /compared \d+ rows/,
    );
    assert.deepEqual(differingAccounts(await ask()), []);
  });
  assert.equal(divergence.agreedAtMs, null);
  assert.ok(divergence.different.length > 0);
  assert.deepEqual(
    divergence.different.map(({ account }) => account).sort(),
    differingAccounts(contents).sort(),
  );
  assert.match(
    describeDivergence(divergence, 0).join("\n"),
    /Paris stores no hints .*hinted_handoff_enabled: false/,
  );
});

test("a site returns without its disks, and accepts clients only once it has caught up", async () => {
  const drilled = await drill([], undefined, loseSiteWithDisks);
  const { result, divergence } = drilled;
  assertPurchasesCounted(drilled);
  const letIn = result.status.events.findLast(
    ({ event, place: site }) => event === "frontend-started" && site === "paris",
  );
  // The hints for the site were delivered before it admitted clients. Later writes reach it like any other site.
  const backlogSample = divergence.backlog?.over.findLast(({ atMs }) => atMs < (letIn?.atMs ?? 0));
  assert.equal(
    backlogSample?.bytes,
    0,
    `${backlogSample?.bytes} bytes were kept for it when clients were let in`,
  );
});

test("with majority writes, a site failure loses nothing and all writes have one order", async () => {
  const drillOptions = { site: "paris", holdSeconds: 20, timeoutMs: 280_000, level: "QUORUM" } as const;
  const { verdicts } = await runLoseSiteDrill("cassandra", drillOptions);
  assert.ok(verdicts.some(({ model }) => model === LINEARIZABLE_REGISTER));
});

test("each consistency level behaves as documented on each side of a partition", async () => {
  const { found } = await runPartitionTable(EXAMPLE, 270_000);
  assert.deepEqual(found.differences, []);
  assert.equal(found.cuts.length, 2); // one site is isolated, or all are
  const levels = ["LOCAL_ONE", "LOCAL_QUORUM", "QUORUM", "EACH_QUORUM", "ALL"];
  for (const { cells } of found.cuts) {
    const writes = cells
      .filter(({ question: operation }) => operation === "write")
      .filter(({ asClaimed }) => asClaimed !== null);
    assert.ok(writes.length > cells.length / 6); // a busy machine leaves some results unknown
    for (const { side, level, served } of writes) {
      const isServed = level.startsWith("LOCAL") || (level === "QUORUM" && side.length === 2);
      assert.equal(served, isServed ? "yes" : "no", `${side.join()} at ${level}`);
    }
    assert.deepEqual([...new Set(cells.map(({ level }) => level))], levels);
  }
});
