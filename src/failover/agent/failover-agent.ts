// The agent for single-primary strategies. It renews and confirms the lease of its own primary, or watches another
// site's lease and fails over when renewals stop. src/failover/state-machine makes the decisions, and the sibling directories perform
// them.
//
//   store ──views──►┐                          ┌──► fence: ticket, renewal, confirm, close     lease/lease.ts
//   member ─report─►├─ decide (loop/decision-loop.ts) ──┼──► store: take, seal, name, open              loop/dispatch.ts
//   clock ──tick───►┘                          └──► member: seal, promote, names, follow       member/actions.ts
import { join } from "node:path";
import { hostPort } from "../../core/text/host-port.ts";
import type { OutlastError, Reading } from "../../core/outcome.ts";
import type { MemberObservation } from "../../engines/contracts/engine.ts";
import { initialFailoverState, type FailoverState } from "../state-machine/site-state.ts";
import { type FrontendSupervisor, type FrontendSupervisorOptions, superviseFrontend } from "./frontend.ts";
import { startFailoverObserver } from "./history/failover-observer.ts";
import { startTermMonitor } from "./history/term-monitor.ts";
import { newGrantor } from "./lease/grantor.ts";
import { startLeaseServices } from "./lease/lease.ts";
import { reserveNonces } from "./lease/nonces.ts";
import { monitorLinks } from "./link-monitor.ts";
import { startLocalMember } from "./member/local-member.ts";
import { startReplayMonitor } from "./standby/replay-problems.ts";
import { MEMBER_DOWN } from "./member/report.ts";
import { newProblemBoard, type ProblemBoard } from "./readiness/problem-board.ts";
import { startReadinessChecks } from "./readiness/readiness.ts";
import { startStoreServices } from "./store/services.ts";
import { startFailoverHistoryRecorder } from "./store/history.ts";
import { switchOverOnStop } from "./workflow/switchover-on-stop.ts";
import { readAgentToken, startWorkflowServices } from "./workflow/workflows.ts";
import { type StatusProvider, startStatusProvider } from "./loop/status-provider.ts";
import { openSiteClientPath } from "./loop/site-client-path.ts";
import { serveAgentApi } from "./loop/serve-api.ts";
import { type DecisionLoop, startDecisionLoop } from "./loop/decision-loop.ts";
import { acquireProcessResources, acquireSiteResources, type AgentContext } from "./loop/site-resources.ts";
import {
  type FailoverAgentOptions,
  type FailoverPlan,
  failoverPlanOf,
  requireReplication,
} from "./loop/options.ts";
import { actionDispatcher } from "./loop/dispatch.ts";
import { CLEAN_SHUTDOWN_MS } from "./member/data-member.ts";
import { startPlanFollower } from "./plan/follower.ts";
import { succeed } from "./plan/succession.ts";
import type { ReplaceableAgent } from "./plan/successive-agents.ts";
import { isSteadyState } from "./store/local-member.ts";

export interface FailoverAgent extends ReplaceableAgent, Pick<StatusProvider, "status" | "report"> {
  /** Resolves if the agent cannot continue because the fence is missing or changed. */
  readonly failed: Promise<OutlastError>;
  readonly problems: ProblemBoard;
  /** The last observation of this site's database. */
  observed(): Reading<MemberObservation>;
  /** Moves the primary away, if it is here and a standby can take it. Call it before disposing of the agent. */
  switchOverOnStop(): Promise<void>;
}

