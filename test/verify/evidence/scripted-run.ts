// Runs a measurement without a database: a script decides each request's outcome, and the real code analyses and
// reports it.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { drillExitCode, formatDrills } from "../../../src/verify/sessions/format-drills.ts";
import { parseObjectives } from "../../../src/cli/options/objective.ts";
import type { DrillResult, FailedCommand } from "../../../src/core/results/drill-result.ts";
import type { HistoryMark, Operation } from "../../../src/core/history.ts";
import { concludeDrill } from "../../../src/verify/drills/conclude.ts";
import { createEvidence } from "../../../src/verify/evidence/write-evidence.ts";
import { drillResultList } from "../../../src/verify/evidence/summary.ts";
import { seededRandom } from "../../../src/platform/runtime/random.ts";
import { type DrillCriteria, type DrillSites, NO_OBJECTIVES } from "../../../src/verify/sites/contract.ts";
import type {
  MeasurementClientKind,
  MeasureSettings,
} from "../../../src/verify/sites/external/measurement.ts";
import { measurementCriteria } from "../../../src/verify/sites/external/finish-measurement.ts";

export const DEADLINE_MS = 1_000;
const START = "2026-03-01T14:05:00.000Z";

export interface ScriptedRequest {
  readonly profile: MeasurementClientKind;
  readonly region: string;
  readonly op: "append" | "read";
  /** The scheduled start of the request. */
  readonly atMs: number;
}

/** By default, a request succeeds after 5 ms. */
export interface ScriptedOutcome {
  readonly tookMs?: number;
  /** The load generator sent the request this long after its scheduled start. */
  readonly lateMs?: number;
  readonly error?: string;
  readonly message?: string;
  /** Acknowledged, and missing from the read-back. */
  readonly lost?: boolean;
}

export interface RunScript {
  readonly lengthMs: number;
  readonly ratePerSecond?: number;
  readonly clients?: readonly MeasurementClientKind[];
  readonly regions?: readonly string[];
  readonly marks?: readonly (readonly [mark: HistoryMark["mark"], atMs: number, name?: string])[];
  readonly objective?: string;
  readonly cpuBusyRatio?: number;
  readonly failedCommands?: readonly FailedCommand[];
  /** Replaces the criteria of a measurement. */
  readonly criteria?: DrillCriteria;
  readonly redundancyRestoredAtMs?: number;
  readonly doubts?: readonly string[];
  readonly fate: (request: ScriptedRequest) => ScriptedOutcome | undefined;
  /** Further operations, such as a stale read. */
  readonly more?: readonly Operation[];
}

export interface ScriptedReport {
  readonly result: DrillResult;
  readonly operations: readonly Operation[];
  readonly exitCode: number;
  readonly text: string;
  readonly junit: string;
  /** The page as a reader sees it: without tags, scripts and styles. */
  readonly page: string;
  readonly html: string;
}

const ns = (ms: number) => Math.round(ms * 1e6);

function operationsOf(script: RunScript): Operation[] {
  const { lengthMs, ratePerSecond = 10, clients = ["new-connection"], regions = ["here"] } = script;
  const random = seededRandom(lengthMs);
  const operations: Operation[] = [];
  const stored: string[] = [];
  for (const region of regions)
    for (const profile of clients)
      for (let atMs = random.next() * 10; atMs < lengthMs; atMs += 1000 / ratePerSecond) {
        const op = random.next() < 0.7 ? "append" : "read";
        const fate = script.fate({ profile, region, op, atMs }) ?? {};
        const { tookMs = 5, lateMs = 0, error, message, lost = false } = fate;
        const process = operations.length;
        const id = `id-${process}`;
        if (op === "append" && error === undefined && !lost) stored.push(id);
        operations.push({
          process,
          region,
          profile,
          op,
          ...(op === "append" ? { key: "journal", input: id } : { key: "unwritten" }),
          scheduled: ns(atMs),
          invoked: ns(atMs + lateMs),
          completed: ns(atMs + lateMs + tookMs),
          outcome: error === undefined ? "ok" : "fail",
          ...(op === "read" && error === undefined ? { output: null } : {}),
          ...(error === undefined ? {} : { error }),
          ...(message === undefined ? {} : { errorMessage: message }),
        });
      }
  const end = ns(lengthMs + 60_000);
  const readBack = { op: "read", key: "journal", outcome: "ok", invoked: end, completed: end + 1 } as const;
  return [...operations, { process: operations.length, ...readBack, output: stored }, ...(script.more ?? [])];
}

let runs = 0;

export async function scriptedRun(evidenceRoot: string, script: RunScript): Promise<ScriptedReport> {
  const { ratePerSecond = 10, clients = ["new-connection"], objective, cpuBusyRatio } = script;
  const objectives = objective === undefined ? NO_OBJECTIVES : parseObjectives(objective);
  const settings = { asked: objectives, clients, ratePerSecond, deadlineMs: DEADLINE_MS, replicas: [] };
  const criteria = script.criteria ?? measurementCriteria(settings as unknown as MeasureSettings, {}, [], []);
  const spec = { scenario: "measure", site: null, load: criteria.load, seed: 1 };
  runs += 1;
  const about = { id: `run-${runs}`, planName: "postgres://app@db/shop", planText: "", start: START };
  const evidence = await createEvidence(evidenceRoot, { ...about, spec, series: null });
  const operations = operationsOf(script);
  const marks = (script.marks ?? []).map(
    ([mark, atMs, name = "told"]): HistoryMark => ({ mark, at: ns(atMs), name }),
  );
  const lines = [{ history: "outlast/v1", origin: START, uncertaintyNs: 0 }, ...marks, ...operations];
  await writeFile(evidence.historyPath, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  const machine = { versions: {}, cores: 2, kernel: "test", disks: [], links: [], cpuBusyRatio };
  const sites = {
    planText: "",
    criteria: () => ({ ...criteria, failedCommands: script.failedCommands ?? [] }),
    environment: () => ({ ...machine, engineSource: null, linkDriver: null, relayLatenessMs: null }),
    saveLogs: () => Promise.resolve([]),
  } as unknown as DrillSites;
  const { redundancyRestoredAtMs = null, doubts = [] } = script;
  const known = { prediction: null, originNs: 0n, redundancyRestoredAtMs, doubts, readBackFailures: [] };
  const result = await concludeDrill({ sites, spec, evidence, evidenceRoot, ...known });
  const list = drillResultList([result]);
  const html = await readFile(join(evidence.directory, "report.html"), "utf8");
  return {
    result,
    operations,
    exitCode: drillExitCode(list),
    text: formatDrills(list, "text"),
    junit: formatDrills(list, "junit"),
    page: html.replaceAll(/<(script|style)[^>]*>.*?<\/\1>/gs, "").replaceAll(/(<[^>]*>\s*)+/g, " "),
    html,
  };
}
