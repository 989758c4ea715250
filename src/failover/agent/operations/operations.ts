// Routine operations on this site: polls the store, performs the steps that belong to this site, starts a scheduled switchover when it is due,
// and ends an operation that another site's agent has abandoned. The command that requested an operation only follows it.
import { HIDDEN_SETTING_VALUE, isSensitiveSetting } from "../../../core/failover/setting-changes.ts";
import {
  currentOperationStep,
  type RoutineOperation,
  type OperationStep,
  decideScheduledSwitchover,
  withOperationFailure,
  withStepResult,
} from "../../state-machine/operations/operation.ts";
import { settingsPendingRestart } from "../../state-machine/operations/restart-rules.ts";
import type { ServerLimits } from "../../state-machine/operations/server-limits.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { rotateEnginePassword } from "../store/engine-password.ts";
import type { StoreClient } from "../store/client.ts";
import { servingPrimary, readClusterState } from "./cluster-state.ts";
import {
  NO_CONFIGURATION_MESSAGE,
  operationResponseOf,
  operationHistoryEntry,
  type OperationRequestsOptions,
  startOperationRequests,
  STORE_UNAVAILABLE_MESSAGE,
} from "./requests.ts";
import { type SharedSettingsOptions, startSharedSettings } from "./shared-settings.ts";
import { operationPerformers, type OperationStepsOptions, type OperationStepOutcome } from "./steps.ts";
import { type OperationsChange, startOperationStore, type StoredOperations } from "./store.ts";
import type { OperationHandlers } from "../api/server.ts";
import type { AgentHistoryEntry } from "../../../core/api/agent-workflows.ts";

export type OperationRunnerOptions = Omit<
  OperationStepsOptions,
  "applySettings" | "reportedPendingRestart" | "rotatePassword"
> &
  Omit<OperationRequestsOptions, "store"> &
  Omit<SharedSettingsOptions, "configuration"> & { readonly storeClient: StoreClient };

export interface OperationRunner {
  readonly handlers: OperationHandlers;
  /** Returns null if the store does not respond. */
  history(): Promise<readonly AgentHistoryEntry[] | null>;
  run(): Promise<void>;
}

const IDLE_POLL_MS = 1_000;
const ACTIVE_POLL_MS = 200;
/** Long enough for the agent of a step's site to restart. */
const ABANDONED_MS = 20_000;
/** Longer than any step takes. An operation that has made no progress for this long is not resumed. */
const EXPIRED_MS = 30 * 60_000;

