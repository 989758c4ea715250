// Acts as the operator of a plan whose failovers a person starts, or that has lost its majority, so that a drill
// can time what follows the decision.
//
//    fault ─► decide ─► outlast failover ─► hold ─► heal
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { OPERATOR_DECISION_MS } from "../../../strategies/backup-restore/prediction.ts";
import {
  failoverOptions,
  fromClientRegion,
  runOperatorCommandOk,
  forcedRecoveryOptions,
} from "./backups/operator-command.ts";
import { survivingSite } from "./faults/fault.ts";
import { defaultRunbook, type RunbookFactory } from "./runbook.ts";

const FAILOVER_WITHIN_MS = 120_000;

export const operatorFailoverRunbook: RunbookFactory = (request, context, watch) => {
  const { plan, clock, signal } = context;
  const automatic = defaultRunbook(request, context, watch);
  const isForced = request.fault.sparesOneSite === true;
  let requestedAtNs: number | null = null;
  return {
    ...automatic,
    predict: () => (isForced ? { recoveryTimeMs: null, terms: [] } : null),
    longestMs: OPERATOR_DECISION_MS + FAILOVER_WITHIN_MS + automatic.longestMs,
    async duringFault(target) {
      const hasPrimary = (watch.currentView().leader ?? target.site) !== target.site;
      if (hasPrimary && !isForced) return await automatic.duringFault(target);
      const to = survivingSite(plan, target.site);
      await clock.sleep(OPERATOR_DECISION_MS, signal);
      throwIfInterrupted(signal);
      context.onProgress({ kind: "phase", phase: `simulated operator: requesting failover to ${to}` });
      requestedAtNs = Number(clock.nowNs() - watch.originNs);
      const options = isForced
        ? forcedRecoveryOptions(plan, request.fault.kind, to)
        : failoverOptions(plan, request.fault.kind, target.site, to);
      await runOperatorCommandOk(
        ...fromClientRegion("failover", options, context),
        FAILOVER_WITHIN_MS,
        context,
      );
      await automatic.duringFault(target);
    },
    marks: () =>
      requestedAtNs === null ? [] : [{ mark: "event", at: requestedAtNs, name: "asked for the failover" }],
    adjustCriteria: (criteria) => ({
      ...automatic.adjustCriteria(criteria),
      ...(requestedAtNs === null ? {} : { failoverRequestedAtNs: requestedAtNs }),
    }),
  };
};

/** The loss of a majority needs an operator in every plan. In clusters, a failover is requested with a resource instead. */
export const runbookForFault: RunbookFactory = (request, context, watch) => {
  const { effect, domain, sparesOneSite } = request.fault;
  const losesOneSite = effect === "site-unreachable" && domain === undefined;
  const isInClusters = context.waitForReturningSites !== undefined;
  const needsOperator =
    sparesOneSite === true || (context.plan.strategy.trigger === "human" && losesOneSite && !isInClusters);
  return (needsOperator ? operatorFailoverRunbook : defaultRunbook)(request, context, watch);
};
