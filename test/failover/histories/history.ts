// The model-based test of failover on user data: drives real agents through the history that a seed stands for (steps.ts), and checks the
// cluster after every step (checks.ts). The seed fixes the steps and the data; timing differs from run to run. Needs root.
import { cloneOnDebian } from "../../support/clone-on-debian.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import { describeStep, STEPS_PER_HISTORY, stepsOf } from "./steps.ts";
import { type WorkloadName, WORKLOADS } from "./workloads/table.ts";
import type { HistoryCounts } from "./world.ts";

export interface HistoryOptions {
  readonly workload: WorkloadName;
  readonly seed: number;
  readonly steps?: number;
  /** The engine's version in the plan. The default is the newest on this machine. */
  readonly version?: string;
  /** The directory of another build of Outlast. The default is this clone. */
  readonly build?: string;
}

export interface HistoryOutcome {
  /** A "violation" is a failed check. After an "error", the history could not be completed, which is no pass either. */
  readonly failure: {
    readonly kind: "violation" | "error";
    readonly what: string;
    readonly logs: string;
  } | null;
  /** Null if the rig did not report. */
  readonly counts: HistoryCounts | null;
  readonly trace: readonly string[];
}

export type HistoryResult = HistoryOptions & HistoryOutcome;

const STEP_MAX_MS = 600_000;
const limitMsOf = ({ steps = STEPS_PER_HISTORY }: HistoryOptions): number => (1 + steps) * STEP_MAX_MS;

export async function runHistory(options: HistoryOptions): Promise<HistoryResult> {
  await WORKLOADS[options.workload].provision(options.version ?? null);
  const limitMs = limitMsOf(options);
  try {
    const rig = "test/failover/histories/history-rig.ts";
    const [outcome] = await runRig<HistoryOutcome>(rig, [JSON.stringify(options)], limitMs, undefined, false);
    if (outcome === undefined) throw new Error("the rig printed no result");
    return { ...options, ...outcome };
  } catch (cause) {
    return { ...options, failure: { kind: "error", what: String(cause), logs: "" }, counts: null, trace: [] };
  }
}

const PRINT_HISTORY = `const { runHistory } = await import("./test/failover/histories/history.ts");
console.log(JSON.stringify(await runHistory(JSON.parse(process.argv[1]))));`;

export async function runHistoryOnDebian13(options: HistoryOptions): Promise<HistoryResult> {
  const clone = await cloneOnDebian("13");
  const args = ["--input-type=module", "--eval", PRINT_HISTORY, JSON.stringify(options)];
  const { code, stdout, stderr } = await clone.runNode(args, limitMsOf(options) + STEP_MAX_MS);
  if (code !== 0) throw new Error(`the history could not start on Debian 13: ${stderr}`);
  return JSON.parse(stdout) as HistoryResult;
}

export const describeFailure = ({ workload, seed, steps, failure, trace }: HistoryResult): string =>
  [
    `${workload}, seed ${seed}: ${failure?.kind}: ${failure?.what}`,
    "steps:",
    ...stepsOf(seed, WORKLOADS[workload].profile, steps).map(
      (step, at) => `  ${at + 1}. ${describeStep(step)}`,
    ),
    "trace:",
    ...trace.map((line) => `  ${line}`),
  ].join("\n");
