// Tracks whether a standby still holds every commit that it has acknowledged (docs/adr/0065). MariaDB acknowledges a
// commit once it is in the relay log, and discards that log when the server or both replication threads restart.
//
//   in doubt ──has received all that the serving primary had after the doubt began──► received, by this process
//   received ──sealed, with everything applied──► applied, which survives a restart ──about to follow──► received
//   received ──another process runs──► in doubt ◄──the position goes back── any
import { OutlastError, type Reading } from "../../../core/outcome.ts";
import { type Problem, warning } from "../../../core/problem.ts";
import type { MemberObservation, MemberSpec, ReplicationView } from "../../../engines/contracts/engine.ts";
import { trackSustainedCondition } from "../../../engines/shared/sustained-condition.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { MemberReport } from "../../state-machine/site-state.ts";
import type { DataMember } from "../member/data-member.ts";
import type { AgentMetadata } from "../member/metadata.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import { awaitCatchUp, CATCH_UP_RETRY_MS, type CatchUpOptions, type LogSources } from "./catch-up.ts";

export interface LogIntegrity {
  /** Takes each observation of `process`, in order. Returns why the log may lack an acknowledged commit. */
  doubts(observed: Reading<MemberObservation>, process: string | null): Pick<MemberReport, "logDoubt">;
  /** Called once the receiver has stopped and `process` has applied its whole log, which ends at `flushed`. */
  recordSeal(process: string | null, flushed: number): Promise<void>;
  /** Must complete before the member connects to a source, because it can acknowledge commits from then on. */
  beforeFollowing(): Promise<void>;
  /** Resolves doubts by comparing the log with the primary's. */
  run(sources: LogSources): Promise<void>;
}

export interface LogIntegrityOptions extends CatchUpOptions {
  readonly spec: Pick<MemberSpec, "name" | "members">;
  readonly member: Pick<DataMember, "process">;
  /** Without synchronous standbys, no failover relies on a standby's acknowledgements. */
  readonly isSynchronous: boolean;
  readonly problems: ProblemBoard;
  readonly clock: Clock;
}

/** A standby normally catches up within this time after a start, so a shorter doubt is not worth a warning. */
const REPORT_AFTER_MS = 3_000;

const covers = (intact: AgentMetadata["intactLog"], process: string | null): boolean =>
  intact !== null && (intact.kind === "applied" || intact.process === process);

const incompleteLogProblem = (primary: string, obstacle: string | null): Problem =>
  warning(
    "RELAY_LOG_DISCARDED",
    `this standby has restarted and not caught up with ${primary} since, so it may lack commits that it acknowledged, and a failover cannot rely on it${obstacle === null ? "" : ` (${obstacle})`}`,
    `let it replicate from ${primary}; if ${primary} is down, start it, or accept the possible loss with 'outlast failover --allow-data-loss --reason TEXT'`,
  );

export function trackLogIntegrity(options: LogIntegrityOptions): LogIntegrity {
  const { spec, member, metadataFile, problems, clock, signal } = options;
  /** The latest observation of a standby. A new `period` begins whenever the log may have become shorter. */
  let latest: { readonly process: string; readonly replication: ReplicationView } | null = null;
  let period = 0;
  /** The log of a running process has become shorter, and the persisted record does not say so yet. */
  let hasShrunk = false;
  let obstacle: string | null = null;
  const isSustained = trackSustainedCondition(clock, REPORT_AFTER_MS);
  const isIntact = (process: string | null): boolean =>
    !hasShrunk && covers(metadataFile.current().intactLog, process);
  const hasGoneBack = (process: string | null, flushed: number): boolean =>
    latest?.process === process && flushed < latest.replication.flushed;

  function isIncomplete(observed: Reading<MemberObservation>, process: string | null): boolean {
    const replication = observed.kind === "known" ? observed.value.replication : undefined;
    if (replication !== undefined && process !== null) {
      const isShorter = hasGoneBack(process, replication.flushed);
      if (isShorter || latest?.process !== process) period += 1;
      hasShrunk ||= isShorter;
      latest = { process, replication };
    }
    const mayLackCommits = options.isSynchronous && replication?.inRecovery === true && !isIntact(process);
    // The last primary's log is complete because it wrote it.
    const primary = options.state().view?.opened?.value.primary ?? spec.name;
    const isReported = isSustained(mayLackCommits && primary !== spec.name);
    problems.report("log integrity", isReported ? [incompleteLogProblem(primary, obstacle)] : []);
    return mayLackCommits;
  }

  const persist = (intactLog: () => AgentMetadata["intactLog"]): Promise<void> =>
    metadataFile.update(() => ({ intactLog: intactLog() }));

  async function catchUp(sources: LogSources): Promise<void> {
    const startPeriod = period;
    const replication = () =>
      period === startPeriod && latest?.process === member.process() ? latest.replication : null;
    const observeSource: LogSources["observeSource"] = async (source) => {
      const primaryView = await sources.observeSource(source);
      obstacle = null;
      return primaryView;
    };
    const isCaughtUp = await awaitCatchUp(options, { ...sources, observeSource }, replication);
    if (isCaughtUp === null) return;
    await persist(() =>
      isCaughtUp() && latest !== null
        ? { kind: "received", process: latest.process }
        : metadataFile.current().intactLog,
    );
  }

  async function step(sources: LogSources): Promise<void> {
    if (hasShrunk) {
      await persist(() => null);
      hasShrunk = false;
    }
    try {
      await catchUp(sources);
    } catch (cause) {
      if (!(cause instanceof OutlastError)) throw cause;
      obstacle = cause.failure.what;
      await clock.sleep(CATCH_UP_RETRY_MS, signal);
    }
  }

  return {
    doubts(observed, process) {
      if (isIncomplete(observed, process)) return { logDoubt: "incomplete" };
      // A member that is still starting can rejoin before its next observation.
      const isUnverified = options.isSynchronous && observed.kind === "unknown" && !isIntact(process);
      return isUnverified ? { logDoubt: "unverified" } : {};
    },
    async recordSeal(process, flushed) {
      hasShrunk ||= hasGoneBack(process, flushed);
      if (process === member.process() && isIntact(process)) await persist(() => ({ kind: "applied" }));
    },
    async beforeFollowing() {
      const process = member.process();
      if (metadataFile.current().intactLog?.kind === "applied")
        await persist(() => (process === null ? null : { kind: "received", process }));
    },
    async run(sources) {
      while (!signal.aborted) {
        if (!isIntact(member.process()))
          await tryWriting(problems, "the state of the relay log", step(sources));
        await sources.nextObservation();
      }
    },
  };
}
