// Runs test files with node:test, prints their output as one report, and counts the results.
import { relative, resolve } from "node:path";
import { PassThrough } from "node:stream";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { pathToFileURL } from "node:url";
import "./test-seed.ts";
import type { TestProgress } from "./test-progress.ts";

const REASON_CHARACTERS_MAX = 2_000;
const LONGEST_LISTED = 25;
const execArgv = ["--import", import.meta.resolve("./test-seed.ts")];

export interface TestFiles {
  /** Runs the files in this process, for tests that take less time than starting one. */
  readonly together: (files: readonly string[]) => Promise<void>;
  /** Runs each file in a process of its own. */
  readonly each: (files: readonly string[], atOnce: number) => Promise<void>;
  /** Prints the summary. Returns false if a test failed. */
  readonly end: () => Promise<boolean>;
}

export interface TestFilesOptions {
  /** Returns the time limit for one test of the file. */
  readonly timeoutMsOf: (file: string) => number;
  /** A skipped test is a failure. */
  readonly isStrict: boolean;
  readonly progress: TestProgress;
}

const print = (text: string): void => void process.stdout.write(text);

export function testFiles({ timeoutMsOf, isStrict, progress }: TestFilesOptions): TestFiles {
  const report = new PassThrough({ objectMode: true });
  const printed = (async () => {
    for await (const chunk of report.compose(new spec())) print(chunk as string);
  })();
  let passed = progress.earlier.reduce((sum, result) => sum + result.passed, 0);
  const failures: string[] = [];
  const skipped: string[] = [];
  for (const result of progress.earlier) {
    const line = `${result.file}: in an earlier part of this run\n`;
    failures.push(...Array.from({ length: result.failed }, () => line));
    (isStrict ? failures : skipped).push(...Array.from({ length: result.skipped }, () => line));
  }
  const durations = new Map<string, number>();

  async function runOnce(files: readonly string[], isolation: "none" | "process"): Promise<void> {
    const name = files.length === 1 ? (files[0] ?? "") : `${files.length} files together`;
    const timeoutMs = Math.max(...files.map(timeoutMsOf));
    const fromMs = performance.now();
    const passedIn = new Map<string, number>();
    const skippedIn = new Map<string, number>();
    let failed = 0;
    const fail = (reason: string) => {
      failed += 1;
      // An interruption must not erase it. The final result supersedes this one.
      if (failed === 1)
        for (const file of files) progress.record({ file, passed: 0, failed, skipped: 0, seconds: 0 });
      failures.push(`${name}: ${reason.replaceAll(/\s*\n\s*/g, " ")}\n`);
      print(`failed: ${name}: ${reason}\n`); // at once, because an interrupted run prints no summary
    };
    // Node has no timeout for a process that keeps running after its tests are over.
    const silent = new AbortController();
    const silenceMs = timeoutMs + 60_000;
    const watch = setTimeout(() => {
      fail(`no test has ended for ${silenceMs / 1_000} s`);
      if (isolation === "none") process.exit(1); // a test in this process cannot be stopped
      silent.abort();
    }, silenceMs);
    watch.unref(); // tests in this process are over when nothing keeps it alive
    const stream = run(
      isolation === "none"
        ? { files, isolation }
        : { files, isolation, concurrency: 1, timeout: timeoutMs, execArgv, signal: silent.signal },
    );
    // A test process sends its summary last, so one without it has exited early.
    let hasEnded = isolation === "none";
    stream.on("test:summary", ({ file }) => {
      hasEnded ||= file !== undefined;
    });
    // In this process, an uncaught error outside a running test fails no test. Node only reports it in a diagnostic.
    stream.on("test:diagnostic", ({ file, message }) => {
      if (file === undefined && message.startsWith("Error: ")) fail(message);
    });
    stream.on("test:complete", () => watch.refresh());
    stream.on("test:pass", (event) => {
      if (event.file?.endsWith(event.name) === true) return; // Node reports a file without tests as one passing test
      // Node names the file that calls `test`, which may be one that the test file imports.
      const file = files.length === 1 ? name : relative(".", event.file ?? "");
      const why = event.skip ?? event.todo;
      const isPassedTest = why === undefined && event.details.type === "test";
      passedIn.set(file, (passedIn.get(file) ?? 0) + Number(isPassedTest));
      passed += Number(isPassedTest);
      if (why === undefined) return;
      const skip = `${event.name}: ${why === true ? "no reason given" : String(why)}`;
      skippedIn.set(file, (skippedIn.get(file) ?? 0) + 1);
      if (isStrict) fail(`a test was skipped: ${skip}`);
      else skipped.push(`  ${file}: ${skip}\n`);
    });
    stream.on("test:fail", (event) => {
      // A suite fails with each of its tests, and by itself when one of its hooks does.
      const { type, error } = event.details;
      if (type === "test" || !("failureType" in error) || error.failureType !== "subtestsFailed")
        fail(`${event.name}: ${String(error.cause ?? error).slice(0, REASON_CHARACTERS_MAX)}`);
    });
    // The events of a file are reported together, because the reporter crashes when the suites of two files interleave.
    const events: unknown[] = [];
    for await (const event of stream) if (!isSummary(event)) events.push(event);
    for (const event of events) report.write(event);
    clearTimeout(watch);
    const seconds = (performance.now() - fromMs) / 1_000;
    durations.set(name, Math.round(seconds));
    // Node drops the error of a file that throws after it has declared a test. Importing the file again only repeats that error.
    if (failed === 0 && isolation === "none")
      for (const file of files)
        await import(pathToFileURL(resolve(file)).href).catch((cause: unknown) =>
          fail(`${file} could not be loaded completely: ${String(cause)}`),
        );
    if (failed === 0)
      for (const file of files)
        if ((passedIn.get(file) ?? 0) === 0 && !skippedIn.has(file)) fail(`no test ran in ${file}`);
    if (failed === 0 && !hasEnded) fail("the process exited before its tests had ended");
    // A failure counts against every file of its process.
    for (const file of files)
      progress.record({
        file,
        passed: passedIn.get(file) ?? 0,
        failed,
        skipped: skippedIn.get(file) ?? 0,
        seconds: seconds / files.length,
      });
  }

  return {
    together: async (files) => {
      if (files.length > 0) await runOnce(files, "none");
    },
    each: async (files, atOnce) => {
      const waiting = [...files];
      const lane = async () => {
        for (let next = waiting.shift(); next !== undefined; next = waiting.shift())
          await runOnce([next], "process");
      };
      await Promise.all(Array.from({ length: atOnce }, lane));
    },
    end: async () => {
      report.end();
      await printed;
      const longest = [...durations]
        .filter(([, seconds]) => seconds > 0)
        .sort(([, a], [, b]) => b - a)
        .slice(0, LONGEST_LISTED);
      if (longest.length > 0)
        print(`\nlongest:\n${longest.map(([name, seconds]) => `  ${seconds} s ${name}\n`).join("")}`);
      for (const [commit, results] of Map.groupBy(progress.earlier, (result) => result.commit))
        print(`\nresumed: ${results.length} files ran earlier, at commit ${commit}\n`);
      if (skipped.length > 0) print(`\nskipped:\n${skipped.join("")}`);
      if (failures.length > 0) print(`\nfailures:\n${failures.join("")}`);
      const skips = skipped.length === 0 ? "" : `, ${skipped.length} skipped`;
      print(`\n${passed} passed, ${failures.length} failed${skips}\n`);
      return failures.length === 0;
    },
  };
}

/** Node's own counts at the end of one file. */
const isSummary = (event: { readonly type: string; readonly data: unknown }) =>
  event.type === "test:summary" ||
  (event.type === "test:diagnostic" && (event.data as { readonly file?: string }).file === undefined);
