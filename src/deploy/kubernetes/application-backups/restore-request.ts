// Advances an ApplicationRestoreRequest. Each step is stored before the next begins.
//
//    Pending: shows the data's age ─ confirmed ─► Running: Restoring ─► Running: Starting ─► Succeeded
//
// An interrupted step is repeated. Once Starting is stored, the application may write, so no file is restored again.
import { formatLongDuration } from "../../../core/text/quantities.ts";
import { pollUntil } from "../../../platform/runtime/poll.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { CONFIRMATION_ANNOTATIONS, confirmationOf } from "../teams/requests/confirmation.ts";
import {
  advanceStatus,
  expired,
  isFinished,
  progress,
  RUNNING_MAX_MS,
  START_DEADLINE_MS,
} from "../teams/requests/request-status.ts";
import { type Application, POLL_MS } from "./application.ts";
import { recordRestore } from "./backup.ts";
import { claimIdentity, isBound, namesOf } from "./claims.ts";
import { ConditionError, INTERRUPTED, problemOf, SUPERSEDED } from "./condition-error.ts";
import { awaitedDependency, checkDependencies } from "./dependencies.ts";
import type { ClaimBackup } from "./history.ts";
import { runJob } from "./job/run-job.ts";
import type { NamespaceClient } from "./namespace-client.ts";
import {
  BACKUP_KEYS,
  type RestoreSpec,
  type RestoreStatus,
  restoreSpecSchema,
  restoreStatusSchema,
} from "./resources.ts";
import { checkRestore, releaseClaims, restoreClaims } from "./restore-claims.ts";
import { isWorkloadReady, startWorkloads, workloadsUsing, workloadTitle } from "./workloads.ts";
import { nextAttemptTime } from "./schedule.ts";
import { publishDataEpoch } from "./services.ts";

const ATTEMPTS_MAX = 5;
const READY_TIMEOUT_MS = 600_000;
/** The first backup after a restore waits this long at most, so that it does not stop the application again at once. */
const FIRST_BACKUP_WITHIN_MS = 900_000;

export const restoreStatusOf = (request: KubernetesObject): RestoreStatus | null =>
  restoreStatusSchema.safeParse(request["status"]).data ?? null;

export const storeRestoreStatus = (
  client: NamespaceClient,
  request: KubernetesObject,
  next: RestoreStatus,
  now: string,
): Promise<KubernetesObject> => client.setStatus(request, advanceStatus(restoreStatusOf(request), next, now));

const STARTING = progress("Running", "Starting", "the claims are restored, and their workloads are starting");

const isOlderThan = ({ metadata }: KubernetesObject, ms: number, now: string): boolean =>
  Date.parse(now) - Date.parse(metadata.creationTimestamp ?? now) > ms;
const isLate = (request: KubernetesObject, now: string): boolean =>
  isOlderThan(request, START_DEADLINE_MS, now);

/** False if the request has finished, or waits for its confirmation. Pure. */
export function canAdvance(request: KubernetesObject, now: string): boolean {
  const phase = restoreStatusOf(request)?.phase;
  return phase === "Pending"
    ? confirmationOf(request) === "confirmed" || isLate(request, now)
    : !isFinished(phase);
}

/** For a step that changes no claim, whose Job may be evicted. */
async function repeatIfInterrupted<T>({ clock, signal }: Application, step: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await step();
    } catch (cause) {
      if (problemOf(cause).reason !== INTERRUPTED || attempt === ATTEMPTS_MAX || signal.aborted) throw cause;
      await clock.sleep(POLL_MS, signal);
    }
  }
}

async function readBackup(
  application: Application,
  id: string | undefined,
): Promise<{ backup: ClaimBackup; epoch: number }> {
  const { backup, latestEpoch, recentBackups } = await runJob(application, { kind: "inspect", backup: id });
  if (backup !== undefined) return { backup, epoch: latestEpoch + 1 };
  throw new ConditionError(
    "NoBackup",
    recentBackups.length === 0
      ? `the repository has no backup of ${application.name}: give the ApplicationBackup its original name and repository`
      : `the repository has no backup ${id}. The newest are ${recentBackups.join(", ")}`,
  );
}

