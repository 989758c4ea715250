// `outlast site-notifier`: the process that an agent starts for `spec.notify` (src/strategies/wiring/site-notifier.ts). It tells what
// `outlast status` would show at its site.
import { buffer } from "node:stream/consumers";
import { deserialize } from "node:v8";
import { Command } from "commander";
import type { NotifySpec } from "../../../core/notify/message.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { failoverEventsReader } from "../../../failover/client/failover-events.ts";
import { pastFailoversReader } from "../../../failover/client/last-failover.ts";
import { notifyingSitesReader } from "../../../failover/client/notifying-sites.ts";
import { reportProblems } from "../../../failover/client/status-report.ts";
import type { WorkloadStatus } from "../../../failover/status/workload-status.ts";
import { planProofSubject } from "../../../plan/analysis/proof.ts";
import {
  type CertificatesOption,
  loadTlsIdentity,
  reloadTlsIdentity,
} from "../../../platform/certificates/load-identity.ts";
import { CONTINUOUS, openNotifier } from "../../../platform/notify/notifier.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import {
  planBackupReader,
  type PlanBackupStatus,
} from "../../../storage/backup/output/plan-backup-status.ts";
import { type ProofReading, readProofsOf } from "../../../storage/proof/status.ts";
import { NOTIFIER_STATE_MS, type SiteNotifierState } from "../../../strategies/wiring/site-notifier.ts";
import { certificatesOption } from "../../options/shared.ts";
import { planProofStatus, queryWorkloadStatus, statusTimeoutMs } from "../monitor/workload-reader.ts";
import { unverified } from "../../../core/problem.ts";

interface Options extends CertificatesOption {
  readonly site: string;
  readonly state: string;
}

const POLL_MS = 1_000;
const BACKUPS_POLL_MS = 30_000;
const PROOFS_POLL_MS = 300_000;
const STALE_MS = 600_000;
const STALE = unverified(
  "CHECK_FAILED",
  "the backups and proof records have not been read for 10 minutes",
  "run 'outlast status' at the first site",
);

interface StoredFacts {
  readonly backups: PlanBackupStatus | null;
  readonly proofs: ProofReading | null;
  readonly atMs: number;
  readonly proofsAtMs: number;
}

const isUnknown = (backups: PlanBackupStatus | null): boolean => backups !== null && "unknown" in backups;
const isUnreadable = (proofs: ProofReading | null): boolean => proofs !== null && "code" in proofs;

const isIncomplete = ({ backups, proofs }: StoredFacts): boolean =>
  isUnknown(backups) || isUnreadable(proofs);

/** Keeps the earlier reading of whatever cannot be read now. */
const knownAfter = (known: StoredFacts | null, read: StoredFacts): StoredFacts => ({
  ...read,
  backups: known !== null && isUnknown(read.backups) ? known.backups : read.backups,
  proofs: known !== null && isUnreadable(read.proofs) ? known.proofs : read.proofs,
});

const costOf = ({ conditions }: WorkloadStatus): string =>
  conditions.flatMap(({ type, message }) => (type === "PeerReady" ? [] : message)).join("; ");

async function run(options: Options): Promise<void> {
  const { site, state: stateFile } = options;
  const ended = new AbortController();
  const signal = AbortSignal.any([interruptSignal(), ended.signal]);
  const plan = deserialize(await buffer(process.stdin)) as Plan & { readonly notify: NotifySpec };
  await loadTlsIdentity(plan, options, { site }, clock);
  await using _identity = reloadTlsIdentity(
    plan,
    options,
    { site },
    { clock, log: { info: () => undefined, warning: printProgress } },
  );
  const notifier = await openNotifier({
    spec: plan.notify,
    name: plan.name,
    stateFile,
    timing: CONTINUOUS,
    clock,
    warn: printProgress,
  });
  const bounds = { timeoutMs: statusTimeoutMs(plan), clock, signal };
  const readPastFailovers = pastFailoversReader(plan, bounds);
  const readEvents = failoverEventsReader(plan, bounds);
  const readSites = notifyingSitesReader(plan, site, bounds);
  const readBackups = planBackupReader(plan, clock, signal);
  let isSender = false;
  /** Only the sender reads them. */
  let stored: StoredFacts | null = null;
  /** The latest successful readings, whose problems have not ended just because the next one fails. */
  let known: StoredFacts | null = null;
  let senderSinceMs = clock.nowMs();

  async function pollStored(): Promise<void> {
    for (; !signal.aborted; await clock.sleep(stored === null ? POLL_MS : BACKUPS_POLL_MS, signal)) {
      if (!isSender) {
        [stored, known, senderSinceMs] = [null, null, clock.nowMs()];
        continue;
      }
      const atMs = clock.nowMs();
      const backups = (await readBackups?.()) ?? null;
      const isProofDue =
        stored === null || isUnreadable(stored.proofs) || atMs - stored.proofsAtMs >= PROOFS_POLL_MS;
      const proofs = isProofDue
        ? { proofs: await readProofsOf(() => planProofSubject(plan), signal), proofsAtMs: atMs }
        : null;
      stored = { ...(proofs ?? (stored as StoredFacts)), backups, atMs };
      known = isIncomplete(stored) ? knownAfter(known, stored) : stored;
    }
  }

  async function notify(): Promise<void> {
    let printed = { line: "", atMs: 0 };
    for (; !signal.aborted; await clock.sleep(POLL_MS, signal)) {
      const [status, shared] = await Promise.all([
        queryWorkloadStatus(plan, bounds, readPastFailovers, null),
        readSites(),
      ]);
      ({ isSender } = shared);
      const problemsWith = (facts: StoredFacts | null) =>
        reportProblems({
          status,
          backups: facts?.backups ?? null,
          proof: planProofStatus(plan, status, facts?.proofs ?? null),
        });
      // The notifier adds its own failures, which it tells only through the channels that work.
      const problems = [...new Set([known, stored])]
        .flatMap(problemsWith)
        .filter(({ code, where }) => code !== "NOTIFY_FAILED" || where !== site);
      if (clock.nowMs() - (stored?.atMs ?? senderSinceMs) >= STALE_MS) problems.push(STALE);
      const isUnread = known === null || isIncomplete(known);
      const keepsReported =
        (isUnread && clock.nowMs() - senderSinceMs < STALE_MS) || status.phase !== "serving";
      const observation = { problems, cost: costOf(status), keepsReported, ...(await readEvents(status)) };
      if (signal.aborted) return;
      await notifier.step(observation, signal, shared);
      const line = JSON.stringify({
        told: notifier.told(),
        problems: notifier.problems(),
      } satisfies SiteNotifierState);
      if (line === printed.line && clock.nowMs() - printed.atMs < NOTIFIER_STATE_MS) continue;
      printLine(line);
      printed = { line, atMs: clock.nowMs() };
    }
  }
  await Promise.all([notify(), pollStored()]).finally(() => ended.abort());
}

export function build(): Command {
  return new Command("site-notifier")
    .description("Send the notifications of a plan, which is read from standard input")
    .requiredOption("--site <site>", "this site")
    .requiredOption("--state <file>", "where it keeps what has been told")
    .addOption(certificatesOption())
    .action(run);
}
