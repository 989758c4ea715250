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
  [
    "an older date in a dated directory is part of a database's name",
    "",
    "2027-01-07/s.sql 2027-01-08/s.sql 2027-01-08/t_20240315.sql",
    "file 2027-01-08/s.sql, file 2027-01-08/t_20240315.sql",
  ],
  [
    "so is an older date in the file's own name",
    "",
    "t_20240315-20270108.sql t_20240316-20270108.sql",
    "file t_20240315-20270108.sql, file t_20240316-20270108.sql",
  ],
  [
    "a database may be named logs",
    "",
    "logs/toc.dat logs/1.dat s/toc.dat log/job.1 old/logs/logs.sql.gz",
    "directory logs, file old/logs/logs.sql.gz, directory s",
  ],
  ["a pattern without dates may match one run", "*.dump", "s.dump@2 c.dump@3", "file c.dump, file s.dump"],
  [
    "an unpacked copy replaces nothing",
    "",
    "s-20270107.sql.gz@34 s-20270108.sql.gz@10 s.sql@0",
    "file s-20270108.sql.gz",
  ],
  [
    "weekly and monthly copies are not loaded beside the newest dumps",
    "",
    `last/c-20270108-000001.sql last/s-20270108-000009.sql daily/c-20270108.sql daily/s-20270108.sql
     daily/s-20270107.sql daily/s-latest.sql weekly/s-202701.sql weekly/s-202653.sql@120 monthly/s-202701.sql`,
    "file last/c-20270108-000001.sql, file last/s-20270108-000009.sql",
  ],
  ["nothing matches", "*.dump", "s.sql", undefined],
] as const)
  test(title, () => {
    const chosen = choose(location, entries);
    assert.equal(chosen?.items.map(({ kind, name }) => `${kind} ${name}`).join(", "), expected);
    assert.equal(chosen?.ambiguity ?? null, null);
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
  assert.deepEqual(chosen?.omitted, [{ name: "c-20270104.sql", mayBelong: false, wasRegular: true }]);
  assert.equal(chosen?.latestMs, Date.parse("2027-01-06T12:00:00Z"));
  assert.equal(choose("", "s-20270108.sql@3")?.latestMs, NOW_MS - 3 * HOUR_MS);
  assert.equal(choose("", "s-20270101.sql")?.intervalMs, null);
});

const withUuid = (time: string, digit: number) =>
  `2027/01/08/dump-20270108-${time}-2027011${digit}-1c2d-4e5f-8a9b-0c1d2e3f4a5b.zip`;

test("names with a UUID after the time are a series", () => {
  const chosen = choose("", ["090000", "100000", "110000"].map(withUuid).join(" "));
  assert.deepEqual(
    [chosen?.name, chosen?.intervalMs, chosen?.ambiguity],
    [withUuid("110000", 2), HOUR_MS, null],
  );
});

for (const [title, location, entries] of [
  ["random suffixes", "", "s-20261201-k3Xa.sql s-20261202-Zp0q.sql"],
  ["random suffixes of one morning", "", "s-20270108-0900-k3Xa.sql s-20270108-1000-Zp0q.sql"],
  ["UUIDs of one run", "", ["020000", "020005"].map(withUuid).join(" ")],
  ["numbers that may be shards", "*.dump", "shard1.dump@3 shard2.dump@2"],
  ["undated names of different nights", "*.dump", "s.dump@2 c.dump@74"],
] as const)
  test(`${title} are ambiguous`, () => assert.match(choose(location, entries)?.ambiguity ?? "", /\.\w+/));

test("what is left out is listed, with whether it may belong to the newest backup", () => {
  const omitted = (entries: string) =>
    choose("", entries)?.omitted.map((each) => `${each.name} ${each.mayBelong}`);
  assert.deepEqual(
    omitted(
      "g-20270108-0200.sql c-20270108-0200.sql s-20270108-0200.sql s-20270108-1000.sql s-20270108-1010.sql",
    ),
    ["g-20270108-0200.sql true", "c-20270108-0200.sql true"],
  );
  assert.deepEqual(omitted("s-20270107.sql s-20270108.sql c-20261201.sql old.sql@99 s-latest.sql"), [
    "c-20261201.sql false",
    "old.sql false",
  ]);
  assert.deepEqual(omitted("s-20261201.sql@900 s.sql@2"), ["s.sql true"]);
});

test("a database that the job used to dump is told from a dump that was taken by hand", () => {
  for (const [entries, expected] of [
    ["s-20270107.sql c-20270107.sql s-20270108.sql", ["c-20270107.sql"]],
    ["c-20270101.sql c-20270102.sql s-20270107.sql s-20270108.sql", ["c-20270102.sql"]],
    ["2027-01-07/s.sql 2027-01-07/c.sql 2027-01-08/s.sql", ["2027-01-07/c.sql"]],
    ["manual-20261201.sql old.sql@99 s-20270107.sql s-20270108.sql", []],
    ["2027-01-07/k3Xa.sql 2027-01-08/Zp0q.sql", []],
    ["2027-01-06/s.sql 2027-01-07/ 2027-01-08/s.sql 2027-01-08/c.sql", []],
  ] as const)
    assert.deepEqual(
      choose("", entries)?.omitted.flatMap(({ name, wasRegular }) => (wasRegular ? name : [])),
      expected,
      entries,
    );
});

test("backups that are kept longer do not lengthen the interval", () => {
  const intervalHours = (days: string) =>
    (choose("", days.replaceAll(/\d+/g, "s-202612$&.sql"))?.intervalMs ?? 0) / HOUR_MS;
  assert.equal(intervalHours("01 08 15 22 27 28 29"), 24);
  assert.equal(intervalHours("01 08 15 22"), 168);
  assert.equal(intervalHours("17 18 21 22"), 72);
});

test("a dated directory is as old as its dumps, if all of them have an older date", () => {
  assert.equal(choose("", "2027-01-08/s-20261201.sql")?.latestMs, Date.parse("2026-12-02T12:00:00Z"));
  assert.equal(choose("", "2027-01-08/s.sql 2027-01-08/t_20240315.sql")?.latestMs, NOW_MS);
});

test("one dated run is a series if a directory or a pattern finds it, but not if it is named", () => {
  const isSeries = (location: string, entries: string) => choose(location, entries)?.isOfDatedSeries;
  assert.equal(isSeries("", "globals-2027-01-06.sql.gz.gpg s-2027-01-06.sql.gz.gpg"), true);
  assert.equal(isSeries("d", "d/ d/s-2027-01-06.sql"), true);
  assert.equal(isSeries("s-*.sql", "s-2027-01-06.sql"), true);
  assert.equal(isSeries("s-2027-01-06.sql", "s-2027-01-06.sql"), false);
  assert.equal(isSeries("d", "d/ d/s.sql"), false);
});
