// Repeats the lose-region drill of examples/two-regions.yaml, and runs its positive control.
//
//   npm run -s bench -- regions [--runs 20]
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { removeTree } from "../src/platform/runtime/files/files.ts";
import { editedExample } from "../test/plan/analysis/plans.ts";
import { progress } from "../test/support/provisioning.ts";
import { type ExampleDrill, runExampleDrill } from "./drills/example-drill.ts";
import { medianOfAll, noneBar, report, reported, timeBar } from "./report.ts";

const EXAMPLE = "two-regions";
const PHASES = ["--before", "3", "--hold", "8", "--after", "2"];
const { values } = parseArgs({
  options: { runs: { type: "string", default: "20" } },
});
const directory = await mkdtemp(join(tmpdir(), "outlast-regions-"));

/** Returns null for a drill that was aborted without a result. */
async function loseRegion(plan: string): Promise<ExampleDrill | null> {
  try {
    const run = await runExampleDrill(null, EXAMPLE, PHASES, { scenario: "lose-region", plan });
    const { rtoMs, lostAcknowledgedWrites, reasons } = run.status;
    progress(
      `exit code ${run.exitCode}, RTO ${rtoMs} ms, ${lostAcknowledgedWrites} lost ${reasons.join("; ")}`,
    );
    return run;
  } catch (cause) {
    progress(String(cause));
    return null;
  }
}

// With an RPO of zero for a site as well, the agents would wait for the region to return.
const unenforced = join(directory, "unenforced.yaml");
await writeFile(
  unenforced,
  editedExample(EXAMPLE, { "strategy.acknowledgeFrom": "any-site", "objectives.0.rpo": "30s" }),
);
const controlLoss = (await loseRegion(unenforced))?.status.lostAcknowledgedWrites ?? null;
const runs: (ExampleDrill | null)[] = [];
while (runs.length < Number(values.runs)) runs.push(await loseRegion(`examples/${EXAMPLE}.yaml`));
await removeTree(directory);

const gapsMs = runs.map((run) => run?.status.writeGapMs?.worst ?? null);
const rtosMs = runs.map((run) => run?.status.rtoMs ?? null);
const worstOf = (all: readonly (number | null)[]) =>
  all.includes(null) ? null : Math.max(...all.map(Number));
await report("regions", [
  noneBar(
    "lost acknowledged writes",
    runs.map((run) => run?.status.lostAcknowledgedWrites ?? null),
  ),
  noneBar(
    "runs that did not meet the objectives",
    runs.map((run) => Number(run?.exitCode !== 0)),
    runs.map((run) => ({ exitCode: run?.exitCode ?? null, reasons: run?.status.reasons ?? [] })),
  ),
  timeBar("median RTO", rtosMs, medianOfAll(rtosMs), null),
  timeBar("worst RTO", rtosMs, worstOf(rtosMs), null),
  timeBar("median write gap", gapsMs, medianOfAll(gapsMs), null),
  timeBar("worst write gap", gapsMs, worstOf(gapsMs), null),
  {
    ...reported("writes lost without enforcement", controlLoss, ""),
    bar: "> 0",
    met: controlLoss === null ? null : controlLoss > 0,
  },
]);
