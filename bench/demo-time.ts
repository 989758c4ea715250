// Compares the demo's duration and length with an earlier release, in alternating runs with a warm cache.
//
//   npm run -s bench -- demo-time [--release fd6f9ec4] [--runs 5]
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { systemClock as clock } from "../src/platform/runtime/clock.ts";
import { runCommand } from "../src/platform/runtime/process.ts";
import { commandOfBuild, earlierRelease, THIRD_RELEASE } from "../test/released/earlier-release.ts";
import { progress } from "../test/support/provisioning.ts";
import { medianOfAll, noneBar, ratioBar, report, reported } from "./report.ts";

const RATIO_MAX = 0.7;
const LINES_MAX = 40;
const DEMO_MAX_MS = 600_000;
/** A demo that misses its objective or is inconclusive has still run to its end. */
const COMPLETED_CODES = [0, 1, 5];
const { values } = parseArgs({
  options: { release: { type: "string", default: THIRD_RELEASE }, runs: { type: "string", default: "5" } },
});

interface DemoRun {
  readonly durationMs: number;
  readonly lines: number;
  readonly exitCode: number;
}

/** `build` is the directory of a release, or null for this clone. */
async function runDemo(build: string | null): Promise<DemoRun> {
  await using evidence = await mkdtempDisposable(join(tmpdir(), "outlast-evidence-"));
  const startMs = clock.nowMs();
  const { code, stdout, stderr } = await runCommand(
    commandOfBuild(build, "demo", "--evidence", evidence.path),
    { timeoutMs: DEMO_MAX_MS },
  );
  if (code === null || !COMPLETED_CODES.includes(code))
    throw new Error(`the demo exited with ${code}: ${stderr}`);
  const durationMs = Math.round(clock.nowMs() - startMs);
  progress(`${build === null ? "now" : values.release}: ${durationMs} ms, exit code ${code}`);
  return { durationMs, lines: (stdout + stderr).trimEnd().split("\n").length, exitCode: code };
}

const built = await earlierRelease(values.release);
const [before, now]: [DemoRun[], DemoRun[]] = [[], []];
while (now.length < Number(values.runs)) {
  before.push(await runDemo(built));
  now.push(await runDemo(null));
}
const [beforeMs = [], nowMs = []] = [before, now].map((runs) => runs.map(({ durationMs }) => durationMs));
const lines = now.map((run) => run.lines);
await report("demo-time", [
  reported(`duration, ${values.release}`, medianOfAll(beforeMs), "ms", beforeMs),
  reported("duration, now", medianOfAll(nowMs), "ms", nowMs),
  ratioBar("duration, ratio", nowMs, beforeMs, RATIO_MAX),
  {
    ...reported("most lines", Math.max(...lines), "", lines),
    bar: `<= ${LINES_MAX}`,
    met: Math.max(...lines) <= LINES_MAX,
  },
  noneBar(
    "runs that did not exit with 0",
    now.map(({ exitCode }) => Number(exitCode !== 0)),
  ),
]);
