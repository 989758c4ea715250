// `outlast demo active-active`: demonstrates the paper's eventually consistent design under a network partition. Two
// partitioned sites charge the same accounts, and the demo reports how far they diverged and what that cost.
import { dirname, join } from "node:path";
import pc from "picocolors";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { printLine, printProgress } from "../../platform/runtime/print.ts";
import { describeDivergence } from "../evidence/text/divergence.ts";
import { EVIDENCE_FILES } from "../evidence/write-evidence.ts";
import { drillHeadline } from "../evidence/text/headline.ts";
import { loadPlan } from "../../plan/load.ts";
import { newSeed } from "../../platform/runtime/random.ts";
import { partitionPair } from "../sites/lab/faults/partitions.ts";
import type { LabDrillRequest } from "../sites/lab/request.ts";
import { drillInNewLab, prepareDrillSession } from "./lab-drill.ts";
import { liveOutput, type VerboseOption } from "./live-output.ts";
import { DEMO_PLAN_FILE } from "../../platform/runtime/directories.ts";

const example = (name: string): string => join(dirname(DEMO_PLAN_FILE), name);
const PLANS = {
  "newest-wins": example("active-active.yaml"),
  "as-they-come": example("active-active-as-it-comes.yaml"),
};
export type DemoConflictRule = keyof typeof PLANS;

const LOAD: LabDrillRequest["load"] = { ratePerSecond: 20, deadlineMs: 1000, profiles: ["kernel"] };
const PHASES_MS: LabDrillRequest["phasesMs"] = { before: 3_000, hold: 6_000, after: 4_000 };

const RULES: Readonly<Record<DemoConflictRule, string>> = {
  "newest-wins": "In a conflict, the newer update wins.",
  "as-they-come": "Conflicts are not resolved, which is PostgreSQL's default.",
};

/** Returns whether the objectives were met, or null if that is unknown. */
export async function demonstrateActiveActive(
  options: VerboseOption & {
    readonly evidence?: string;
    readonly seed?: number;
    readonly conflicts: DemoConflictRule;
  },
  signal: AbortSignal,
): Promise<boolean | null> {
  const file = PLANS[options.conflicts];
  const plan = await loadPlan(file);
  const [first, second] = plan.sites;
  if (first === undefined || second === undefined) throw new RangeError(`${file} has fewer than two sites`);
  printProgress(pc.bold("Outlast: two sites keep accepting writes during a network partition"));
  printProgress(
    `${first.name} and ${second.name}, ${plan.links[0]?.roundTripMs} ms apart, each with PostgreSQL, a front-end, an agent and a DNS server;`,
  );
  printProgress(
    `clients in both regions charge the same accounts, each at its nearest site. ${RULES[options.conflicts]}`,
  );
  const session = await prepareDrillSession(plan, { file, evidence: options.evidence }, signal);
  const result = await drillInNewLab({
    ...session,
    onProgress: liveOutput(options),
    request: {
      fault: partitionPair,
      site: first.name,
      peer: second.name,
      load: LOAD,
      seed: options.seed ?? newSeed(),
      phasesMs: PHASES_MS,
      series: null,
    },
  });
  printProgress(pc.bold(`\n  ${drillHeadline(result)}\n`));
  printResult(result, options.conflicts, session.evidenceRoot);
  return result.status.objectiveMet;
}

function printResult(
  { status, metadata }: DrillResult,
  conflicts: DemoConflictRule,
  evidenceRoot: string,
): void {
  const healAtMs = status.marks.findLast(({ mark }) => mark === "heal")?.atMs ?? null;
  if (status.divergence === undefined)
    printLine("No purchase succeeded, so the divergence between the sites is unknown.");
  else for (const sentence of describeDivergence(status.divergence, healAtMs)) printLine(sentence);
  printLine(`Report: ${evidenceRoot}/${metadata.id}/${EVIDENCE_FILES.report}`);
  printLine(
    conflicts === "newest-wins"
      ? "Next: outlast demo active-active --conflicts as-they-come"
      : "Next: outlast drill run cut-pair -f examples/active-active.yaml --runs 3",
  );
}
