// Builds a drill's HTML report from its evidence directory. The history is streamed twice, for its duration and then
// for its content, and is never loaded whole.
import { join } from "node:path";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { OutlastError } from "../../core/outcome.ts";
import { readHistory } from "../../checkers/history/read.ts";
import { writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { EVIDENCE_FILES } from "./write-evidence.ts";
import { type LoadedEvidence, listEvidence, loadEvidence } from "./load-evidence.ts";
import { reportPage } from "./report/page.ts";
import { collectSeries, isCharted, type TimeSeriesSet } from "./series.ts";
import { drillResultList } from "./summary.ts";

async function seriesOfHistory(path: string, { status, spec }: DrillResult): Promise<TimeSeriesSet> {
  let lastNs = Math.max(0, ...status.marks.map(({ atMs }) => atMs * 1e6));
  let firstNs = Infinity;
  for await (const { operations } of readHistory(path))
    for (const operation of operations) {
      const atNs = operation.scheduled ?? operation.invoked;
      if (operation.region !== undefined) lastNs = Math.max(lastNs, atNs);
      if (isCharted(operation)) firstNs = Math.min(firstNs, atNs);
    }
  // The charts begin with the clients, because time 0 is before the lab's start-up.
  const faultsAtMs = status.marks.flatMap(({ mark, atMs }) => (mark === "fault" ? [atMs] : []));
  const fromMs = firstNs === Infinity ? 0 : Math.max(0, Math.floor(Math.min(firstNs / 1e6, ...faultsAtMs)));
  const { add, finish } = collectSeries({
    fromMs,
    durationMs: lastNs / 1e6 + 1 - fromMs,
    deadlineMs: spec.load.deadlineMs,
  });
  for await (const { operations } of readHistory(path)) for (const operation of operations) add(operation);
  return finish();
}

/** Returns all runs of a drill's series in order, or just the drill if it belongs to no series. */
export async function runsOfSeries(root: string, result: DrillResult): Promise<readonly DrillResult[]> {
  const series = result.metadata.series;
  if (series === null) return [result];
  const entries = await listEvidence(root);
  const others = entries.flatMap((one) =>
    one.kind === "drill" && one.result.metadata.series?.id === series.id && one.id !== result.metadata.id
      ? [one.result]
      : [],
  );
  return [result, ...others].sort((a, b) => (a.metadata.series?.run ?? 0) - (b.metadata.series?.run ?? 0));
}

/**
 * If the history is unreadable, the charts stay empty and the report says why. The rest of the evidence is still shown.
 */
export async function buildReport(loaded: LoadedEvidence, runs: readonly DrillResult[]): Promise<string> {
  let { result } = loaded;
  let series: TimeSeriesSet = { fromMs: 0, bucketMs: 1_000, buckets: 1, series: [] };
  try {
    if (loaded.historyPath !== null) series = await seriesOfHistory(loaded.historyPath, result);
  } catch (cause) {
    if (!(cause instanceof OutlastError)) throw cause;
    const { what, where } = cause.failure;
    const reasons = [
      ...result.status.reasons,
      `charts are unavailable: ${what} (${where.replace(`${loaded.directory}/`, "")})`,
    ];
    result = { ...result, status: { ...result.status, reasons } };
  }
  return reportPage({
    result,
    series,
    events: loaded.events,
    brokenEventLines: loaded.brokenEventLines,
    runs: drillResultList(runs),
    planText: loaded.planText,
  });
}

/** Regenerates the reports of a series, so that each lists all runs, including later ones. */
export async function rewriteReports(root: string, ids: readonly string[]): Promise<void> {
  const loaded = await Promise.all(ids.map((id) => loadEvidence(root, id)));
  for (const evidence of loaded) {
    const page = await buildReport(evidence, await runsOfSeries(root, evidence.result));
    await writeFileAtomic(join(evidence.directory, EVIDENCE_FILES.report), page);
  }
}
