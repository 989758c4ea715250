// Adds the user's data and application to the workload of a lab drill. The ledger's clients still measure the RTO and the RPO.
import { eventLocationOf, type OutlastEvent } from "../../../../core/event.ts";
import { definiteError, OutlastError } from "../../../../core/outcome.ts";
import { throwIfInterrupted } from "../../../../platform/runtime/interrupted.ts";
import { pollUntil } from "../../../../platform/runtime/poll.ts";
import { type ApplicationObservations, areChecksStable } from "../../../drills/application.ts";
import { servesWithinMs } from "../../engine/watch.ts";
import type { LabDrillContext } from "../request.ts";
import type { OpenLabWorkload } from "../workload.ts";
import type { UserApplication } from "./user-application.ts";
import type { Problem } from "../../../../core/problem.ts";

const POLL_MS = 250;
/** Many pools find a dead connection only after 30 s. */
const RECONNECTS_WITHIN_MS = 60_000;
/** After the heal, a check that is still failing gets this long, so that the length of a short second outage is known. */
const AFTER_HEAL_MS = 20_000;
/** A check can fail before the agents and balancers have logged the outage. */
const OUTAGE_LOGGED_WITHIN_MS = 3_000;

/** Returns null unless the event shows that clients cannot write. */
function describeOutage(event: OutlastEvent, leader: string): string | null {
  if (event.event === "able-changed" && !event.able && eventLocationOf(event) === leader)
    return `${leader}: ${event.because}`;
  const unrouted = event.event === "route-changed" && event.groups.find(({ sites }) => sites.length === 0);
  return unrouted ? `${unrouted.region} had no route` : null;
}

const describeUncountedLoss = (reason: string): string =>
  `${reason}, so a failover can lose its acknowledged writes, which the drill does not count`;

interface ApplicationOptions {
  /** The fault lasts until the application has recovered too. */
  readonly extendsHold: boolean;
  /** Doubts about the data, which make the drill inconclusive. */
  readonly doubts: () => readonly Problem[];
  readonly limitations: () => readonly string[];
}

export const withUserApplication =
  (
    openWorkload: OpenLabWorkload,
    application: UserApplication,
    { extendsHold, doubts, limitations }: ApplicationOptions,
    context: LabDrillContext,
  ): OpenLabWorkload =>
  (originNs, onEvent) => {
    const { clock, signal, onProgress } = context;
    let firstLeader: string | null = null;
    let firstOutage: string | null = null;
    const workload = openWorkload(originNs, (event) => {
      if (firstLeader !== null) firstOutage ??= describeOutage(event, firstLeader);
      onEvent(event);
    });
    const extensionMs = extendsHold ? RECONNECTS_WITHIN_MS : 0;
    let observations: ApplicationObservations | undefined;

    /** Returns whether the checks are passing. */
    async function waitForChecks(sinceNs: bigint, timeoutMs: number): Promise<boolean> {
      const isStable = (each: ApplicationObservations) =>
        areChecksStable(each, Number(sinceNs - originNs) / 1e6);
      observations = await pollUntil(
        application.observe,
        (each) => each.exitedServices.length > 0 || isStable(each),
        { clock, intervalMs: POLL_MS, timeoutMs, signal },
      );
      throwIfInterrupted(signal);
      return observations.exitedServices.length === 0 && isStable(observations);
    }

    /** A failure during an outage of the lab says nothing about the user's backup or application. */
    async function failBeforeFault(cause: unknown): Promise<never> {
      if (!(cause instanceof OutlastError) || cause.exitCode !== 1) throw cause;
      if (!(await workload.watch.until(() => firstOutage !== null, OUTAGE_LOGGED_WITHIN_MS))) throw cause;
      throw definiteError(
        "LAB_NOT_SERVING",
        3,
        `the lab had an outage before the fault (${firstOutage}), which may explain this failure: ${cause.failure.what}`,
        cause.failure.where,
        "read the agents' logs in the drill's evidence; if the machine was busy, run the drill again when it is quiet",
      );
    }

    return {
      ...workload,
      longestHoldMs: workload.longestHoldMs + extensionMs,
      get recoversWithinMs() {
        return servesWithinMs(context) + AFTER_HEAL_MS;
      },
      spec: (target) => ({
        ...workload.spec(target),
        userData: { ...application.userData(), limitations: limitations() },
      }),
      async waitUntilReady() {
        await application.startSites();
        await workload.waitUntilReady();
        firstLeader = workload.leader();
        await application.start(originNs).catch(failBeforeFault);
      },
      async afterSteadyPhase(target) {
        // The check for redundancy comes last, so that nothing delays the fault after it.
        if (await waitForChecks(originNs, RECONNECTS_WITHIN_MS))
          return await workload.afterSteadyPhase?.(target);
        await application.showLogs();
        await failBeforeFault(
          definiteError(
            "SERVICE_NOT_READY",
            1,
            "the application exited, or its checks did not keep passing, before the fault was injected",
            observations?.exitedServices[0] ?? "the application",
            "read its log; every check must be safe to repeat",
          ),
        );
      },
      async hold(target, hitsLeader, appliedNs) {
        await workload.hold(target, hitsLeader, appliedNs);
        if (!extendsHold || (await waitForChecks(appliedNs, 0))) return;
        onProgress({ kind: "phase", phase: "holding the fault until the application has recovered" });
        await waitForChecks(appliedNs, extensionMs);
      },
      async waitUntilServedAgain(injected) {
        await workload.waitUntilServedAgain(injected);
        if (!(await waitForChecks(injected.healedNs, AFTER_HEAL_MS))) await application.showLogs();
      },
      criteria(target) {
        const criteria = workload.criteria(target);
        const { objectives, inconclusiveReasons = [] } = criteria;
        const weakened = objectives.loss?.most === 0 ? application.uncountedLosses() : [];
        return {
          ...criteria,
          inconclusiveReasons: [
            ...inconclusiveReasons,
            ...weakened.map(describeUncountedLoss),
            ...doubts().map(({ code, where, what, next }) => `${where}: ${what} (${code}); ${next}`),
          ],
          ...(observations === undefined ? {} : { application: observations }),
        };
      },
    };
  };
