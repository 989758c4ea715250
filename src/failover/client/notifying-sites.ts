// Decides whether a site sends the cluster's notifications: it does unless an earlier site's notifier responds. No quorum is needed, so each
// side of a partition has a sender.
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import { toldSchema } from "../../core/api/told.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { SharedNotifying, Told } from "../../platform/notify/notifier.ts";
import { agentUrl, callAgent } from "./call-agent.ts";
import type { SiteQueryOptions } from "./query-sites.ts";

/** A site that has missed a poll or two is still the sender. */
const SILENT_MS = 4_000;

export function notifyingSitesReader(
  plan: Plan,
  self: string,
  { timeoutMs, clock, signal }: SiteQueryOptions,
): () => Promise<SharedNotifying> {
  // A witness comes last, because it may be unable to read the backups.
  const sites = plan.sites.toSorted((a, b) => Number(a.witness === true) - Number(b.witness === true));
  const ownRank = sites.findIndex(({ name }) => name === self);
  let earlierSeenMs = ownRank === 0 ? Number.NEGATIVE_INFINITY : clock.nowMs();
  return async () => {
    const answers = await Promise.all(
      sites.map(async (site, rank) => {
        if (rank === ownRank) return [];
        const response = await callAgent(
          agentUrl(site),
          AGENT_ROUTES.notifications.path,
          signal,
          undefined,
          timeoutMs,
        );
        const told = response?.status === 200 ? toldSchema.safeParse(response.body).data : undefined;
        if (told !== undefined && rank < ownRank) earlierSeenMs = clock.nowMs();
        return told === undefined ? [] : [told as Told];
      }),
    );
    return { isSender: clock.nowMs() - earlierSeenMs >= SILENT_MS, others: answers.flat() };
  };
}
