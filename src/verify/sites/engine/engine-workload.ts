// The workload of a lab drill for an engine that Outlast's agents run. Its clients use the ledger, and its runbook
// decides how long the fault lasts and what an operator does meanwhile.
import { profileLabel } from "../../../core/results/profile-label.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import type { RecoveryPredictor } from "../../../strategies/contract.ts";
import { strategyOf } from "../../../strategies/table.ts";
import type { LabChange } from "../../lab/changes.ts";
import { waitForRedundancy } from "../lab/redundant-at-fault.ts";
import { runTag } from "../../load/schedule.ts";
import { areCountedClientsServed, recoveryShownAfterMs } from "../lab/client-progress.ts";
import { type FaultTarget, sitesHit } from "../lab/faults/fault.ts";
import { memberProcess } from "../lab/faults/processes.ts";
import { lostSites } from "../lab/inject-fault.ts";
import { labDrillCriteria, worstCountedClients } from "../lab/lab-criteria.ts";
import { describeNotServing, isLabRedundant, isLabRedundantSince } from "../lab/lab-view.ts";
import { runbookForFault } from "../lab/operator-runbook.ts";
import type { LabDrillContext, LabDrillRequest } from "../lab/request.ts";
import type { RunbookFactory } from "../lab/runbook.ts";
import { waitWithNotice } from "../lab/watch.ts";
import type { OpenLabWorkload } from "../lab/workload.ts";
import {
  deleteWrite,
  type DrillAccounts,
  openDrillAccounts,
  readBackEngine,
  startEngineClient,
} from "./clients.ts";
import { servesWithinMs, waitUntilServing, watchLab } from "./watch.ts";

