import assert from "node:assert/strict";
import { test } from "node:test";
import { decideEventStatuses, type ScheduledEvent } from "./inherited-events.ts";

const RECORDED: ScheduledEvent = {
  db: "app",
  name: "e",
  status: "ENABLED",
  modifiedSecond: 1,
  isJustModified: false,
  dueSecond: null,
};
const REPLICATED = { ...RECORDED, status: "SLAVESIDE_DISABLED" };

function decide(
  recorded: readonly ScheduledEvent[],
  own: readonly ScheduledEvent[],
  { texts = [] as string[], gap = null as string | null, isRestart = false } = {},
): string[] {
  const gtid = { domain: 0, server: 1, sequence: 1 };
  const statements = texts.map((text) => ({ database: "app", text, offset: 0, gtid }));
  const binlog = { statements, gap, lastWriteSecond: 10 };
  return decideEventStatuses(own, { recorded, assumedStatus: () => "ENABLED", binlog, isRestart }).map(
    ({ status, doubt }) => (doubt === null ? status : `${status}, reported`),
  );
}

test("an event that an unrecognised statement has changed is reported", () => {
  const texts = ["SET STATEMENT sql_mode = '' FOR ALTER EVENT e DISABLE"];
  assert.deepEqual(decide([RECORDED], [{ ...REPLICATED, modifiedSecond: 2 }], { texts }), [
    "SLAVESIDE_DISABLED, reported",
  ]);
});

test("without the binlog, a record counts only if no change can share its second", () => {
  assert.deepEqual(decide([RECORDED], [REPLICATED], { gap: "encrypted" }), ["ENABLED"]);
  assert.deepEqual(decide([{ ...RECORDED, isJustModified: true }], [REPLICATED], { gap: "encrypted" }), [
    "SLAVESIDE_DISABLED, reported",
  ]);
});

test("events in databases that differ only in case are kept apart", () => {
  const recorded = [RECORDED, { ...RECORDED, db: "APP", status: "DISABLED" }];
  assert.deepEqual(decide(recorded, [REPLICATED, { ...REPLICATED, db: "APP" }]), ["ENABLED", "DISABLED"]);
});

test("an overdue one-time event stays enabled only on the primary that would have run it", () => {
  const overdue = [{ ...RECORDED, dueSecond: 10 }];
  assert.deepEqual(decide(overdue, overdue), ["DISABLED, reported"]);
  assert.deepEqual(decide(overdue, overdue, { isRestart: true }), ["ENABLED"]);
});
