// Probes the site's engine as a client does, and restarts it or hands the primary role over if it can no longer serve (diagnose.ts).
import { failing, type Problem } from "../../../core/problem.ts";
import type { EngineChecks, SiteCheckResult, WalHolder } from "../../../engines/contracts/engine.ts";
import { NO_SERVICE, recordService } from "../../state-machine/workflows/storage-handover.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import { processActivity } from "../../../platform/runtime/process-identity.ts";
import type { MemberPoller } from "../member/poller.ts";
import { servedEpoch } from "../member/commit-probe.ts";
import {
  filesFoundBy,
  isOutageConfirmed,
  isOutageActionDue,
  nextOutage,
  type EngineOutage,
  probeProblems,
} from "./diagnose.ts";
import { handOver, type HandOverOptions } from "./hand-over.ts";
import { openLostFilesRecord } from "./lost-files.ts";

export interface EngineCheckOptions extends HandOverOptions {
  readonly checks: EngineChecks;
  readonly poller: Pick<MemberPoller, "observed">;
}

export interface EngineCheck {
  /** Resolves to null if the probe was inconclusive. */
  readonly run: (signal: AbortSignal) => Promise<readonly Problem[] | null>;
  /** What a result applies to. A check of a standby writes nothing, so it does not vouch for the same process as primary. */
  readonly subject: () => string;
  /** Why the engine cannot serve any new client although it responds to the agent, or null if no such outage is known. */
  readonly outage: () => string | null;
  /** Its storage had failed when this site was last the primary. */
  readonly hasFailedAsPrimary: () => boolean;
  readonly walHolders: () => readonly WalHolder[];
}

/** For a server that only waits for its sessions to end. A hung one is killed after this time. */
const SHUTDOWN_GRACE_MS = 1_000;

/** A database that is being dropped is gone from the next list, and one that is opened again by then has a new result. */
const LOSS_CONFIRMED_MS = 5_000;

const NO_FINDINGS: SiteCheckResult = {
  kind: "examined",
  problems: [],
  writeError: null,
  processes: [],
  walHolders: [],
};

const stoppedProblems = (processes: readonly { readonly pid: number; readonly name: string }[]): Problem[] =>
  processes
    .filter(({ pid }) => processActivity(pid)?.isStopped === true)
    .map(({ pid, name }) =>
      failing(
        "PROCESS_STOPPED",
        `the server's ${name} process is stopped by a signal`,
        `run 'kill -CONT ${pid}'`,
      ),
    );

export function newEngineCheck(options: EngineCheckOptions): EngineCheck {
  const { plan, checks, member, poller, decisions, clock, log } = options;
  let outage: EngineOutage | null = null;
  let outageProcess: string | null = null;
  let walHolders: readonly WalHolder[] = [];
  let service = NO_SERVICE;
  const lostFiles = openLostFilesRecord(options);

  /** If failovers are manual, a primary is left alone, because its open sessions may still work. */
  async function handleOutage(due: EngineOutage): Promise<void> {
    const state = decisions.state();
    const isPrimary = servedEpoch(state) !== null;
    if (state.view?.control?.value.paused === true || (isPrimary && plan.trigger === "human")) return;
    if (due.kind !== "hung")
      return isPrimary && checks.standbys !== undefined ? await handOver(options, due, service) : undefined;
    log.error(`${due.cause}; restarting the database`);
    await member.restart(SHUTDOWN_GRACE_MS, due.cause);
  }

  function isServing(): boolean {
    const state = decisions.state();
    return servedEpoch(state) !== null && state.view?.epoch?.value.phase === "opened";
  }

  async function run(signal: AbortSignal): Promise<readonly Problem[] | null> {
    const process = member.process();
    if (process !== outageProcess) [outage, outageProcess] = [null, process];
    const isPrimary = isServing();
    lostFiles.report();
    if (!isPrimary) service = recordService(service, "not primary", clock.nowMs());
    // The status already shows an engine that is down.
    if (process === null || (checks.standbys === undefined && !isPrimary)) {
      outage = null;
      return [];
    }
    const pidFile = await orDiskFailure(checks.listenerPid?.() ?? Promise.resolve(member.pid()));
    const listenerPid = pidFile.kind === "done" ? pidFile.value : null;
    // A primary whose data directory has gone has no PID file either, and must still be examined.
    const pid = listenerPid ?? (isPrimary && checks.standbys !== undefined ? member.pid() : null);
    if (pid === null) return null;
    const [startedAtMs, activityBefore] = [clock.nowMs(), processActivity(pid)];
    const examination = (await checks.examine?.(isPrimary, signal)) ?? NO_FINDINGS;
    if (member.process() !== process || options.signal.aborted) return null;
    const probe = {
      examination,
      damage: checks.databases?.damage(process) ?? null,
      startedAtMs,
      endedAtMs: clock.nowMs(),
      hasListenerForked:
        listenerPid === null || processActivity(pid)?.pageFaults !== activityBefore?.pageFaults,
      hasWorkingSession: poller.observed().kind === "known",
    };
    outage = nextOutage(outage, probe);
    const hasStorageFailed = outage !== null && outage.kind !== "hung";
    if (isPrimary && (hasStorageFailed || examination.kind === "examined"))
      service = recordService(service, hasStorageFailed ? "failed" : "sound", probe.endedAtMs);
    await lostFiles.note({
      files: filesFoundBy(probe),
      listedIds: checks.databases?.listedIds() ?? null,
      isConfirmed: isOutageConfirmed(outage) && outage.durationMs >= LOSS_CONFIRMED_MS,
      primaryProcess: isPrimary ? process : null,
    });
    if (isOutageActionDue(outage, plan.timings.silenceMs)) await handleOutage(outage);
    const problems = probeProblems(probe, outage, pid);
    if (examination.kind !== "examined") return problems;
    walHolders = examination.walHolders;
    return [...(problems ?? []), ...stoppedProblems(examination.processes)];
  }

  return {
    run,
    subject: () => `${member.process()} ${isServing()}`,
    outage: () =>
      isOutageConfirmed(outage) && !outage.isPartial && outageProcess === member.process()
        ? outage.cause
        : null,
    hasFailedAsPrimary: () => service.hasFailed,
    walHolders: () => walHolders,
  };
}
