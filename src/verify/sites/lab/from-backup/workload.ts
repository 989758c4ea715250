// Adds the user's data and application to the workload of a lab drill. The ledger's clients still measure the RTO and the RPO.
import { definiteError } from "../../../../core/outcome.ts";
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
    const workload = openWorkload(originNs, onEvent);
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
        await application.start(originNs);
      },
      async afterSteadyPhase(target) {
        await workload.afterSteadyPhase?.(target);
        if (await waitForChecks(originNs, RECONNECTS_WITHIN_MS)) return;
        await application.showLogs();
        throw definiteError(
          "SERVICE_NOT_READY",
          1,
          "the application exited, or its checks did not keep passing, before the fault was injected",
          observations?.exitedServices[0] ?? "the application",
          "read its log; every check must be safe to repeat",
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
            ...doubts().map(
              ({ code, location, cause, remedy }) => `${location}: ${cause} (${code}); ${remedy}`,
            ),
          ],
          ...(observations === undefined ? {} : { application: observations }),
        };
      },
    };
  };
