// Keeps a newly installed site out of a running cluster until the other sites know it. Meanwhile it only shows that it is there,
// which `outlast apply` requires.
import { AGENT_ROUTES } from "../../../core/api/agent-routes.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { newComponentServer } from "../../../platform/protocols/http/component-server.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import { currentHost } from "../../host.ts";
import { mustAwaitRollout } from "../../state-machine/operations/plan-rollout.ts";
import { listenAsAgent } from "../api/listen.ts";
import { storeVotersOf } from "../loop/options.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";

export interface AwaitRolloutOptions {
  readonly plan: Plan;
  readonly site: string;
  readonly onWaiting: () => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

const POLL_MS = 500;
const WAITING = "this site waits until 'outlast apply' adds it to the running sites' plan";

/** Returns whether the site is being added to a running cluster: it had to wait, or it starts during a rollout. */
export async function awaitRollout(options: AwaitRolloutOptions): Promise<boolean> {
  const { site, clock, log, signal } = options;
  const { self, voters } = storeVotersOf(options);
  let hasSeenRollout = false;

  /** Returns null if no peer responds. A peer that reports no plan takes no part in rollouts. */
  async function mustWait(): Promise<boolean | null> {
    const peers = voters.filter(({ name }) => name !== site);
    const statuses = (await Promise.all(peers.map((peer) => fetchPeerStatus(peer, signal)))).filter(
      (status) => typeof status !== "string",
    );
    const known = statuses.map(({ plan, operations }) => ({
      sites: plan?.sites ?? voters,
      isApplying: operations?.running?.kind === "apply",
    }));
    hasSeenRollout ||= known.some(({ isApplying }) => isApplying);
    return statuses.length === 0 ? null : mustAwaitRollout(self, known);
  }

  if ((await mustWait()) !== true) return hasSeenRollout;
  const app = (currentHost().newServer ?? newComponentServer)(1_024);
  app.get(AGENT_ROUTES.live.path, (_request, reply) => reply.send({ site }));
  app.get(AGENT_ROUTES.status.path, (_request, reply) => reply.code(503).send({ error: WAITING }));
  // This answers before the body is read.
  app.addHook("onRequest", async ({ method }, reply) =>
    method === "POST" ? reply.code(503).send({ error: WAITING }) : undefined,
  );
  await using _server = await listenAsAgent(app, self);
  log.info(WAITING);
  await options.onWaiting();
  await pollUntil(mustWait, (isWaiting) => isWaiting === false, { clock, intervalMs: POLL_MS, signal });
  return true;
}
