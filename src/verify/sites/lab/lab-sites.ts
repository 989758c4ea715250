// Runs a drill against a lab that is already up. No component of the lab is informed of the fault.
import type { DrillSpec, SteadyState } from "../../../core/results/drill-result.ts";
import type { HistoryMark } from "../../../core/history.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { dataSites, type Plan } from "../../../core/plan/plan.ts";
import type { LabChange } from "../../lab/changes.ts";
import type { LinkFidelity } from "../../lab/link.ts";
import { runTag } from "../../load/schedule.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import type { DrillFiles, OpenDrillSites, DrillCriteria, DrillSites } from "../contract.ts";
import { type LoadProcess, startDrillProcess, startLoadProcess } from "./drill-process.ts";
import { lastClientErrorClause } from "./last-client-error.ts";
import { labEnvironment, saveLabHistory, saveLabLogs } from "./lab-evidence.ts";
import { automaticRecoveryRunbook, type DrillRunbook } from "./runbook.ts";
import {
  readBackInLab,
  startLoadGenerators,
  stopLoadGenerators,
  type DrillAccounts,
  openDrillAccounts,
} from "./load-generators.ts";
import { type FaultTarget, affectsAllSites } from "./faults/fault.ts";
import { memberProcess } from "./faults/processes.ts";
import { faultMarks, injectFault, lostSites, syncSiteDisks } from "./inject-fault.ts";
import { labDrillCriteria, worstCountedClients } from "./lab-criteria.ts";
import { describeNotServing, isLabRedundantSince } from "./lab-view.ts";
import type { LabDrillRequest, LabDrillContext } from "./request.ts";
import { benchmarkWrites, countWideAreaTraffic } from "./steady-state.ts";
import { type LabWatcher, servesWithinMs, waitUntilServing, watchLab, waitWithNotice } from "./watch.ts";
import type { RecoveryPredictor } from "../../../strategies/contract.ts";
import { strategyOf } from "../../../strategies/table.ts";
import { loadHistory } from "../../../checkers/history/read.ts";
import { LAB_PLAN_FILE } from "../../lab/supervisor/supervisor.ts";
import { JOURNAL_KEY } from "../../../checkers/columns/journal-columns.ts";

const LOAD_WITHIN_MS = 30_000;
const COMMAND_WITHIN_MS = 20_000;

export const labSites =
  (
    request: LabDrillRequest,
    context: LabDrillContext,
    runbookOf: RunbookFactory = defaultRunbook,
  ): OpenDrillSites =>
  (originNs) => {
    const watch = watchLab(context, originNs, (event) => {
      if (BigInt(event.at) >= originNs) context.onProgress({ kind: "event", event });
    });
    return sitesOfLab(request, context, watch, runbookOf(request, context, watch));
  };

export type RunbookFactory = (
  request: LabDrillRequest,
  context: LabDrillContext,
  watch: LabWatcher,
) => DrillRunbook;

export const defaultRunbook: RunbookFactory = ({ phasesMs }, { plan, clock, signal }, { currentView }) => {
  const runbook = automaticRecoveryRunbook(() => clock.sleep(phasesMs.hold, signal), phasesMs.hold);
  // A program without a driver is read back only once, through the balancer.
  if (plan.workload.program !== undefined)
    return { ...runbook, requiredReplicas: () => [], adjustCriteria: programCriteria };
  const requiredReplicas = () => strategyOf(plan).drillRules.readBackSites(currentView().leader);
  return {
    ...runbook,
    requiredReplicas,
    adjustCriteria: (criteria) => ({ ...criteria, requiredReplicas: requiredReplicas() }),
  };
};

/** A program's responses carry no epoch, and its clients only append. */
const programCriteria = (criteria: DrillCriteria): DrillCriteria => ({
  ...criteria,
  requiredReplicas: [],
  responsesToProveTerm: null,
  objectives: { ...criteria.objectives, consistency: null },
});

