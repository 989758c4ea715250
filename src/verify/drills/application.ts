// Determines when the user's application recovered from a drill's fault, from the attempts of its checks. Pure.
//
//   attempts   ✓ ✓ │ ✗ ✗ ✓ ✗ ✓ ✓ ✓ │ ✓ ✓
//                fault      ▲ ▲    heal
//                failed until passed after
//
// A pool can hold several dead connections, so a check has recovered only after its last failure, and only if it keeps passing.
import type { ApplicationRecovery, CheckRecovery } from "../../core/results/application.ts";
import type { ObjectiveResult } from "../../core/results/drill-result.ts";

/** Times are in milliseconds since time 0 of the drill. */
export interface CheckAttempt {
  readonly startMs: number;
  readonly endMs: number;
  /** Null if it passed. */
  readonly reason: string | null;
}

export interface ApplicationObservations extends Omit<ApplicationRecovery, "passedAfterMs" | "checks"> {
  readonly checks: readonly {
    readonly name: string;
    readonly kind: string;
    /** In order. They do not overlap. */
    readonly attempts: readonly CheckAttempt[];
  }[];
}

export interface FaultPeriod {
  readonly faultAtMs: number;
  /** Infinite while the fault lasts. */
  readonly healAtMs: number;
  /** The shortest time for which a measuring client could not write. */
  readonly writeGapMs: number;
}

/** An application that retries by itself shows an outage only as a delay. */
const NOTICEABLE_DELAY_MS = 400;
/** A check is stable once it has passed for several times as long as it ever did between two failures, within these bounds. */
const STABLE_MS = { min: 2_000, max: 6_000, factor: 3 };
const APPLICATION_RTO = "application's outage";

const hasFailed = ({ reason }: CheckAttempt): boolean => reason !== null;
const durationMs = ({ startMs, endMs }: CheckAttempt): number => endMs - startMs;

function longestFailingMs(attempts: readonly CheckAttempt[]): number {
  let [longestMs, firstFailure] = [0, null as CheckAttempt | null];
  for (const attempt of attempts) {
    firstFailure = hasFailed(attempt) ? (firstFailure ?? attempt) : null;
    longestMs = Math.max(longestMs, attempt.startMs - (firstFailure ?? attempt).startMs);
  }
  return Math.round(longestMs);
}

/** Whether the check has passed at least twice, and for long enough, since `sinceMs` and since its last failure. */
function isStable(attempts: readonly CheckAttempt[], sinceMs: number): boolean {
  const failures = attempts.filter(hasFailed);
  const longestPassingMs = Math.max(
    0,
    ...failures.slice(1).map(({ startMs }, index) => startMs - (failures[index]?.endMs ?? 0)),
  );
  const stableMs = Math.min(STABLE_MS.max, Math.max(STABLE_MS.min, longestPassingMs * STABLE_MS.factor));
  const [first, ...later] = attempts
    .slice(attempts.findLastIndex(hasFailed) + 1)
    .filter(({ startMs }) => startMs >= sinceMs);
  return first !== undefined && later.some(({ endMs }) => endMs >= first.endMs + stableMs);
}

function checkRecovery(
  { name, kind, attempts: all }: ApplicationObservations["checks"][number],
  { faultAtMs, healAtMs, writeGapMs }: FaultPeriod,
): CheckRecovery {
  const attempts = all.filter(({ endMs }) => endMs > faultAtMs);
  const beforeFault = all.filter(({ endMs }) => endMs <= faultAtMs);
  const usualMs = Math.max(0, ...beforeFault.map(durationMs));
  const passAfter = (ms: number) => attempts.find((each) => !hasFailed(each) && each.startMs >= ms);
  const duringFault = attempts.filter(({ startMs }) => startMs < healAtMs);
  // A busy machine delays an attempt at any time, but the outage delays the one that spans its middle.
  const middleMs = faultAtMs + writeGapMs / 2;
  const wasDelayed = (each: CheckAttempt) =>
    each.startMs <= middleMs && each.endMs >= middleMs && durationMs(each) > usualMs + NOTICEABLE_DELAY_MS;
  const lastAffected = duringFault.findLast((each) => hasFailed(each) || wasDelayed(each));
  const pass = passAfter(lastAffected?.startMs ?? faultAtMs);
  const failures = attempts.filter(hasFailed);
  const firstOutage = failures.filter(({ startMs }) => startMs < (pass?.startMs ?? Number.POSITIVE_INFINITY));
  const secondOutage = failures.slice(firstOutage.length);
  const finalPass = isStable(all, faultAtMs) ? passAfter(failures.at(-1)?.endMs ?? faultAtMs) : undefined;
  return {
    name,
    kind,
    attempts: attempts.length,
    failures: failures.length,
    failuresBeforeFault: beforeFault.filter(hasFailed).length,
    wasAffected: lastAffected !== undefined,
    passedAfterMs: pass === undefined || finalPass === undefined ? null : Math.round(pass.endMs - faultAtMs),
    failedUntilMs: Math.max(0, Math.round((firstOutage.at(-1)?.startMs ?? faultAtMs) - faultAtMs)),
    wasFailingAtHeal: (pass?.endMs ?? Number.POSITIVE_INFINITY) >= healAtMs,
    secondOutageMs:
      secondOutage[0] === undefined || finalPass === undefined
        ? null
        : Math.round(finalPass.endMs - secondOutage[0].startMs),
    longestFailingMs: longestFailingMs(attempts),
    longestAttemptMs: Math.round(
      Math.max(0, ...attempts.map(({ startMs, endMs }) => endMs - Math.max(startMs, faultAtMs))),
    ),
    lastFailure: failures.at(-1)?.reason ?? null,
  };
}

