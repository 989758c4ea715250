// `outlast history`: lists a workload's failovers and operations, with their time, requester, reason, and predicted and
// actual data loss.
import { Command, Option } from "commander";
import { stringify } from "yaml";
import {
  fetchFailoverHistory,
  fetchHistory,
  formatFailoverHistory,
} from "../../../failover/client/history.ts";
import { loadRoutingPlan } from "../../../plan/load.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLines, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { type CertificatesOption, loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { certificatesOption, outputOption, planOption } from "../../options/shared.ts";
import { hasWorkload, type RoutingPlan } from "../../../core/plan/plan.ts";
import { storeFailovers } from "../../../failover/client/failover-records.ts";
import { querySites } from "../../../failover/client/query-sites.ts";
import { planProofSubject } from "../../../plan/analysis/proof.ts";
import { aggregateStatus } from "../../../strategies/status.ts";
import { noProofRecordsError } from "../../../verify/proof/load-subject.ts";
import { linkTimeoutMs, planDelay } from "../../../core/failover/link-timings.ts";

interface Options extends CertificatesOption {
  readonly file: string;
  readonly output: "text" | "json" | "yaml";
  readonly via?: string;
  readonly record?: boolean;
  readonly asSite?: string;
}

const STATUS_TIMEOUT_MS = 1_000;

async function recordFailovers(
  plan: RoutingPlan,
  { file, via }: Options,
  signal: AbortSignal,
): Promise<void> {
  const subject = hasWorkload(plan) ? planProofSubject(plan) : null;
  if (!hasWorkload(plan) || subject === null) throw noProofRecordsError(file);
  const history = await fetchFailoverHistory(plan, via, signal);
  const answers = await querySites(plan, {
    timeoutMs: linkTimeoutMs(STATUS_TIMEOUT_MS, "request", planDelay(plan)),
    clock,
    signal,
  });
  const { sites, primary } = aggregateStatus(plan, answers, { wall: clock.wall(), lastDrill: null });
  const engineVersion = sites.find(({ site }) => site === primary)?.version ?? null;
  const circumstances = { plan, engineVersion, nowMs: Date.parse(clock.wall()) };
  const count = await storeFailovers(subject, history?.items ?? [], circumstances, signal);
  printProgress(`proof records of failovers written: ${count}`);
}

async function show(options: Options): Promise<void> {
  const { file, via, certificates, output, record, asSite } = options;
  const signal = interruptSignal();
  const plan = await loadRoutingPlan(file);
  await loadTlsIdentity(plan, { certificates }, asSite === undefined ? null : { site: asSite }, clock);
  rejectUnknownSites(plan, { "--via": via });
  if (record === true) return await recordFailovers(plan, options, signal);
  const status = await fetchHistory(plan, via, signal);
  if (status.drainsFrom.length === 0)
    printProgress("note: drains are not listed, because no DNS server reported them");
  if (output === "text") return printLines(formatFailoverHistory(status.items));
  const document = {
    apiVersion: "outlast.dev/v1alpha1",
    kind: "WorkloadHistory",
    metadata: { name: plan.name },
    status,
  };
  process.stdout.write(output === "json" ? `${JSON.stringify(document, null, 2)}\n` : stringify(document));
}

export function build(): Command {
  return new Command("history")
    .description(
      "Show past failovers, switchovers, drains and refused requests, with their causes and data loss",
    )
    .addOption(planOption("plan file with site addresses"))
    .addOption(outputOption(["text", "json", "yaml"]))
    .addOption(certificatesOption())
    .option("--via <site>", "query only this site")
    .option(
      "--record",
      "store the failovers as proof records instead of listing them; agents do this by themselves",
    )
    .addOption(new Option("--as-site <site>", "use this site's certificate").hideHelp())
    .action(show);
}