/** A restored backup becomes the latest, so any claim that it lacks would drop out of the history unnoticed. */
async function requireAllClaims(application: Application, backup: ClaimBackup): Promise<void> {
  const accounted = [...namesOf(backup.claims), ...application.spec.ignoredClaims];
  const { backup: latest } = await readBackup(application, undefined);
  const omitted = namesOf(latest.claims).filter((name) => !accounted.includes(name));
  if (omitted.length > 0)
    throw new ConditionError(
      "ClaimsMissing",
      `backup ${backup.id} lacks ${omitted.join(", ")}, which the latest backup has. To restore it anyway, list them in the ApplicationBackup's spec.ignoredClaims`,
    );
}

async function offer(
  application: Application,
  { metadata }: KubernetesObject,
  spec: RestoreSpec,
): Promise<RestoreStatus> {
  const { name, client } = application;
  await checkDependencies(client, name, await client.list("ApplicationBackup"));
  const { backup } = await readBackup(application, spec.backup);
  if (spec.backup !== undefined) await requireAllClaims(application, backup);
  const existing = await checkRestore(application, backup, spec);
  const age = formatLongDuration(Date.parse(application.clock.wall()) - Date.parse(backup.time));
  const expectedLoss = `everything that was written after ${backup.time}, ${age} before this request`;
  const command = `kubectl annotate --namespace=${metadata.namespace} applicationrestorerequest/${metadata.name} ${CONFIRMATION_ANNOTATIONS.uid}=${metadata.uid}`;
  const message = `backup ${backup.id} (${backup.consistency}) of ${(spec.claims ?? namesOf(backup.claims)).join(", ")} lacks ${expectedLoss}${spec.overwrite === true ? ", and replaces the files that these claims hold" : ""}. Make sure that the application is stopped in other clusters, then confirm with: ${command}`;
  return {
    ...progress("Pending", "AwaitingConfirmation", message),
    backup: backup.id,
    expectedLoss,
    pointInTime: backup.time,
    boundClaims: existing.filter(isBound).map((claim) => claimIdentity(claim).uid),
  };
}

async function startApplication(application: Application, requestUid: string): Promise<RestoreStatus> {
  const { name, client, clock, signal, update } = application;
  const { unrecordedRestore, latestBackup } = application.state();
  const claims = namesOf((unrecordedRestore ?? latestBackup)?.claims ?? []);
  const heldClaims = await releaseClaims(application, requestUid);
  await update({
    heldClaims,
    attemptedFor: undefined,
    nextAttemptTime: nextAttemptTime(application, FIRST_BACKUP_WITHIN_MS),
  });
  await startWorkloads(client, name, heldClaims);
  const unrecorded = await repeatIfInterrupted(application, () => recordRestore(application)).then(
    () => null,
    problemOf,
  );
  await update({ failure: unrecorded ?? undefined, activity: "waiting for the workloads" });
  const unpublished = await publishDataEpoch(application).then(() => null, problemOf);
  // If the admission gate has refused a workload's pods, Kubernetes backs off for up to 17 minutes, or until it changes.
  for (const { kind, metadata } of (await workloadsUsing(client, claims)).filter(
    (each) => !isWorkloadReady(each),
  ))
    await client.patch(kind, metadata.name, {
      metadata: { annotations: { [BACKUP_KEYS.restoredBy]: requestUid } },
    });
  const workloads = await pollUntil(
    () => workloadsUsing(client, claims),
    (all) => all.every(isWorkloadReady),
    { clock, intervalMs: POLL_MS, timeoutMs: READY_TIMEOUT_MS, signal },
  );
  signal.throwIfAborted();
  const unready = workloads.filter((workload) => !isWorkloadReady(workload)).map(workloadTitle);
  if (unready.length > 0)
    return progress(
      "Failed",
      "WorkloadsNotReady",
      `the claims are restored, but these are not ready: ${unready.join(", ")}. Check their pods`,
    );
  if (unrecorded !== null)
    return progress(
      "Unknown",
      "NotRecorded",
      `the claims are restored and their workloads started, but backups have not moved here: ${unrecorded.message}`,
    );
  const running = workloads.filter(({ spec }) => spec.replicas > 0).map(workloadTitle);
  if (running.length > 0 && unpublished !== null)
    throw new ConditionError(unpublished.reason, `the workloads are ready, but ${unpublished.message}`);
  return running.length === 0
    ? progress(
        "Succeeded",
        "ClaimsRestored",
        "the claims are restored, and no workload runs on them yet: apply the application's manifests, or scale it up",
      )
    : progress(
        "Succeeded",
        "Succeeded",
        `the claims are restored, and these are ready: ${running.join(", ")}`,
      );
}

