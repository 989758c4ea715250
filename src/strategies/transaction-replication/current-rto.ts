// Predicts the write gap of a failover that began now. The plan's estimate assumes standbys with nothing left to replay, but a
// standby seals and follows only after it has replayed all that it has received. Pure.
import type { Plan, TransactionReplication } from "../../core/plan/plan.ts";
import { sealsNeeded } from "../../failover/state-machine/quorum.ts";
import { eligibleVoters, enforcedRegionsOf } from "../../failover/state-machine/regions.ts";
import type { ReportedEpoch } from "../../failover/status/current-epoch.ts";
import { agentStatusOf, type SiteResponse } from "../../failover/status/site-response.ts";
import type { CurrentRto } from "../../failover/status/workload-status.ts";
import { planLeaseTimings } from "../../core/failover/link-timings.ts";

interface SiteReplay {
  readonly site: string;
  /** Infinite if unknown. */
  readonly ms: number;
}

const byTime = (a: SiteReplay, b: SiteReplay): number => (a.ms === b.ms ? 0 : a.ms - b.ms);

const nthFastest = (replays: readonly SiteReplay[], count: number): SiteReplay[] =>
  count < 1 ? [] : [replays[count - 1] ?? { site: "a missing standby", ms: Number.POSITIVE_INFINITY }];

/** `plannedMs` is the plan's estimate of the write gap. */
export function predictCurrentRto(
  plan: Plan<TransactionReplication>,
  responses: readonly SiteResponse[],
  { primary, standbys: voters, acknowledgements }: ReportedEpoch,
  plannedMs: number,
): CurrentRto {
  const { candidates, whenReplicaLost } = plan.strategy;
  const replays = candidates
    .filter((site) => site !== primary)
    .map((site) => ({
      site,
      ms: agentStatusOf(responses, site)?.recovery?.replay?.remainingMs ?? Number.POSITIVE_INFINITY,
    }))
    .toSorted(byTime);
  const among = (sites: readonly string[]) => replays.filter(({ site }) => sites.includes(site));
  // A standby acknowledges the successor's commits only once it has received all earlier ones.
  const senders = agentStatusOf(responses, primary ?? "")?.recovery?.standbys;
  const withCatchUp = ({ site, ms }: SiteReplay): SiteReplay => {
    const sender = senders?.find((each) => each.site === site);
    if (senders === undefined || sender?.state === "streaming") return { site, ms };
    return { site, ms: Math.max(ms, sender?.catchUpMs ?? Number.POSITIVE_INFINITY) };
  };
  const successor = replays.map(withCatchUp).toSorted(byTime)[0]?.site ?? "";
  const nextVoters = eligibleVoters(enforcedRegionsOf(plan), successor, candidates);
  const awaited = [
    ...nthFastest(replays, 1),
    ...nthFastest(among(voters), acknowledgements === 0 ? 0 : sealsNeeded({ voters, acknowledgements })),
    ...nthFastest(
      among(nextVoters).map(withCatchUp).toSorted(byTime),
      whenReplicaLost === "continue" ? 0 : plan.strategy.acknowledgements,
    ),
  ];
  const slowest = awaited.reduce((worst, replay) => (replay.ms > worst.ms ? replay : worst));
  if (!Number.isFinite(slowest.ms)) return { ms: null, replayMs: null, replaySite: slowest.site };
  // Replay goes on while the failure is being detected.
  const replayMs = Math.max(0, slowest.ms - planLeaseTimings(plan).silenceMs);
  return { ms: Math.round(plannedMs + replayMs), replayMs, replaySite: replayMs > 0 ? slowest.site : null };
}