function sitesOfLab(
  request: LabDrillRequest,
  context: LabDrillContext,
  watch: LabWatcher,
  runbook: DrillRunbook,
): DrillSites {
  const { originNs, logs, currentView } = watch;
  const { lab, plan, topology, clock, signal } = context;
  const { fault, phasesMs, benchmark } = request;
  let target: FaultTarget = { site: request.site ?? "", peer: request.peer, process: memberProcess(plan) };
  let hitsLeader = false;
  /** Until the lab has served, its events from before the drill may say why it does not. */
  let logsSinceNs = 0n;
  const strategy = strategyOf(plan);
  let predictRecovery: RecoveryPredictor | null = null;
  let loads: readonly LoadProcess[] = [];
  let accounts: DrillAccounts | null = null;
  let marks: readonly HistoryMark[] = [];
  let fidelity: LinkFidelity | null = null;
  let steadyState: SteadyState | null = null;
  const sinceOriginNs = (ns: string) => Number(BigInt(ns) - originNs);

  return {
    name: plan.name,
    planText: context.planText,
    requestedSpec: specOf(request, request.site),
    async waitUntilReady() {
      context.onProgress({ kind: "phase", phase: "waiting for all sites to be ready", isRoutine: true });
      predictRecovery = await strategy.loadPredictor();
      await runbook.prepare();
      await waitUntilServing(watch, context);
      logsSinceNs = originNs;
      target = { ...target, site: request.site ?? siteToHit(plan, currentView().leader, request) };
      hitsLeader = target.site === currentView().leader;
      return specOf(request, target.site);
    },
    async startClients() {
      if (!affectsAllSites(fault))
        context.onProgress({ kind: "target", targetSite: target.site, leader: currentView().leader });
      if (fault.disks === "loop") await syncSiteDisks(request, context);
      const writes = await benchmarkWrites(request, context, target.site, (region, { clients, phaseMs }) =>
        startLoadProcess(
          { host: `clients/${region}`, name: `benchmark-${request.seed}`, region, originNs },
          ["benchmark", "--clients", clients, "--phase", phaseMs],
          context,
        ),
      );
      if (strategy.drillRules.loadSettings.accounts !== undefined)
        accounts = await openDrillAccounts(request, context, originNs);
      loads = await startLoadGenerators(request, context, originNs);
      await clientsServed(loads, watch, context);
      await runbook.beforeFault();
      await lab.call("fidelity", { reset: true }); // Exclude the effect of process startup on the links.
      await clock.sleep(phasesMs.before, signal);
      if (benchmark !== undefined && writes !== null)
        steadyState = { ...writes, wideArea: await countWideAreaTraffic(benchmark.trafficMs, context) };
    },
    predict() {
      const clients = worstCountedClients(request);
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
    async runFault({ id }) {
      const injected = await injectFault({ id, fault, target, longestMs: runbook.longestMs }, context, () =>
        runbook.duringFault(target),
      );
      ({ fidelity } = injected);
      await runbook.afterHeal();
      throwIfInterrupted(signal);
      const lostSiteNames = lostSites(fault, target, topology);
      await context.waitForReturningSites?.(
        lostSiteNames.filter((site) => isRestarted(injected.changes, site)),
      );
      const isRedundantAgain = () =>
        isLabRedundantSince(currentView(), plan, lostSiteNames, injected.healedNs);
      const isRedundant = await (runbook.waitUntilProtected() ??
        waitWithNotice(logs, context, isRedundantAgain, servesWithinMs(plan), () =>
          describeNotServing(
            currentView(),
            plan,
            `not caught up: ${lostSiteNames.join(", ") || "a replica"}`,
          ),
        ));
      const redundancyRestoredAtMs = isRedundant ? Number(clock.nowNs() - originNs) / 1e6 : null;
      throwIfInterrupted(signal);
      await clock.sleep(phasesMs.after, signal);
      throwIfInterrupted(signal);
      const [faultMark, healMark] = faultMarks(injected, hitsLeader, originNs);
      marks = [faultMark, ...runbook.marks(), healMark];
      return { redundancyRestoredAtMs };
    },
    async readBack({ historyPath }: DrillFiles) {
      await stopLoadGenerators(loads);
      if (request.controls?.includes("delete-acknowledged")) {
        const { id, atNs } = await deleteAcknowledged(request, context, loads);
        marks = [
          ...marks,
          { mark: "event", at: sinceOriginNs(atNs), name: `positive control: deleted ${id}` },
        ];
      }
      const settled = await accounts?.settled();
      const readBack = await readBackInLab(request, context, loads, originNs, runbook.requiredReplicas());
      logs.drain();
      const files = [
        ...loads.map((load) => load.historyFile),
        readBack.historyFile,
        ...(settled?.historyFiles ?? []),
      ];
      await saveLabHistory(historyPath, files, marks, context);
      return { failures: [...readBack.missing, ...(settled?.missing ?? [])] };
    },
    environment: () => labEnvironment(context, fidelity),
    steadyState: () => steadyState,
    saveLogs: (logsDirectory) => saveLabLogs(context, logsDirectory, logsSinceNs),
    criteria: () => runbook.adjustCriteria(labDrillCriteria(plan, request, target)),
    [Symbol.asyncDispose]: async () => {
      logs[Symbol.dispose]();
      if (loads.length > 0) context.earlierTags.push(runTag(originNs));
    },
  };
}

function siteToHit(plan: Plan, leader: string | null, { avoidLeader = false }: LabDrillRequest): string {
  const names = dataSites(plan).map((site) => site.name);
  const site = avoidLeader ? names.find((name) => name !== leader) : (leader ?? names[0]);
  if (site === undefined) throw new RangeError("a plan without sites");
  return site;
}

const specOf = ({ fault, load, seed, controls = [] }: LabDrillRequest, site: string | null): DrillSpec => ({
  scenario: fault.kind,
  site: affectsAllSites(fault) ? null : site,
  load,
  seed,
  ...(controls.length === 0 ? {} : { controls }),
});

/** Waits until the clients of every region have had a successful response. */
async function clientsServed(
  loads: readonly LoadProcess[],
  { logs, currentView }: LabWatcher,
  { plan, lab, signal }: LabDrillContext,
): Promise<void> {
  const unservedRegions = () =>
    plan.regions.map((region) => region.name).filter((region) => !currentView().servedRegions.has(region));
  const exitedLoads = () =>
    loads.filter(({ host, name }) => currentView().exitedProcesses.has(`${host}/${name}`));
  await logs.until(() => unservedRegions().length === 0 || exitedLoads().length > 0, LOAD_WITHIN_MS, signal);
  throwIfInterrupted(signal);
  if (unservedRegions().length === 0) return;
  const [first] = exitedLoads();
  const histories = loads
    .filter(({ region }) => unservedRegions().includes(region))
    .map(({ historyFile }) => lab.pathOf(historyFile));
  throw new OutlastError({
    code: first === undefined ? "NO_CLIENT_SUCCESS" : "LOAD_FAILED",
    definite: true,
    what:
      first === undefined
        ? `no client request succeeded within ${LOAD_WITHIN_MS / 1000} s, before any fault was injected: ${unservedRegions().join(", ")}${await lastClientErrorClause(histories)}`
        : `the clients in ${first.host} exited before any fault was injected`,
    where: "load generators",
    next: "start the lab with 'outlast lab up' and test its virtual IP from 'outlast lab exec clients/REGION'",
  });
}

const isRestarted = (changes: readonly LabChange[], site: string): boolean =>
  changes.some(
    (change) =>
      (change.kind === "lose-host" && change.host === site) ||
      (change.kind === "power-off" && change.hosts.includes(site)),
  );

/**
 * A positive control that secretly deletes one acknowledged write between the end of the load and the read-back. A
 * drill that still passes measures nothing.
 */
async function deleteAcknowledged(
  { seed }: LabDrillRequest,
  context: LabDrillContext,
  loads: readonly LoadProcess[],
): Promise<{ readonly id: string; readonly atNs: string }> {
  const [first] = loads;
  if (first === undefined) throw new RangeError("a drill without clients");
  const { operations } = await loadHistory(context.lab.pathOf(first.historyFile));
  const acknowledged = operations.find(
    ({ op, key, outcome }) => op === "append" && key === JOURNAL_KEY && outcome === "ok",
  );
  if (acknowledged === undefined)
    throw new RangeError("no write was acknowledged: there is nothing to delete");
  const id = String(acknowledged.input);
  const argv = context.outlast("sabotage", "--file", LAB_PLAN_FILE, "--unsafe-delete-journal", id);
  const atNs = context.clock.nowNs().toString();
  const deletion = await startDrillProcess({ host: first.host, name: `sabotage-${seed}` }, argv, context);
  await deletion.succeeded(COMMAND_WITHIN_MS);
  return { id, atNs };
}
