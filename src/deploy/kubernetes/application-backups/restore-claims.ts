// Fills an application's claims from a backup. It can be repeated after an interruption at any point.
//
//    hold, scale down ─► create missing claims ─► download all, if empty ─► replace the files
//
// A claim is annotated from when it is created, found to be new, or its files are replaced. Its workloads stay scaled down until the
// annotation is gone, so they never start on an empty or partial claim. A warm standby does all but the last step in advance.
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import type { Application } from "./application.ts";
import {
  claimGroups,
  claimIdentity,
  incompleteClaims,
  isBound,
  isLost,
  namesOf,
  standbyBackupOf,
  standbyClaims,
} from "./claims.ts";
import { ConditionError, problemOf } from "./condition-error.ts";
import { type ClaimBackup, type ClaimDescription, claimsWithOtherOwners, fileGroupsOf } from "./history.ts";
import { runJobs } from "./job/run-job.ts";
import type { JobTask } from "./job/tasks.ts";
import { BACKUP_KEYS, type RestoreSpec } from "./resources.ts";
import { listClaimUsers, requireUnused, STOP_TIMEOUT_MS, stopWorkloads } from "./workloads.ts";

const CLAIM = "PersistentVolumeClaim";

const existingClaims = async (
  { client }: Application,
  names: readonly string[],
): Promise<KubernetesObject[]> =>
  (await client.list(CLAIM)).filter(({ metadata }) => names.includes(metadata.name));

/** Returns those of the claims to restore that exist. Changes nothing, and throws a ConditionError. */
export async function checkRestore(
  application: Application,
  backup: ClaimBackup,
  request: RestoreSpec,
): Promise<KubernetesObject[]> {
  const { client, spec } = application;
  const foreign = claimsWithOtherOwners(backup, spec.job.runAsUser);
  if (foreign.length > 0 && request.ignoreOwners !== true)
    throw new ConditionError(
      "OtherOwners",
      `user ${spec.job.runAsUser} cannot restore the owners of the files on ${foreign.join(", ")}. Set job.runAsUser to 0 in the ApplicationBackup, or ignoreOwners: true in a new request`,
    );
  const names = request.claims ?? namesOf(backup.claims);
  const unknown = names.find((name) => !namesOf(backup.claims).includes(name));
  if (unknown !== undefined)
    throw new ConditionError(
      "NoBackup",
      `backup ${backup.id} has no claim ${unknown}: choose from ${namesOf(backup.claims).join(", ")}`,
    );
  const all = await client.list(CLAIM);
  const existing = all.filter(({ metadata }) => names.includes(metadata.name));
  const kept = backup.claims.filter(({ name }) => !names.includes(name));
  const uids = all.map(({ metadata }) => metadata.uid);
  const replaced = kept.find(({ uid }) => !uids.includes(uid));
  if (replaced !== undefined)
    throw new ConditionError(
      "ClaimsMissing",
      `the claim ${replaced.name} that was backed up does not exist here: restore it too`,
    );
  const surplus = standbyClaims(all, application.name).find((name) => !names.includes(name));
  if (surplus !== undefined)
    throw new ConditionError(
      "ClaimUnusable",
      `the standby's claim ${surplus} is not restored from backup ${backup.id}, and would keep its workloads stopped: delete it`,
    );
  const reclassed = existing.find(
    (claim) =>
      standbyBackupOf(claim) !== undefined &&
      (request.storageClassName !== undefined || Object.hasOwn(request.storage ?? {}, claim.metadata.name)),
  );
  if (reclassed !== undefined)
    throw new ConditionError(
      "ClaimUnusable",
      `the standby has already created claim ${reclassed.metadata.name}: to change its class or size, set spec.standby to Cold and delete it`,
    );
  const deleted = existing.find(({ metadata }) => metadata.deletionTimestamp !== undefined);
  if (deleted !== undefined)
    throw new ConditionError(
      "ClaimUnusable",
      `claim ${deleted.metadata.name} is being deleted: stop its pods, and wait until it is gone`,
    );
  const lost = existing.find(isLost);
  if (lost !== undefined)
    throw new ConditionError(
      "ClaimUnusable",
      `claim ${lost.metadata.name} has lost its volume: delete it and its pods, so that a restore creates it again`,
    );
  const user = (await listClaimUsers(client, names)).find(
    ({ node, isBackupJob }) => node !== undefined && !isBackupJob,
  );
  if (user !== undefined && request.overwrite !== true)
    throw new ConditionError(
      "ClaimsInUse",
      `pod ${user.name} uses ${user.claims.join(", ")}. To stop it and replace the data, create a request with overwrite: true`,
    );
  return existing;
}

