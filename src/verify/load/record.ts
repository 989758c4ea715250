// Records the history of a drill's client process, for an engine (client-process.ts) or a recipe (recipe/run-job.ts).
import { type HistoryWriter, openHistoryWriter } from "../../checkers/history/write.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { logStarted, startLog } from "../../platform/runtime/log.ts";
import { type PartitionClientOptions, runPartitionClient } from "./partition-client.ts";
import { DURATION_OVER, type LoadOptions, type LoadSummary, runLoad } from "./run-load.ts";
import { runTag } from "./schedule.ts";

export interface HistoryDestination {
  /** Must not exist. */
  readonly file: string;
  /** Time 0 of the drill, on CLOCK_MONOTONIC. */
  readonly originNs: bigint;
}

/** Resolves once everything that `record` appended is in the file. `meta` goes into the history's header. */
export async function recordHistory<Result>(
  { file, originNs }: HistoryDestination,
  meta: object,
  record: (history: HistoryWriter) => Promise<Result>,
): Promise<Result> {
  const sinceOriginMs = Number(clock.nowNs() - originNs) / 1e6;
  await using history = await openHistoryWriter(file, {
    history: "outlast/v1",
    origin: new Date(Date.parse(clock.wall()) - sinceOriginMs).toISOString(),
    uncertaintyNs: 0,
    meta: { monotonicOriginNs: originNs.toString(), ...meta },
  });
  const result = await record(history);
  await history.close();
  return result;
}

interface RecordedLoad
  extends Pick<LoadOptions, "profiles" | "workloads" | "mayPurchase" | "deadlineMs" | "maxDurationMs"> {
  readonly settings: Omit<LoadOptions["settings"], "tag" | "profiles">;
  /** Added to the history's header. */
  readonly meta?: object;
}

/** Runs one region's load generator, and logs why it stopped. */
export async function recordLoad(
  destination: HistoryDestination,
  { meta, ...load }: RecordedLoad,
  stop: AbortSignal,
): Promise<LoadSummary> {
  const { originNs } = destination;
  const settings = { ...load.settings, profiles: load.profiles.size, tag: runTag(originNs) };
  const { seed, region, ratePerSecond } = settings;
  const log = startLog("load", region);
  const profiles = [...load.profiles.keys()];
  const header = { seed, region, profiles, ratePerSecond, deadlineMs: load.deadlineMs, ...meta };
  const summary = await recordHistory(destination, header, (history) => {
    logStarted(log);
    return runLoad({ ...load, settings, originNs, history, clock, log }, stop);
  });
  log.emit({ event: "stopping", because: stop.aborted ? String(stop.reason) : DURATION_OVER });
  return summary;
}

/** Runs one site's client of a partition table. */
export function recordPartitionClient(
  destination: HistoryDestination,
  options: Omit<PartitionClientOptions, "tag" | "originNs" | "history" | "clock" | "log">,
  stop: AbortSignal,
): Promise<void> {
  const { originNs } = destination;
  const log = startLog("load", options.site);
  return recordHistory(destination, { site: options.site }, (history) =>
    runPartitionClient({ ...options, tag: runTag(originNs), originNs, history, clock, log }, stop),
  );
}
