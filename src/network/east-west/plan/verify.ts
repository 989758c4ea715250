// Measures every link of a plan's tunnel, and compares its loss, round trip and MTU with the plan.
import type { TunnelPath } from "../../../core/api/tunnel.ts";
import type { Outcome } from "../../../core/outcome.ts";
import { clientRoundTripMs, linkBetween, type SiteLink } from "../../../core/plan/plan.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { formatRatio } from "../../../core/text/units.ts";
import { measureTunnelPath } from "../tunnel-client.ts";
import { assessEastWest, expectedMembers, linkedPairs, type MemberReports } from "./assess.ts";
import type { EastWestPlan, PlanMember } from "./plan-members.ts";
import { isFailing, isHealthy, worstFirst } from "../../../core/problem.ts";
import { type EastWestProblem, eastWestProblem } from "../problems.ts";

export type PlannedPath = Pick<SiteLink, "roundTripMs" | "jitterMs" | "lossRatio">;

export interface LinkMeasurement {
  /** The member that has measured, and its peer. */
  readonly between: readonly [string, string];
  /** Null if the plan states no round trip, as for a host. */
  readonly plannedRoundTripMs: number | null;
  /** Null if neither end could be asked. */
  readonly measured: TunnelPath | null;
  /** Null if the link was not measured. */
  readonly passed: boolean | null;
}

export interface EastWestVerification {
  readonly name: string;
  readonly passed: boolean | null;
  readonly links: readonly LinkMeasurement[];
  readonly problems: readonly EastWestProblem[];
}

/** A round trip may exceed the plan's by this share plus this time, for encryption and scheduling. */
const ROUND_TRIP_SLACK = { ratio: 0.25, ms: 5 };
/** A sample of a few probes cannot show a small loss, and a single lost probe must not fail the link. */
const LOSS_SLACK = 0.2;
/** The smallest value of `spec.eastWest.mtu`. */
const MTU_MIN = 1280;

export function plannedPath(plan: EastWestPlan, one: PlanMember, other: PlanMember): PlannedPath | null {
  const [site, peer] = one.kind === "site" ? [one, other] : [other, one];
  if (site.kind !== "site" || peer.region === null) return null;
  if (peer.kind === "site") return linkBetween(plan, site.name, peer.name);
  return { roundTripMs: clientRoundTripMs(plan, peer.region, site.name), jitterMs: 0, lossRatio: 0 };
}

/** Returns how a measured path falls short of the plan. Pure. */
export function pathProblems(
  [member, peer]: readonly [string, string],
  path: TunnelPath,
  planned: PlannedPath | null,
): EastWestProblem[] {
  const problem = (code: string, what: string, next: string): EastWestProblem[] => [
    eastWestProblem("failing", [member, peer], { code, what, next }),
  ];
  const { sent, received, roundTripMs, largestPacketBytes, mtu } = path;
  const lossText = `${sent - received} of ${sent} probes to ${peer} were lost`;
  if (received === 0 || roundTripMs === null || largestPacketBytes === null)
    return problem(
      "EAST_WEST_PROBES_LOST",
      lossText,
      "run 'outlast eastwest status' on both members for the cause",
    );
  const lossRatio = planned?.lossRatio ?? 0;
  const limitMs =
    planned === null
      ? Number.POSITIVE_INFINITY
      : (planned.roundTripMs + 2 * planned.jitterMs) * (1 + ROUND_TRIP_SLACK.ratio) + ROUND_TRIP_SLACK.ms;
  return [
    ...((sent - received) / sent > 2 * lossRatio + LOSS_SLACK
      ? problem(
          "EAST_WEST_PROBES_LOST",
          `${lossText}, but the plan expects a loss of ${formatRatio(lossRatio)}`,
          "check the network for congestion or a limit on UDP traffic",
        )
      : []),
    ...(roundTripMs > limitMs
      ? problem(
          "EAST_WEST_ROUND_TRIP_EXCEEDED",
          `the round trip to ${peer} takes ${formatDuration(roundTripMs)}, but the plan states ${formatDuration(planned?.roundTripMs ?? null)}`,
          "correct spec.links or spec.clientRoundTrip, on which the failover's timings depend, and run 'outlast check'",
        )
      : []),
    ...(largestPacketBytes < mtu
      ? problem(
          "TUNNEL_MTU_EXCEEDED",
          `packets to ${peer} are lost above ${largestPacketBytes} bytes, but the tunnel's MTU is ${mtu}`,
          largestPacketBytes >= MTU_MIN
            ? `set spec.eastWest.mtu to ${largestPacketBytes} or less, and restart the tunnel on every member`
            : `raise the MTU of the network between the endpoints by ${MTU_MIN - largestPacketBytes} bytes, or let it pass IP fragments, and set spec.eastWest.mtu to ${MTU_MIN}`,
        )
      : []),
  ];
}

