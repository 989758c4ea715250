// The agent of a witness site. It runs a store member, so that a surviving data site still has a quorum, and reports
// the state of that member and the store. It has no data, engine, fence or front-end. It never coordinates, seals or
// serves, and writes nothing to the store.
import { join } from "node:path";
import { siteProblemJson } from "../../core/api/site-problem.ts";
import { dataSites, type Plan } from "../../core/plan/plan.ts";
import { factAgesMs, type FactAges, statusFacts, updateFactAges } from "./api/fact-ages.ts";
import { startGenerationMonitor } from "./store-rebuild/monitor.ts";
import { isStoreUp } from "./store-rebuild/decision.ts";
import { monitorLinks } from "./link-monitor.ts";
import { startAgentServer } from "./api/server.ts";
import { failoverHistory } from "../state-machine/workflows/history.ts";
import { newProblemBoard } from "./readiness/problem-board.ts";
import { openWorkflowStore } from "./workflow/store.ts";
import { dataDirectoryLocked, type FailoverAgentOptions, storeVotersOf } from "./loop/options.ts";
import { openFailoverHistoryStore } from "./store/history.ts";
import { siteSecuring } from "./securing.ts";
import { startStoreAccess } from "./store/access.ts";
import { storeDirectory, storeForSecuring } from "./store/local-member.ts";
import { startStoreWatcher } from "./store/watcher.ts";
import { planLeaseTimings } from "../../core/failover/link-timings.ts";
import { placeStoreLeader } from "./store/leader-placement.ts";
import { readAgentToken } from "./workflow/workflows.ts";
import { workflowResponseOf } from "./workflow/requests.ts";
import {
  EMPTY_WITNESS_VIEW,
  updateWitnessView,
  witnessReport,
  type WitnessObservations,
  witnessStatus,
} from "./witness-status.ts";
import { currentHost } from "../host.ts";
import { coalescedSleep } from "../../platform/runtime/coalesced-sleep.ts";
import { startOperationStore } from "./operations/store.ts";
import { startPlanFollower } from "./plan/follower.ts";
import type { ReplaceableAgent } from "./plan/successive-agents.ts";

export type WitnessAgentOptions = { readonly plan: Plan } & Pick<
  FailoverAgentOptions,
  | "site"
  | "dataDirectory"
  | "storeEngine"
  | "storeInstalled"
  | "openStore"
  | "startStoreFilter"
  | "tokenFileOverride"
  | "drills"
  | "told"
  | "planFile"
  | "predecessor"
  | "isAddedSite"
  | "clock"
  | "log"
>;

export type WitnessAgent = ReplaceableAgent;

const READ_EVERY_MS = 500;
const POLL_MS = 300;
const PLAN_POLL_MS = 1_000;

