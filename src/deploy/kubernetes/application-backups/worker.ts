// Serves one ApplicationBackup, one operation at a time.
//
//    clean up ─► advance a restore request, or take a backup or run a restore test that is due ─► clean up ─► wait
//
// Cleaning up deletes the Jobs and temporary objects, scales the workloads up and thaws the pods. It needs no memory of the operation, so it also follows a crash.
import { digestOf } from "../../../storage/proof/encoding.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { runUntilObsolete, waitUntil } from "../../../platform/runtime/poll.ts";
import type { KubernetesClient } from "../api-client.ts";
import { objectKey } from "../informer.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { problemLog } from "../multicluster/problem-log.ts";
import { progress } from "../teams/requests/request-status.ts";
import { type Application, POLL_MS } from "./application.ts";
import { attemptBackup, readHistoryIfDue } from "./backup.ts";
import { incompleteClaims, isBound, isSelected, standbyClaims } from "./claims.ts";
import { ConditionError, INTERRUPTED, problemOf } from "./condition-error.ts";
import { thawApplication } from "./hooks/freeze.ts";
import { NOT_ENABLED, namespaceClient } from "./namespace-client.ts";
import { applicationSpecSchema, BACKUP_KEYS, parseApplicationSpec, type StatusProblem } from "./resources.ts";
import { advanceRestore, canAdvance, restoreStatusOf, storeRestoreStatus } from "./restore-request.ts";
import { openStatusStore, type StatusStoreOptions } from "./status-store.ts";
import { startWorkloads } from "./workloads.ts";
import { testIfDue } from "./restore-tests/run-test.ts";
import { publishDataEpoch } from "./services.ts";
import { deleteTemporaryObjects } from "./temporary-claims.ts";

const RESYNC_MS = 15_000;
const BEING_DELETED = "BeingDeleted";
const RETRY_MS = 5_000;
/** A backup can stop the application, so only a change of these starts one. */
const BACKUP_SETTINGS = [
  "repository",
  "secretName",
  "ignoredClaims",
  "mayBeEmpty",
  "every",
  "schedule",
  "scaleDown",
  "hooks",
  "snapshots",
  "temporaryStorageClassName",
  "job",
] as const;
const RESTARTED = {
  reason: INTERRUPTED,
  message: `the controller restarted during the last attempt. Wait for status.nextAttemptTime, or change the annotation ${BACKUP_KEYS.trigger}`,
};