function newClaim(
  claim: ClaimDescription,
  marks: Readonly<Record<string, string>>,
  request: RestoreSpec,
): KubernetesObject {
  const { name, labels, annotations, accessModes, storageClassName, volumeName, selector } = claim;
  const storage = new Map(Object.entries(request.storage ?? {})).get(name) ?? claim.storage;
  const volume =
    request.storageClassName === undefined
      ? { storageClassName, volumeName, selector }
      : { storageClassName: request.storageClassName };
  return {
    apiVersion: "v1",
    kind: CLAIM,
    metadata: { name, labels, annotations: { ...annotations, ...marks } },
    spec: { accessModes, ...volume, resources: { requests: { storage } } },
  };
}

export const stageTask = (
  claims: ClaimBackup["claims"],
  unchecked: readonly string[],
  beingReplaced: readonly string[] = [],
): JobTask => ({
  kind: "stage",
  mustBeEmpty: namesOf(claims).filter((name) => unchecked.includes(name)),
  beingReplaced,
  snapshots: Object.fromEntries(claims.map(({ name, snapshot }) => [name, snapshot])),
});

/** Runs one Job for each group that has one of the claims. */
function runForGroups(
  application: Application,
  backup: ClaimBackup,
  names: readonly string[],
  taskOf: (claims: ClaimBackup["claims"]) => JobTask,
  hasNewClaims = false,
): Promise<unknown> {
  const guard = (): Promise<void> => requireUnused(application.client, names);
  const jobs = claimGroups(backup.claims).flatMap((group) => {
    const included = group.filter(({ name }) => names.includes(name));
    return included.length === 0
      ? []
      : {
          task: taskOf(included),
          colocatedClaims: namesOf(group),
          hasNewClaims,
          groups: fileGroupsOf(backup),
          guard,
        };
  });
  return runJobs(application, jobs);
}

/** Stops the claims' workloads, and returns the claims. Those that it creates get `annotations`. */
async function holdClaims(
  application: Application,
  backup: ClaimBackup,
  request: RestoreSpec,
  annotations: Readonly<Record<string, string>> = {},
): Promise<KubernetesObject[]> {
  const { client, update } = application;
  const names = request.claims ?? namesOf(backup.claims);
  await checkRestore(application, backup, request);
  await update({
    activity: "scaling down",
    heldClaims: [...new Set([...names, ...(application.state().heldClaims ?? [])])],
  });
  await stopWorkloads(application, names, STOP_TIMEOUT_MS);
  application.signal.throwIfAborted();
  const claims = await existingClaims(application, names);
  for (const claim of backup.claims)
    if (names.includes(claim.name) && !claims.some(({ metadata }) => metadata.name === claim.name))
      claims.push(
        await client.create(
          newClaim(claim, { ...annotations, [BACKUP_KEYS.restoringFor]: application.name }, request),
        ),
      );
  return claims;
}

/** Downloads the backup to claims that it has created, and never to any other. */
export async function fillStandbyClaims(application: Application, backup: ClaimBackup): Promise<void> {
  const { name, client } = application;
  const names = namesOf(backup.claims);
  const other = (await existingClaims(application, names)).find(
    (claim) => standbyClaims([claim], name).length === 0,
  );
  if (other !== undefined)
    throw new ConditionError(
      "ForeignClaims",
      `claim ${other.metadata.name} exists but is not selected, so it is neither backed up nor filled: correct spec.selector, or delete the claim`,
    );
  const claims = await holdClaims(application, backup, { application: name }, { [BACKUP_KEYS.standby]: "" });
  if (claims.every((claim) => standbyBackupOf(claim) === backup.id)) return;
  await runForGroups(application, backup, names, (group) => stageTask(group, names), true);
  for (const claim of claims.map(claimIdentity))
    await client.patch(CLAIM, claim.name, {
      metadata: { uid: claim.uid, annotations: { [BACKUP_KEYS.standby]: backup.id } },
    });
}

/** The UID of the request that has begun to replace the claim's files, if any. */
const begunBy = ({ metadata }: KubernetesObject): string | undefined =>
  metadata.annotations?.[BACKUP_KEYS.restoreBegun];

const isUnfilled = (claim: KubernetesObject): boolean =>
  !isBound(claim) || BACKUP_KEYS.restoringFor in (claim.metadata.annotations ?? {});

