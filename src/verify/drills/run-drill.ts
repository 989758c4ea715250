// Runs one drill: serve → load → predict → fault → heal → read-back → check → evidence. The sequence is the same for
// every drill target (src/verify/sites/contract.ts). Nothing inside a site is notified of the fault.
import type { DrillResult, DrillSpec } from "../../core/results/drill-result.ts";
import { OutlastError } from "../../core/outcome.ts";
import { createEvidence, drillId, type EvidenceWriter, reopenEvidence } from "../evidence/write-evidence.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { throwIfInterrupted } from "../../platform/runtime/interrupted.ts";
import type { AnyCriteria, DrillProgress, DrillSites, OpenDrillSites } from "../sites/contract.ts";
import { concludeDrill, type ConcludeInput } from "./conclude.ts";
import { doubtsAboutSuspension } from "./instruments.ts";

export interface DrillRunOptions {
  readonly evidenceRoot: string;
  readonly series: DrillResult["metadata"]["series"];
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Receives progress events for live display. */
  readonly onProgress: (progress: DrillProgress) => void;
}

const PHASES = { startClients: "starting clients", readBack: "reading back all writes" };

export async function runDrill(
  openSites: OpenDrillSites<AnyCriteria>,
  options: DrillRunOptions,
): Promise<DrillResult> {
  const { clock, signal, onProgress } = options;
  const originNs = clock.nowNs();
  await using sites = openSites(originNs);
  async function startEvidence(spec: DrillSpec): Promise<RunningDrill> {
    const start = clock.wall();
    const evidence = await createEvidence(options.evidenceRoot, {
      id: drillId(start, spec),
      planName: sites.name,
      planText: sites.planText,
      recipeText: sites.recipeText,
      start,
      spec,
      series: options.series,
    });
    return { sites, spec, evidence, originNs };
  }
  const spec = await sites.waitUntilReady().catch(async (error: unknown) => {
    if (sites.requestedSpec === undefined || signal.aborted) throw error;
    // A failure to save the logs must not replace the reason why the sites did not start.
    const phase = await startEvidence(sites.requestedSpec)
      .then((drill) => recordAbort(drill, signal, error).then(() => drill.evidence.logsDirectory))
      .then(
        (directory) => `the logs of the failed start are in ${directory}`,
        (cause: unknown) => `the logs of the failed start could not be saved: ${String(cause)}`,
      );
    onProgress({ kind: "phase", phase });
    throw error;
  });
  const drill = await startEvidence(spec);
  const { evidence } = drill;
  return await withAbortRecorded(drill, options, async () => {
    onProgress({ kind: "phase", phase: (sites.progressMessages ?? PHASES).startClients, isRoutine: true });
    const suspendedBeforeMs = clock.suspendedMs?.() ?? 0;
    await sites.startClients(evidence);
    throwIfInterrupted(signal);
    const estimate = sites.predict();
    const prediction = estimate === null ? null : await evidence.writePrediction(estimate, clock.wall());
    const predictedRpoMs = prediction?.recoveryPointMs;
    if (predictedRpoMs !== undefined)
      onProgress({
        kind: "phase",
        phase: `predicted RPO: at most ${(predictedRpoMs / 1_000).toFixed(1)} s`,
      });
    const { redundancyRestoredAtMs } = await sites.runFault(evidence);
    const doubts = doubtsAboutSuspension((clock.suspendedMs?.() ?? 0) - suspendedBeforeMs);
    return await finish(drill, options, { prediction, redundancyRestoredAtMs, doubts });
  });
}

/** Completes a drill that ended before its read-back. `openSites` must return the sites as that drill left them. */
export async function finishDrill(
  openSites: OpenDrillSites,
  unfinished: { readonly directory: string; readonly result: DrillResult; readonly originNs: bigint },
  options: DrillRunOptions,
): Promise<DrillResult> {
  const { directory, result, originNs } = unfinished;
  await using sites = openSites(originNs);
  const { scenario, site } = result.spec; // keep the original drill's fault
  const spec = { ...(await sites.waitUntilReady()), scenario, site };
  const evidence = await reopenEvidence(directory, result);
  const drill: RunningDrill = { sites, spec, evidence, originNs };
  return await withAbortRecorded(drill, options, () =>
    finish(drill, options, { prediction: result.status.predicted, redundancyRestoredAtMs: null }),
  );
}

interface RunningDrill {
  readonly sites: DrillSites<AnyCriteria>;
  readonly spec: DrillSpec;
  readonly evidence: EvidenceWriter;
  readonly originNs: bigint;
}

async function finish(
  drill: RunningDrill,
  { onProgress, signal, evidenceRoot }: DrillRunOptions,
  observations: Pick<ConcludeInput, "prediction" | "redundancyRestoredAtMs" | "doubts">,
): Promise<DrillResult> {
  const { readBack } = drill.sites.progressMessages ?? PHASES;
  if (readBack !== null) onProgress({ kind: "phase", phase: readBack, isRoutine: true });
  const { failures } = await drill.sites.readBack(drill.evidence);
  throwIfInterrupted(signal);
  onProgress({ kind: "phase", phase: "checking the history", isRoutine: true });
  return await concludeDrill({ ...drill, ...observations, readBackFailures: failures, evidenceRoot });
}

async function withAbortRecorded(
  drill: RunningDrill,
  { signal }: DrillRunOptions,
  body: () => Promise<DrillResult>,
): Promise<DrillResult> {
  try {
    return await body();
  } catch (error) {
    await recordAbort(drill, signal, error);
    throw error;
  }
}

async function recordAbort(drill: RunningDrill, signal: AbortSignal, error: unknown): Promise<void> {
  const reason =
    error instanceof OutlastError ? `${error.failure.code} ${error.failure.what}` : String(error);
  const logWarnings = await saveLogs(drill).catch((cause: unknown) => [
    `logs could not be saved: ${String(cause)}`,
  ]);
  await drill.evidence.abort([signal.aborted ? "interrupted" : reason, ...logWarnings]);
}

/** Saves the logs of an aborted drill for diagnosis. */
async function saveLogs({ sites, evidence, originNs }: RunningDrill): Promise<readonly string[]> {
  const warnings = await sites.saveLogs(evidence.logsDirectory);
  await evidence.mergeEvents(originNs);
  return warnings;
}
