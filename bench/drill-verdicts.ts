// Repeats an example's lose-site drill, and counts the runs without a verdict and those whose clients did not recover.
// It records the reasons of every run that does not exit with 0. With --busy-loop, another process keeps one core busy.
//
//   npm run -s bench -- drill-verdicts [--example postgresql-synchronous] [--runs 20] [--busy-loop]
import { parseArgs } from "node:util";
import { startProcess } from "../src/platform/runtime/process.ts";
import { progress } from "../test/support/provisioning.ts";
import { type ExampleDrill, runExampleDrill } from "./drills/example-drill.ts";
import { reasonsOf, unsuccessfulRuns } from "./drills/unsuccessful-runs.ts";
import { medianOfAll, noneBar, report, reported, timeBar } from "./report.ts";
import { putRedisOnPath } from "../test/support/redis-on-path.ts";

const BUSY_INCONCLUSIVE_SHARE_MAX = 0.1;
const { values } = parseArgs({
  options: {
    example: { type: "string", default: "postgresql-synchronous" },
    runs: { type: "string", default: "20" },
    "busy-loop": { type: "boolean", default: false },
  },
});
const isBusy = values["busy-loop"];

if (values.example === "any-program") await putRedisOnPath(AbortSignal.timeout(120_000));

/** It has its own session, as other work on the machine would, and ends when its input closes. */
const busyLoop = isBusy
  ? await startProcess(["sh", "-c", "while :; do :; done & read -r _; kill $!; wait"], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
    })
  : null;
/** An error stands for a drill that was aborted without a result. */
const outcomes: (ExampleDrill | Error)[] = [];
try {
  while (outcomes.length < Number(values.runs)) {
    const run = await runExampleDrill(null, values.example).catch((cause: Error) => cause);
    outcomes.push(run);
    progress(
      run instanceof Error
        ? run.message
        : `exit code ${run.exitCode}, RTO ${run.status.rtoMs} ms ${reasonsOf(run).join("; ")}`,
    );
  }
} finally {
  busyLoop?.process.stdin?.end();
  await busyLoop?.exited;
}

const runs = outcomes.map((run) => (run instanceof Error ? null : run));
const unsuccessful = unsuccessfulRuns(outcomes);
const exitCodes = runs.map((run) => run?.exitCode ?? null);
const inconclusive = exitCodes.filter((code) => code !== 0 && code !== 1).length;
const inconclusiveMax = isBusy ? Math.floor(runs.length * BUSY_INCONCLUSIVE_SHARE_MAX) : 0;
const rtosMs = runs.map((run) => run?.status.rtoMs ?? null);
await report(`drill-verdicts-${values.example}${isBusy ? "-busy" : ""}`, [
  {
    ...reported("runs without a verdict", inconclusive, "", exitCodes),
    bar: `<= ${inconclusiveMax}`,
    met: inconclusive <= inconclusiveMax,
  },
  noneBar(
    "runs whose clients did not recover",
    runs.map((run) => Number(run?.status.clients?.some(({ state }) => state !== "served") ?? true)),
  ),
  timeBar("median RTO", rtosMs, medianOfAll(rtosMs), null),
  reported("runs that did not exit with 0", unsuccessful.length, "", unsuccessful),
]);