/** A new claim can bind to a volume with another application's data, which the author of the request has not seen. Pure. */
function mayBeReplaced(claim: KubernetesObject, { overwrite }: RestoreSpec, requestUid: string): boolean {
  if (begunBy(claim) === requestUid) return true;
  const isNew = isUnfilled(claim) && begunBy(claim) === undefined;
  return overwrite === true && (!isNew || claim.metadata.annotations?.[BACKUP_KEYS.overwrite] === "true");
}

/** Annotates the claims that were not bound when the request was offered, so that they stay new for later attempts and requests. */
async function markNewClaims(
  { name, client }: Application,
  claims: readonly KubernetesObject[],
  boundClaims: readonly string[],
): Promise<KubernetesObject[]> {
  const marked: KubernetesObject[] = [];
  for (const claim of claims) {
    const { name: claimName, uid } = claimIdentity(claim);
    const metadata = { uid, annotations: { [BACKUP_KEYS.restoringFor]: name } };
    const isMarked = incompleteClaims([claim], name).length > 0;
    marked.push(
      isMarked || boundClaims.includes(uid) ? claim : await client.patch(CLAIM, claimName, { metadata }),
    );
  }
  return marked;
}

function explainDataOnNewClaim(cause: unknown): unknown {
  const { reason, message } = problemOf(cause);
  return reason === "ClaimNotEmpty"
    ? new ConditionError(
        reason,
        `${message}. A new claim may have bound to another application's volume, so first check whose data it is, and annotate the claim with ${BACKUP_KEYS.overwrite}=true. To keep the data instead, remove its annotation ${BACKUP_KEYS.restoringFor}`,
      )
    : cause;
}

/** Leaves the claims annotated and the workloads scaled down. */
export async function restoreClaims(
  application: Application,
  backup: ClaimBackup,
  request: RestoreSpec,
  {
    epoch,
    requestUid,
    boundClaims,
  }: { readonly epoch: number; readonly requestUid: string; readonly boundClaims: readonly string[] },
): Promise<void> {
  const { client, clock, update } = application;
  const claims = await markNewClaims(
    application,
    await holdClaims(application, backup, request),
    boundClaims,
  );
  const names = namesOf(claims.map(claimIdentity));

  const unchecked = namesOf(
    claims.filter((claim) => !mayBeReplaced(claim, request, requestUid)).map(claimIdentity),
  );
  const beingReplaced = namesOf(claims.filter((claim) => begunBy(claim) !== undefined).map(claimIdentity));
  // The kubelet applies fsGroup to a local volume only at its first mount, so no other Job may come before this one.
  const newClaims = claims.filter(isUnfilled).map(({ metadata }) => metadata.name);
  for (const hasNewClaims of [true, false])
    await runForGroups(
      application,
      backup,
      names.filter((name) => newClaims.includes(name) === hasNewClaims),
      (group) => stageTask(group, unchecked, beingReplaced),
      hasNewClaims,
    ).catch((cause: unknown) => {
      throw hasNewClaims ? explainDataOnNewClaim(cause) : cause;
    });
  const annotations = {
    [BACKUP_KEYS.restoringFor]: application.name,
    [BACKUP_KEYS.restoreBegun]: requestUid,
    [BACKUP_KEYS.standby]: null,
  };
  for (const { name, uid } of claims.map(claimIdentity))
    await client.patch(CLAIM, name, { metadata: { uid, annotations } });
  await runForGroups(application, backup, names, (group) => ({ kind: "install", claims: namesOf(group) }));

  const identities = new Map(claims.map((claim) => [claim.metadata.name, claimIdentity(claim)]));
  const restored = backup.claims.map((claim) => ({ ...claim, ...identities.get(claim.name) }));
  await update({ unrecordedRestore: { ...backup, id: newBackupId(clock.wall()), epoch, claims: restored } });
}

/** Removes the annotations that the request has set, and returns the claims that are still incomplete. */
export async function releaseClaims({ name, client }: Application, requestUid: string): Promise<string[]> {
  const annotations = { [BACKUP_KEYS.restoringFor]: null, [BACKUP_KEYS.restoreBegun]: null };
  for (const claim of await client.list(CLAIM))
    if (begunBy(claim) === requestUid)
      await client.patch(CLAIM, claim.metadata.name, { metadata: { annotations } });
  return incompleteClaims(await client.list(CLAIM), name);
}
