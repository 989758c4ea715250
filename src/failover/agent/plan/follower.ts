// Keeps a site's plan in step with the stored one, in its turn during a rollout and at once otherwise. A site that cannot read the
// store asks its peers, because the store admits only the sites of the current plan.
import {
  type AppliedPlan,
  includesSite,
  type PlanStatus,
  publishedPlanSchema,
  type SiteIdentity,
} from "../../../core/api/applied-plan.ts";
import { AGENT_ROUTES } from "../../../core/api/agent-routes.ts";
import { failing, type Problem, unpromotableProblem, warning } from "../../../core/problem.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { componentUrl } from "../../../platform/certificates/tls-identity.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { callAgent } from "../../client/call-agent.ts";
import {
  decidePlanAdoption,
  isWithdrawn,
  planForNewSite,
  siteIdentities,
} from "../../state-machine/operations/plan-rollout.ts";
import type { StoredOperations } from "../operations/store.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import type { PlanFile, RunningPlan } from "./contract.ts";

export interface PlanFollowerOptions {
  readonly self: SiteIdentity;
  readonly planFile: PlanFile;
  /** Returns why the agent should not be replaced now, or null. */
  readonly busyReason: () => string | null;
  /** Stops the database, before the site's removal is recorded. */
  readonly stopServing: () => Promise<void>;
  readonly problems: ProblemBoard;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface PlanFollower {
  readonly file: PlanFile;
  /** The plan with which this agent runs. */
  running(): RunningPlan;
  status(): PlanStatus;
  readonly busyReason: () => string | null;
  /** Why the site cannot adopt the stored plan, or null. */
  refusal(): string | null;
  /** Call this after each read of the operations, with null if the store did not respond. */
  follow(stored: StoredOperations | null): Promise<void>;
  /** Resolves when the agent must be replaced, or must stop for good. */
  readonly outdated: Promise<"changed" | "removed">;
}

const ASK_PEERS_EVERY_MS = 5_000;
const RETRY_MS = 5_000;
const PEER_TIMEOUT_MS = 2_000;
const APPLY_AGAIN = "run 'outlast apply' again with the current plan";

/** Returns the plan that the agent at this address runs, or null if it gives none for this workload. */
export async function fetchAppliedPlan(
  address: string,
  workload: string,
  signal: AbortSignal,
): Promise<AppliedPlan | null> {
  const baseUrl = componentUrl(address, PORTS.agent);
  const response = await callAgent(baseUrl, AGENT_ROUTES.plan.path, signal, undefined, PEER_TIMEOUT_MS);
  const published = publishedPlanSchema.safeParse(response?.body).data;
  return published?.workload === workload ? published : null;
}

function rolloutProblems(self: SiteIdentity, { plan, running, revisions }: StoredOperations): Problem[] {
  if (isWithdrawn(self, running))
    return [
      unpromotableProblem(
        "REMOVED_FROM_PLAN",
        "'outlast apply' is removing this site",
        "wait for it to finish",
      ),
    ];
  if (plan?.rollout == null || revisions.running !== 0) return [];
  const buildProblem = includesSite(plan.barred, self) ? failing : warning;
  return [buildProblem("PLAN_DIFFERS", "the last change of the plan has not finished", APPLY_AGAIN)];
}

export function startPlanFollower(options: PlanFollowerOptions): PlanFollower {
  const { self, planFile, busyReason, problems, clock, log, signal } = options;
  const outdated = Promise.withResolvers<"changed" | "removed">();
  let running = planFile.current();
  let isOutdated = false;
  let refusal: { readonly reason: string; readonly revision: number; readonly atMs: number } | null = null;
  let informedAtMs = clock.nowMs();
  let nextLearningAtMs = informedAtMs;

  async function adopt(applied: AppliedPlan, mode: "adopt" | "catch-up" | "leave"): Promise<void> {
    if (refusal?.revision === applied.revision && clock.nowMs() - refusal.atMs < RETRY_MS) return;
    if (mode === "leave") await options.stopServing();
    else if (busyReason() !== null) return;
    const reason = (await planFile.adopt(applied, mode))?.refused;
    refusal = reason === undefined ? null : { reason, revision: applied.revision, atMs: clock.nowMs() };
    if (refusal !== null) return;
    isOutdated = mode === "leave" || planFile.current().digest !== running.digest;
    if (!isOutdated) return void (running = planFile.current());
    log.info(
      `revision ${applied.revision} of the plan ${mode === "leave" ? "removes this site" : "takes effect"}`,
    );
    outdated.resolve(mode === "leave" ? "removed" : "changed");
  }

  async function publishedPlans(): Promise<AppliedPlan[]> {
    const { plan } = running;
    const peers = siteIdentities(plan).filter(({ name }) => name !== self.name);
    const answers = await Promise.all(
      peers.map(({ address }) => fetchAppliedPlan(address, plan.name, signal)),
    );
    return answers.filter((each) => each !== null);
  }

  /** Until this succeeds the site publishes no plan, and `outlast status` warns if its plan differs. */
  async function learnRevision(stored: AppliedPlan): Promise<void> {
    if (clock.nowMs() < nextLearningAtMs) return;
    const applied = planForNewSite(running.settings, stored, await publishedPlans());
    nextLearningAtMs = clock.nowMs() + ASK_PEERS_EVERY_MS;
    if (applied === null) return;
    const target = await planFile.resolve(applied.settings);
    // A site that is being added with `install` waits for a peer that has it.
    if ("refused" in target || includesSite(target.sites, self)) await adopt(applied, "catch-up");
  }

  async function askPeers(): Promise<void> {
    const { revision } = running;
    if (revision === null || clock.nowMs() - informedAtMs < ASK_PEERS_EVERY_MS) return;
    const published = await publishedPlans();
    informedAtMs = clock.nowMs();
    const [newest] = published.toSorted((a, b) => b.revision - a.revision);
    if (newest === undefined || newest.revision <= revision) return;
    const target = await planFile.resolve(newest.settings);
    await adopt(newest, "refused" in target || includesSite(target.sites, self) ? "catch-up" : "leave");
  }

  async function follow(stored: StoredOperations | null): Promise<void> {
    if (stored === null) return await askPeers();
    informedAtMs = clock.nowMs();
    problems.report("rollout", rolloutProblems(self, stored));
    const { plan } = stored;
    const adoption = decidePlanAdoption(self, running.revision, plan, stored.running);
    if (adoption === "keep") {
      await planFile.keep(plan?.revision ?? 0);
      running = planFile.current();
    } else if (adoption !== "wait" && plan !== null)
      await (adoption === "ask-peers" ? learnRevision(plan) : adopt(plan, adoption));
  }

  return {
    file: planFile,
    running: () => running,
    status: () => ({
      revision: running.revision,
      digest: running.digest,
      sites: siteIdentities(running.plan),
    }),
    busyReason,
    refusal: () => refusal?.reason ?? null,
    async follow(stored) {
      if (isOutdated || signal.aborted) return;
      await tryWriting(problems, "the applied plan", follow(stored));
      const what = `this site cannot adopt the applied plan: ${refusal?.reason}`;
      problems.report(
        "applied plan",
        refusal === null ? [] : [failing("PLAN_DIFFERS", what, "install the current plan on this site")],
      );
    },
    outdated: outdated.promise,
  };
}
