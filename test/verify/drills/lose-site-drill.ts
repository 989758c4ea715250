// Runs a lose-site drill from the command line, and checks what must hold for every engine.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { ConsistencyLevel } from "../../../src/core/plan/consistency-level.ts";
import type { DrillResult, DrillResultList } from "../../../src/core/results/drill-result.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { type Edits, editedExample } from "../../plan/analysis/plans.ts";
import { withRelaxedRto } from "../../support/shortest-tolerance.ts";

interface ExampleDrillOptions {
  readonly site: string;
  readonly holdSeconds: number;
  readonly timeoutMs: number;
  readonly rate?: number;
  /** Determines how many replicas a request waits for. */
  readonly level?: ConsistencyLevel;
  readonly scenario?: "lose-site" | "lose-region" | "lose-majority";
  readonly edits?: Edits;
}

export async function runExampleDrill(
  example: string,
  { site, holdSeconds, timeoutMs, rate = 15, level, scenario = "lose-site", edits }: ExampleDrillOptions,
): Promise<{
  readonly code: number | null;
  readonly status: DrillResult["status"];
  readonly progress: string;
}> {
  const evidence = mkdtempSync(join(tmpdir(), `outlast-${example}-drill-`));
  try {
    // The run outlasts the restart of the lost site, which slows a small machine down for a few seconds.
    const load =
      `--site ${site} --rate ${rate} --before 1 --hold ${holdSeconds} --after 6 --seed 7 -o json`.split(" ");
    const plan = join(evidence, "plan.yaml");
    const text =
      edits === undefined ? readFileSync(`examples/${example}.yaml`, "utf8") : editedExample(example, edits);
    const patient = withRelaxedRto(text);
    writeFileSync(plan, level === undefined ? patient : patient.replace(/level: \w+ }/, `level: ${level} }`));
    const commonArguments = ["-f", plan, "--evidence", join(evidence, "drills")];
    const argv = outlastCommand("drill", "run", scenario, ...commonArguments, ...load);
    const { code, stdout, stderr } = await runCommand(argv, { timeoutMs });
    assert.notEqual(stdout, "", stderr.slice(-2_000));
    const [result] = (JSON.parse(stdout) as DrillResultList).items;
    assert.ok(result !== undefined);
    const { status } = result;
    assert.equal(status.phase, "complete");
    return { code, status, progress: stderr };
  } finally {
    const keptLogs = process.env["OUTLAST_TEST_LOGS"];
    if (keptLogs !== undefined) cpSync(evidence, join(keptLogs, basename(evidence)), { recursive: true });
    rmSync(evidence, { recursive: true, force: true });
  }
}

export async function runLoseSiteDrill(
  example: string,
  options: ExampleDrillOptions,
): Promise<DrillResult["status"]> {
  const { code, status } = await runExampleDrill(example, options);
  const details = JSON.stringify({
    verdicts: status.verdicts.map(({ reason }) => reason),
    errors: status.errors,
    clients: status.clients,
    events: status.events,
  });
  assert.equal(code, 0, `exit ${code}: ${status.reasons.join("; ")}\n${details}`);
  assert.ok((status.acknowledgedWrites ?? 0) > 50, `${status.acknowledgedWrites} acknowledged`);
  assert.equal(status.lostAcknowledgedWrites, 0);
  for (const { model, verdict, reason } of status.verdicts)
    assert.equal(verdict, "valid", `${model}: ${reason}`);
  return status;
}
