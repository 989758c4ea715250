// Acts as the operator of a plan whose failovers a person starts, so that a comparison can time what follows the
// decision.
//
//    fault ─► decide ─► outlast failover ─► hold ─► heal
import { isPromotable, dataSites } from "../../../core/plan/plan.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { OPERATOR_DECISION_MS } from "../../../strategies/backup-restore/prediction.ts";
import { failoverOptions, fromClientRegion, runOperatorCommandOk } from "./backups/operator-command.ts";
import { defaultRunbook, type RunbookFactory } from "./runbook.ts";

const FAILOVER_WITHIN_MS = 120_000;

export const operatorFailoverRunbook: RunbookFactory = (request, context, watch) => {
  const { plan, clock, signal } = context;
  const automatic = defaultRunbook(request, context, watch);
  let requestedAtNs: number | null = null;
  return {
    ...automatic,
    longestMs: OPERATOR_DECISION_MS + FAILOVER_WITHIN_MS + automatic.longestMs,
    async duringFault(target) {
      const to = dataSites(plan).find((site) => site.name !== target.site && isPromotable(site))?.name;
      if (to === undefined)
        throw new RangeError(`${plan.name} has no site to promote besides ${target.site}`);
      await clock.sleep(OPERATOR_DECISION_MS, signal);
      throwIfInterrupted(signal);
      context.onProgress({ kind: "phase", phase: `simulated operator: requesting failover to ${to}` });
      requestedAtNs = Number(clock.nowNs() - watch.originNs);
      const options = failoverOptions(plan, request.fault.kind, target.site, to);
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
