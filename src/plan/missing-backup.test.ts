import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { formatPlan } from "./format.ts";
import { missingBackup } from "./missing-backup.ts";
import { parsePlan } from "./parse.ts";

const example = parse(readFileSync("examples/backup.yaml", "utf8")) as { spec: { backup: object } };
const parsedWith = (keys: object) =>
  parsePlan(stringify({ ...example, spec: { ...example.spec, ...keys } }), "plan.yaml");
function planWith(keys: object) {
  const parsed = parsedWith(keys);
  return "plan" in parsed ? parsed.plan : assert.fail(JSON.stringify(parsed.errors));
}

test("a plan with the user's own data needs backups, or says that another tool takes them", () => {
  assert.equal(missingBackup(planWith({ backup: undefined }))?.code, "NO_BACKUP_IN_PLAN");
  assert.equal(missingBackup(planWith({})), null);
  assert.equal(missingBackup(planWith({ backup: { external: true } })), null);
  const workload = { engine: "postgresql", databases: "ledger" };
  assert.equal(missingBackup(planWith({ backup: undefined, workload })), null);
});

test("external backups start no scheduler, survive formatting, and exclude a repository", () => {
  const plan = planWith({ backup: { external: true } });
  assert.equal(plan.backup, undefined);
  assert.deepEqual(parsePlan(formatPlan(plan), "plan.yaml"), { plan, findings: [] });
  const { findings } = parsedWith({ backup: { external: true, repository: "/mnt/backups" } });
  assert.deepEqual(
    findings.map(({ path }) => path),
    ["spec.backup.repository"],
  );
});

test("only PostgreSQL with a join token needs nothing but the repository", () => {
  const backup = { repository: "/mnt/backups", restoreTest: { every: "never" }, verifyData: false };
  const plan = planWith({ backup });
  assert.partialDeepStrictEqual(plan.backup, {
    source: null,
    passwordFile: "",
    proof: null,
    hasTestsOff: true,
  });
  assert.deepEqual(parsePlan(formatPlan(plan), "plan.yaml"), { plan, findings: [] });
  const errors = (keys: object) =>
    parsedWith({ backup, ...keys })
      .findings.map(({ message }) => message)
      .join();
  assert.match(errors({ workload: { engine: "mariadb", databases: "yours" } }), /"source" is missing/);
  assert.match(errors({ certificates: "none" }), /"passwordFile" is missing/);
});