const NO_ACTIVE_END = {
  code: "TUNNEL_UNAVAILABLE",
  what: "a link was not measured, because neither of its ends answers as an active member",
  next: "run 'outlast eastwest verify' on that member",
};

/** `reports` decide which members are expected, and which of them can measure. */
export async function verifyEastWest(
  plan: EastWestPlan,
  reports: MemberReports,
  signal: AbortSignal,
): Promise<EastWestVerification> {
  const status = assessEastWest(plan, reports);
  const isActive = ({ name }: PlanMember) =>
    status.members.some((each) => each.name === name && each.state === "active");
  const pairs = linkedPairs(expectedMembers(plan, reports)).map(([one, other]) =>
    isActive(one) || !isActive(other) ? ([one, other] as const) : ([other, one] as const),
  );
  const outcomes = new Map<(typeof pairs)[number], Outcome<TunnelPath>>();
  // A member measures one link at a time, so that its probes do not delay each other.
  await Promise.all(
    [
      ...Map.groupBy(
        pairs.filter(([from]) => isActive(from)),
        ([from]) => from.address,
      ),
    ].map(async ([address, ownPairs]) => {
      for (const pair of ownPairs)
        outcomes.set(pair, await measureTunnelPath({ address }, pair[1].name, signal));
    }),
  );
  const results = pairs.map((pair) => {
    const [from, to] = pair;
    const between = [from.name, to.name] as const;
    const planned = plannedPath(plan, from, to);
    const outcome = outcomes.get(pair);
    const link = { between, plannedRoundTripMs: planned?.roundTripMs ?? null };
    if (outcome?.kind === "done") {
      const problems = pathProblems(between, outcome.value, planned);
      return { link: { ...link, measured: outcome.value, passed: problems.length === 0 }, problems };
    }
    const failure = outcome?.failure ?? NO_ACTIVE_END;
    const problems = [eastWestProblem("unknown", between, failure)];
    return { link: { ...link, measured: null, passed: null }, problems };
  });
  const links = results.map(({ link }) => link);
  const measured = results.flatMap(({ problems }) => problems);
  const problems = worstFirst(mergeProblems(status.problems, measured, links));
  return { name: plan.name, passed: isHealthy(problems), links, problems };
}

/** A member's diagnosis explains a silent link better than lost probes do, and a measured MTU is better than a suspected one. */
function mergeProblems(
  diagnosed: readonly EastWestProblem[],
  measured: readonly EastWestProblem[],
  links: readonly LinkMeasurement[],
): EastWestProblem[] {
  const isOn = (ends: readonly (string | null)[], { where, otherEnd }: EastWestProblem) =>
    ends.includes(where) && otherEnd !== null && ends.includes(otherEnd);
  const isExplained = (problem: EastWestProblem) =>
    links.some(
      ({ between, measured: path }) =>
        path?.received === 0 &&
        isOn(between, problem) &&
        diagnosed.some((each) => isFailing(each) && isOn(between, each)),
    );
  return [
    ...diagnosed.filter(
      (problem) =>
        !measured.some((each) => each.code === problem.code && isOn([each.where, each.otherEnd], problem)),
    ),
    ...measured.filter((problem) => !isExplained(problem)),
  ];
}
