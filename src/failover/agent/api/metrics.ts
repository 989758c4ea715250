// Converts an agent's status to metrics.
import { problemFromSiteJson } from "../../../core/api/site-problem.ts";
import { type AgentStatus, reportedEpochOf } from "../../../core/api/agent.ts";
import { formatMetrics, type MetricSample } from "../../../core/api/metrics-text.ts";
import type { SiteHealthReport } from "../../../core/routing/health.ts";
import { type Problem, problemSamples } from "../../../core/problem.ts";

const seconds = (ms: number | null | undefined): number | null => (ms == null ? null : ms / 1_000);

export function agentSamples(status: AgentStatus, report: SiteHealthReport): MetricSample[] {
  const { observed } = status.member;
  const memberSamples: MetricSample[] = [
    { name: "outlast_member_up", value: observed.kind === "known" },
    { name: "outlast_member_in_contact", value: observed.kind === "known" && observed.value.quorum },
  ];
  const samples: MetricSample[] = [
    { name: "outlast_able_to_commit", value: report.ableToCommit },
    ...(status.recovery?.role === "witness" ? [] : memberSamples),
    {
      name: "outlast_cancelled_commits_total",
      value: observed.kind === "known" ? (observed.value.cancelledCommits?.count ?? null) : null,
    },
    ...(status.recovery === undefined
      ? [{ name: "outlast_epoch" as const, value: report.epoch }]
      : recoverySamples(status.site, status.recovery)),
  ];
  samples.push(...databaseSamples(status), ...problemSamples("workload", ownProblems(status)));
  if (status.certificate !== undefined)
    samples.push({
      name: "outlast_certificate_end_timestamp_seconds",
      value: seconds(Date.parse(status.certificate.endsAt)),
    });
  return samples.map((sample) => ({ ...sample, labels: { site: status.site, ...sample.labels } }));
}

/** An unreachable peer is left to `outlast status`, which knows whether that peer is running. */
const ownProblems = ({
  site,
  recovery,
  clientPath,
  problems = [],
  unreviewedLosses = [],
}: AgentStatus): Problem[] =>
  [
    ...(recovery?.readiness?.problems ?? []),
    ...(clientPath?.problems ?? []),
    ...problems,
    ...unreviewedLosses,
  ]
    .filter(({ peer }) => peer === undefined)
    .map((problem) => ({ ...problemFromSiteJson(problem), where: site }));

/** The `database` label distinguishes an etcd workload from the consensus store. */
function databaseSamples({ member, recovery }: AgentStatus): MetricSample[] {
  const databaseStatus =
    recovery?.store ?? (member.observed.kind === "known" ? member.observed.value : { database: undefined });
  if (databaseStatus.database === undefined) return [];
  const { bytes, inUseBytes, quotaBytes } = databaseStatus.database;
  const labels = { database: recovery === undefined ? "workload" : "store" };
  return [
    { name: "outlast_database_bytes", labels, value: bytes },
    { name: "outlast_database_in_use_bytes", labels, value: inUseBytes },
    { name: "outlast_database_quota_bytes", labels, value: quotaBytes },
    { name: "outlast_database_full", labels, value: databaseStatus.alarms?.includes("NOSPACE") ?? false },
  ];
}

function recoverySamples(site: string, recovery: NonNullable<AgentStatus["recovery"]>): MetricSample[] {
  const { store, standbys, spareStandbys, neighbours = [], lags = [] } = recovery;
  const epochStatus = reportedEpochOf({ recovery });
  const isStreaming = (name: string) =>
    standbys.some((each) => each.site === name && each.state === "streaming");
  const isPrimary = recovery.role === "primary";
  const spareCount =
    epochStatus === null
      ? null
      : epochStatus.standbys.filter((name) => isStreaming(name) && !neighbours.includes(name)).length -
        epochStatus.acknowledgements;
  // If the plan has no spare standby, omit the metric while all are present, because 0 is then normal.
  const hasNoSpareByPlan = spareStandbys === 0 && spareCount === 0;
  const missingStandbys = isPrimary
    ? (epochStatus?.standbys ?? []).filter((name) => !lags.some((lag) => lag.site === name))
    : [];
  return [
    { name: "outlast_epoch", value: epochStatus?.epoch ?? null },
    { name: "outlast_epoch_opened", value: epochStatus === null ? null : epochStatus.phase === "opened" },
    { name: "outlast_is_primary", value: epochStatus?.primary === site },
    { name: "outlast_fence_open", value: recovery.fenceOpenFor !== null },
    { name: "outlast_lease_age_seconds", value: seconds(recovery.leaseAgeMs) },
    { name: "outlast_lease_lifetime_seconds", value: seconds(recovery.leaseLifeMs) },
    { name: "outlast_lease_lapses_total", value: recovery.leaseLapses ?? null },
    { name: "outlast_store_member_in_contact", value: store.inContact ?? false },
    { name: "outlast_store_read_age_seconds", value: seconds(store.readAgeMs) },
    {
      name: "outlast_synchronous_standbys",
      value: isPrimary ? (epochStatus?.standbys.length ?? null) : null,
    },
    {
      name: "outlast_synchronous_standbys_needed",
      value: isPrimary ? (epochStatus?.acknowledgements ?? null) : null,
    },
    { name: "outlast_synchronous_standbys_spare", value: isPrimary && !hasNoSpareByPlan ? spareCount : null },
    ...[...lags.map((lag) => lag.site), ...missingStandbys].map((standby) => ({
      name: "outlast_standby_streaming" as const,
      labels: { standby },
      value: isStreaming(standby),
    })),
    ...lags.flatMap(({ site: standby, lagBytes, lagMs, caughtUpAgeMs }): MetricSample[] => [
      { name: "outlast_standby_lag_bytes", labels: { standby }, value: lagBytes },
      { name: "outlast_standby_lag_seconds", labels: { standby }, value: seconds(lagMs) },
      { name: "outlast_standby_sync_age_seconds", labels: { standby }, value: seconds(caughtUpAgeMs) },
    ]),
    { name: "outlast_paused", value: epochStatus?.paused ?? null },
    { name: "outlast_distrusts_store", value: recovery.distrust !== null },
    { name: "outlast_workflow_running", value: (recovery.workflows?.running ?? null) !== null },
  ];
}

export const agentMetrics = (status: AgentStatus, report: SiteHealthReport): string =>
  formatMetrics(agentSamples(status, report));
