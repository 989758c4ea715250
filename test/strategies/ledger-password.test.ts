import assert from "node:assert/strict";
import { mkdir, mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Plan } from "../../src/core/plan/plan.ts";
import { loadPlan } from "../../src/plan/load.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import {
  ledgerPasswordProblems,
  withSiteLedgerPassword,
} from "../../src/strategies/wiring/ledger-password.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-ledger-mode-"));
after(() => removeTree(root));
const withoutKey = await loadPlan("examples/postgresql-synchronous.yaml");
const required: Plan = { ...withoutKey, workload: { ...withoutKey.workload, ledgerPassword: "required" } };

test("a site that was created with a password keeps it if the plan loses the key", async () => {
  const site = join(root, "new");
  await withSiteLedgerPassword(required, site);
  await mkdir(join(site, "member/data"), { recursive: true });
  const atSite = await withSiteLedgerPassword(withoutKey, site);
  assert.equal(atSite.workload.ledgerPassword, "required");
  assert.deepEqual(ledgerPasswordProblems(withoutKey, atSite, true), []);
});

test("data without a password keeps serving under a plan that requires one, and is reported", async () => {
  const site = join(root, "old");
  await mkdir(join(site, "member/data"), { recursive: true });
  const atSite = await withSiteLedgerPassword(required, site);
  assert.equal(atSite.workload.ledgerPassword, "none");
  assert.equal(ledgerPasswordProblems(required, atSite, false)[0]?.code, "LEDGER_WITHOUT_PASSWORD");
});
