// Partitions two active/active sites under live clients, and compares the drill's report with the contents of the
// databases and with an independent count from the clients' history.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { PositiveControl } from "../../../../src/verify/sites/lab/positive-controls.ts";
import { partitionPair } from "../../../../src/verify/sites/lab/faults/partitions.ts";
import {
  assertPurchasesCounted,
  differingAccounts,
  runDivergenceDrill,
} from "../../../verify/drills/divergence-drill.ts";

const SITES = ["paris", "frankfurt"] as const;

const drill = (file: string, controls: readonly PositiveControl[] = []) =>
  runDivergenceDrill({
    file,
    fault: partitionPair,
    peer: "frankfurt",
    phasesMs: { before: 2_000, hold: 5_000, after: 2_500 },
    ratePerSecond: 20,
    timeoutMs: 170_000,
    controls,
  });

test("last write wins: the sites converge, and the reported lost updates match the balances", async () => {
  const drilled = await drill("examples/active-active.yaml");
  const { result, divergence } = drilled;
  assertPurchasesCounted(drilled);
  assert.ok((divergence.overwritten ?? 0) > 0);
  assert.ok(divergence.agreedAtMs !== null && divergence.differed.length > 0);
  assert.equal(result.status.verdicts.find(({ model }) => model === "convergence")?.verdict, "valid");
  assert.equal(divergence.olderWon, null);
  assert.ok((divergence.backlog?.most.ageMs ?? 0) > 3_000); // the backlog grew throughout the partition
});

test("without conflict resolution the sites never converge, and exactly the differing accounts are reported", async () => {
  const { result, divergence, contents } = await drill("examples/active-active-as-it-comes.yaml");
  assert.equal(divergence.agreedAtMs, null);
  assert.deepEqual(
    divergence.different.map(({ account }) => account).sort(),
    differingAccounts(contents).sort(),
  );
  for (const { account, holds } of divergence.different)
    assert.deepEqual(
      SITES.map((site) => holds[site]),
      contents.map((each) => each.get(account)),
    );
  const { different, spentTwice } = divergence;
  assert.ok(spentTwice.length > 0);
  // Purchases after the heal would hide a third of the conflicts. A few conflicts precede the fault.
  assert.ok(different.length >= 0.8 * spentTwice.length, `${different.length} of ${spentTwice.length}`);
  assert.equal(result.status.objectiveMet, false);
});

test("positive control: a clock that is a minute ahead is reported with its site", async () => {
  const { divergence, result } = await drill("examples/active-active.yaml", ["clock-apart"]);
  assert.equal(divergence.olderWon?.site, "paris");
  assert.equal(result.status.verdicts.find(({ model }) => model === "convergence")?.verdict, "invalid");
});
