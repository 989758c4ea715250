// Converts a workload's status to metrics.
import type { MetricSample } from "../../core/api/metrics-text.ts";
import { CONDITION_TYPES, type WorkloadPhase, type WorkloadStatus } from "./workload-status.ts";

const PHASES = {
  beginning: true,
  serving: true,
  "taking-over": true,
  stopped: true,
  unknown: true,
} as const satisfies Record<WorkloadPhase, true>;

const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1_000);
const CERTAINTY_VALUES = { yes: true, no: false, unknown: null } as const;

/** `lagBoundMs` is the acceptable replication lag, or null if there is no bound. */
export function workloadSamples(status: WorkloadStatus, lagBoundMs: number | null): MetricSample[] {
  const { conditions, survives, lag, sites, running } = status;
  const lastSyncMs = lag?.lastSyncTime == null ? null : Date.parse(lag.lastSyncTime);
  return [
    ...Object.keys(PHASES).map((phase) => ({
      name: "outlast_phase" as const,
      labels: { phase },
      value: phase === status.phase,
    })),
    ...CONDITION_TYPES.flatMap((type) => {
      const condition = conditions.find((each) => each.type === type);
      return ["True", "False", "Unknown"].map((each) => ({
        name: "outlast_condition" as const,
        labels: { type, status: each },
        value: condition?.status === each,
      }));
    }),
    ...conditions.map(({ type, ageMs }) => ({
      name: "outlast_condition_age_seconds" as const,
      labels: { type },
      value: seconds(ageMs),
    })),
    ...Object.entries(CERTAINTY_VALUES).map(([answer, value]) => ({
      name: "outlast_as_promised" as const,
      labels: { answer },
      value: status.asPromised === value,
    })),
    ...survives.flatMap(({ domain, now, atMost, promised }): MetricSample[] => [
      { name: "outlast_survivable_failures", labels: { domain }, value: now },
      { name: "outlast_survivable_failures_at_most", labels: { domain }, value: atMost },
      { name: "outlast_survivable_failures_promised", labels: { domain }, value: promised },
    ]),
    { name: "outlast_workload_epoch", value: status.epoch },
    { name: "outlast_lag_bytes", value: lag?.bytes ?? null },
    { name: "outlast_lag_seconds", value: seconds(lag?.ms ?? null) },
    { name: "outlast_lag_bound_seconds", value: seconds(lagBoundMs) },
    { name: "outlast_last_sync_timestamp_seconds", value: seconds(lastSyncMs) },
    ...sites.map(({ site, answers: isResponding }) => ({
      name: "outlast_site_answers" as const,
      labels: { place: site },
      value: isResponding,
    })),
    ...sites.map(({ site, canTakeOver }) => ({
      name: "outlast_can_take_over" as const,
      labels: { place: site },
      value: canTakeOver === "yes",
    })),
    { name: "outlast_disagreements", value: status.disagreements.length },
    ...(running === null
      ? []
      : [
          {
            name: "outlast_step_running" as const,
            labels: { workflow: running.workflow, step: running.step ?? "" },
            value: true,
          },
        ]),
  ];
}
