// Collects why this site's term as the primary ended (primary-term.ts), and reports that once the next epoch has opened.
// A file keeps the term, so that a site that was killed or cut off can still report when it returns.
import { join } from "node:path";
import * as z from "zod";
import { failoverCauseSchema } from "../../../core/api/agent-workflows.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { isDiskError } from "../../../platform/runtime/files/disk-failure.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { currentHost } from "../../host.ts";
import type { DecisionRecord } from "../../state-machine/history/decision-record.ts";
import {
  advanceTerm,
  hasCause,
  heldEpoch,
  newTerm,
  type PrimaryCauseKind,
  type PrimaryTerm,
  withCause,
} from "../../state-machine/history/primary-term.ts";
import type { TermEndRecord } from "../../state-machine/workflows/history-records.ts";
import { probePeerAgent } from "../loop/peer-status.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { SupervisedExit } from "../member/supervise.ts";

export interface TermMonitorOptions
  extends Pick<AgentContext, "site" | "plan" | "metadataFile" | "clock" | "log" | "signal"> {
  readonly dataDirectory: string;
  readonly member: Pick<AgentContext["member"], "onExit">;
  readonly onEnded: (record: TermEndRecord) => void;
}

export interface TermMonitor {
  observe(decision: DecisionRecord): void;
  readonly reportCause: AgentContext["reportCause"];
  /** Records that the agent is stopping on purpose. It is no cause if the agent is replaced, for another store or another plan. */
  stop(isReplaced: boolean): Promise<void>;
}

const storedTermSchema = z.object({
  epoch: z.int(),
  bootId: z.string().nullable(),
  phase: z.enum(["serving", "lapsed", "released", "replaced"]),
  causes: z.array(failoverCauseSchema),
});

/** A hung disk must not hold up the agent's exit, or the successor that has to renew the lease. */
const SAVE_WAIT_MS = { stopped: 500, replaced: 100 };
const INTERRUPTIONS: readonly PrimaryCauseKind[] = ["agent-stopped", "agent-ended", "machine-restarted"];

const plainCauses = ({ causes }: PrimaryTerm) => causes.map(({ kind, words }) => ({ kind, words }));

function describeExit({ code, signal }: SupervisedExit): string {
  if (signal !== null) return `was killed by ${signal}`;
  return code === null ? "exited" : `exited with code ${code}`;
}

/** Returns the term that an earlier agent has left, with what the restart shows. */
async function restoreTerm(
  file: string,
  bootId: string | null,
  { site, clock, log }: TermMonitorOptions,
): Promise<PrimaryTerm | null> {
  let stored: z.infer<typeof storedTermSchema>;
  try {
    const text = await currentHost().readText(file);
    if (text === null) return null;
    stored = storedTermSchema.parse(JSON.parse(text));
  } catch (cause) {
    log.warning(
      `the history may lack the cause of a failover, because ${file} is unreadable: ${errorMessage(cause)}`,
    );
    return null;
  }
  const atMs = clock.nowMs();
  const causes = stored.causes.map((cause) => ({ ...cause, atMs }));
  const term = { ...newTerm(stored.epoch), phase: stored.phase, causes };
  if (term.phase !== "serving" || bootId === null || stored.bootId === null) return term;
  // The term had been interrupted already, so what came afterwards explains nothing.
  if (INTERRUPTIONS.some((kind) => hasCause(term, kind))) return { ...term, phase: "lapsed" };
  // A kill and a crash leave no record, but neither does a shutdown whose disk takes longer than SAVE_WAIT_MS.
  return stored.bootId === bootId
    ? withCause(term, "agent-ended", `the agent of ${site} ended without recording a shutdown`, atMs)
    : withCause(term, "machine-restarted", `the machine of ${site} was restarted or replaced`, atMs);
}

