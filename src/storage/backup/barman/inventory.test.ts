import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { describeBarmanServer } from "./inventory.ts";

const BACKUP = {
  backup_id: "20260105T120000",
  status: "DONE",
  systemid: "7312345678901234567",
  version: 150_018,
  begin_xlog: "0/2000028",
  end_xlog: "0/2000100",
  end_wal: "000000010000000000000002",
  begin_time: "Mon Jan  5 12:00:00 2026",
  end_time: "Mon Jan  5 12:01:00 2026",
  tablespaces: [["fast", 16_384, "/srv/fast"]],
};
const objectsOf = (files: readonly string[]) =>
  files.map((file) => ({
    key: `base/${BACKUP.backup_id}/${file}`,
    bytes: 1,
    lastModified: "2026-02-01T00:00:00Z",
  }));

test("a backup is offered only if its parts are numbered without a gap", () => {
  const parts = fc.subarray([0, 1, 2]);
  const fileOf = (tar: string) => (part: number) => `${tar}${part === 0 ? "" : `_000${part}`}.tar.gz`;
  const isGapless = (numbers: number[]) =>
    numbers.length > 0 && numbers.every((part, index) => part === index);
  fc.assert(
    fc.property(parts, parts, (data, tablespace) => {
      const files = ["backup.info", ...data.map(fileOf("data")), ...tablespace.map(fileOf("16384"))];
      const { cluster, problems } = describeBarmanServer({ backups_list: [BACKUP] }, objectsOf(files));
      const expected = isGapless(data) && isGapless(tablespace) ? [1, 0] : [0, 1];
      assert.deepEqual([cluster?.backups.length, problems.length], expected);
    }),
  );
});

test("a time without a zone is never later than the true one", () => {
  const { cluster } = describeBarmanServer({ backups_list: [BACKUP] }, objectsOf(["data.tar", "16384.tar"]));
  assert.equal(cluster?.backups[0]?.timestamp.start, Date.parse("2026-01-05T12:00:00+14:00") / 1_000);
});

test("a backup that Barman leaves out of its list is a problem, and a running one is not", () => {
  assert.match(
    describeBarmanServer({ backups_list: [] }, objectsOf(["backup.info"])).problems.join(),
    /cannot read/,
  );
  assert.deepEqual(
    describeBarmanServer({ backups_list: [{ ...BACKUP, status: "STARTED" }] }, objectsOf(["backup.info"]))
      .problems,
    [],
  );
});
