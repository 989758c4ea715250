// `outlast status`: combines all agents' reports into the workload's status (docs/how-to/monitoring.md). The exit code
// is 0 if it is healthy, 1 if not, and 5 if that is unknown.
import { Command, Option } from "commander";
import { usageError } from "../../../core/outcome.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import {
  BACKUPS_NOT_READ,
  reportProblemSamples,
  statusExitCode,
  type StatusReport,
  waitForVerifiedStatus,
} from "../../../failover/client/status-report.ts";
import { balancerStatusExitCode, balancerStatusSamples } from "../../../network/balancer/status/format.ts";
import { queryBalancerOnlyStatus } from "../../../network/balancer/status/query.ts";
import { missingBackup } from "../../../plan/missing-backup.ts";
import { LAB_DIRECTORY } from "../../../verify/lab/disks/disks.ts";
import { loadRoutingPlan } from "../../../plan/load.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import {
  balancerView,
  formatStatus,
  type StatusOutput,
  watchStatus,
  workloadView,
} from "../../../failover/client/status-view.ts";
import { workloadSamples } from "../../../failover/status/workload-metrics.ts";
import type { WorkloadStatus } from "../../../failover/status/workload-status.ts";
import { pastFailoversReader } from "../../../failover/client/last-failover.ts";
import { planBackupReader, pollBackupStatus } from "../../../storage/backup/output/plan-backup-status.ts";
import { evidenceDirectory } from "../../../platform/runtime/directories.ts";
import {
  type CertificatesOption,
  loadTlsIdentity,
  reloadTlsIdentity,
} from "../../../platform/certificates/load-identity.ts";
import { serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import { renderBalancerPage } from "../../../failover/status/page/balancer-page.ts";
import { PAGE_HEADERS } from "../../../failover/status/page/frame.ts";
import { startLiveStatusPage } from "../../../failover/status/page/live-page.ts";
import { describeLastDrill } from "../../../verify/sessions/past-drills.ts";
import {
  allowAnonymousOption,
  certificatesOption,
  exporterSiteOption,
  givenOptions,
  notifyOption,
  outputOption,
  planOption,
  searchTimeoutOption,
} from "../../options/shared.ts";
import { strategyOf } from "../../../strategies/table.ts";
import { planProofSubject } from "../../../plan/analysis/proof.ts";
import { pollProofs, readProofsOf } from "../../../storage/proof/status.ts";
import { describesOnlyTests, isRegularFile, loadProofFile } from "../../../verify/proof/load-subject.ts";
import { recordsCredentialsOption } from "../../options/records.ts";
import type { RecordsStatusOptions } from "./records-status.ts";
import { showTestStatus } from "./test-status.ts";
import { planProofStatus, queryWorkloadStatus, statusTimeoutMs } from "./workload-reader.ts";

interface Options extends CertificatesOption {
  readonly file: string;
  readonly output: StatusOutput;
  readonly watch?: boolean;
  readonly timeout?: string;
  readonly searchTimeout?: number;
  readonly evidence?: string;
  readonly listen?: string;
  readonly site?: string;
  readonly allowAnonymous?: boolean;
  readonly testsOnly?: boolean;
}

const EVIDENCE_EVERY_MS = 60_000;
const RELOADING = { clock, log: { info: printProgress, warning: printProgress } };

const subjectOf = ({ site }: Options) => (site === undefined ? null : { site });
const accessOf = ({ site, allowAnonymous }: Options) => ({
  usesTlsIdentity: site !== undefined,
  allowAnonymous,
});

function timeoutOf(text: string): number {
  const ms = Number(text);
  if (Number.isInteger(ms) && ms >= 50 && ms <= 60_000) return ms;
  throw usageError(
    `invalid timeout "${text}": expected 50 to 60000 milliseconds`,
    "outlast status --timeout",
    "for example, use --timeout 1000",
  );
}

async function showBalancers(
  plan: RoutingPlan,
  options: Options,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { output, watch, listen } = options;
  const queryStatus = () => queryBalancerOnlyStatus(plan, { timeoutMs, signal });
  if (listen !== undefined || watch === true) {
    await using _identity = reloadTlsIdentity(plan, options, subjectOf(options), RELOADING);
    if (listen === undefined)
      return await watchStatus(async () => balancerView(await queryStatus()), output, signal);
    const page = async () => ({
      headers: PAGE_HEADERS,
      body: renderBalancerPage(await queryStatus(), clock.wall()),
    });
    return await serveMetrics(
      plan.name,
      listen,
      async () => balancerStatusSamples(await queryStatus()),
      signal,
      { page, ...accessOf(options) },
    );
  }
  const status = await queryStatus();
  printLine(formatStatus(balancerView(status), output, false));
  process.exitCode = signal.aborted ? 130 : balancerStatusExitCode(status);
}

const FILE_OPTIONS = ["file", "timeout", "evidence", "site", "testsOnly", "searchTimeout"];
/** With --listen alone. */
const DEFAULT_LISTEN = "127.0.0.1:7440";

async function showEither(
  options: Partial<RecordsStatusOptions> & Omit<Options, "file"> & { readonly file?: string },
  command: Command,
): Promise<void> {
  const { file, records } = options;
  const given = givenOptions(command);
  if (
    records === undefined &&
    file !== undefined &&
    !given.includes("notify") &&
    !given.includes("credentialsFile")
  )
    return await show({ ...options, file });
  if (records === undefined || given.some((name) => FILE_OPTIONS.includes(name)))
    throw usageError(
      "give either a file with -f, or a location with --records",
      "outlast status",
      "--notify and --credentials-file apply only to --records, and the options about sites only to -f",
    );
  await (await import("./records-status.ts")).showRecordsStatus({ ...options, records }, interruptSignal());
}

async function show(options: Options): Promise<void> {
  const { file, output, watch, listen } = options;
  const givenTimeoutMs = options.timeout === undefined ? null : timeoutOf(options.timeout);
  const signal = interruptSignal();
  if (options.testsOnly === true || (await describesOnlyTests(file)))
    return await showTestStatus(options, signal);
  const plan = await loadRoutingPlan(file);
  const timeoutMs = givenTimeoutMs ?? statusTimeoutMs(plan);
  await loadTlsIdentity(plan, options, subjectOf(options), clock);
  if (!hasWorkload(plan)) return await showBalancers(plan, options, timeoutMs, signal);
  const evidence = options.evidence ?? evidenceDirectory();
  let lastDrill = await describeLastDrill(evidence, plan, clock);
  // A lab takes no backups into the plan's own repository, so what that holds says nothing about the lab.
  const isLab = file.startsWith(`${LAB_DIRECTORY}/`);
  const { storage } = plan.backup ?? {};
  const hasLabRepository = storage?.kind === "folder" && storage.path.startsWith(`${LAB_DIRECTORY}/`);
  const readBackups =
    isLab && !hasLabRepository ? null : planBackupReader(plan, clock, signal, options.searchTimeout);
  const readPastFailovers = pastFailoversReader(plan, { clock, signal });
  const backupGap = isLab ? null : missingBackup(plan);
  let drillReadAtMs = clock.nowMs();
  const queryStatus = async (limitMs = timeoutMs): Promise<WorkloadStatus> => {
    if (clock.nowMs() - drillReadAtMs > EVIDENCE_EVERY_MS) {
      drillReadAtMs = clock.nowMs();
      lastDrill = await describeLastDrill(evidence, plan, clock);
    }
    return await queryWorkloadStatus(
      plan,
      { timeoutMs: limitMs, clock, signal },
      readPastFailovers,
      lastDrill,
    );
  };
  const viewOf = async (report: StatusReport) =>
    workloadView({ ...report, lastFailover: (await readPastFailovers(report.status)).lastFailover });
  const firstProofs = readProofsOf(() => planProofSubject(plan), signal);
  if (listen !== undefined || watch === true) {
    await using _identity = reloadTlsIdentity(plan, options, subjectOf(options), RELOADING);
    const backups = pollBackupStatus(readBackups, clock);
    // The file is read again, so that a change of plan outdates the proofs without a restart.
    const isReadAgain = plan.proof !== undefined && (await isRegularFile(file));
    const load = async () => (isReadAgain ? (await loadProofFile(file)).subject : planProofSubject(plan));
    const proofs = pollProofs(await firstProofs, () => readProofsOf(load, signal), clock);
    const report = async () => {
      const status = await queryStatus();
      return {
        status,
        backups: readBackups === null ? null : (backups() ?? BACKUPS_NOT_READ),
        missingBackup: backupGap,
        proof: planProofStatus(plan, status, proofs()),
      };
    };
    if (listen === undefined)
      return await watchStatus(async () => await viewOf(await report()), output, signal);
    await using page = await startLiveStatusPage({
      plan,
      queryStatus,
      timeoutMs,
      clock,
      warn: printProgress,
    });
    const samples = async () => {
      const snapshot = await report();
      return [
        ...workloadSamples(snapshot.status, strategyOf(plan).maxLagMs),
        ...reportProblemSamples(snapshot),
      ];
    };
    return await serveMetrics(plan.name, listen, samples, signal, { page: page.route, ...accessOf(options) });
  }
  const [status, backups] = await Promise.all([
    waitForVerifiedStatus(queryStatus, clock, signal),
    readBackups?.() ?? null,
  ]);
  const snapshot = {
    status,
    backups,
    missingBackup: backupGap,
    proof: planProofStatus(plan, status, await firstProofs),
  };
  printLine(formatStatus(await viewOf(snapshot), output, false));
  process.exitCode = signal.aborted ? 130 : statusExitCode(snapshot);
}

export function build(): Command {
  return new Command("status")
    .description("Show a workload's health: roles, replication lag, failover readiness and backups")
    .addOption(planOption("plan file with site addresses, or a rehearsal file").makeOptionMandatory(false))
    .option(
      "--records <location>",
      "instead of a file: show every name in this directory or S3 prefix of proof records",
    )
    .addOption(recordsCredentialsOption())
    .addOption(notifyOption())
    .addOption(outputOption(["text", "json", "yaml"]))
    .addOption(certificatesOption())
    .option("-w, --watch", "poll every second and print changes")
    .option(
      "--timeout <ms>",
      "report an agent as unknown if it does not respond within this time (default: 1000, or more between distant sites)",
    )
    .option(
      "--evidence <directory>",
      "evidence directory, for the last drill (default: $OUTLAST_EVIDENCE or ./evidence)",
    )
    .addOption(
      new Option(
        "--listen [address:port]",
        "serve a live status page at / and Prometheus metrics at /metrics",
      ).preset(DEFAULT_LISTEN),
    )
    .addOption(exporterSiteOption())
    .addOption(allowAnonymousOption())
    .option("--tests-only", "show only the proof records of spec.proof, and query no site")
    .addOption(searchTimeoutOption())
    .action(showEither);
}