export function applicationRecovery(
  observations: ApplicationObservations,
  period: FaultPeriod,
): ApplicationRecovery {
  const checks = observations.checks.map((check) => checkRecovery(check, period));
  const timesMs = checks.map(({ passedAfterMs }) => passedAfterMs);
  const hasRecovered =
    checks.length > 0 && !timesMs.includes(null) && observations.exitedServices.length === 0;
  return { ...observations, passedAfterMs: hasRecovered ? Math.max(...timesMs.map(Number)) : null, checks };
}

export const areChecksStable = ({ checks }: ApplicationObservations, sinceMs: number): boolean =>
  checks.every(({ attempts }) => isStable(attempts, sinceMs));

export interface ApplicationCriteria {
  readonly rtoLimitMs: number | null;
  readonly faultLastsUntilHeal: boolean;
  /** The measuring clients had an outage, so whatever needs the database must have noticed the fault. */
  readonly wasDatabaseDown: boolean;
}

export interface ApplicationVerdict {
  readonly objectives: readonly ObjectiveResult[];
  readonly inconclusiveReasons: readonly string[];
}

function outageObjective({ checks }: ApplicationRecovery, limitMs: number | null): ObjectiveResult[] {
  if (limitMs === null) return [];
  const atMostMs = Math.max(
    ...checks.flatMap((each) => [
      each.passedAfterMs ?? 0,
      each.secondOutageMs ?? 0,
      each.longestAttemptMs ?? 0,
    ]),
  );
  const isKnownLate = checks.some((each) => Math.max(each.failedUntilMs, each.longestFailingMs) > limitMs);
  const met = atMostMs <= limitMs ? true : isKnownLate ? false : null;
  return [{ name: APPLICATION_RTO, unit: "ms", asked: limitMs, measured: atMostMs, met }];
}

function doubtsAbout(
  { checks, services }: ApplicationRecovery,
  outage: ObjectiveResult | undefined,
  { faultLastsUntilHeal, wasDatabaseDown }: ApplicationCriteria,
): string[] {
  const unreliable = checks.find(({ failuresBeforeFault }) => failuresBeforeFault > 0);
  if (unreliable !== undefined)
    return [
      `the check "${unreliable.name}" also failed before the fault, so its failures say nothing about the fault`,
    ];
  if (outage?.met === false) return [];
  // An SQL check opens its own connection, and so says nothing about a service.
  const isServiceTested = checks.some(({ kind, wasAffected }) => kind !== "sql" && wasAffected);
  return [
    ...(faultLastsUntilHeal && checks.some(({ wasFailingAtHeal }) => wasFailingAtHeal)
      ? ["the application's checks passed again only after the fault was healed; hold the fault longer"]
      : []),
    ...(services.length > 0 && wasDatabaseDown && !isServiceTested
      ? [
          "no http or command check noticed that the database was down, so none shows that the application reconnects; add one that makes the application query its database",
        ]
      : []),
    ...(outage?.met === null
      ? ["the application's checks are too slow to show whether its outage was within the RTO objective"]
      : []),
  ];
}

export function judgeApplication(
  application: ApplicationRecovery,
  criteria: ApplicationCriteria,
): ApplicationVerdict {
  if (application.checks.length === 0 && application.services.length === 0)
    return { objectives: [], inconclusiveReasons: [] };
  const hasFailedForGood =
    application.exitedServices.length > 0 ||
    application.checks.some(({ passedAfterMs }) => passedAfterMs === null);
  if (hasFailedForGood) {
    const measured = application.exitedServices.length > 0 ? "exited" : "never reconnected";
    return {
      objectives: [{ name: "application", unit: "verdict", asked: "reconnects", measured, met: false }],
      inconclusiveReasons: [],
    };
  }
  if (application.checks.length === 0)
    return {
      objectives: [],
      inconclusiveReasons: ["the rehearsal has no check of its application; add one"],
    };
  const objectives = outageObjective(application, criteria.rtoLimitMs);
  return { objectives, inconclusiveReasons: doubtsAbout(application, objectives[0], criteria) };
}
