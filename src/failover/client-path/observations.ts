// Decides what the probes of other hosts say about this site's client ports. Pure.
//
// A firewall need not admit the other sites to a client port, so a failing probe is a problem only if it is expected to
// get through: it comes from a gateway, the plan requires it, or a probe between the sites has got through before.
import type {
  ClientService,
  ProbeReport,
  ProbeResult,
  ProbeTarget,
  ServedPort,
} from "../../core/api/client-path.ts";
import { failing, impairmentProblem, type Problem, warning } from "../../core/problem.ts";
import { hostPort } from "../../core/text/host-port.ts";

/** What one observer has seen of one port. */
export interface Observation {
  readonly observer: ProbeReport["observer"];
  readonly service: ClientService;
  readonly port: number;
  /** The epoch of the last result. */
  readonly epoch: number;
  /** This observer has got through here, or an earlier probe between the sites suggests that it should. */
  readonly isExpected: boolean;
  /** Why the probes fail, once a second failure has confirmed the first. */
  readonly blockedBecause: string | null;
  /** The last result was a failure that is not confirmed yet. */
  readonly isSuspect: boolean;
  readonly reachedAtMs: number | null;
  readonly reportedAtMs: number;
}

/** As long as a readiness check is valid. */
export const PROBE_VALID_MS = 10_000;
/** A firewall may log every refused probe, so a site that was never admitted tries again only this often. */
const NOT_ADMITTED_RETRY_MS = 30_000;

/** The caller has checked that a failure is not explained by the state of this site. */
export function nextObservation(
  previous: Observation | undefined,
  observer: ProbeReport["observer"],
  { service, port, epoch, failure, hasReached }: ProbeResult,
  nowMs: number,
): Observation {
  const common = { observer, service, port, epoch, reportedAtMs: nowMs };
  if (failure === null)
    return { ...common, isExpected: true, blockedBecause: null, isSuspect: false, reachedAtMs: nowMs };
  const isConfirmed =
    previous !== undefined &&
    (previous.blockedBecause !== null || (previous.isSuspect && previous.epoch === epoch));
  return {
    ...common,
    isExpected: observer.kind === "gateway" || hasReached || previous?.isExpected === true,
    blockedBecause: isConfirmed ? failure : null,
    isSuspect: !isConfirmed,
    reachedAtMs: !isConfirmed && previous?.epoch === epoch ? previous.reachedAtMs : null,
  };
}

export function isProbeDue(observation: Observation | undefined, epoch: number, nowMs: number): boolean {
  if (observation === undefined || observation.isExpected || observation.blockedBecause === null) return true;
  return observation.epoch !== epoch || nowMs - observation.reportedAtMs >= NOT_ADMITTED_RETRY_MS;
}

const nameOf = ({ observer }: Observation): string => observer.name;

export function outsideResults(
  observations: readonly Observation[],
  { service, epoch }: ProbeTarget,
  nowMs: number,
): Pick<ServedPort, "reachedFrom" | "blockedFrom" | "notAdmitted"> {
  const current = observations.filter((each) => each.service === service && each.epoch === epoch);
  const names = (matches: (each: Observation) => boolean) => current.filter(matches).map(nameOf).toSorted();
  return {
    reachedFrom: names(({ reachedAtMs }) => reachedAtMs !== null && nowMs - reachedAtMs <= PROBE_VALID_MS),
    blockedFrom: names(isBlocked),
    notAdmitted: names(({ blockedBecause, isExpected }) => blockedBecause !== null && !isExpected),
  };
}

const isBlocked = ({ blockedBecause, isExpected }: Observation): boolean =>
  blockedBecause !== null && isExpected;

const listBlocked = (blocked: readonly Observation[]): string =>
  blocked
    .map((each) => `${nameOf(each)} (${each.blockedBecause})`)
    .toSorted()
    .join(", ");

const openPortRemedy = (port: number, blocked: readonly Observation[]): string =>
  [
    `open port ${port} in this site's firewall, and in any firewall or security group in front of it`,
    ...(blocked.some(({ observer }) => observer.kind === "site")
      ? ["if it is closed to the other sites on purpose, set 'probeFromSites: never' in the plan's spec"]
      : []),
  ].join("; ");

/** A result that can no longer be repeated, because the port is not served or the observer is gone, remains as a warning. */
export function blockedPortProblems(
  observations: readonly Observation[],
  servedPorts: readonly ProbeTarget[],
  address: string,
): Problem[] {
  const isCurrent = ({ service, epoch }: Observation) =>
    servedPorts.some((each) => each.service === service && each.epoch === epoch);
  return [...Map.groupBy(observations.filter(isBlocked), ({ port }) => port)].map(
    ([port, blockedObservations]) => {
      const current = blockedObservations.filter(isCurrent);
      const endpoint = `the client port ${hostPort(address, port)}`;
      return current.length > 0
        ? failing(
            "CLIENT_PORT_BLOCKED",
            `${endpoint} answers on the site itself, but cannot be reached from ${listBlocked(current)}`,
            openPortRemedy(port, current),
          )
        : warning(
            "CLIENT_PORT_BLOCKED",
            `${endpoint} could not be reached from ${listBlocked(blockedObservations)} when that was last checked`,
            openPortRemedy(port, blockedObservations),
          );
    },
  );
}

/**
 * `observations` are the recent ones of a standby's read-write port. If no host gets through, a failover prefers another
 * site.
 */
export function standbyPortProblems(observations: readonly Observation[], address: string): Problem[] {
  const lastReachedMs = Math.max(...observations.flatMap(({ reachedAtMs }) => reachedAtMs ?? []));
  // The result of a host that has gone silent must not outlast the repair.
  const blocked = observations.filter(
    (each) => isBlocked(each) && lastReachedMs - each.reportedAtMs <= PROBE_VALID_MS,
  );
  const port = blocked[0]?.port;
  if (port === undefined) return [];
  const buildProblem = observations.some(({ reachedAtMs }) => reachedAtMs !== null)
    ? failing
    : impairmentProblem;
  return [
    buildProblem(
      "CLIENT_PORT_BLOCKED",
      `after a promotion, the client port ${hostPort(address, port)} could not be reached from ${listBlocked(blocked)}`,
      openPortRemedy(port, blocked),
    ),
  ];
}
