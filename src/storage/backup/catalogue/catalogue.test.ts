import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { BackupRecord } from "../../../core/backup.ts";
import { chooseBackup, backupReaches } from "./catalogue.ts";
import { outdatedRecords, containedBatches } from "./retention.ts";
import { recordToLabels, labelsToRecord } from "../repository/labels.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";

const T0 = Date.parse("2026-01-01T00:00:00Z");
/** These tests use the same number for a log position and its time in seconds. */
const timeAt = (second: number): string => new Date(T0 + second * 1_000).toISOString();
const record = (kind: BackupRecord["kind"], from: number, to: number, more: Partial<BackupRecord> = {}) => ({
  ...EXAMPLE_BACKUP_RECORD,
  kind,
  id: `${kind}-${from}-${to}`,
  from,
  to,
  at: timeAt(to),
  since: timeAt(to + 1),
  snapshot: `s-${kind}-${from}-${to}`,
  ...more,
});

test("a base backup reaches as far as the batches that follow it without a gap", () => {
  const records = [
    record("whole", 0, 10),
    record("log", 5, 20),
    record("log", 18, 30),
    record("log", 40, 50),
  ];
  assert.deepEqual(
    backupReaches(records).map(({ until }) => until),
    [timeAt(30)],
  );
  const none = [record("whole", 0, 10), record("log", 11, 20)];
  assert.equal(
    backupReaches(none)[0]?.until,
    timeAt(10),
    "a log that begins after the copy's end does not fit",
  );
  const other = [record("whole", 0, 10), record("log", 5, 20, { cluster: "8" })];
  assert.equal(backupReaches(other)[0]?.until, timeAt(10), "another database's log does not fit");
});

test("a target time is restored from the newest base backup before it, with the fewest batches", () => {
  const records = [
    record("whole", 0, 10),
    record("whole", 30, 40),
    record("log", 5, 20),
    record("log", 5, 45),
    record("log", 40, 60),
  ];
  const found = chooseBackup(records, { kind: "moment", at: timeAt(50) });
  assert.ok("backup" in found);
  assert.deepEqual([found.backup.id, found.logs.map(({ id }) => id)], ["whole-30-40", ["log-40-60"]]);
  const earlier = chooseBackup(records, { kind: "moment", at: timeAt(35) });
  assert.ok("backup" in earlier);
  assert.deepEqual([earlier.backup.id, earlier.logs.map(({ id }) => id)], ["whole-0-10", ["log-5-45"]]);
});

test("a refusal offers the backup's own time if the archive ends before the backup became consistent", () => {
  const engine = "mariadb";
  const records = [record("whole", 0, 10, { engine }), record("log", 5, 20, { engine, at: timeAt(10.001) })];
  assert.deepEqual(chooseBackup(records, { kind: "moment", at: timeAt(15) }), {
    refused: "after",
    latest: timeAt(10),
  });
});

test("an unreachable target is refused with the restorable range", () => {
  const records = [record("whole", 0, 10), record("log", 5, 20), record("whole", 40, 50, { name: "monday" })];
  assert.deepEqual(chooseBackup([], { kind: "latest" }), { refused: "none" });
  assert.deepEqual(chooseBackup(records, { kind: "moment", at: timeAt(3) }), {
    refused: "before",
    earliest: timeAt(11),
  });
  assert.deepEqual(chooseBackup(records, { kind: "moment", at: timeAt(30) }), {
    refused: "gap",
    before: timeAt(20),
    after: timeAt(50),
  });
  assert.deepEqual(chooseBackup(records, { kind: "moment", at: timeAt(60) }), {
    refused: "after",
    latest: timeAt(50),
  });
  assert.deepEqual(chooseBackup(records, { kind: "named", name: "tuesday" }), {
    refused: "name",
    names: ["monday"],
  });
});

test("the full backup of a retained incremental backup is kept, and an incremental backup without one is unusable", () => {
  const trusted = { version: "18.7", branch: [{ timeline: 1, from: 0, tag: "" }] };
  const [complete, first, second] = [
    record("whole", 0, 10, trusted),
    record("whole", 20, 30, { ...trusted, on: "whole-0-10", brought: 1 }),
    record("whole", 40, 50, { ...trusted, on: "whole-0-10", brought: 1 }),
  ] as const;
  const logs = [record("log", 5, 35, trusted), record("log", 35, 60, trusted)];
  const expired = outdatedRecords([complete, first, second, ...logs], { last: 1, days: 0 }, T0 + 3_600_000);
  assert.deepEqual(
    expired.map(({ id }) => id),
    ["whole-20-30", "log-5-35"],
  );
  assert.deepEqual(backupReaches([first, second]), []);
});

