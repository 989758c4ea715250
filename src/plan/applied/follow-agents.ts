// Keeps a balancer's plan in step with the one that the agents have applied.
import { addressedSites } from "../../core/plan/site-address.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { PlanFile } from "../../failover/agent/plan/contract.ts";
import { fetchAppliedPlan } from "../../failover/agent/plan/follower.ts";
import type { ProblemBoard } from "../../failover/agent/readiness/problem-board.ts";
import { tryWriting } from "../../failover/agent/readiness/write-failures.ts";
import { warning } from "../../core/problem.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../platform/runtime/coalesced-sleep.ts";

export interface FollowAgentsOptions {
  readonly planFile: PlanFile;
  /** This balancer's address in a plan, or nothing if the plan lacks it. */
  readonly addressIn: (plan: Plan) => string | null | undefined;
  readonly problems: ProblemBoard;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const POLL_MS = 2_000;

/** Asks the sites in turn, until the plan has changed, no longer has this balancer, or the signal aborts. */
export async function followAgents(
  options: FollowAgentsOptions,
): Promise<"changed" | "removed" | "interrupted"> {
  const { planFile, addressIn, problems, clock, signal } = options;
  const { plan, digest } = planFile.current();
  const sites = addressedSites(plan.sites);
  let isRemoved = false;

  async function follow(address: string): Promise<void> {
    const applied = await fetchAppliedPlan(address, plan.name, signal);
    const { revision } = planFile.current();
    if (applied === null || applied.revision < (revision ?? 0)) return;
    if (applied.revision === (revision ?? 0)) return await planFile.keep(applied.revision);
    const target = await planFile.resolve(applied.settings);
    const isAbsent = !("refused" in target) && addressIn(target) !== addressIn(plan);
    // A new balancer may be installed before the plan that adds it is applied.
    if (isAbsent && revision === null) return;
    isRemoved = isAbsent;
    const refusal = isRemoved ? null : await planFile.adopt(applied, "catch-up");
    const what = `this balancer cannot adopt the applied plan: ${refusal?.refused}`;
    problems.report(
      "applied plan",
      refusal === null ? [] : [warning("BALANCER_PLAN_DIFFERS", what, "install the current plan here")],
    );
  }

  for (let turn = 0; !signal.aborted; turn += 1) {
    await tryWriting(problems, "the applied plan", follow(sites[turn % sites.length]?.address ?? ""));
    if (isRemoved) return "removed";
    if (planFile.current().digest !== digest) return "changed";
    await coalescedSleep(clock, POLL_MS, signal);
  }
  return "interrupted";
}