export function startOperationRunner(options: OperationRunnerOptions): OperationRunner {
  const { site, configuration, decisions, clock, log, signal } = options;
  const store = startOperationStore(options.storeClient, `${site}/operations`, clock.wall);
  const applySettings =
    configuration === null
      ? async () => null
      : startSharedSettings({ ...options, configuration }, () => stored?.settings ?? {});
  const rotatePassword = (timeoutSignal: AbortSignal) =>
    rotateEnginePassword({ storeClient: options.storeClient, author: `${site}/rotation` }, timeoutSignal);
  const performers = operationPerformers({
    ...options,
    applySettings,
    reportedPendingRestart,
    rotatePassword,
  });
  const beginOperation = startOperationRequests({ ...options, store });
  const enqueueRead = serialQueue();
  let stored: StoredOperations | null = null;
  let othersLimits: readonly (ServerLimits | null)[] = [null];
  /** This site's step for the record with this revision. Its outcome is kept until the store has recorded it. */
  let currentStep: { readonly revision: number; outcome?: OperationStepOutcome } | null = null;
  let progress = { revision: 0, aliveAtMs: 0, queriedAtMs: 0 };

  function ownSettings() {
    const reading = options.observed();
    return reading.kind === "known" ? reading.value.settings : undefined;
  }

  function reportedPendingRestart(): readonly string[] | null {
    const settings = ownSettings();
    return settings === undefined ? null : settingsPendingRestart(settings, othersLimits);
  }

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

  async function perform(
    snapshot: StoredOperations,
    running: RoutineOperation,
    step: OperationStep,
  ): Promise<void> {
    const revision = snapshot.revisions.running;
    if (currentStep?.revision !== revision) {
      if (currentStep !== null && currentStep.outcome === undefined) return; // one step at a time
      const stepDone = performers[step.kind](running)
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
    await write(snapshot, {
      running: withStepResult(running, outcome),
      ...(changes === null
        ? {}
        : { settings: { ...snapshot.settings, ...Object.fromEntries(changedSettings) } }),
    });
  }

  async function watchRemoteStep(
    snapshot: StoredOperations,
    running: RoutineOperation,
    step: OperationStep,
  ): Promise<void> {
    const nowMs = clock.nowMs();
    if (progress.revision !== snapshot.revisions.running)
      progress = { revision: snapshot.revisions.running, aliveAtMs: nowMs, queriedAtMs: nowMs };
    if (nowMs - progress.queriedAtMs < ABANDONED_MS / 8) return;
    const status = (await readClusterState(options)).statuses.get(step.site);
    const isWorking = typeof status === "object" && status.operations?.running?.id === running.id;
    progress = { ...progress, queriedAtMs: nowMs, aliveAtMs: isWorking ? nowMs : progress.aliveAtMs };
    if (nowMs - progress.aliveAtMs > ABANDONED_MS)
      await write(snapshot, {
        running: withOperationFailure(running, `the agent of ${step.site} has stopped answering`),
      });
  }

  async function advanceOperation(snapshot: StoredOperations): Promise<void> {
    const { running } = snapshot;
    const step = running === null ? null : currentOperationStep(running);
    if (running === null || step === null) return;
    if (Date.parse(clock.wall()) - Date.parse(running.changedAt) > EXPIRED_MS)
      return await write(snapshot, {
        running: withOperationFailure(running, `no progress since ${running.changedAt}`),
      });
    await (step.site === site ? perform(snapshot, running, step) : watchRemoteStep(snapshot, running, step));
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

  async function followStore(): Promise<void> {
    while (!signal.aborted) {
      const snapshot = await refresh();
      if (snapshot !== null) {
        await checkSchedule(snapshot);
        await advanceOperation(snapshot);
      }
      await coalescedSleep(clock, snapshot?.running == null ? IDLE_POLL_MS : ACTIVE_POLL_MS, signal);
    }
  }

  async function syncSettings(): Promise<void> {
    while (configuration !== null && !signal.aborted) {
      await applySettings();
      const exceedsOwnLimits = Object.values(ownSettings()?.room ?? {}).some(
        ({ has: running, wants: configured }) => running > configured,
      );
      othersLimits = exceedsOwnLimits ? (await readClusterState(options)).peerLimits : [null];
      await coalescedSleep(clock, IDLE_POLL_MS, signal);
    }
  }

  async function settings(requestedNames: readonly string[], includeSecrets: boolean) {
    if (configuration === null) return { refused: NO_CONFIGURATION_MESSAGE };
    const shared = (await store.read(signal))?.settings;
    if (shared === undefined) return { refused: STORE_UNAVAILABLE_MESSAGE };
    const names =
      requestedNames.length > 0
        ? requestedNames
        : Object.keys(shared).filter((name) => shared[name]?.value !== null);
    const values = await configuration.values(names, signal);
    if (values.kind !== "done") return { refused: values.failure.what };
    const displayValue = (name: string, value: string | null = null) =>
      value !== null && !includeSecrets && isSensitiveSetting(name) ? HIDDEN_SETTING_VALUE : value;
    const pending = reportedPendingRestart()?.map((name) => name.toLowerCase()) ?? [];
    return {
      site,
      settings: names.toSorted().map((name) => ({
        name,
        value: displayValue(name, values.value[name]),
        configured: displayValue(name, shared[name]?.value),
        pendingRestart: pending.includes(name),
      })),
    };
  }

  return {
    handlers: {
      async begin(body, certifiedName) {
        const started = await beginOperation(body, certifiedName);
        await refresh();
        return started;
      },
      async read(id) {
        const operation = (await store.list(signal, id))?.find((each) => each.id === id);
        return operation === undefined ? null : operationResponseOf(operation);
      },
      settings,
      addTo(status) {
        const responseOf = (record?: RoutineOperation | null) =>
          record == null ? null : operationResponseOf(record);
        const pending = reportedPendingRestart();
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
    history: async () => (await store.list(signal))?.map(operationHistoryEntry) ?? null,
    async run() {
      await Promise.all([followStore(), syncSettings()]);
    },
  };
}
