// Runs test files of node:test, a process for each, tells what they print as one report, and counts.
import { relative } from "node:path";
import { PassThrough } from "node:stream";
import { run } from "node:test";
import { spec } from "node:test/reporters";

const TOLD_MAX = 2_000;
const LONGEST_TOLD = 25;

type Events = ReturnType<typeof run>;
type Begin = (signal: AbortSignal) => Events;

export interface TestFiles {
  /** All in this process: starting one costs more than such tests. */
  readonly together: (files: readonly string[]) => Promise<void>;
  /** So many at once. What has not begun when no more may begin is left out, and given back. */
  readonly each: (files: readonly string[], atOnce: number) => Promise<readonly string[]>;
  /** The last words: the times, why something failed, how many. False: something did. */
  readonly end: () => Promise<boolean>;
}

export function testFiles({
  timeoutMs,
  beginUntilMs,
}: {
  readonly timeoutMs: number;
  /** By the wall clock. */
  readonly beginUntilMs: number;
}): TestFiles {
  const report = new PassThrough({ objectMode: true });
  const told = (async () => {
    for await (const chunk of report.compose(new spec())) process.stdout.write(chunk as string);
  })();
  const count = { passed: 0, failed: 0 };
  const seconds = new Map<string, number>();
  const reasons: string[] = [];
  const skipped: string[] = [];
  let isCutShort = false;

  async function runOnce(files: readonly string[], begin: Begin): Promise<void> {
    const name = files.length === 1 ? relative(".", files[0] ?? "") : `${files.length} files together`;
    const fromMs = performance.now();
    const seen = new Set<string>();
    // A file whose tests are over but whose process goes on, or one that it left behind, has no timeout in node.
    const silent = new AbortController();
    const silenceMs = timeoutMs + 60_000;
    const watch = setTimeout(() => {
      process.stdout.write(
        `${name}: no test has ended for ${silenceMs / 1_000} s: that counts as a failure\n`,
      );
      silent.abort();
    }, silenceMs);
    watch.unref(); // tests of this very process are over when nothing keeps it alive
    const stream = begin(silent.signal);
    stream.on("test:complete", () => watch.refresh());
    stream.on("test:pass", (event) => {
      if (event.file?.endsWith(event.name) === true) return; // of a file without tests node makes one that passes
      if (event.file !== undefined) seen.add(event.file);
      if (event.details.type === "test" && event.skip === undefined && event.todo === undefined)
        count.passed += 1;
      const why = event.skip ?? event.todo;
      if (why !== undefined)
        skipped.push(`  ${event.name}: ${why === true ? "no reason given" : String(why)}\n`);
    });
    stream.on("test:fail", (event) => {
      if (event.file !== undefined) seen.add(event.file);
      // A suite fails with each of its tests, and by itself when one of its hooks does.
      const { type, error } = event.details;
      const reason = `failed: ${event.name}: ${String(error.cause ?? error).slice(0, TOLD_MAX)}\n`;
      process.stdout.write(reason); // at once: a run that is cut off has no list at its end
      if (type === "test" || !("failureType" in error) || error.failureType !== "subtestsFailed") {
        count.failed += 1;
        reasons.push(reason);
      }
    });
    // All at once: the reporter ends the process when suites of two files that run side by side get into each other.
    const events: unknown[] = [];
    for await (const event of stream) if (!isSummary(event)) events.push(event);
    for (const event of events) report.write(event);
    clearTimeout(watch);
    seconds.set(name, Math.round((performance.now() - fromMs) / 1_000));
    for (const file of files) {
      // Node names the file that calls `test`. In a process of its own that may be one that this file imports.
      if ([...seen].some((each) => files.length === 1 || each.endsWith(file))) continue;
      const reason = `no test ran in ${file}: that counts as a failure\n`;
      process.stdout.write(reason);
      reasons.push(reason);
      count.failed += 1;
    }
  }

  return {
    together: async (files) => {
      if (files.length > 0) await runOnce(files, () => run({ files: [...files], isolation: "none" }));
    },
    each: async (files, atOnce) => {
      const waiting = [...files];
      const lane = async () => {
        while (Date.now() < beginUntilMs) {
          const file = waiting.shift();
          if (file === undefined) return;
          await runOnce([file], (signal) =>
            run({ files: [file], isolation: "process", concurrency: 1, timeout: timeoutMs, signal }),
          );
        }
      };
      await Promise.all(Array.from({ length: atOnce }, lane));
      isCutShort ||= waiting.length > 0;
      return waiting;
    },
    end: async () => {
      report.end();
      await told;
      if (count.passed + count.failed === 0 && !isCutShort) {
        process.stdout.write("no test ran: that counts as a failure\n");
        count.failed = 1;
      }
      const longest = [...seconds]
        .sort(([, a], [, b]) => b - a)
        .slice(0, LONGEST_TOLD)
        .filter(([, each]) => each > 0);
      process.stdout.write(`\nlongest:${longest.map(([name, each]) => `\n  ${each} s ${name}`).join("")}\n`);
      if (skipped.length > 0) process.stdout.write(`\n${skipped.length} skipped:\n${skipped.join("")}`);
      if (reasons.length > 0) process.stdout.write(`\nreasons:\n${reasons.join("")}`);
      process.stdout.write(`\n${count.passed} passed, ${count.failed} failed\n`);
      return count.failed === 0;
    },
  };
}

/** OUTLAST_TEST_BEGIN_UNTIL, in seconds of the epoch: after it no more files begin, so that CI ends within the hour. */
export const beginUntilMs = () =>
  1_000 * Number(process.env["OUTLAST_TEST_BEGIN_UNTIL"] ?? Number.POSITIVE_INFINITY);

export function tellLeftOut(files: readonly string[]): void {
  if (files.length > 0)
    process.stdout.write(
      `\nno time today for (without OUTLAST_TEST_BEGIN_UNTIL all run): ${files.join(" ")}\n`,
    );
}

/** Of one file's run: how many tests it had. */
const isSummary = (event: { readonly type: string; readonly data: unknown }) =>
  event.type === "test:summary" ||
  (event.type === "test:diagnostic" && (event.data as { readonly file?: string }).file === undefined);
