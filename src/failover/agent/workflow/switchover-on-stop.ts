// Moves the primary to another site before its agent stops, so that a restarted service, a reboot or an evicted pod costs
// a switchover instead of a failover. The agent requests it from itself, which needs neither credentials nor an API server.
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { AGENT_STOPPING } from "../../state-machine/workflows/steps.ts";
import { hasUncleanHandover, UNSAVED_STATE } from "../../state-machine/workflows/unclean-handover.ts";
import type { WorkflowHandlers } from "../api/server.ts";

interface PauseView {
  readonly control: { readonly value: { readonly paused: boolean } } | null;
}

export interface SwitchoverOnStopOptions {
  readonly site: string;
  readonly isPrimary: () => boolean;
  /** Whether the consensus store may stop with this site. With two sites, that lasts until the vote has followed the primary. */
  readonly isNeededByStore: () => boolean;
  readonly decisions: { state(): { readonly view: PauseView | null } };
  readonly workflows: Pick<WorkflowHandlers, "begin" | "read">;
  readonly clock: Pick<Clock, "nowMs" | "sleep">;
  readonly log: Pick<Log, "info" | "warning">;
}

/** A refusal may pass, for example when another workflow ends. */
const RETRY_FOR_MS = 10_000;
const RETRY_EVERY_MS = 1_000;
/** Half of a pod's grace period, and a third of the unit's stop timeout, which leaves the rest for the database's shutdown. */
const SWITCHOVER_MAX_MS = 60_000;
const VOTE_MOVE_MAX_MS = 20_000;
const POLL_MS = 100;

/** Returns null once the switchover is done, and otherwise the reason why it is not. */
async function attempt(options: SwitchoverOnStopOptions, deadlineMs: number): Promise<string | null> {
  const { site, workflows, clock } = options;
  const request = { kind: "switchover", by: `agent of ${site}`, reason: AGENT_STOPPING } as const;
  let workflow = await workflows.begin(request, null);
  if ("refused" in workflow) return workflow.refused;
  while (workflow.ended === null) {
    if (clock.nowMs() >= deadlineMs) return `it is still at step ${workflow.step}`;
    await clock.sleep(POLL_MS);
    workflow = (await workflows.read(workflow.id)) ?? workflow;
  }
  if (workflow.ended !== "done") return workflow.endedBecause ?? workflow.ended;
  if (hasUncleanHandover(workflow.proofs)) options.log.warning(UNSAVED_STATE);
  return options.isPrimary() ? "the target did not take over" : null;
}

/** Without the store, the new primary could not renew its lease until this site is back. */
async function awaitVoteMove({ isNeededByStore, clock, log }: SwitchoverOnStopOptions): Promise<void> {
  const wait = { clock, intervalMs: POLL_MS, timeoutMs: VOTE_MOVE_MAX_MS };
  if (await waitUntil(() => !isNeededByStore(), wait)) log.info("switched over before stopping");
  else log.warning("switched over, but the consensus store may still need this site, which is stopping");
}

/**
 * Does nothing at a site that is not the primary, or while the workload is paused. A switchover that fails is logged, and the
 * agent stops anyway.
 */
export async function switchOverOnStop(options: SwitchoverOnStopOptions): Promise<void> {
  const { isPrimary, decisions, clock, log } = options;
  const startedAtMs = clock.nowMs();
  while (isPrimary()) {
    if (decisions.state().view?.control?.value.paused === true)
      return log.warning("stopping without a switchover: the workload is paused");
    const problem = await attempt(options, startedAtMs + SWITCHOVER_MAX_MS);
    if (problem === null) return await awaitVoteMove(options);
    if (clock.nowMs() - startedAtMs >= RETRY_FOR_MS)
      return log.warning(`stopping without a switchover: ${problem}`);
    await clock.sleep(RETRY_EVERY_MS);
  }
}
