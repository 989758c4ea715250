// Runs a drill against a lab that is already up, whatever its workload (workload.ts). No component of the lab is
// informed of the fault.
//
//    ready ─► choose the target ─► start clients ─► served ─► steady phase ─► inject ─► hold ─► heal ─┐
//                   save history and logs ◄─ read back ◄─ positive control ◄─ stop clients ◄─ redundant ◄─┘
import type { HistoryMark } from "../../../core/history.ts";
import { dataSites, type SiteLayout } from "../../../core/plan/plan.ts";
import type { DrillSpec, SteadyState } from "../../../core/results/drill-result.ts";
import { cpuBusyRatio, machineCpuTicks } from "../../../platform/linux/cpu-time.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { WARM_UP_END } from "../../drills/clients/before-fault.ts";
import type { LinkFidelity } from "../../lab/link.ts";
import type { OpenDrillSites } from "../contract.ts";
import type { LoadProcess } from "./drill-process.ts";
import { affectsAllSites, faultPeerOf, type FaultTarget } from "./faults/fault.ts";
import { faultMarks, injectFault, syncSiteDisks } from "./inject-fault.ts";
import { labEnvironment, saveLabHistory, saveLabLogs } from "./lab-evidence.ts";
import { firstAcknowledgedId, stopLoadGenerators, trackLoadStartup } from "./load-generators.ts";
import { postponeFault } from "./postpone-fault.ts";
import type { AnyDrillRequest, AnyLabContext } from "./request.ts";
import { benchmarkWrites, countWideAreaTraffic } from "./steady-state.ts";
import type { OpenLabWorkload } from "./workload.ts";

/** The ramp-up's share of the time before the fault. The rest is steady, so that latencies can be compared. */
const RAMP_SHARE = 0.6;
/** The clients stop by themselves this long after the drill's longest course. */
const LOAD_SPARE_MS = 600_000;

