// Builds proof records and schedules for tests.
import { API_VERSION } from "../../src/core/results/drill-result.ts";
import type {
  DrillConditions,
  ProofOutcome,
  ProofRecord,
  ProofSchedule,
  ScheduleEntry,
} from "../../src/core/api/proof-record.ts";

export const DAY_MS = 86_400_000;
export const MONTHLY: ProofSchedule = {
  timing: { kind: "cron", pattern: "0 3 1 * *", timeZone: "UTC" },
  graceMs: DAY_MS,
};

const idAt = (time: string): string => time.replaceAll(/\W/g, "");

/** A rehearsal of "shop". `time` is anything that `Date` parses. */
export function exampleProof(
  time: string,
  outcome: ProofOutcome = "passed",
  changes: Partial<ProofRecord> = {},
): ProofRecord {
  const start = new Date(time).toISOString();
  return {
    apiVersion: API_VERSION,
    kind: "ProofRecord",
    id: `${idAt(start)}-${changes.type ?? "rehearsal"}`,
    type: "rehearsal",
    scope: { name: "shop", subject: null, data: "user", environment: "isolated", site: null },
    start,
    end: start,
    versions: {
      outlast: "1.0.0",
      engines: [{ source: "shop", engine: "postgresql", version: "17.2" }],
      configuration: "sha256:first",
    },
    objectives: [],
    result: { outcome, rtoMs: null, rpoMs: null, lostWrites: null, reasons: [] },
    checks: [],
    evidence: null,
    ...changes,
  };
}

export function exampleSchedule(
  time: string,
  schedule: ProofSchedule | null = MONTHLY,
  changes: Partial<ScheduleEntry> = {},
): ScheduleEntry {
  const since = new Date(time).toISOString();
  return {
    apiVersion: API_VERSION,
    kind: "ProofSchedule",
    id: `${idAt(since)}-schedule`,
    type: "rehearsal",
    scope: { name: "shop", subject: null },
    since,
    schedule,
    configuration: "sha256:first",
    ...changes,
  };
}

/** A lab drill that loses paris. Its RTO objective is 5 s, which it misses if it fails. */
export function exampleDrill(
  time: string,
  outcome: "passed" | "failed",
  { site = "paris", ...conditions }: Partial<DrillConditions> & { readonly site?: string } = {},
): ProofRecord {
  const met = outcome === "passed";
  return exampleProof(time, outcome, {
    type: "drill",
    scope: { name: "shop", subject: "lose-site", data: "sample", environment: "lab", site },
    objectives: [{ name: "recovery time", unit: "ms", limit: 5_000, measured: met ? 4_000 : 8_000, met }],
    conditions: {
      sites: ["paris", "dublin", "london"],
      peer: null,
      hitsLeader: true,
      series: null,
      ratePerSecond: 20,
      deadlineMs: 1_000,
      clients: ["kernel", "dns"],
      beforeSeconds: 5,
      holdSeconds: 30,
      isDefaultHold: false,
      afterSeconds: 4,
      hasLoopDisks: false,
      isInKubernetes: false,
      clearsFailures: false,
      ...conditions,
    },
  });
}

export const exampleFailover = (time: string, subject: string, lostWrites: number | null): ProofRecord =>
  exampleProof(time, "completed", {
    type: "failover",
    scope: { name: "shop", subject, data: "user", environment: "production", site: "paris" },
    result: { outcome: "completed", rtoMs: null, rpoMs: null, lostWrites, reasons: [] },
  });
