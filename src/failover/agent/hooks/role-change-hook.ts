// Watches an agent's role and calls the plan's hook when it changes. It only reads the agent's status, so no failover waits for it.
import { planToleranceMs } from "../../../core/failover/lease-timings.ts";
import { warning } from "../../../core/problem.ts";
import { reportedEpochOf } from "../../../core/api/agent.ts";
import type { Plan, RoleChangeHook } from "../../../core/plan/plan.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { FailoverAgent } from "../failover-agent.ts";
import { hookRunner } from "./hook-runner.ts";
import { INITIAL_ROLE, trackRole, type HookRunner, type RoleChange } from "./role-change.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";

export interface RoleChangeHookOptions {
  readonly plan: Plan;
  readonly hook: RoleChangeHook;
  readonly agent: Pick<FailoverAgent, "status"> & { readonly problems: Pick<ProblemBoard, "report"> };
  readonly clock: Clock;
  readonly log: Log;
}

const POLL_MS = 200;
const GRACE_MIN_MS = 2_000;

export function startRoleChangeHook({
  plan,
  hook,
  agent,
  clock,
  log,
}: RoleChangeHookOptions): AsyncDisposable {
  const stop = new AbortController();
  const queue = startHookQueue(hookRunner(hook, clock, log), agent.problems, log);
  const graceMs = Math.max(GRACE_MIN_MS, planToleranceMs(plan) ?? 0);
  const watching = (async () => {
    let tracked = INITIAL_ROLE;
    while (!stop.signal.aborted) {
      const status = agent.status();
      const oldRole = tracked.role;
      tracked = trackRole(tracked, status, clock.nowMs(), graceMs);
      if (tracked.role !== oldRole && tracked.role !== "unknown")
        queue.add({
          event: "on_role_change",
          workload: plan.name,
          site: status.site,
          oldRole,
          newRole: tracked.role,
          epoch: reportedEpochOf(status)?.epoch ?? null,
          at: clock.wall(),
        });
      await coalescedSleep(clock, POLL_MS, stop.signal);
    }
  })();
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await watching;
      await queue[Symbol.asyncDispose]();
    },
  };
}

// Runs role change hooks one at a time, in order, and reports failures as warnings. Adding a change never waits.

interface HookQueue extends AsyncDisposable {
  add(change: RoleChange): void;
}

export const QUEUED_HOOKS_MAX = 16;

const describe = ({ oldRole, newRole, epoch }: RoleChange): string =>
  `${oldRole} to ${newRole}${epoch === null ? "" : `, epoch ${epoch}`}`;

export function startHookQueue(
  run: HookRunner,
  problems: Pick<ProblemBoard, "report">,
  log: Pick<Log, "info" | "warning">,
): HookQueue {
  const stop = new AbortController();
  const pendingChanges: RoleChange[] = [];
  let draining: Promise<void> | null = null;

  async function deliver(change: RoleChange): Promise<void> {
    const failure = await run(change, stop.signal);
    if (failure === null) {
      log.info(`role change hook succeeded (${describe(change)})`);
      return problems.report("role change hook", []);
    }
    if (stop.signal.aborted) return log.warning(`role change hook interrupted (${describe(change)})`);
    const cause = `the role change hook failed (${describe(change)}): ${failure}`;
    log.warning(cause);
    const remedy =
      "fix the hook, then perform its action manually; the warning clears when the hook next succeeds, at a role change or an agent restart";
    problems.report("role change hook", [warning("HOOK_FAILED", cause, remedy)]);
  }

  async function drain(): Promise<void> {
    for (let next = pendingChanges.shift(); next !== undefined; next = pendingChanges.shift())
      await deliver(next);
    draining = null;
  }

  return {
    add(change) {
      pendingChanges.push(change);
      // The newest change describes the current role, so the oldest is dropped.
      for (const dropped of pendingChanges.splice(0, pendingChanges.length - QUEUED_HOOKS_MAX))
        log.warning(
          `role change hook skipped (${describe(dropped)}): ${QUEUED_HOOKS_MAX} changes are waiting`,
        );
      draining ??= drain();
    },
    async [Symbol.asyncDispose]() {
      for (const dropped of pendingChanges.splice(0))
        log.warning(`role change hook skipped (${describe(dropped)}): the agent is stopping`);
      stop.abort();
      await draining;
    },
  };
}
