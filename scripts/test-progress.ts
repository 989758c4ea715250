// Records which test files have passed, so that an interrupted or failed run can be resumed.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

export interface FileResult {
  readonly file: string;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly seconds: number;
}

interface RecordedResult extends FileResult {
  readonly commit: string;
}

export interface TestProgress {
  /** The files that still have to run. */
  readonly remaining: readonly string[];
  /** The results of the other files, from earlier runs. */
  readonly earlier: readonly RecordedResult[];
  readonly record: (result: FileResult) => void;
}

function currentCommit(): string {
  if (!existsSync(".git")) return "unknown";
  return execFileSync("git", ["describe", "--always", "--abbrev=8", "--dirty"], { encoding: "utf8" }).trim();
}

function readResults(path: string): Map<string, RecordedResult> {
  if (!existsSync(path)) return new Map();
  const text = readFileSync(path, "utf8");
  try {
    return new Map(Object.entries(JSON.parse(text) as Record<string, RecordedResult>));
  } catch (cause) {
    process.stderr.write(`ignoring the corrupt file ${path}: ${String(cause)}\n`);
    return new Map();
  }
}

/** Without `resume`, the earlier results of the wanted files are forgotten. Those of other files are kept. */
export function testProgress(wanted: readonly string[], resume: boolean): TestProgress {
  const path = "node_modules/.cache/passed-tests.json";
  const results = readResults(path);
  const commit = currentCommit();
  const save = () => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(`${path}.${process.pid}`, JSON.stringify(Object.fromEntries(results), null, 2));
    renameSync(`${path}.${process.pid}`, path);
  };
  if (!resume) for (const file of wanted) results.delete(file);
  save();
  return {
    remaining: wanted.filter((file) => !results.has(file)),
    earlier: wanted.flatMap((file) => results.get(file) ?? []),
    record: (result) => {
      if (result.failed + result.skipped > 0) return;
      results.set(result.file, { ...result, commit });
      save();
    },
  };
}
