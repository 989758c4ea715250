// Supplies the running routine operation's steps to the step driver (../steps/driver.ts), and starts a scheduled switchover when
// it is due. A silent site's step ends the operation. The command that requested an operation only follows it.
import {
  currentOperationStep,
  type RoutineOperation,
  type OperationStep,
  decideScheduledSwitchover,
  withOperationFailure,
  withStepResult,
} from "../../state-machine/operations/operation.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { rotateEnginePassword } from "../store/engine-password.ts";
import type { StoreClient } from "../store/client.ts";
import { servingPrimary, readClusterState } from "./cluster-state.ts";
import {
  operationResponseOf,
  operationHistoryEntry,
  type OperationRequestsOptions,
  startOperationRequests,
} from "./requests.ts";
import { type SiteSettingsOptions, startSiteSettings } from "./site-settings.ts";
import { type CurrentStep, driveSteps } from "../steps/driver.ts";
import { OPERATION_PERFORMERS, type OperationStepsOptions, type OperationStepOutcome } from "./steps.ts";
import { type OperationsChange, startOperationStore, type StoredOperations } from "./store.ts";
import type { OperationHandlers } from "../api/server.ts";
import type { AgentHistoryEntry } from "../../../core/api/agent-workflows.ts";
import {
  storedPlanAfter,
  withRestartSteps,
  withSilentSite,
} from "../../state-machine/operations/plan-rollout.ts";
import { PLAN_PERFORMERS, type PlanStepsOptions } from "./plan-steps.ts";

export type OperationRunnerOptions = Omit<OperationStepsOptions, "settings" | "rotatePassword"> &
  Omit<OperationRequestsOptions, "store"> &
  Pick<PlanStepsOptions, "storeMember" | "started"> &
  SiteSettingsOptions & { readonly storeClient: StoreClient };

export interface OperationRunner {
  readonly handlers: OperationHandlers;
  /** Returns null if the store does not respond. */
  history(): Promise<readonly AgentHistoryEntry[] | null>;
  run(): Promise<void>;
}

const IDLE_POLL_MS = 1_000;
const ACTIVE_POLL_MS = 200;
const ABANDONED_MS = 20_000;
const PROBE_EVERY_MS = 2_500;
/** Longer than any step takes. An operation that has made no progress for this long is not resumed. */
const EXPIRED_MS = 30 * 60_000;