export const labSites =
  (request: AnyDrillRequest, context: AnyLabContext, openWorkload: OpenLabWorkload): OpenDrillSites =>
  (originNs) => {
    const { lab, plan, topology, clock, signal, onProgress } = context;
    const { fault, phasesMs, seed, benchmark, controls = [] } = request;
    const startup = trackLoadStartup(context);
    const workload = openWorkload(originNs, (event) => {
      startup.observe(event);
      onProgress({ kind: "event", event });
    });
    let target: FaultTarget = { site: "", peer: request.peer, process: "" };
    let hitsLeader = false;
    /** Until the lab has served, its events from before the drill may say why it does not. */
    let logsSinceNs = 0n;
    let loads: readonly LoadProcess[] = [];
    let fidelity: LinkFidelity | null = null;
    let steadyState: SteadyState | null = null;
    let busyRatio: number | null = null;
    const marks: HistoryMark[] = [];
    const doubts: string[] = [];
    const notes: string[] = [];
    const nowNs = () => Number(clock.nowNs() - originNs);
    const pause = async (ms: number) => {
      await clock.sleep(ms, signal);
      throwIfInterrupted(signal);
    };
    const specOf = (chosen: FaultTarget | null): DrillSpec => ({
      scenario: fault.kind,
      site: affectsAllSites(fault) ? null : (chosen ?? request).site,
      ...workload.spec(chosen),
      seed,
      ...(controls.length === 0 ? {} : { controls }),
      ...(chosen !== null && fault.takesPeer === true ? { peer: faultPeerOf(chosen, topology) } : {}),
    });

    return {
      name: plan.name,
      planText: context.planText,
      recipeText: workload.recipeText,
      requestedSpec: specOf(null),
      async waitUntilReady() {
        onProgress({ kind: "phase", phase: "waiting for all sites to be ready", isRoutine: true });
        await workload.waitUntilReady();
        logsSinceNs = originNs;
        const site = request.site ?? siteToHit(plan, workload.leader(), request);
        target = { ...target, site, ...workload.targetAt(site) };
        return specOf(target);
      },
      async startClients() {
        if (!affectsAllSites(fault))
          onProgress({ kind: "target", targetSite: target.site, leader: workload.leader() });
        if (fault.disks === "loop") await syncSiteDisks(request, context);
        const writes = await benchmarkWrites(request, context, target.site, workload.startBenchmark);
        const longestMs =
          phasesMs.before + workload.longestHoldMs + workload.recoversWithinMs + phasesMs.after;
        loads = await workload.startLoadGenerators({
          rampMs: phasesMs.before * RAMP_SHARE,
          maxDurationMs: longestMs + LOAD_SPARE_MS,
        });
        await startup.waitUntilServed(loads, workload);
        await workload.beforeSteadyPhase?.();
        await lab.call("fidelity", { reset: true }); // Exclude the effect of process startup on the links.
        await pause(phasesMs.before);
        const postponement = await postponeFault(
          workload.watch,
          workload.spec(target).load.profiles,
          context,
        );
        notes.push(...postponement.notes);
        doubts.push(...postponement.doubts);
        if (postponement.servedSinceNs !== undefined) {
          marks.push({ mark: "event", at: Number(postponement.servedSinceNs - originNs), name: WARM_UP_END });
          await lab.call("fidelity", { reset: true });
        }
        if (benchmark !== undefined && writes !== null)
          steadyState = { ...writes, wideArea: await countWideAreaTraffic(benchmark.trafficMs, context) };
        await workload.afterSteadyPhase?.(target);
        hitsLeader = workload.hitsLeader(target);
        if (!hitsLeader) doubts.push(...leaderMovedReasons(request, target, workload.leader()));
      },
      predict: () => workload.predict(target, hitsLeader),
      async runFault({ id }) {
        const injection = { id, fault, target, longestMs: workload.longestHoldMs };
        const ticksAtFault = machineCpuTicks();
        const injected = await injectFault(injection, context, (appliedNs) =>
          workload.hold(target, hitsLeader, appliedNs),
        );
        ({ fidelity } = injected);
        const redundancyRestoredAtMs = (await workload.waitUntilRedundant(injected)) ? nowNs() / 1e6 : null;
        await pause(phasesMs.after);
        await workload.waitUntilServedAgain(injected);
        busyRatio = cpuBusyRatio(ticksAtFault, machineCpuTicks());
        const [faultMark, healMark] = faultMarks(injected, hitsLeader, originNs);
        marks.push(faultMark, ...(workload.marks?.() ?? []), healMark);
        return { redundancyRestoredAtMs };
      },
      async readBack({ historyPath }) {
        await stopLoadGenerators(loads);
        const deletedId = controls.includes("delete-acknowledged")
          ? await firstAcknowledgedId(loads, lab)
          : null;
        if (deletedId !== null)
          marks.push({ mark: "event", at: nowNs(), name: `positive control: deleted ${deletedId}` });
        const { historyFiles, failures } = await workload.readBack(loads, deletedId);
        workload.watch.logs.drain();
        const files = [...loads.map(({ historyFile }) => historyFile), ...historyFiles];
        await saveLabHistory(historyPath, files, marks, context);
        return { failures };
      },
      environment() {
        const measured = labEnvironment(context, fidelity);
        const versions = { ...measured.versions, ...workload.versions?.() };
        return { ...measured, versions, ...(busyRatio === null ? {} : { cpuBusyRatio: busyRatio }) };
      },
      steadyState: () => steadyState,
      saveLogs: (logsDirectory) => saveLabLogs(context, logsDirectory, logsSinceNs),
      criteria() {
        const criteria = workload.criteria(target);
        return {
          ...criteria,
          requiresFullRecovery: true,
          reportNotes: [...notes, ...criteria.reportNotes],
          inconclusiveReasons: [...doubts, ...(criteria.inconclusiveReasons ?? [])],
        };
      },
      [Symbol.asyncDispose]: async () => workload[Symbol.dispose](),
    };
  };

function siteToHit(
  plan: SiteLayout,
  leader: string | null,
  { avoidLeader = false }: AnyDrillRequest,
): string {
  const names = dataSites(plan).map((site) => site.name);
  const site = avoidLeader ? names.find((name) => name !== leader) : (leader ?? names[0]);
  if (site === undefined) throw new RangeError("a plan without sites");
  return site;
}

/** The drill is inconclusive if it aimed at the leader, and another site has since replaced it. */
function leaderMovedReasons(request: AnyDrillRequest, target: FaultTarget, leader: string | null): string[] {
  const aimedAtLeader =
    request.site === null && request.avoidLeader !== true && !affectsAllSites(request.fault);
  return aimedAtLeader && leader !== null && leader !== target.site
    ? [`the leader had moved to ${leader} before the fault, so this run did not test the failure of a leader`]
    : [];
}