export async function startTermMonitor(options: TermMonitorOptions): Promise<TermMonitor> {
  const { site, plan, member, clock, log, signal } = options;
  const file = join(options.dataDirectory, "primary-term.json");
  const bootId = (await currentHost().readText("/proc/sys/kernel/random/boot_id"))?.trim() ?? null;
  const enqueue = serialQueue();
  let term = await restoreTerm(file, bootId, options);
  let reportedTerm: PrimaryTerm | null = null;
  let savedText: string | null = null;
  let isSaveQueued = false;
  let stopped: Promise<void> | null = null;

  async function save(): Promise<void> {
    isSaveQueued = false;
    const saved = term;
    if (saved === null) return;
    const text = `${JSON.stringify({ epoch: saved.epoch, bootId, phase: saved.phase, causes: plainCauses(saved) })}\n`;
    if (text === savedText) return;
    savedText = text;
    try {
      await currentHost().writeFileAtomic(file, text);
    } catch (cause) {
      log.warning(
        `the history may lack the cause of a failover, because ${file} cannot be written: ${errorMessage(cause)}`,
      );
      // By itself, a disk that refuses the agent's files stops no primary.
      const hasDatabaseFailed = hasCause(saved, "database-exited") || hasCause(saved, "cannot-commit");
      if (saved.phase !== "serving") return;
      if (!isDiskError(cause) || !hasDatabaseFailed || term?.epoch !== saved.epoch) return;
      const words = `the storage of ${site} failed with ${(cause as NodeJS.ErrnoException).code}`;
      term = withCause(term, "storage-failed", words, clock.nowMs());
    }
  }

  /** Tells a site that is cut off from a store that is down or slow. */
  async function probePeers(epoch: number): Promise<void> {
    const results = await Promise.all(
      plan.voters.filter(({ name }) => name !== site).map((peer) => probePeerAgent(peer, signal)),
    );
    const isIsolated = results.every((result) => result.kind === "unreachable" && result.isReset !== true);
    // A probe also times out while this agent is paused.
    if (!isIsolated || signal.aborted || term?.epoch !== epoch || hasCause(term, "paused")) return;
    if (hasCause(term, "store-unreachable"))
      update(withCause(term, "isolated", `${site} could reach no other site`, clock.nowMs()));
  }

  function update(next: PrimaryTerm): void {
    const previous = term;
    term = next;
    const isSame =
      previous?.epoch === next.epoch &&
      previous.phase === next.phase &&
      previous.causes.length === next.causes.length;
    if (isSame && savedText !== null) return;
    if (hasCause(next, "store-unreachable") && previous !== null && !hasCause(previous, "store-unreachable"))
      void probePeers(next.epoch);
    if (!isSaveQueued) void enqueue(save);
    isSaveQueued = true;
  }

  function reportCause(kind: PrimaryCauseKind, words: string): void {
    if (term?.phase === "serving") update(withCause(term, kind, words, clock.nowMs()));
  }

  member.onExit((exit, wasStopped, restartReason) => {
    if (signal.aborted || wasStopped) return;
    if (restartReason === null)
      reportCause("database-exited", `the database at ${site} ${describeExit(exit)}`);
    else reportCause("database-restarted", `the agent of ${site} restarted its database: ${restartReason}`);
  });

  return {
    observe(decision) {
      if (signal.aborted) return;
      const { fencedBecause } = options.metadataFile.current();
      if (fencedBecause !== null) reportCause("fenced", `${site} was ${fencedBecause}`);
      if (term !== null) update(advanceTerm(term, decision));
      const { view } = decision.state;
      if (
        term?.phase === "replaced" &&
        term !== reportedTerm &&
        (view?.opened?.value.epoch ?? 0) > term.epoch
      ) {
        options.onEnded({ site, epoch: term.epoch, causes: plainCauses(term), silentMs: term.silentMs });
        reportedTerm = term;
      }
      const epoch = heldEpoch(decision.state);
      // A release that the store never got ends with the agent's process.
      if (epoch !== null && (epoch !== term?.epoch || !["serving", "lapsed"].includes(term.phase)))
        update(newTerm(epoch));
    },
    reportCause,
    stop(isReplaced) {
      if (isReplaced && term?.phase === "serving") term = { ...term, phase: "released" };
      reportCause("agent-stopped", `the agent of ${site} was stopped`);
      stopped ??= withTimeout(SAVE_WAIT_MS[isReplaced ? "replaced" : "stopped"], null, (timeout) =>
        Promise.race([enqueue(save), whenAborted(timeout)]),
      );
      return stopped;
    },
  };
}
