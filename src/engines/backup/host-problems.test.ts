import assert from "node:assert/strict";
import { test } from "node:test";
import { failing, warning, unverified } from "../../core/problem.ts";
import { withSeverityForUse } from "./host-problems.ts";

const PROBLEMS = [failing, warning].map((problem) => problem("DATABASE_UNUSABLE", "", ""));
const severities = (task: Parameters<typeof withSeverityForUse>[1]) =>
  withSeverityForUse(PROBLEMS, task).map(({ severity = "failing" }) => severity);

test("what the host lacks fails every restore except that of a copy for reading", () => {
  assert.deepEqual(severities({}), ["warning", "warning"]);
  assert.deepEqual(severities({ isRehearsal: true }), ["failing", "warning"]);
  assert.deepEqual(severities({ delivery: { role: "replacement", settings: {} } }), ["failing", "warning"]);
});

test("a doubt about the data itself is not lowered for a copy", () => {
  const doubt = unverified("BACKUP_COMPLETENESS_UNKNOWN", "it may lack a part", "run pg_amcheck");
  assert.deepEqual(withSeverityForUse([doubt], {}), [doubt]);
});
