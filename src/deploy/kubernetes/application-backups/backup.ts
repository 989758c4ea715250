// Takes one backup of an application's claims.
//
//    inspect the repository ─► scale down or freeze ─► copy each group of claims ─► resume ─► commit, apply retention
//
// The application stops only if the repository has answered, and the copy becomes a backup only if it stayed stopped.
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import { toBackupSchedule } from "../../../plan/schema/backup.ts";
import { nextCronRunMs } from "../../../platform/runtime/cron.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import type { Application } from "./application.ts";
import { claimGroups, claimIdentity, describeClaims, isSelected, namesOf } from "./claims.ts";
import { ConditionError, problemOf, SUPERSEDED } from "./condition-error.ts";
import {
  type ClaimBackup,
  claimContentsSchema,
  emptinessRefusal,
  historyRefusal,
  type Quiescence,
} from "./history.ts";
import { freezeApplication, thawApplication } from "./hooks/freeze.ts";
import { runJob, runJobs } from "./job/run-job.ts";
import { durationMsOf } from "./resources.ts";
import { isScaledDown, listClaimUsers, startWorkloads, stopWorkloads } from "./workloads.ts";

const RETRY_MS = 60_000;
/** After an attempt that has caused downtime. */
const DOWNTIME_RETRY_MS = 3_600_000;
/** How often a cluster that takes no backups reads the repository. */
const STANDBY_POLL_MS = 300_000;

/** Returns the time of the next scheduled backup, but at most `withinMs` from now. */
export function nextAttemptTime({ spec, clock }: Application, withinMs = Infinity): string {
  const nowMs = Date.parse(clock.wall());
  return new Date(Math.min(nextCronRunMs(toBackupSchedule(spec), nowMs), nowMs + withinMs)).toISOString();
}

/** Tells the repository of a completed restore, if it does not know yet. */
export async function recordRestore(application: Application): Promise<void> {
  const { unrecordedRestore } = application.state();
  if (unrecordedRestore === undefined) return;
  const claims = (await application.client.list("PersistentVolumeClaim")).map(claimIdentity);
  // Claims that were deleted since must not shut out another cluster.
  if (historyRefusal(unrecordedRestore, claims, namesOf(unrecordedRestore.claims)) !== null)
    return await application.update({ unrecordedRestore: undefined });
  await runJob(application, { kind: "record", backup: unrecordedRestore }).catch(async (cause: unknown) => {
    if (problemOf(cause).reason === SUPERSEDED) await application.update({ unrecordedRestore: undefined });
    throw cause;
  });
  await application.update({
    unrecordedRestore: undefined,
    failure: undefined,
    latestBackup: unrecordedRestore,
    repository: application.spec.repository,
  });
}

const selectedClaims = async ({ client, spec }: Application): Promise<KubernetesObject[]> =>
  (await client.list("PersistentVolumeClaim")).filter((claim) => isSelected(claim, spec));

async function readLatest(application: Application): Promise<ClaimBackup | undefined> {
  const { repository } = application.spec;
  const state = application.state();
  const known = state.repository === repository ? state.latestBackup : undefined;
  const selected = (await selectedClaims(application)).map(claimIdentity);
  const prepares = historyRefusal(known, selected, application.spec.ignoredClaims) === null;
  const { backup, recentBackups } = await runJob(application, {
    kind: "inspect",
    prepares,
    // Without claims, this may be a standby with a mistyped repository, which must not let the application start empty.
    mayInitialise: prepares && known === undefined,
  });
  if (backup === undefined && known !== undefined)
    throw new ConditionError(
      "BackupsMissing",
      `the repository had backup ${known.id}, and now has none. Find out what deleted them. To begin a new history, recreate the ApplicationBackup`,
    );
  await application.update({ repository, latestBackup: backup, recentBackups });
  return backup;
}