export interface WorkerOptions extends Pick<StatusStoreOptions, "resource" | "neighbours"> {
  /** Its unfinished restore requests. */
  readonly requests: () => readonly KubernetesObject[];
  readonly api: KubernetesClient;
  readonly image: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** A backup is also due when its settings, its claims or the trigger have changed. */
async function backUpIfDue(application: Application): Promise<void> {
  const { client, resource, spec, clock } = application;
  const claims = (await client.list("PersistentVolumeClaim")).filter(
    (claim) => isSelected(claim, spec) && isBound(claim),
  );
  const settings = claims.length === 0 ? spec : BACKUP_SETTINGS.map((key) => spec[key] ?? null);
  const digest = digestOf([settings, claims.map(({ metadata }) => metadata.uid)]).slice(-16);
  const trigger = resource.metadata.annotations?.[BACKUP_KEYS.trigger];
  const { repository, triggeredFor, nextAttemptTime = clock.wall() } = application.state();
  // A restore removes the digest, so that its new claims do not count as a change.
  const { attemptedFor = repository === spec.repository ? digest : "" } = application.state();
  const isTriggered = trigger !== undefined && trigger !== triggeredFor;
  if (isTriggered || attemptedFor !== digest || nextAttemptTime <= clock.wall())
    await attemptBackup(application, { attemptedFor: digest, triggeredFor: trigger });
  else await application.update({ attemptedFor });
}

/** Runs until the signal aborts. */
export async function runWorker(options: WorkerOptions, signal: AbortSignal): Promise<void> {
  const { resource, requests, api, image, clock, log } = options;
  const { name, namespace = "default" } = resource().metadata;
  // Cleaning up outlasts the signal. Each call has its own time limit.
  const client = namespaceClient(api, namespace, new AbortController().signal);
  const store = openStatusStore({ ...options, client });
  const { state, update } = store;
  const isDeleted = (): boolean => resource().metadata.deletionTimestamp !== undefined;
  const isBackingUp = (): boolean => state().isBackingUp === true && requests().length === 0;
  const nextRequest = (): KubernetesObject | undefined =>
    requests().find((request) => restoreStatusOf(request)?.phase === "Running") ??
    requests().find((request) => canAdvance(request, clock.wall()));
  /** Whether Jobs, scaled-down workloads or frozen pods may exist. */
  let needsCleanUp = true;

  async function cleanUp(): Promise<void> {
    if (!needsCleanUp && !isDeleted()) return;
    const claims = await client.list("PersistentVolumeClaim");
    const heldClaims = incompleteClaims(claims, name);
    for (const job of await client.list("Job", `${BACKUP_KEYS.job}=${name}`))
      await client.delete("Job", job.metadata.name);
    // A restore that will be repeated keeps its workloads stopped, or they would write to claims that it found empty.
    const isRestoring =
      !isDeleted() && requests().some((request) => restoreStatusOf(request)?.reason === "Restoring");
    if (isRestoring) return;
    await update({
      heldClaims,
      activity: undefined,
      isBackingUp: undefined,
      ...(signal.aborted && isBackingUp() && { failure: RESTARTED }),
    });
    await startWorkloads(client, name, heldClaims);
    const spec = applicationSpecSchema.safeParse(resource()["spec"]).data;
    await thawApplication({ client, state, update }, { spec, isDeleted: isDeleted() });
    await deleteTemporaryObjects(client, resource());
    // Without the ApplicationBackup, the admission gate would let pods start on incomplete claims, and nothing would repeat a thaw.
    const isFrozen = state().freeze !== undefined;
    await store.setFinalizer(isFrozen || heldClaims.length > 0);
    needsCleanUp = isFrozen || heldClaims.length > standbyClaims(claims, name).length;
  }

  function applicationUntil(operationSignal: AbortSignal): Application {
    const current = resource();
    const create: typeof client.create = (object) => {
      needsCleanUp = true;
      return client.create(object);
    };
    const common = { name, image, api, clock, state, update, addFinalizer: () => store.setFinalizer(true) };
    return {
      ...common,
      resource: current,
      spec: parseApplicationSpec(current),
      client: { ...client, create },
      signal: operationSignal,
    };
  }

  /** A restore request interrupts a backup, and no backup begins while one waits: it would record the data to be replaced. */
  async function operate(routine: (application: Application) => Promise<void>): Promise<void> {
    const request = nextRequest();
    const isObsolete = (): boolean =>
      isDeleted() ||
      (request === undefined
        ? requests().length > 0
        : !requests().some(({ metadata }) => metadata.uid === request.metadata.uid));
    if (isObsolete() || (request === undefined && needsCleanUp)) return;
    await runUntilObsolete(isObsolete, { clock, intervalMs: POLL_MS, signal }, async (operationSignal) => {
      const application = applicationUntil(operationSignal);
      try {
        await (request === undefined
          ? routine(application)
          : advanceRestore(application, request.metadata.name));
      } catch (cause) {
        if (!operationSignal.aborted) throw cause;
      }
    });
  }

  async function handleProblem({ reason, message }: StatusProblem): Promise<void> {
    // Deleting a namespace also deletes the role binding, and must not wait for it.
    if (isDeleted() && reason === NOT_ENABLED) return await store.setFinalizer(false);
    await update({});
    if (![NOT_ENABLED, "InvalidSpec", BEING_DELETED].includes(reason)) return;
    for (const request of requests().filter((each) => isDeleted() || restoreStatusOf(each) === null))
      await storeRestoreStatus(client, request, progress("Failed", reason, message), clock.wall());
  }

  const key = objectKey(resource());
  const logStatusProblem = problemLog(log, `${key}: the status is up to date`);
  const logFailure = (writing: Promise<void>): Promise<void> =>
    writing
      .then(
        () => null,
        (cause: unknown) => `${key}: ${problemOf(cause).message}`,
      )
      .then(logStatusProblem);

  const publishEpoch = async (): Promise<void> => await publishDataEpoch(applicationUntil(signal));

  async function turn(): Promise<void> {
    await cleanUp();
    if (isDeleted() && (state().heldClaims ?? []).length > 0)
      throw new ConditionError(
        BEING_DELETED,
        `ApplicationBackup ${name} is being deleted, and waits until you delete the claims ${state().heldClaims?.join(", ")}. To restore them instead, remove its finalizer, apply it again, and create a new request`,
      );
    for (const routine of [backUpIfDue, readHistoryIfDue, testIfDue]) {
      try {
        await operate(routine);
      } finally {
        await cleanUp();
      }
      if (signal.aborted || requests().length > 0) break;
    }
    await publishEpoch();
  }

  async function work(): Promise<void> {
    while (!signal.aborted) {
      const seen = () =>
        JSON.stringify([resource().metadata.generation, resource().metadata.annotations, requests().length]);
      const before = seen();
      const problem = await turn().then(() => null, problemOf);
      store.setProblem(problem);
      await logFailure(problem === null ? update({}) : handleProblem(problem));
      await clock.sleep(problem === null ? POLL_MS : RETRY_MS, signal);
      const hasWork = (): boolean =>
        seen() !== before || nextRequest() !== undefined || problem?.reason === INTERRUPTED;
      await waitUntil(hasWork, { clock, intervalMs: POLL_MS, timeoutMs: RESYNC_MS, signal });
    }
  }

  /** A backup can become too old during a long operation. */
  async function refreshStatus(): Promise<void> {
    for (await clock.sleep(RESYNC_MS, signal); !signal.aborted; await clock.sleep(RESYNC_MS, signal))
      if (needsCleanUp) await logFailure(update({}).then(publishEpoch));
  }

  if (isBackingUp()) await logFailure(update({ failure: RESTARTED }));
  await Promise.all([work(), refreshStatus()]);
}