test("for any batches, the choice reaches the target without a gap, and retention shortens no restorable range", () => {
  const spans = fc.array(fc.tuple(fc.nat(60), fc.integer({ min: 1, max: 20 })), { maxLength: 12 });
  fc.assert(
    fc.property(spans, spans, fc.nat(90), fc.integer({ min: 1, max: 3 }), (copies, logs, second, lines) => {
      const records = [
        ...copies.map(([from, length], at) => record("whole", from, from + length, { id: `w${at}` })),
        ...logs.map(([from, length], at) =>
          record("log", from, from + length, { id: `l${at}`, line: 1 + (at % lines) }),
        ),
      ];
      const found = chooseBackup(records, { kind: "moment", at: timeAt(second) });
      if ("backup" in found && found.to !== null) {
        let position = found.backup.to;
        for (const log of found.logs) {
          assert.ok(log.from <= position && log.to > position);
          position = log.to;
        }
        assert.ok(position >= second);
      }
      const expired = new Set(outdatedRecords(records, { last: 3, days: 0 }, T0 + 1e9));
      const left = records.filter((each) => !expired.has(each));
      const ids = new Set(left.map(({ id }) => id));
      assert.deepEqual(
        backupReaches(left).map(({ backup, until }) => [backup.id, until]),
        backupReaches(records)
          .filter(({ backup }) => ids.has(backup.id))
          .map(({ backup, until }) => [backup.id, until]),
      );
    }),
    { seed: 20, numRuns: 2_000 },
  );
});

test("contained batches are found as by the naive definition", () => {
  const isWithin = (log: BackupRecord, logs: readonly BackupRecord[]): boolean =>
    logs.some(
      (other) =>
        other !== log &&
        other.from <= log.from &&
        other.to >= log.to &&
        other.line >= log.line &&
        (other.to > log.to || other.from < log.from || other.id > log.id),
    );
  const small = fc.integer({ min: 0, max: 6 });
  fc.assert(
    fc.property(fc.array(fc.tuple(small, small, fc.nat(3), fc.nat(12)), { maxLength: 16 }), (spans) => {
      const logs = spans.map(([from, length, line, id]) =>
        record("log", from, from + length, { id: `l${id}`, line }),
      );
      const found = new Set(containedBatches(logs));
      assert.deepEqual(
        logs.filter((log) => found.has(log)),
        logs.filter((log) => isWithin(log, logs)),
      );
    }),
    { seed: 20, numRuns: 5_000 },
  );
});

test("of overlapping batches, only those needed to span the range are kept", () => {
  const logs = Array.from({ length: 100 }, (_, at) => record("log", at, at + 10));
  const expired = new Set(outdatedRecords([record("whole", 0, 5), ...logs], { last: 1, days: 0 }, T0));
  assert.deepEqual(
    logs.filter((log) => !expired.has(log)).map(({ from }) => from),
    [0, 10, 20, 30, 40, 50, 60, 70, 80, 90, 99],
  );
});

/** A quadratic algorithm would exceed this file's time limit. */
test("a target is found among ten thousand base backups and a hundred thousand batches", () => {
  const records = Array.from({ length: 10_000 }, (_, copy) => [
    record("whole", copy * 100, copy * 100 + 10),
    ...Array.from({ length: 10 }, (_, log) => record("log", copy * 100, copy * 100 + 10 * (log + 1))),
  ]).flat();
  assert.ok("backup" in chooseBackup(records, { kind: "moment", at: timeAt(500_055) }));
  assert.equal(outdatedRecords(records, { last: 10_000, days: 0 }, T0).length, 90_000);
});

test("the newest base backup is always kept, and a later batch replaces an earlier one", () => {
  const records = [record("whole", 0, 10), record("log", 5, 20), record("log", 5, 30)];
  const expired = outdatedRecords(records, { last: 0, days: 0 }, T0 + 1e12);
  assert.deepEqual(
    expired.map(({ id }) => id),
    ["log-5-20"],
  );
});

test("a record survives conversion to labels, and damaged labels or other formats are rejected", () => {
  const named = record("whole", 0, 10, { name: "before-migration" });
  assert.deepEqual(labelsToRecord(recordToLabels(named), "elsewhere"), named);
  const { snapshot, ...groupRecords } = named;
  assert.equal(labelsToRecord(recordToLabels(groupRecords), "itself")?.snapshot, "itself", snapshot);
  const labels = recordToLabels(named);
  const compressed = { ...named, file: "copy.xbstream.zst", writtenBy: "0.2.0" };
  assert.deepEqual([labels[0], recordToLabels(compressed)[0]], ["outlast-backup=1", "outlast-backup=2"]);
  assert.deepEqual(labelsToRecord(recordToLabels(compressed), "elsewhere"), compressed);
  assert.equal(labelsToRecord(["outlast-backup=3", ...labels.slice(1)], "s"), null);
  for (const label of labels.filter((each) => !/^(?:name|of|admin|snapshot)=/.test(each)))
    assert.equal(
      labelsToRecord(
        labels.filter((each) => each !== label),
        "s",
      ),
      null,
      label,
    );
});

test("an idle database's base backup is as recent as the archiver's last poll", () => {
  const backup = record("whole", 10, 10);
  const at = new Date(Date.parse(backup.at) + 3_600_000).toISOString();
  const records = [backup, record("log", 0, 10, { at })];
  assert.equal(backupReaches(records)[0]?.until, at);
  assert.partialDeepStrictEqual(chooseBackup(records, { kind: "moment", at }), { backup, logs: [], to: at });
});