/** Throws OutlastError (PORT_IN_USE, DATA_FOLDER_LOCKED, ADDRESS_MISSING, UNKNOWN_SITE, what the fence throws). */
export async function startFailoverAgent(options: FailoverAgentOptions): Promise<FailoverAgent> {
  const { site, dataDirectory, engine, clock, log } = options;
  const plan = failoverPlanOf(options);
  const [stop, stopFencing] = [new AbortController(), new AbortController()];
  const started = Promise.withResolvers<void>();
  const failed = Promise.withResolvers<OutlastError>();
  const restartRequested = Promise.withResolvers<void>();
  const inheritance = await options.predecessor?.retire();
  const { retired, resources: inherited, frontendProcess } = inheritance?.dataSite ?? {};
  const processResources = inherited ?? (await acquireProcessResources(options, plan));
  await using stack = new AsyncDisposableStack();
  const processStack = stack.use(processResources.owner);
  stack.use(retired);

  const resources = await acquireSiteResources(options, plan, processResources, inheritance, stack);
  const { metadataFile, spec, member, storeMember, authors, fenceLoan } = resources;
  const token = await readAgentToken(options.tokenFileOverride, dataDirectory);
  const hasData = await member.hasData();
  const nonces = await reserveNonces(metadataFile);
  const watchOptions = { ...resources, site, plan, dataDirectory, clock, log, signal: stop.signal };
  const term = await startTermMonitor({
    ...watchOptions,
    onEnded: (end) => historyRecorder.recordTermEnd(end),
  });
  const observer = startFailoverObserver({
    ...watchOptions,
    onObserved: (seen) => historyRecorder.recordObservation(seen),
  });
  const grantor = newGrantor(() => decisions);
  const decisions: DecisionLoop = startDecisionLoop(
    { ...initialState(options, plan, nonces.first), expiryWait: retired?.expiryWait ?? null },
    clock,
    log,
    (action, state) => perform(action, state),
    options.rules,
    (decision) => {
      if (!stop.signal.aborted) for (const watcher of [term, observer, grantor]) watcher.observe(decision);
    },
  );
  const { fencedBecause } = metadataFile.current();
  if (fencedBecause !== null) decisions.distrust(fencedBecause);
  const problems = newProblemBoard(log);
  const context: AgentContext = {
    ...resources,
    site,
    plan,
    decisions,
    grantor,
    problems,
    reportCause: term.reportCause,
    clock,
    log,
    signal: stop.signal,
  };

  const clientPath = await openSiteClientPath(options, context, () => ({ poller, lease, frontend }));
  const historyRecorder = startFailoverHistoryRecorder({
    ...context,
    author: authors.history,
    reviewAuthor: authors.reviews,
    hasApplicationStarted: plan.policy.hasApplicationStarted,
  });
  const localMember = startLocalMember({
    ...context,
    engine,
    dataDirectory,
    restoreBackup: options.restoreBackup,
    walArchive: options.walArchive,
    fullPlan: options.plan,
    endReads: () => lease.endReads(),
    onFollows: historyRecorder.recordRejoin,
    readOpenedEpochs: async () => (await historyRecorder.read(context.signal))?.openedEpochs ?? null,
    onMemberObserved: (observed, requestedAtMs) =>
      lease.recordObservation(observed, requestedAtMs, decisions.state()),
  });
  const { actions, poller, bootstrap } = localMember;
  const lease = startLeaseServices({
    ...context,
    fullPlan: options.plan,
    poller,
    nonces,
    fenceSignal: stopFencing.signal,
    abandonedEpoch: actions.abandonedEpoch,
    maxHealthyLag: requireReplication(engine).maxHealthyLag,
    reloadsAtOnce: requireReplication(engine).reloadsAtOnce === true,
    discardsUnappliedLog: requireReplication(engine).discardsUnappliedLog === true,
    onOpened: () => {
      observer.markServing();
      if (frontend === null) void statusProvider.announce(); // a front-end announces itself
    },
    onFenceGone(error) {
      term.reportCause("agent-stopped", `the agent of ${site} stopped itself: ${error.failure.what}`);
      failed.resolve(error);
    },
  });
  const perform = actionDispatcher({ ...context, lease, actions });
  let isChangingStore = false;
  const controls = {
    closeFence: lease.close,
    restartRequested() {
      isChangingStore = true;
      restartRequested.resolve();
    },
  };
  const store = stack.use(
    startStoreServices({
      ...context,
      ...controls,
      dataDirectory,
      bootstrap,
      poller,
      fullPlan: options.plan,
      workload: options.plan.name,
      ownStatus: () => statusProvider.status(),
    }),
  );
  const planFollower =
    options.planFile === undefined
      ? null
      : startPlanFollower({
          ...context,
          self: plan.self,
          planFile: options.planFile,
          busyReason: () =>
            busyReason(
              decisions.state(),
              actions.cloneProgress() !== null && actions.runningAction() !== null,
            ),
          stopServing: () => member.stop(CLEAN_SHUTDOWN_MS),
        });
  const { objectives } = options.plan;
  const withoutStandbys = requireReplication(engine).withoutStandbys === true;
  const workflows = startWorkflowServices({
    ...context,
    ...controls,
    planFollower,
    started: started.promise,
    objectives,
    fullPlan: options.plan,
    dataDirectory,
    observed: poller.observed,
    replayEstimate: () => replayMonitor.estimate(),
    configuration: engine.configuration?.(options.installed, spec) ?? null,
    author: authors.workflows,
    historyRecorder,
    token,
    actions,
    withoutStandbys,
    switchoverDelayReason: localMember.switchoverDelayReason,
    engine,
    recheckDatabases: (signal, names) => readiness.recheckDatabases(signal, names),
  });
  const frontend = frontendOf(options, spec.address, frontendProcess);
  const readiness = startReadinessChecks({ ...context, options, poller });
  const replayMonitor = startReplayMonitor({ ...context, fullPlan: options.plan, poller });
  const statusProvider: StatusProvider = startStatusProvider({
    ...context,
    options,
    localMember,
    readiness,
    replayMonitor,
    clientPath,
    lease,
    store,
    workflows,
    frontend,
    hasData,
  });

  const peers = plan.voters.filter(({ name }) => name !== site);
  const loops = [
    localMember.run(),
    replayMonitor.run(),
    workflows.run(),
    historyRecorder.run(),
    lease.run(),
    store.run(),
    monitorLinks({ plan: options.plan, site, peers, problems, clock, log }, stop.signal),
    readiness.run(),
    clientPath.run(),
    statusProvider.run(),
  ];
  // Clients depend on these, so they go on until a successor has taken over.
  const fenceLoops = [
    localMember.watch(stopFencing.signal),
    lease.admitReaders(),
    decisions.run(stopFencing.signal),
  ];
  stack.defer(async () => {
    stop.abort();
    stopFencing.abort();
    started.resolve();
    const termSaved = term.stop(isChangingStore);
    await actions.idle();
    // Stop these in parallel, because the agent must exit within a second.
    const disposals = [frontend, member, storeMember].map((part) => part?.[Symbol.asyncDispose]());
    await Promise.all([...loops, ...fenceLoops, ...disposals, termSaved]);
  });
  if (retired !== undefined) await succeed(retired, fenceLoan, statusProvider.report, context);
  const api = stack.use(new AsyncDisposableStack());
  api.use(
    await serveAgentApi(options, context, {
      statusProvider,
      store,
      clientPath,
      readiness,
      workflows,
      planFollower,
    }),
  );
  await retired?.[Symbol.asyncDispose]();
  started.resolve();
  const ownedStack = stack.move();
  return {
    planOutdated: planFollower?.outdated ?? new Promise(() => {}),
    async retire() {
      stop.abort();
      await Promise.all([
        term.stop(true),
        actions.idle(),
        ...loops,
        resources.storeFilter[Symbol.asyncDispose](),
      ]);
      const remains = ownedStack.move();
      return {
        storeProcess: await storeMember.detach(),
        dataSite: {
          databaseProcess: await member.detach(),
          frontendProcess: (await frontend?.detach()) ?? null,
          resources: { ...processResources, owner: processStack.move() },
          retired: {
            hasClients: () => decisions.state().holder.kind === "holding" || lease.acceptsReaders() === true,
            expiryWait: decisions.state().expiryWait,
            report: statusProvider.report,
            closeApi: () => api.disposeAsync(),
            async releaseFence() {
              stopFencing.abort();
              await fenceLoan.revoke();
            },
            [Symbol.asyncDispose]: () => remains.disposeAsync(),
          },
        },
      };
    },
    status: statusProvider.status,
    report: statusProvider.report,
    observed: poller.observed,
    switchOverOnStop: () =>
      switchOverOnStop({
        ...context,
        workflows: workflows.handlers,
        isPrimary: () => !withoutStandbys && decisions.state().view?.epoch?.value.primary === site,
        isNeededByStore() {
          const { observed } = storeMember.status();
          return plan.isSingleVoter && (observed.kind !== "known" || observed.value.role !== "learner");
        },
      }),
    problems,
    failed: failed.promise,
    restartRequested: restartRequested.promise,
    [Symbol.asyncDispose]: () => ownedStack.disposeAsync(),
  };
}

