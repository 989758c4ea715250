import assert from "node:assert/strict";
import { mkdtemp, readdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { BackupRecord } from "../../../core/backup.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { type Problem, unverified, warning } from "../../../core/problem.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { findLastGoodPoint, type LastGoodPointTask, searchProblems } from "./last-good-point.ts";
import type { LastGoodResult, LastGoodSearchTask } from "../../../engines/backup/contract.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../../../test/support/example-backup-record.ts";

const copy = (day: number): BackupRecord => ({
  ...EXAMPLE_BACKUP_RECORD,
  id: `copy ${day}`,
  from: day * 100,
  to: day * 100 + 1,
  at: `2026-01-0${day}T00:00:00.000Z`,
  since: `2026-01-0${day}T00:00:01.000Z`,
});

/** `found` holds the result of replaying each backup. */
const search = (
  found: Readonly<Record<string, LastGoodResult["outcome"]>>,
  { unchecked: uncheckedPoints = 0, isExhaustive = false, problems = [] as readonly Problem[] } = {},
  progress: (line: string) => void = () => undefined,
) =>
  findLastGoodPoint({
    records: Object.keys(found).map((day) => copy(Number(day))),
    query: { database: "shop", text: "select 1" },
    directory: "/nowhere",
    progress,
    isExhaustive,
    driver: {
      findLastGood: async ({ choice, onProblems }: LastGoodSearchTask) => {
        onProblems(problems);
        const kind = found[choice.backup.id.split(" ")[1] ?? ""];
        return kind === "good-until"
          ? { outcome: kind, at: choice.backup.id, badAt: "later", uncheckedPoints }
          : { outcome: kind, uncheckedPoints };
      },
    },
  } as unknown as LastGoodPointTask);
const doubt = unverified("BINLOG_HAS_STATEMENTS", "the rows may differ", "check them");
const hostWarning = warning("DATABASE_UNUSABLE", "a library is missing", "install it");
const refusedWith = (code: string) => (cause: unknown) =>
  cause instanceof OutlastError && cause.failure.code === code && cause.exitCode === 1;

test("the search ends with the newest backup that contains a good point", async () => {
  assert.equal((await search({ 1: "good-until", 2: "good-until", 3: "never-good" })).at, "copy 2");
  const gap = await search({ 1: "good-until", 2: "good-to-the-end", 3: "never-good" });
  assert.deepEqual([gap.at, gap.badAt], [copy(2).at, copy(3).at], "it went wrong where the log is missing");
});

test("the search fails if the query is still true, or was never true", async () => {
  await assert.rejects(search({ 1: "good-until", 2: "good-to-the-end" }), refusedWith("NO_MISTAKE_FOUND"));
  await assert.rejects(search({ 1: "never-good", 2: "never-good" }), refusedWith("NEVER_GOOD"));
  await assert.rejects(search({}), refusedWith("NEVER_GOOD"));
});

test("the result says what was not checked, and how to search the rest", async () => {
  const never = { 1: "never-good", 2: "never-good" } as const;
  await assert.rejects(search(never), /the query is false at every restorable point/);
  await assert.rejects(
    search(never, { unchecked: 7 }),
    /may have been true at .* 7 points after backup copy 2 .* 7 points after backup copy 1 /,
  );
  const remedy = (isExhaustive: boolean) =>
    search(never, { unchecked: 7, isExhaustive }).then(
      String,
      (cause: unknown) => (cause as OutlastError).failure.next,
    );
  assert.match(await remedy(false), /--exhaustive/);
  assert.match(await remedy(true), /--target-time/);
  const lines: string[] = [];
  await search({ 1: "good-until", 2: "never-good" }, { unchecked: 7 }, (line) => lines.push(line));
  assert.match(lines.at(-1) ?? "", /^warning: .* 7 points after backup copy 2 .*--exhaustive/);
});

test("the problems of trial restores become one problem, unless the final restore reports them", async () => {
  const found = { 1: "good-until", 2: "never-good" } as const;
  const { trialProblems } = await search(found, { problems: [hostWarning, doubt] });
  const [problem, ...others] = searchProblems(trialProblems);
  assert.deepEqual([problem?.code, problem?.severity, others], ["TARGET_UNVERIFIED", "unknown", []]);
  assert.match(problem?.what ?? "", /BINLOG_HAS_STATEMENTS: the rows may differ$/);
  assert.deepEqual(searchProblems(trialProblems, [doubt]), []);
  assert.equal(searchProblems(trialProblems, [{ ...doubt, what: "other rows may differ" }]).length, 1);
});

test("a search that fails mentions the problems of its trial restores", async () => {
  const options = { problems: [doubt] };
  await assert.rejects(search({ 1: "never-good" }, options), /NEVER_GOOD .*the rows may differ/);
  await assert.rejects(search({ 1: "good-to-the-end" }, options), /NO_MISTAKE_FOUND .*the rows may differ/);
});

test("without a log archive, base backups are restored and queried, each in an empty directory", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-mistake-"));
  t.after(() => removeTree(directory));
  const ask = (answers: Readonly<Record<string, string>>, isExhaustive = false) =>
    findLastGoodPoint({
      isExhaustive,
      records: Object.keys(answers).map((day) => ({ ...copy(Number(day)), engine: "etcd" })),
      query: { database: "etcd", text: "/shop/" },
      directory,
      progress: () => undefined,
      driver: {
        restore: async ({ choice }: { readonly choice: { readonly backup: BackupRecord } }) => {
          assert.deepEqual(await readdir(directory), []);
          await writeFile(join(directory, "data"), "");
          return {
            answers: [answers[choice.backup.id.split(" ")[1] ?? ""] ?? null],
            problems: [hostWarning, doubt],
          };
        },
      },
    } as unknown as LastGoodPointTask);
  assert.deepEqual(await ask({ 1: "5", 2: "5", 3: "0", 4: "0" }), {
    at: copy(2).at,
    badAt: copy(3).at,
    trialProblems: [doubt, doubt, doubt],
  });
  const twice = { 1: "5", 2: "0", 3: "5", 4: "0", 5: "0", 6: "5", 7: "0" };
  assert.equal((await ask(twice, true)).at, copy(6).at);
  await assert.rejects(ask({ 1: "5", 2: "5" }), refusedWith("NO_MISTAKE_FOUND"));
  await assert.rejects(ask({ 1: "0" }), refusedWith("NEVER_GOOD"));
});
