// Probes the site's engine as a client does, and restarts it or hands the primary role over if it can no longer serve (diagnose.ts).
import { problemFromSiteJson } from "../../../core/api/site-problem.ts";
import { failing, type Problem } from "../../../core/problem.ts";
import { isReadinessVerified } from "../../../core/api/agent.ts";
import type { EngineChecks, WalHolder } from "../../../engines/contracts/engine.ts";
import {
  bestSwitchoverTarget,
  ignoringSharedImpairments,
} from "../../state-machine/workflows/switchover-target.ts";
import { processActivity } from "../../../platform/runtime/process-identity.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { MemberPoller } from "../member/poller.ts";
import { servedEpoch } from "../member/commit-probe.ts";
import { type ClusterStateOptions, readClusterState } from "../operations/cluster-state.ts";
import {
  isOutageConfirmed,
  isOutageActionDue,
  nextOutage,
  type EngineOutage,
  probeProblems,
} from "./diagnose.ts";

export interface EngineCheckOptions extends AgentContext, Pick<ClusterStateOptions, "fullPlan"> {
  readonly checks: EngineChecks;
  readonly poller: Pick<MemberPoller, "observed">;
}

export interface EngineCheck {
  /** Resolves to null if the probe was inconclusive. */
  readonly run: (signal: AbortSignal) => Promise<readonly Problem[] | null>;
  /** What a result applies to. A check of a standby writes nothing, so it does not vouch for the same process as primary. */
  readonly subject: () => string;
  /** Why the engine cannot serve clients although it responds to the agent, or null if no outage is known. */
  readonly outage: () => string | null;
  readonly walHolders: () => readonly WalHolder[];
}

/** For a server that only waits for its sessions to end. A hung one is killed after this time. */
const SHUTDOWN_GRACE_MS = 1_000;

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

  async function handOver(cause: string): Promise<void> {
    const { standbys, statuses } = await readClusterState(options);
    const ownStatus = statuses.get(options.site);
    const ownProblems =
      (typeof ownStatus === "object" ? ownStatus.recovery?.readiness?.problems : undefined) ?? [];
    const target = bestSwitchoverTarget(
      standbys
        .filter(({ name }) => {
          const status = statuses.get(name);
          return typeof status === "object" && isReadinessVerified(status.recovery?.readiness);
        })
        .map((standby) => ignoringSharedImpairments(standby, ownProblems.map(problemFromSiteJson))),
    );
    if (typeof target !== "string") return; // no site can take over; the status shows the problem
    log.error(`${cause}; switching over to ${target}`);
    decisions.dispatch({ kind: "release", successor: target });
  }

  /** If failovers are manual, a primary is left alone, because its open sessions may still work. */
  async function handleOutage({ kind, cause }: EngineOutage): Promise<void> {
    const state = decisions.state();
    const isPrimary = servedEpoch(state) !== null;
    if (state.view?.control?.value.paused === true || (isPrimary && plan.trigger === "human")) return;
    if (kind === "cannot-store")
      return isPrimary && checks.standbys !== undefined ? await handOver(cause) : undefined;
    log.error(`${cause}; restarting the database`);
    await member.restart(SHUTDOWN_GRACE_MS);
  }

  function isServing(): boolean {
    const state = decisions.state();
    return servedEpoch(state) !== null && state.view?.epoch?.value.phase === "opened";
  }

  async function run(signal: AbortSignal): Promise<readonly Problem[] | null> {
    const process = member.process();
    if (process !== outageProcess) [outage, outageProcess] = [null, process];
    const isPrimary = isServing();
    // The status already shows an engine that is down.
    if (process === null || (checks.standbys === undefined && !isPrimary)) {
      outage = null;
      return [];
    }
    const pid = await checks.listenerPid();
    if (pid === null) return null;
    const [startedAtMs, activityBefore] = [clock.nowMs(), processActivity(pid)];
    const examination = await checks.examine(isPrimary, signal);
    if (member.process() !== process || options.signal.aborted) return null;
    const probe = {
      examination,
      startedAtMs,
      endedAtMs: clock.nowMs(),
      hasListenerForked: processActivity(pid)?.pageFaults !== activityBefore?.pageFaults,
      hasWorkingSession: poller.observed().kind === "known",
    };
    outage = nextOutage(outage, probe);
    if (isOutageActionDue(outage, plan.timings.silenceMs)) await handleOutage(outage);
    const problems = probeProblems(probe, outage, pid);
    if (examination.kind !== "examined") return problems;
    walHolders = examination.walHolders;
    return [...(problems ?? []), ...stoppedProblems(examination.processes)];
  }

  return {
    run,
    subject: () => `${member.process()} ${isServing()}`,
    outage: () => (isOutageConfirmed(outage) && outageProcess === member.process() ? outage.cause : null),
    walHolders: () => walHolders,
  };
}