/** Returns when the request has finished, waits for its confirmation or a dependency, or must be attempted again. */
export async function advanceRestore(application: Application, name: string): Promise<void> {
  const { client, clock } = application;
  // A cached copy may lack the last stored step.
  let request = await client.get("ApplicationRestoreRequest", name);
  const spec = restoreSpecSchema.parse(request["spec"]);
  if (spec.application !== application.name || !canAdvance(request, clock.wall())) return;
  const status = restoreStatusOf(request);
  const { uid: requestUid = "" } = request.metadata;
  const attempts = (status?.attempts ?? 0) + 1;
  async function store(next: RestoreStatus): Promise<void> {
    request = await storeRestoreStatus(client, request, next, clock.wall());
  }

  async function advance(): Promise<RestoreStatus> {
    if (status?.phase !== "Running" && isLate(request, clock.wall()))
      return expired("it was not confirmed, or the controller was not running");
    if (status === null)
      return await repeatIfInterrupted(application, () => offer(application, request, spec));
    if (status.reason !== "Starting") {
      const { backup, epoch } = await readBackup(
        application,
        status.phase === "Pending" ? spec.backup : status.backup,
      );
      if (backup.id !== status.backup)
        return progress(
          "Failed",
          "Outdated",
          `backup ${backup.id} was taken after this request, so the application may still be running. Nothing was changed. Create a new request`,
        );
      const message = `restoring backup ${backup.id}; see 'kubectl get applicationbackup ${application.name} -o wide'`;
      await store({ ...progress("Running", "Restoring", message), attempts });
      await restoreClaims(application, backup, spec, {
        epoch,
        requestUid,
        boundClaims: status.boundClaims ?? [],
      });
      await store(STARTING);
    }
    const hasStarted = (application.state().heldClaims ?? []).length === 0;
    const awaited = hasStarted
      ? null
      : await awaitedDependency(application, request).catch(
          (cause: unknown) => `the API server: ${problemOf(cause).message}`,
        );
    // The other cluster must not go on taking backups during a long wait. A failure is retried after it.
    if (awaited !== null && status.reason !== "Starting")
      await recordRestore(application).catch((cause: unknown) => {
        if (problemOf(cause).reason === SUPERSEDED) throw cause;
        return application.update({ failure: problemOf(cause) });
      });
    if (awaited !== null)
      return isOlderThan(request, RUNNING_MAX_MS, clock.wall())
        ? progress("Failed", "DependencyNotReady", `gave up waiting for ${awaited}`)
        : progress(
            "Running",
            "Starting",
            `the claims are restored; waiting for ${awaited}. To start anyway, remove it from spec.after`,
          );
    await store(STARTING);
    return await startApplication(application, requestUid);
  }

  const next = await advance().catch((cause: unknown): RestoreStatus => {
    application.signal.throwIfAborted();
    const { reason, message } = problemOf(cause);
    const stored = restoreStatusOf(request);
    const isRetried = reason === INTERRUPTED && stored !== null && attempts < ATTEMPTS_MAX;
    return isRetried
      ? { ...stored, attempts, message: `trying again, because ${message}` }
      : progress("Failed", reason, message);
  });
  await store(next);
}
