// Stops a member, so that a primary commits nothing that its standbys lack, and returns its final position.
import { done, type Outcome } from "../../../core/outcome.ts";
import { signalProcess } from "../../../platform/runtime/process.ts";
import type { ActionProof } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { notObservedFailure } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { mariadbPid } from "../data/initialise.ts";
import { gtidSequenceOf } from "./gtid.ts";
import { readCleanShutdownState, readClusterIdentity, writeClusterIdentity } from "../data/identity.ts";
import { mariadbLayout } from "../layout.ts";
import { type MariadbStatus, hasWaitingCommits, isMariadbStandby } from "../status/member.ts";
import type { ActionContext } from "./action-context.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** A standby that has not acknowledged within this time is considered gone. */
const ACKNOWLEDGED_WITHIN_MS = 500;

export async function stopMariadb(context: ActionContext): Promise<Outcome<ActionProof>> {
  const { member, clock, signal } = context;
  const { datadir } = mariadbLayout(member.memberDirectory);
  const pid = await mariadbPid(member);
  if (pid !== null) {
    const status = await context.queryStatus();
    if (status.kind === "done") await writeClusterIdentity(datadir, status.value);
    const primary = status.kind === "done" && !isMariadbStandby(status.value) ? status.value : null;
    if (primary !== null && (await hasStuckCommits(context, primary))) signalProcess(pid, "SIGKILL");
    else if (primary === null || !(await shutDownCleanly(context))) signalProcess(pid, "SIGTERM");
    while ((await mariadbPid(member)) !== null) {
      if (signal.aborted)
        return notObservedFailure(`timed out waiting for process ${pid} to exit`, describeMemberData(member));
      await clock.sleep(10, signal);
    }
  }
  const shutdownState = await readCleanShutdownState(datadir);
  const identity = await readClusterIdentity(member.memberDirectory);
  if (shutdownState === null || identity === null)
    return definiteFailure(
      "NOT_ENDED_IN_ORDER",
      "MariaDB did not shut down cleanly: it recorded no final GTID position",
      describeMemberData(member),
      "start the member to run crash recovery, or rewind it",
    );
  const position = shutdownState.trim().split(/\s+/).join(",");
  return done({
    what: `shut down cleanly at ${position}`,
    timeline: identity.timelines.at(-1)?.timeline ?? 0,
    position: gtidSequenceOf(position),
  });
}

/**
 * Whether commits are waiting and no standby acknowledges any. A clean shutdown would commit them although no standby
 * has them, and `rewindMariadb` could then not roll them back.
 */
async function hasStuckCommits(context: ActionContext, before: MariadbStatus): Promise<boolean> {
  const { clock, signal } = context;
  const deadlineMs = clock.nowMs() + linkTimeoutMs(ACKNOWLEDGED_WITHIN_MS, "message", context.member);
  let latest = before;
  while (!signal.aborted) {
    const hasNewAcknowledgements =
      latest.status.Rpl_semi_sync_master_yes_tx !== before.status.Rpl_semi_sync_master_yes_tx;
    if (!hasWaitingCommits(latest) || hasNewAcknowledgements) return false;
    if (clock.nowMs() > deadlineMs) return true;
    await clock.sleep(10, signal);
    const status = await context.queryStatus();
    if (status.kind !== "done") return false;
    latest = status.value;
  }
  return true;
}

/**
 * Shuts a primary down after it has sent its whole binlog to the standbys, which SIGTERM would not wait for. Returns
 * false if the command was not accepted.
 */
async function shutDownCleanly({ connections, signal }: ActionContext): Promise<boolean> {
  const result = await connections.query({ text: "SHUTDOWN WAIT FOR ALL SLAVES" }, signal);
  return result.kind === "done";
}
