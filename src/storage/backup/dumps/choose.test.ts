import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseNewestBackup } from "./choose.ts";
import { splitPattern } from "./pattern.ts";

const NOW_MS = Date.parse("2027-01-08T12:00:00Z");
const HOUR_MS = 3_600_000;

/** An entry is "NAME" or "NAME@HOURS", with the age of the file. A directory ends with "/". */
function choose(location: string, entries: string) {
  const listing = entries.split(/\s+/).map((entry) => {
    const [name = "", hours = "0"] = entry.split("@");
    return {
      name: name.replace(/\/$/, ""),
      isDirectory: name.endsWith("/"),
      bytes: 1,
      modifiedMs: NOW_MS - Number(hours) * HOUR_MS,
    };
  });
  return chooseNewestBackup(listing, splitPattern(`/${location}`).pattern, NOW_MS);
}

for (const [title, location, entries, expected] of [
  [
    "the date in a name counts more than the time of a copy",
    "",
    "s-2027-01-07.sql@0 s-2027-01-08.sql@5",
    "file s-2027-01-08.sql",
  ],
  [
    "a date in the future hides nothing",
    "",
    "s-2072-01-01.sql@48 s-2027-01-08.sql@5",
    "file s-2027-01-08.sql",
  ],
  [
    "a change of format keeps the series",
    "",
    "s-20270107.sql.gz s-20270108.dump.age",
    "file s-20270108.dump.age",
  ],
  [
    "dates with the day first go by the files' times",
    "",
    "s-31-12-2026.sql@192 s-08-01-2027.sql@1",
    "file s-08-01-2027.sql",
  ],
  ["so do the names of months", "", "s-31Dec2026.sql@192 s-08Jan2027.sql@1", "file s-08Jan2027.sql"],
  ["so do weekdays", "", "s-Thursday.sql@25 s-Friday.sql@1", "file s-Friday.sql"],
  [
    "a pattern without dates goes by the files' times",
    "b-*.sql",
    "b-9.sql@30 b-10.sql@6 c.sql@0",
    "file b-10.sql",
  ],
  [
    "checksums and logs are ignored",
    "s-*",
    "s-20270107.sql s-20270108.sql.sha256 s-20270108.log s-20270108.sql.md5",
    "file s-20270107.sql",
  ],
  ["a named file is taken, whatever its name", "dump.txt", "dump.txt other.sql", "file dump.txt"],
  [
    "an upload matches the pattern",
    "*.gz",
    "s-20270107.sql.gz s-20270108.sql.gz.part",
    "unfinished s-20270108.sql.gz",
  ],
  [
    "so does one of rsync",
    "s-*.gz",
    "s-20270107.sql.gz .s-20270108.sql.gz.Ab3dEf",
    "unfinished s-20270108.sql.gz",
  ],
  [
    "an upload that was abandoned earlier does not matter",
    "",
    "s-20270107.sql.tmp s-20270108.sql",
    "file s-20270108.sql",
  ],
  [
    "a dated directory is one backup",
    "b",
    "b/2027/01/07/a.sql b/2027/01/08/a.sql b/2027/01/08/c.sql",
    "file b/2027/01/08/a.sql, file b/2027/01/08/c.sql",
  ],
  [
    "an empty one is not passed over",
    "",
    "2027-01-07/a.sql 2027-01-08/ 2027-01-08/dump.log",
    "empty 2027-01-08",
  ],
  ["nor is one without a match", "*/a.sql", "2027-01-07/a.sql 2027-01-08/c.sql", "empty 2027-01-08"],
  [
    "a run may cross midnight",
    "",
    "a-20270106-2350.sql c-20270107-0010.sql a-20270107-2350.sql c-20270108-0010.sql",
    "file a-20270107-2350.sql, file c-20270108-0010.sql",
  ],
  [
    "an earlier run does not fill a gap",
    "",
    "a-20270108-1000.sql c-20270108-1005.sql a-20270108-1100.sql",
    "file a-20270108-1100.sql",
  ],
  [
    "copies for retention are one series",
    "",
    "daily/s-20270108.sql weekly/s-20270103.sql daily/s-latest.sql",
    "file daily/s-20270108.sql",
  ],
  [
    "overwritten globals belong to the run",
    "",
    "globals.sql@9 old.sql@99 latest.sql@9 s-20270107.sql@33 s-20270108.sql@9",
    "file globals.sql, file s-20270108.sql",
  ],
  [
    "a directory without dates is one backup",
    "n",
    "n/globals.sql@3 n/s.dump@1 n/README",
    "file n/globals.sql, file n/s.dump",
  ],
  [
    "the pieces of split are joined",
    "",
    "s-20270107.gz.aa s-20270108.gz.ab s-20270108.gz.aa",
    "pieces s-20270108.gz.",
  ],
  ["numbered ones too", "s.sql.*", "s.sql.002@1 s.sql.001@2", "pieces s.sql."],
  ["a missing piece is noticed", "", "s.sql.00 s.sql.02", "gapped s.sql."],
  ["the days of a month are no pieces", "s.sql.*", "s.sql.01@30 s.sql.02@6", "file s.sql.02"],
  [
    "a base backup is not looked into",
    "",
    "b/PG_VERSION b/base/1/PG_VERSION b/log/pg-2027-01-08.log",
    "directory b",
  ],
  [
    "nor is mongodump's directory",
    "",
    "20270107/s/a.bson 20270108/s/log_20270101.bson 20270108/t/a.bson",
    "directory 20270108",
  ],
  ["SQLite's log is no backup", "*.db*", "a.db@2 a.db-wal@1 a.db-shm@0", "file a.db"],
  ["** matches at any depth", "**/*.sql", "x/y/s-20270108.sql s-20270107.dump", "file x/y/s-20270108.sql"],
  ["nothing matches", "*.dump", "s.sql", undefined],
] as const)
  test(title, () => {
    assert.equal(
      choose(location, entries)
        ?.items.map(({ kind, name }) => `${kind} ${name}`)
        .join(", "),
      expected,
    );
  });

test("the pieces are in order, and SQLite's log stays with its database", () => {
  const names = (location: string, entries: string) =>
    choose(location, entries)?.items[0]?.entries.map(({ name }) => name);
  assert.deepEqual(names("", "xac xaa xab"), ["xaa", "xab", "xac"]);
  assert.deepEqual(names("*.db", "a.db a.db-wal"), ["a.db", "a.db-wal"]);
});

test("a series gives its longest recent interval, what the run lacks, and a bound on the data's time", () => {
  const chosen = choose("", "s-20270101.sql s-20270104.sql c-20270104.sql s-20270105.sql");
  assert.equal(chosen?.intervalMs, 72 * HOUR_MS);
  assert.deepEqual(chosen?.omittedNames, ["c-20270104.sql"]);
  assert.equal(chosen?.latestMs, Date.parse("2027-01-06T12:00:00Z"));
  assert.equal(choose("", "s-20270108.sql@3")?.latestMs, NOW_MS - 3 * HOUR_MS);
  assert.equal(choose("", "s-20270101.sql")?.intervalMs, null);
});
