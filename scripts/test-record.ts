// Keeps the first outcome of each test file at one commit, so that a long run can be made in parts and published.
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { currentCommit, type RecordedResult, type TestProgress } from "./test-progress.ts";

const COLUMNS = ["file", "commit", "passed", "failed", "skipped", "seconds"] as const;
const HEADER = COLUMNS.join("\t");
const ROW = /^([^\t]+)\t([^\t]+)\t(\d+)\t(\d+)\t(\d+)\t(\d+)$/;

/** Unlike a resumed run, this never repeats a file that failed. */
export function testRecord(
  wanted: readonly string[],
  path: string,
  refuse: (message: string) => never,
): TestProgress {
  const commit = currentCommit();
  if (commit.endsWith("-dirty")) refuse("--record needs a work tree without changes: commit them first");
  if (!existsSync(path)) writeFileSync(path, `${HEADER}\n`);
  const [header, ...rows] = readFileSync(path, "utf8").split(/\r?\n/);
  if (header !== HEADER || rows.pop() !== "") refuse(`${path} is not a whole test record: name a new file`);
  const results = new Map<string, RecordedResult>();
  for (const row of rows) {
    const [, file = "", recordedAt, ...counts] =
      ROW.exec(row) ?? refuse(`${path} has an invalid row: ${row}`);
    if (recordedAt !== commit)
      refuse(`${path} is of commit ${recordedAt}: check that out, or name a new file`);
    const [passed = 0, failed = 0, skipped = 0, seconds = 0] = counts.map(Number);
    results.set(file, { file, commit, passed, failed, skipped, seconds });
  }
  return {
    remaining: wanted.filter((file) => !results.has(file)),
    earlier: wanted.flatMap((file) => results.get(file) ?? []),
    record(result) {
      const row = { ...result, commit, seconds: Math.round(result.seconds) };
      appendFileSync(path, `${COLUMNS.map((column) => row[column]).join("\t")}\n`);
    },
  };
}