async function quiesce(application: Application, claims: readonly string[]): Promise<Quiescence> {
  const { clock, spec, client } = application;
  const limit = (spec.scaleDown ?? spec.hooks)?.limit;
  if (limit === undefined) return { consistency: "LiveFiles", requireQuiet: () => Promise.resolve() };
  // An application that its team has scaled down, as before a failback, has no pod for a hook.
  const hooks = (await isScaledDown(client, claims)) ? undefined : spec.hooks?.commands;
  await application.update({
    activity: hooks === undefined ? "scaling down" : "freezing",
    nextAttemptTime: nextAttemptTime(application, DOWNTIME_RETRY_MS),
  });
  const limitMs = durationMsOf(limit);
  const deadlineMs = clock.nowMs() + limitMs;
  const { consistency, requireQuiet } = await (hooks === undefined
    ? stopWorkloads(application, claims, limitMs)
    : freezeApplication(application, hooks, claims, limitMs));
  return {
    consistency,
    async requireQuiet() {
      if (clock.nowMs() > deadlineMs)
        throw new ConditionError(
          "DowntimeLimit",
          `the copy did not finish within ${limit} (${application.state().activity}). Raise the limit, or take the first backup of live files, so that later ones copy only changes`,
        );
      await requireQuiet();
    },
  };
}

async function copyClaims(
  application: Application,
  selected: readonly KubernetesObject[],
  latest: ClaimBackup | undefined,
): Promise<ClaimBackup> {
  const { spec, client, clock } = application;
  const names = namesOf(selected.map(claimIdentity));
  const users = await listClaimUsers(client, names);
  const claims = describeClaims(selected, users, latest?.claims ?? []);
  const { consistency, requireQuiet } = await quiesce(application, names);
  const time = clock.wall();
  const id = newBackupId(time);
  const jobs = claimGroups(claims)
    .map(namesOf)
    .map((group) => {
      const node = users.find(
        (user) => user.node !== undefined && user.claims.some((name) => group.includes(name)),
      )?.node;
      return {
        task: { kind: "copy", id, claims: group } as const,
        guard: requireQuiet,
        ...(spec.scaleDown === undefined && { node }),
      };
    });
  const contents = new Map((await runJobs(application, jobs)).flatMap((result) => Object.entries(result)));
  await startWorkloads(client, application.name);
  await thawApplication(application);
  return {
    id,
    epoch: latest?.epoch ?? 1,
    time,
    consistency,
    claims: claims.map((claim) => ({ ...claim, ...claimContentsSchema.parse(contents.get(claim.name)) })),
  };
}

async function takeBackup(application: Application): Promise<void> {
  const { spec, update } = application;
  await recordRestore(application);
  const latest = await readLatest(application);
  const selected = await selectedClaims(application);
  // The status reports the refusal for as long as it applies.
  if (historyRefusal(latest, selected.map(claimIdentity), spec.ignoredClaims) !== null)
    return await update({
      failure: undefined,
      nextAttemptTime: nextAttemptTime(application, STANDBY_POLL_MS),
    });
  const backup = await copyClaims(application, selected, latest);
  // A Job mounts claims by name, so it may have read one that was replaced.
  const replaced = historyRefusal(backup, (await selectedClaims(application)).map(claimIdentity), []);
  if (replaced !== null) throw replaced;
  const emptied = emptinessRefusal(backup, latest, spec.mayBeEmpty);
  if (emptied !== null) throw emptied;
  const { maintenanceFailure, recentBackups } = await runJob(application, {
    kind: "commit",
    backup,
    after: latest?.id ?? null,
    keep: spec.keep,
  });
  await update({
    activity: undefined,
    latestBackup: backup,
    recentBackups,
    failure: undefined,
    maintenanceFailure,
    nextAttemptTime: nextAttemptTime(application),
  });
}

/** Records the outcome and the time of the next attempt in the status. */
export async function attemptBackup(application: Application, attemptedFor: string): Promise<void> {
  const retryTime = nextAttemptTime(application, RETRY_MS);
  await application.update({ attemptedFor, nextAttemptTime: retryTime, activity: "starting a backup" });
  await takeBackup(application).catch(async (cause: unknown) => {
    application.signal.throwIfAborted();
    const hasScaledDown = application.state().nextAttemptTime !== retryTime;
    const pauseMs = hasScaledDown ? DOWNTIME_RETRY_MS : RETRY_MS;
    await application.update({
      failure: problemOf(cause),
      nextAttemptTime: nextAttemptTime(application, pauseMs),
    });
  });
}
