import assert from "node:assert/strict";
import { test } from "node:test";
import { recoveryPointMsOf } from "./recovery-point.ts";

const specs = { mail: { services: [] }, wiki: { services: ["pages"] }, blog: { services: [] } };
const restores = Object.keys(specs).map((application, index) => ({
  application,
  pointInTime: new Date(index * 1_000).toISOString(),
}));

test("the backup of the application that lists the target's Service counts", () => {
  assert.equal(recoveryPointMsOf("http://pages:8080/x", specs, restores), 1_000);
});

test("another application's earlier backup excuses no loss", () => {
  assert.equal(recoveryPointMsOf("http://unlisted", specs, restores), 2_000);
});