function initialState(
  { site, engine }: FailoverAgentOptions,
  plan: FailoverPlan,
  firstNonce: number,
): FailoverState {
  const { timings, candidates, acknowledgements, whenReplicaLost, regions } = plan;
  // With asynchronous replication, src/failover/agent/lease/loss-monitor.ts starts the failover once the data loss is known to be
  // acceptable.
  const trigger = acknowledgements === 0 ? "human" : plan.trigger;
  const settings = {
    timings,
    candidateSites: candidates,
    acknowledgements,
    whenReplicaLost,
    trigger,
    regions,
    restartedPrimaryCheck: requireReplication(engine).restartedPrimaryCheck ?? "none",
  };
  return initialFailoverState(site, settings, MEMBER_DOWN, firstNonce);
}

/** A replacement would interrupt a clone, and would hold up a failover or switchover that this site leads. */
const busyReason = ({ holder, view }: FailoverState, isCloning: boolean): string | null =>
  isCloning ? "is being cloned" : holder.kind === "none" || isSteadyState(view) ? null : "leads a workflow";

function frontendOf(
  options: FailoverAgentOptions,
  address: string,
  inherited: FrontendSupervisorOptions["inherited"],
): FrontendSupervisor | null {
  const { plan, dataDirectory, frontendArgv: argv, clock, log } = options;
  if (argv === null) return null;
  const identityFile = join(dataDirectory, "frontend.process");
  return superviseFrontend({
    argv,
    identityFile,
    inherited,
    readyUrl: `http://${hostPort(address, plan.balancer.port)}/health/ready`,
    clock,
    log,
  });
}
