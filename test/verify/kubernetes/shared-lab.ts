// Runs several drills in one lab, whose sites are Kubernetes clusters or plain namespaces.
import { provisionClusters } from "../../../src/deploy/kubernetes/provision-lab-clusters.ts";
import { drillInLab, type DrillSession, openDrillLab } from "../../../src/verify/sessions/lab-drill.ts";
import { provisionLab } from "../../../src/verify/sessions/open-lab.ts";
import type { DrillResult } from "../../../src/core/results/drill-result.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { readUserText } from "../../../src/platform/runtime/files/files.ts";
import type { LabFault } from "../../../src/verify/sites/lab/faults/fault.ts";
import { loadWithSlowerTimings } from "./slower-timings.ts";

export interface SharedLabOptions {
  readonly example: string;
  readonly onClusters: boolean;
  readonly slowerTimings?: boolean;
  readonly phasesMs: { readonly before: number; readonly hold: number; readonly after: number };
  readonly evidenceRoot: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

export interface DrillOverrides {
  readonly deadlineMs?: number;
  readonly holdMs?: number;
}

export type RunLabDrill = (fault: LabFault, otherwise?: DrillOverrides) => Promise<DrillResult>;

const SEED = 7;

export async function withSharedLab(
  options: SharedLabOptions,
  drills: (drill: RunLabDrill) => Promise<void>,
): Promise<void> {
  const { example, onClusters, phasesMs, evidenceRoot, signal, progress } = options;
  const file = `examples/${example}.yaml`;
  const { plan, planText } =
    options.slowerTimings === true
      ? await loadWithSlowerTimings(file)
      : { plan: await loadPlan(file), planText: await readUserText(file) };
  const clusters = onClusters ? { clusters: await provisionClusters(plan, signal, progress) } : {};
  const session: DrillSession = {
    plan,
    planText,
    software: await provisionLab(plan, signal),
    evidenceRoot,
    signal,
    onProgress: () => undefined,
    ...clusters,
  };
  await using lab = await openDrillLab(session, { seed: SEED });
  let seed = SEED;
  await drills(async (fault, { deadlineMs = 1_000, holdMs = phasesMs.hold } = {}) => {
    const load = {
      ratePerSecond: 15,
      deadlineMs,
      profiles: [lab.context.clientService === undefined ? "kernel" : "service"],
    };
    seed += 1;
    return await drillInLab(
      { fault, site: null, peer: null, load, seed, phasesMs: { ...phasesMs, hold: holdMs }, series: null },
      lab.context,
    );
  });
}
