import assert from "node:assert/strict";
import { test } from "node:test";
import { type BackupSpec, backupGroupOf, inDependencyOrder } from "../../../core/backup.ts";
import { backupGroupStatus, formatBackupGroupStatus, backupGroupStatusJson } from "./group-status.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";

const T0 = Date.parse("2026-01-01T00:00:00Z");
const MINUTE = 60_000;
const timeAt = (minute: number): string => new Date(T0 + minute * MINUTE).toISOString();
const shop: BackupSpec = {
  source: "postgres://backup@db/postgres",
  storage: { kind: "folder", path: "/vault" },
  passwordFile: "/p",
  schedule: { kind: "every", ms: 60 * MINUTE },
  recoveryPointMs: MINUTE,
  keep: { last: 7, days: 30 },
  proof: null,
  hasTestsOff: true,
  verifiesData: false,
};
const uploads = {
  name: "uploads",
  source: "file:///srv/uploads",
  schedule: { kind: "every" as const, ms: 15 * MINUTE },
  recoveryPointMs: 15 * MINUTE,
  proof: null,
};
const group = backupGroupOf("shop", { ...shop, with: [{ ...uploads, after: ["shop"] }] });
const copy = (minute: number, more = {}) => ({
  ...EXAMPLE_BACKUP_RECORD,
  id: `copy-${minute}`,
  from: minute,
  to: minute,
  at: timeAt(minute),
  since: timeAt(minute),
  ...more,
});
const files = { workload: "uploads", engine: "files" };

test("the group's RPO is that of its weakest member, which is named", () => {
  const records = [copy(0), copy(30, { kind: "log", id: "log", from: 0 }), copy(20, files)];
  const now = backupGroupStatus(group, records, T0 + 30.5 * MINUTE);
  assert.deepEqual(backupGroupStatusJson(now).amiss, []);
  assert.equal(now.together?.latest, timeAt(20));
  assert.equal(now.together?.weakest, "uploads");
  assert.match(
    formatBackupGroupStatus(now, "shop").at(-1) ?? "",
    /^group: restorable to .*, set by uploads$/,
  );
});

test("a member's problem is reported for the group, under the member's name", () => {
  const now = backupGroupStatus(group, [copy(0)], T0);
  assert.deepEqual(backupGroupStatusJson(now).amiss, ["uploads: there is no backup"]);
  assert.equal(now.together?.latest, null);
  const json = backupGroupStatusJson(now);
  assert.deepEqual(Object.keys(json).slice(-4), ["problems", "amiss", "with", "together"]);
  assert.deepEqual(
    json.problems.map(({ place }) => place),
    ["uploads"],
  );
  assert.deepEqual(
    json.with?.map(({ name, problems, amiss }) => [name, problems.map(({ place }) => place), amiss]),
    [["uploads", [null], ["there is no backup"]]],
  );
});

test("a group of one has the status of its only workload", () => {
  const now = backupGroupStatus(backupGroupOf("shop", shop), [copy(0)], T0);
  assert.equal(now.together, undefined);
  assert.match(formatBackupGroupStatus(now, "shop")[0] ?? "", /^latest restorable point/);
});

test("workloads are ordered after their dependencies, and a cycle is rejected", () => {
  const member = (name: string, ...after: string[]) => ({ name, after });
  const order = inDependencyOrder([member("web", "keys", "shop"), member("shop"), member("keys", "shop")]);
  assert.deepEqual(
    order?.map(({ name }) => name),
    ["shop", "keys", "web"],
  );
  assert.equal(inDependencyOrder([member("a", "b"), member("b", "a")]), null);
});
