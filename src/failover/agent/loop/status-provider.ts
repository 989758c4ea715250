// Assembles the agent's current status for operators, metrics and gateways, and runs the polls that only the status
// needs.
import { siteProblemJson } from "../../../core/api/site-problem.ts";
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { SiteHealthReport } from "../../../core/routing/health.ts";
import { notifyGateways } from "../../../network/balancer/notify-gateways.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { type ClientPath, FENCED_SERVICES } from "../../client-path/client-path.ts";
import { factAgesMs, type FactAges, statusFacts, updateFactAges } from "../api/fact-ages.ts";
import type { FrontendSupervisor } from "../frontend.ts";
import type { LeaseServices } from "../lease/lease.ts";
import type { LocalMember } from "../member/local-member.ts";
import { EMPTY_LAG_HISTORY, recordLag } from "../standby/lag.ts";
import { type ProgressRate, trackCatchUps } from "../standby/progress-rate.ts";
import type { ReplayMonitor } from "../standby/replay-problems.ts";
import type { ReadinessChecks } from "../readiness/readiness.ts";
import type { StoreServices } from "../store/services.ts";
import type { WorkflowServices } from "../workflow/workflows.ts";
import type { AgentContext } from "./site-resources.ts";
import type { FailoverAgentOptions } from "./options.ts";
import { failoverSiteReport, type AgentObservations, failoverAgentStatus } from "./status.ts";

export interface StatusProviderOptions extends AgentContext {
  readonly options: Pick<FailoverAgentOptions, "plan" | "installed" | "storeInstalled">;
  readonly localMember: LocalMember;
  readonly readiness: ReadinessChecks;
  readonly clientPath: ClientPath;
  readonly replayMonitor: ReplayMonitor;
  readonly lease: LeaseServices;
  readonly store: StoreServices;
  readonly workflows: WorkflowServices;
  /** Null if this site has no front-end. */
  readonly frontend: FrontendSupervisor | null;
  readonly hasData: boolean;
}

export interface StatusProvider {
  status(): AgentStatus;
  report(): SiteHealthReport;
  /** Notifies the gateways as soon as this site can commit, because clients are waiting. */
  announce(): Promise<void>;
  run(): Promise<void>;
}

/** The poll interval for the local store member and the front-end. */
const POLL_MS = 300;
const IDLE_POLL_FACTOR = 3;
/** After this long, the gateways' own health checks will have noticed. */
const ANNOUNCED_WITHIN_MS = 1_000;
const ANNOUNCE_POLL_MS = 20;

export function startStatusProvider(context: StatusProviderOptions): StatusProvider {
  const { site, plan, options, localMember, lease, store, workflows, frontend, clientPath } = context;
  const { member, metadataFile, fence, storeMember, decisions, clock, log, signal } = context;
  let { hasData } = context;
  let lags = EMPTY_LAG_HISTORY;
  let catchUps: ReadonlyMap<string, ProgressRate> = new Map();
  let ages: FactAges = {};

  const observations = (): AgentObservations => ({
    site,
    installed: options.installed,
    state: decisions.state(),
    observed: localMember.poller.observed(),
    pid: member.pid(),
    hasData,
    metadata: metadataFile.current(),
    storeMember: storeMember.status(),
    storeVersion: options.storeInstalled.version,
    storeReadAtMs: store.readAtMs(),
    storeProblem: store.lastError(),
    runningAction: localMember.actions.runningAction(),
    cloneProgress: localMember.actions.cloneProgress(),
    problem: lease.throttleReason() ?? localMember.problem(),
    lastConfirmation: lease.lastConfirmation(),
    fenceLeavesOpen: fence.unfencedTraffic,
    fenceMs: plan.timings.fenceMs,
    acceptsReaders: lease.acceptsReaders(),
    readsWithoutPrimary: lease.readsWithoutPrimary(),
    replay: context.replayMonitor.estimate(),
    lags,
    catchUps,
    workflows: workflows.tracker.current(),
    loss: workflows.loss(),
    problems: context.problems.all(),
    verifiedAtMs: context.readiness.verifiedAtMs(),
    passwordRevision: context.readiness.passwordRevision(),
    hasFailedAsPrimary: context.readiness.hasFailedAsPrimary(),
    leaseLapses: lease.lapseCount(),
    outageReason: context.readiness.outage() ?? clientPath.refusal("read-write"),
    isReadPortBlocked: clientPath.refusal("read-only") !== null,
    operatorAction: store.operatorAction(),
    forcedRecovery: context.peerStores.ownRecovery,
    frontend: frontend === null ? null : { pid: frontend.pid(), report: frontend.report() },
    nowMs: clock.nowMs(),
  });
  const report = () => failoverSiteReport(observations());

  async function pollComponents(): Promise<void> {
    for (let iteration = 0; !signal.aborted; iteration += 1) {
      // Healthy components are polled less often.
      const { observed: storeReading } = storeMember.status();
      const inContact = storeReading.kind === "known" && storeReading.value.quorum;
      if (!inContact || frontend?.report() === null || iteration % IDLE_POLL_FACTOR === 0)
        await Promise.all([storeMember.poll(signal), frontend?.poll(signal)]);
      context.problems.report(
        "client path",
        FENCED_SERVICES.flatMap((service) => clientPath.localProblem(service) ?? []),
      );
      const observed = localMember.poller.observed();
      const replication = observed.kind === "known" ? observed.value.replication : undefined;
      lags = recordLag(lags, replication, clock.nowMs());
      catchUps = trackCatchUps(catchUps, replication, clock.nowMs());
      ages = updateFactAges(ages, statusFacts(failoverAgentStatus(observations()), report()), clock.nowMs());
      hasData = member.pid() !== null || (await member.hasData());
      await coalescedSleep(clock, POLL_MS, signal);
    }
  }

  async function pollWorkflows(): Promise<void> {
    while (!signal.aborted) {
      await workflows.tracker.refresh();
      await coalescedSleep(clock, POLL_MS, signal);
    }
  }

  /** Logs changes in the ability to commit, for workloads that have no front-end to do so. */
  async function logAbilityChanges(): Promise<void> {
    let lastLogged = "";
    while (!signal.aborted) {
      const { ableToCommit: able, because: reportedReason, epoch } = report();
      const because = able ? reportedReason : (localMember.problem() ?? reportedReason);
      if (`${able} ${because}` !== lastLogged)
        log.emit({ event: "able-changed", able, because, term: epoch });
      lastLogged = `${able} ${because}`;
      await coalescedSleep(clock, POLL_MS, signal);
    }
  }

  return {
    status: () => ({
      ...failoverAgentStatus(observations()),
      heldForMs: factAgesMs(ages, clock.nowMs()),
      clientPath: clientPath.status(),
      unreviewedLosses: workflows.unreviewedLosses().map(siteProblemJson),
      savedData: workflows.savedData(),
    }),
    report,
    async announce() {
      const isAbleToCommit = await waitUntil(() => report().ableToCommit, {
        clock,
        intervalMs: ANNOUNCE_POLL_MS,
        timeoutMs: ANNOUNCED_WITHIN_MS,
        signal,
      });
      // The requested probe replaces a scheduled one, so one that is bound to fail would delay the route.
      if (isAbleToCommit) notifyGateways(options.plan, site);
    },
    async run() {
      const isProgramWorkload = options.plan.workload.program !== undefined;
      await Promise.all([pollComponents(), pollWorkflows(), isProgramWorkload ? logAbilityChanges() : null]);
    },
  };
}