export const engineWorkload =
  (
    request: LabDrillRequest,
    context: LabDrillContext,
    runbookOf: RunbookFactory = runbookForFault,
  ): OpenLabWorkload =>
  (originNs, onEvent) => {
    const { plan, topology, signal } = context;
    const { fault, load, seed } = request;
    const drill = { ...context, seed, originNs };
    const strategy = strategyOf(plan);
    const watch = watchLab(context, originNs, onEvent);
    const { currentView } = watch;
    const runbook = runbookOf(request, context, watch);
    let predictRecovery: RecoveryPredictor | null = null;
    let accounts: DrillAccounts | null = null;
    let hasWritten = false;
    const notes: string[] = [];
    const doubts: string[] = [];
    const criteria = (target: FaultTarget) =>
      runbook.adjustCriteria({
        ...labDrillCriteria(plan, request, target),
        reportNotes: notes,
        inconclusiveReasons: doubts,
      });
    return {
      watch,
      longestHoldMs: runbook.longestMs,
      recoversWithinMs: servesWithinMs(context),
      unservedAdvice: {
        where: "load generators",
        next: "start the lab with 'outlast lab up' and test its virtual IP from 'outlast lab exec clients/REGION'",
      },
      spec: () => ({ load }),
      async waitUntilReady() {
        predictRecovery = await strategy.loadPredictor();
        await runbook.prepare();
        await waitUntilServing(watch, context);
      },
      leader: () => currentView().leader,
      targetAt: () => ({ process: memberProcess(plan) }),
      startBenchmark: (region, { clients, phaseMs }) =>
        startEngineClient(
          { role: "benchmark", region },
          ["benchmark", "--clients", clients, "--phase", phaseMs],
          drill,
        ),
      async startLoadGenerators({ rampMs, maxDurationMs }) {
        if (strategy.drillRules.loadSettings.accounts !== undefined)
          accounts = await openDrillAccounts(drill);
        const args = Object.entries({
          "--profiles": load.profiles.map(profileLabel).join(","),
          "--rate": load.ratePerSecond,
          "--deadline": load.deadlineMs,
          "--ramp": rampMs,
          "--seed": seed,
          ...(accounts !== null && { "--heal-marker": accounts.healMarker }),
          "--max-duration": Math.ceil(maxDurationMs / 1_000),
        }).flat();
        hasWritten = true;
        return await Promise.all(
          plan.regions.map(({ name: region }) => startEngineClient({ role: "load", region }, args, drill)),
        );
      },
      beforeSteadyPhase: () => runbook.beforeFault(),
      async afterSteadyPhase() {
        // Waiting for an asynchronous replica to catch up would hide the lag that the RPO measures.
        const waitsForReplicas = strategy.drillRules.guarantee === "strong";
        const found = await waitForRedundancy(
          watch,
          (view) =>
            view.storeOutages.size === 0 && (!waitsForReplicas || isLabRedundant(view, plan))
              ? null
              : describeNotServing(view, plan),
          context,
        );
        notes.push(...found.notes);
        doubts.push(...found.doubts);
      },
      hitsLeader: (target) => sitesHit(fault, target, topology).includes(currentView().leader ?? ""),
      predict(target, hitsLeader) {
        const clients = worstCountedClients(context.plan, request);
        const predicted = runbook.predict(target, clients);
        if (predicted !== null) return predicted;
        if (predictRecovery === null) throw new TypeError("the sites are not ready");
        const { recoveryTimeMs, terms } = predictRecovery(fault, hitsLeader, target.site, clients);
        const lossMs = hitsLeader && fault.effect === "site-unreachable" ? strategy.worstCaseLossMs : 0;
        return {
          ...(lossMs === 0 ? {} : { recoveryPointMs: lossMs }),
          recoveryTimeMs: Number.isFinite(recoveryTimeMs) ? recoveryTimeMs : null,
          terms: terms.filter((term) => Number.isFinite(term.ms)),
        };
      },
      hold: (target) => runbook.duringFault(target),
      async waitUntilRedundant({ target, changes, healedNs }) {
        await accounts?.endPurchases();
        await runbook.afterHeal();
        throwIfInterrupted(signal);
        const lost = lostSites(fault, target, topology);
        await context.waitForReturningSites?.(lost.filter((site) => isRestarted(changes, site)));
        return await (runbook.waitUntilProtected() ??
          waitWithNotice(
            watch.logs,
            context,
            () => isLabRedundantSince(currentView(), plan, lost, healedNs),
            servesWithinMs(context),
            () => describeNotServing(currentView(), plan, `not caught up: ${lost.join(", ") || "a replica"}`),
          ));
      },
      async waitUntilServedAgain({ target, healedNs }) {
        const { objectives, excludedFromRto } = criteria(target);
        const regions = plan.regions.map(({ name }) => name);
        // An outage that outlasts the objective has missed it, whenever it ends.
        const outageMs = Math.min(objectives.recoveryTimeMs ?? Infinity, servesWithinMs(context));
        await watch.until(
          (view) => areCountedClientsServed(view, regions, excludedFromRto, healedNs, load.ratePerSecond),
          outageMs + recoveryShownAfterMs(load.ratePerSecond),
        );
      },
      marks: () => runbook.marks(),
      async readBack(loads, deletedId) {
        if (deletedId !== null) await deleteWrite(deletedId, drill);
        const settled = (await accounts?.settled()) ?? { historyFiles: [], failures: [] };
        const { historyFiles, failures } = await readBackEngine(loads, runbook.requiredReplicas(), drill);
        return {
          historyFiles: [...historyFiles, ...settled.historyFiles],
          failures: [...failures, ...settled.failures],
        };
      },
      criteria,
      [Symbol.dispose]() {
        watch[Symbol.dispose]();
        if (hasWritten) context.earlierTags.push(runTag(originNs));
      },
    };
  };

const isRestarted = (changes: readonly LabChange[], site: string): boolean =>
  changes.some(
    (change) =>
      (change.kind === "lose-host" && change.host === site) ||
      (change.kind === "power-off" && change.hosts.includes(site)),
  );