export function startOperationRunner(options: OperationRunnerOptions): OperationRunner {
  const { site, decisions, planFollower, clock, log, signal } = options;
  const store = startOperationStore(options.storeClient, `${site}/operations`, clock.wall);
  const settings = startSiteSettings(options, store, () => stored?.settings ?? null);
  const rotatePassword = (timeoutSignal: AbortSignal) =>
    rotateEnginePassword({ storeClient: options.storeClient, author: `${site}/rotation` }, timeoutSignal);
  const requests = startOperationRequests({ ...options, store });
  const enqueueRead = serialQueue();
  let stored: StoredOperations | null = null;
  /** This site's step for the record with this revision. Its outcome is kept until the store has recorded it. */
  let currentStep: { readonly revision: number; outcome?: OperationStepOutcome } | null = null;

  /** Reads are serialised, so that `stored` never goes back to an older revision. */
  const refresh = () =>
    enqueueRead(async () => {
      const snapshot = await store.read(signal);
      stored = snapshot ?? stored;
      return snapshot;
    });

  async function write(snapshot: StoredOperations, change: OperationsChange): Promise<void> {
    if ((await store.write(snapshot, change, signal)) !== "swapped") return; // the next poll reads the actual state
    for (const record of [change.running, change.scheduled])
      if (record?.ended != null) log.info(`${record.summary}: ${record.endedBecause ?? record.ended}`);
    await refresh();
  }

  /** The restarts within a rollout are those of `outlast restart --site`. */
  async function performStep(
    running: RoutineOperation,
    { kind }: OperationStep,
  ): Promise<OperationStepOutcome> {
    const stepOptions = { ...options, settings, rotatePassword };
    const { rollout } = running;
    if (rollout !== undefined && planFollower !== null && kind in PLAN_PERFORMERS)
      return await PLAN_PERFORMERS[kind as keyof typeof PLAN_PERFORMERS](
        { ...stepOptions, planFollower },
        { ...running, rollout },
      );
    const operation: RoutineOperation =
      rollout === undefined ? running : { ...running, request: { kind: "restart", site } };
    return await OPERATION_PERFORMERS[kind as keyof typeof OPERATION_PERFORMERS](stepOptions, operation);
  }

  /** The step runs in the background, because the status and the settings depend on further polls. */
  async function perform(
    snapshot: StoredOperations,
    running: RoutineOperation,
    step: OperationStep,
  ): Promise<void> {
    const revision = snapshot.revisions.running;
    if (currentStep?.revision !== revision) {
      if (currentStep !== null && currentStep.outcome === undefined) return; // one step at a time
      const stepDone = performStep(running, step)
        .catch((cause: Error): OperationStepOutcome => ({ refused: cause.message }))
        .then((outcome) => void (currentStep = { revision, outcome }));
      currentStep = { revision };
      await Promise.race([stepDone, clock.sleep(ACTIVE_POLL_MS, signal)]);
    }
    const { outcome } = currentStep;
    if (outcome === undefined || signal.aborted) return;
    if ("refused" in outcome)
      return await write(snapshot, { running: withOperationFailure(running, `${site}: ${outcome.refused}`) });
    const changes =
      step.kind === "commit" && running.request.kind === "config" ? running.request.changes : null;
    const changedSettings = Object.entries(changes ?? {}).map(
      ([name, value]) => [name, { value, change: running.id }] as const,
    );
    const plan = storedPlanAfter(step.kind, running, snapshot.plan);
    const next =
      step.kind === "join" ? withRestartSteps(running, servingPrimary(decisions) ?? site) : running;
    await write(snapshot, {
      running: withStepResult(next, outcome),
      ...(plan === null ? {} : { plan }),
      ...(changes === null
        ? {}
        : { settings: { ...snapshot.settings, ...Object.fromEntries(changedSettings) } }),
    });
  }

  async function checkSchedule(snapshot: StoredOperations): Promise<void> {
    const { scheduled } = snapshot;
    if (scheduled?.request.kind !== "scheduled-switchover") return;
    const { view } = decisions.state();
    // An agent that was partitioned may still know an earlier primary.
    if (view === null || view.revision < snapshot.revisions.scheduled) return;
    const decision = decideScheduledSwitchover(
      { primary: scheduled.primary, at: scheduled.request.at },
      {
        primary: servingPrimary(decisions),
        paused: view.control?.value.paused === true,
        wallMs: Date.parse(clock.wall()),
      },
    );
    if (typeof decision === "object")
      await write(snapshot, {
        scheduled: { ...scheduled, ended: "cancelled", endedBecause: decision.cancel },
      });
    else if (decision === "run" && scheduled.primary === site && snapshot.revisions.running === 0)
      await write(snapshot, { scheduled: null, running: scheduled });
  }

  async function current(): Promise<CurrentStep | "idle" | "wait"> {
    const snapshot = await refresh();
    await planFollower?.follow(snapshot);
    if (snapshot !== null) await checkSchedule(snapshot);
    if (snapshot?.running == null) return "idle";
    const { running, revisions } = snapshot;
    const step = currentOperationStep(running);
    if (step === null) return "wait";
    const fail = (cause: string) => write(snapshot, { running: withOperationFailure(running, cause) });
    if (Date.parse(clock.wall()) - Date.parse(running.changedAt) > EXPIRED_MS) {
      await fail(`no progress since ${running.changedAt}`);
      return "wait";
    }
    return {
      site: step.site,
      silenceKey: revisions.running,
      async isAlive() {
        const status = (await readClusterState(options)).statuses.get(step.site);
        return typeof status === "object" && status.operations?.running?.id === running.id;
      },
      perform: () => perform(snapshot, running, step),
      takeOver() {
        const continued = withSilentSite(running, site);
        return continued === null
          ? fail(`the agent of ${step.site} has stopped answering`)
          : write(snapshot, { running: continued });
      },
    };
  }

  return {
    handlers: {
      async begin(body, certifiedName) {
        const started = await requests.begin(body, certifiedName);
        await refresh();
        return started;
      },
      async read(id) {
        const operation = await store.find(id, signal);
        return operation && operationResponseOf(operation);
      },
      settings: settings.describe,
      previewRollout: requests.previewRollout,
      addTo(status) {
        const responseOf = (record?: RoutineOperation | null) =>
          record == null ? null : operationResponseOf(record);
        const pending = settings.reportedPendingRestart();
        const { recovery } = status;
        return {
          ...status,
          ...(recovery === undefined || pending === null
            ? {}
            : { recovery: { ...recovery, pendingRestart: pending } }),
          operations: { running: responseOf(stored?.running), scheduled: responseOf(stored?.scheduled) },
        };
      },
    },
    history: async () => (await store.all(signal))?.map(({ value }) => operationHistoryEntry(value)) ?? null,
    async run() {
      const pause = (isIdle: boolean) =>
        coalescedSleep(clock, isIdle ? IDLE_POLL_MS : ACTIVE_POLL_MS, signal);
      const source = { current, pause, probeEveryMs: PROBE_EVERY_MS, silentMs: ABANDONED_MS };
      await Promise.all([driveSteps(options, source), settings.run()]);
    },
  };
}
