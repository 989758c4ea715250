// Follows a drill's load generators, whatever the workload: waits until they are served, and stops and checks them.
import { JOURNAL_KEY } from "../../../checkers/columns/journal-columns.ts";
import { loadHistory } from "../../../checkers/history/read.ts";
import type { OutlastEvent } from "../../../core/event.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { DURATION_OVER, type LoadSummary } from "../../load/run-load.ts";
import { findLoadSummary, loadFailedError, type LoadProcess, NO_SUMMARY } from "./drill-process.ts";
import { lastClientErrorClause } from "./last-client-error.ts";
import type { AnyLabContext } from "./request.ts";
import type { LabWorkload } from "./workload.ts";

const SERVED_WITHIN_MS = 60_000;
const STOP_WITHIN_MS = 15_000;

export interface LoadStartup {
  observe(event: OutlastEvent): void;
  /** Waits until the clients of every region have had a successful response. Throws their error if they exit. */
  waitUntilServed(
    loads: readonly LoadProcess[],
    workload: Pick<LabWorkload, "watch" | "unservedAdvice">,
  ): Promise<void>;
}

export function trackLoadStartup({ lab }: AnyLabContext): LoadStartup {
  const servedRegions = new Set<string>();
  const exitedProcesses = new Set<string>();
  return {
    observe(event) {
      if (event.event === "process-exited") exitedProcesses.add(event.process);
      if (event.event === "load-progress" && event.profiles.some(({ ok }) => ok > 0))
        servedRegions.add(event.region);
    },
    async waitUntilServed(loads, { watch, unservedAdvice }) {
      const unserved = () => loads.filter(({ region }) => !servedRegions.has(region));
      const exited = () => loads.find(({ host, name }) => exitedProcesses.has(`${host}/${name}`));
      await watch.until(() => unserved().length === 0 || exited() !== undefined, SERVED_WITHIN_MS);
      const failed = exited();
      if (failed !== undefined) {
        await failed.succeeded(STOP_WITHIN_MS);
        throw loadFailedError(failed, "it exited before any fault was injected");
      }
      const regions = unserved().map(({ region }) => region);
      if (regions.length === 0) return;
      const lastError = await lastClientErrorClause(
        unserved().map(({ historyFile }) => lab.pathOf(historyFile)),
      );
      throw new OutlastError({
        code: "NO_CLIENT_SUCCESS",
        definite: true,
        what: `no client request succeeded within ${SERVED_WITHIN_MS / 1000} s, before any fault was injected: ${regions.join(", ")}${lastError}`,
        ...unservedAdvice,
      });
    },
  };
}

/** Stops all clients at once. Throws if one does not exit cleanly. */
export async function stopLoadProcesses(loads: readonly LoadProcess[]): Promise<void> {
  await Promise.all(loads.map((load) => load.stop()));
  await Promise.all(loads.map((load) => load.succeeded(STOP_WITHIN_MS)));
}

/** Stops every load generator and checks its summary. Throws if one did not finish cleanly. */
export async function stopLoadGenerators(loads: readonly LoadProcess[]): Promise<void> {
  await stopLoadProcesses(loads);
  for (const load of loads) {
    const problem = loadLogProblem(await load.output("jsonl"));
    if (problem !== null) throw loadFailedError(load, problem);
  }
}

/**
 * Returns null if the log shows that the generator ran until the end of the drill and recorded every operation. Pure.
 */
export function loadLogProblem(log: string): string | null {
  const summary = findLoadSummary(log, "summary");
  if (summary === undefined) return NO_SUMMARY;
  if (log.includes(`"because":"${DURATION_OVER}"`)) return "it stopped before the drill finished";
  const { scheduled, recorded } = JSON.parse(summary) as LoadSummary;
  return scheduled === recorded ? null : `${scheduled} operations were scheduled, ${recorded} recorded`;
}

/** Returns the write that the positive control `delete-acknowledged` deletes. */
export async function firstAcknowledgedId(
  [first]: readonly LoadProcess[],
  lab: AnyLabContext["lab"],
): Promise<string> {
  if (first === undefined) throw new RangeError("a drill without clients");
  const { operations } = await loadHistory(lab.pathOf(first.historyFile));
  const acknowledged = operations.find(
    ({ op, key, outcome }) => op === "append" && key === JOURNAL_KEY && outcome === "ok",
  );
  if (acknowledged === undefined)
    throw new RangeError("no write was acknowledged: there is nothing to delete");
  return String(acknowledged.input);
}
