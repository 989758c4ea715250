// Formats and watches the result of `outlast status`, for a plan with or without a workload.
import { stringify } from "yaml";
import type { WorkloadStatus } from "../status/workload-status.ts";
import { siteProblemJson } from "../../core/api/site-problem.ts";
import type { BalancerOnlyStatus } from "../../network/balancer/status/assess.ts";
import {
  balancerStatusChangeKey,
  balancerStatusText,
  balancerStatusJson,
} from "../../network/balancer/status/format.ts";
import { scopedClock as clock } from "../../platform/runtime/clock.ts";
import { formatPlanBackupStatus } from "../../storage/backup/output/plan-backup-status.ts";
import { statusLines } from "../status/status-lines.ts";
import { problemJson, withJsonProblems } from "../../core/problem.ts";
import { backupGroupStatusJson } from "../../storage/backup/catalogue/group-status.ts";
import { reportProblems, statusChangeKey, type StatusReport } from "./status-report.ts";
import { formatProofStatus } from "../../storage/proof/status.ts";

export type StatusOutput = "text" | "json" | "yaml";

const WATCH_MS = 1_000;

/** One poll's result, for either kind of plan. */
interface StatusView {
  readonly text: string;
  readonly document: object;
  /** Differs from the previous one if --watch should print the status again. */
  readonly changeKey: string;
}

const documentOf = (
  kind: string,
  { name, ...status }: { readonly name: string },
  extraFields = {},
): object => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind,
  metadata: { name },
  status: { ...status, ...extraFields },
});

const workloadStatusJson = (status: WorkloadStatus) => ({
  ...status,
  sites: status.sites.map((site) => ({ ...site, problems: site.problems.map(siteProblemJson) })),
});
/** The status as JSON and YAML output spell it. */
export type WorkloadStatusJson = ReturnType<typeof workloadStatusJson>;

export const workloadView = ({
  status,
  backups,
  missingBackup = null,
  proof = null,
  lastFailover = null,
}: StatusReport): StatusView => ({
  text: [
    ...statusLines(status, reportProblems({ status, backups, missingBackup, proof })),
    ...(lastFailover === null
      ? []
      : [`  data loss when epoch ${lastFailover.epoch} began: ${lastFailover.message}`]),
    ...(backups === null ? [] : formatPlanBackupStatus(backups, status.name)),
    ...(proof === null ? [] : formatProofStatus(proof)),
  ].join("\n"),
  document: documentOf("WorkloadStatus", workloadStatusJson(status), {
    problems: reportProblems({ status, backups, missingBackup, proof }).map(problemJson),
    ...(backups === null ? {} : { backups: "unknown" in backups ? backups : backupGroupStatusJson(backups) }),
    ...(proof === null ? {} : { proofRecords: withJsonProblems(proof) }),
    ...(lastFailover === null ? {} : { lastFailover }),
  }),
  changeKey: statusChangeKey({ status, backups, proof, lastFailover }),
});

export const balancerView = (status: BalancerOnlyStatus): StatusView => ({
  text: balancerStatusText(status),
  document: documentOf("BalancerStatus", balancerStatusJson(status)),
  changeKey: balancerStatusChangeKey(status),
});

export function formatStatus({ text, document }: StatusView, output: StatusOutput, oneLine: boolean): string {
  if (output === "text") return text;
  if (output === "json") return JSON.stringify(document, null, oneLine ? 0 : 2);
  return `${oneLine ? "---\n" : ""}${stringify(document).trimEnd()}`;
}

export async function watchStatus(
  poll: () => Promise<StatusView>,
  output: StatusOutput,
  signal: AbortSignal,
): Promise<void> {
  const { stdout } = process;
  let lastChangeKey = "";
  while (!signal.aborted && stdout.writable) {
    const statusView = await poll();
    if (signal.aborted) break;
    if (stdout.isTTY && output === "text")
      stdout.write(`\u001b[H\u001b[J${formatStatus(statusView, output, true)}\n`);
    else if (statusView.changeKey !== lastChangeKey)
      stdout.write(
        `${output === "text" ? `${clock.wall()} ` : ""}${formatStatus(statusView, output, true)}\n`,
      );
    lastChangeKey = statusView.changeKey;
    await clock.sleep(WATCH_MS, signal);
  }
  process.exitCode = signal.aborted ? 130 : 0; // 0 if the pipe was closed.
}