/** Throws OutlastError (PORT_IN_USE, DATA_FOLDER_LOCKED, ADDRESS_MISSING, UNKNOWN_SITE). */
export async function startWitnessAgent(options: WitnessAgentOptions): Promise<WitnessAgent> {
  const { plan, site, dataDirectory, clock, log } = options;
  const { self, voters } = storeVotersOf(options);
  const peers = voters.filter(({ name }) => name !== site);
  const timings = planLeaseTimings(plan);
  const stop = new AbortController();
  const inheritance = await options.predecessor?.retire();
  await using stack = new AsyncDisposableStack();

  await currentHost().makeDirectory(dataDirectory);
  const lock = await currentHost().tryFileLock(join(dataDirectory, "lock"));
  if (lock === null) throw dataDirectoryLocked(dataDirectory);
  stack.defer(() => lock.close());
  const { storeMember, storeClient, peerStores, storeFilter } = stack.use(
    await startStoreAccess({
      ...options,
      inherited: inheritance?.storeProcess,
      self,
      voters,
      authors: [],
      retryMs: timings.retryMs,
      soleVoter: null,
      twoSiteMetadata: null,
      forgetStore: async () => {},
    }),
  );
  let witnessView = EMPTY_WITNESS_VIEW;
  const watcher = stack.use(
    startStoreWatcher({
      storeClient,
      readIntervalMs: READ_EVERY_MS,
      idleIntervalMs: 0, // poll at a fixed rate, with or without watch updates
      watchFreshMs: 0,
      urgentIntervalMs: READ_EVERY_MS,
      leaseTimeoutAtMs: () => null,
      clock,
      log,
      highestRevision: () => witnessView.view?.revision ?? 0,
      onView: (view) => {
        witnessView = updateWitnessView(witnessView, view, clock.nowMs());
      },
      onUpdate: (view) => {
        witnessView = updateWitnessView(witnessView, view, clock.nowMs());
      },
    }),
  );
  const observations = (): WitnessObservations => ({
    site,
    installed: options.storeInstalled,
    witnessView,
    storeMember: storeMember.status(),
    storeReadAtMs: watcher.readAtMs(),
    storeProblem: watcher.lastError(),
    forcedRecovery: peerStores.ownRecovery,
    nowMs: clock.nowMs(),
  });
  let ages: FactAges = {};
  const polling = (async () => {
    while (!stop.signal.aborted) {
      await storeMember.poll(stop.signal);
      ages = updateFactAges(
        ages,
        statusFacts(witnessStatus(observations()), witnessReport(observations())),
        clock.nowMs(),
      );
      await clock.sleep(POLL_MS, stop.signal);
    }
  })();
  const restartRequested = Promise.withResolvers<void>();
  const generationMonitor = startGenerationMonitor({
    site,
    peerStores,
    storeMember,
    storeDirectory: storeDirectory(dataDirectory),
    isStoreUsable: () => isStoreUp(watcher.readAtMs(), clock.nowMs()),
    noticeIntervalMs: timings.renewalMs,
    suspend: () => {}, // a witness has no fence, and takes no actions
    restartRequested: restartRequested.resolve,
    problems: newProblemBoard(log),
    clock,
    signal: stop.signal,
  });
  const generationMonitoring = generationMonitor.run();
  const linkMonitoring = monitorLinks({ plan, site, peers, clock, log }, stop.signal);
  const spaceReclaim = storeMember.reclaimSpace(() => witnessView.view, stop.signal);
  const leaderPlacement = placeStoreLeader({
    ...options,
    voters,
    inputs: () => ({ view: witnessView.view, storeMember: storeMember.status().observed }),
    moveLeader: storeMember.moveLeader,
    signal: stop.signal,
  });
  const planProblems = newProblemBoard(log);
  const { planFile } = options;
  const planFollower =
    planFile === undefined
      ? null
      : startPlanFollower({
          self,
          planFile,
          busyReason: () => null,
          stopServing: async () => {},
          problems: planProblems,
          clock,
          log,
          signal: stop.signal,
        });
  const planFollowing = (async () => {
    const operationStore = startOperationStore(storeClient, READ_ONLY_AUTHOR, clock.wall);
    while (planFollower !== null && !stop.signal.aborted) {
      await planFollower.follow(await operationStore.read(stop.signal));
      await coalescedSleep(clock, PLAN_POLL_MS, stop.signal);
    }
  })();
  stack.defer(async () => {
    stop.abort();
    await Promise.all([
      planFollowing,
      polling,
      generationMonitoring,
      linkMonitoring,
      spaceReclaim,
      leaderPlacement,
      storeMember[Symbol.asyncDispose](),
    ]);
  });
  const workflowStore = openWorkflowStore(storeClient, READ_ONLY_AUTHOR, clock.wall);
  const historyStore = openFailoverHistoryStore(storeClient, READ_ONLY_AUTHOR);
  const dataSiteNames = dataSites(plan).map(({ name }) => name);
  stack.use(
    await startAgentServer(self.address, {
      site,
      plan: options.plan,
      status: () => ({
        ...witnessStatus(observations()),
        problems: [...storeFilter.problems(), ...planProblems.all()].map(siteProblemJson),
        heldForMs: factAgesMs(ages, clock.nowMs()),
      }),
      report: () => witnessReport(observations()),
      peerRestarted: async (sender, address) => (generationMonitor.receiveNotice(sender, address) ? 0 : null),
      drills: options.drills,
      told: options.told,
      planFollower,
      securing: siteSecuring({
        ...options,
        self,
        voters,
        etcd: storeForSecuring(storeMember, dataDirectory),
      }),
      workflows: {
        token: await readAgentToken(options.tokenFileOverride, dataDirectory),
        begin: async () => ({
          refused: `${site} is a witness and cannot run this command: send it to ${dataSiteNames.join(" or ")}`,
        }),
        async read(id) {
          const workflow = await workflowStore.read(id, stop.signal);
          return workflow === null ? null : workflowResponseOf(workflow);
        },
        async history() {
          const [history, workflows] = await Promise.all([
            historyStore.read(stop.signal),
            workflowStore.all(stop.signal),
          ]);
          if (history === null || workflows === null) return null;
          return failoverHistory({
            ...history,
            awaitsApplication: options.plan.workload.program?.claims !== undefined,
            workflows: workflows.map(({ value }) => value),
          });
        },
      },
    }),
  );
  const ownedStack = stack.move();
  return {
    planOutdated: planFollower?.outdated ?? new Promise(() => {}),
    async retire() {
      const storeProcess = await storeMember.detach();
      await ownedStack.disposeAsync();
      return { storeProcess };
    },
    restartRequested: restartRequested.promise,
    [Symbol.asyncDispose]: () => ownedStack.disposeAsync(),
  };
}

/** A placeholder author. A witness only reads the store. */
const READ_ONLY_AUTHOR = "witness";
