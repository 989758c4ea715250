// Fills an application's claims from a backup. It can be repeated after an interruption at any point.
//
//    hold, scale down ─► create missing claims ─► all empty? ─► download all ─► replace the files
//
// A claim is annotated from when it is created or its files are replaced. Its workloads stay scaled down until the
// annotation is gone, so they never start on an empty or partial claim.
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import type { Application } from "./application.ts";
import { claimGroups, claimIdentity, incompleteClaims, namesOf } from "./claims.ts";
import { ConditionError } from "./condition-error.ts";
import { type ClaimBackup, type ClaimDescription, claimsWithOtherOwners } from "./history.ts";
import { runJobs } from "./job/run-job.ts";
import { BACKUP_KEYS, type RestoreSpec } from "./resources.ts";
import { listClaimUsers, requireUnused, stopWorkloads } from "./workloads.ts";

const STOP_TIMEOUT_MS = 600_000;
const CLAIM = "PersistentVolumeClaim";

const existingClaims = async (
  { client }: Application,
  names: readonly string[],
): Promise<KubernetesObject[]> =>
  (await client.list(CLAIM)).filter(({ metadata }) => names.includes(metadata.name));

/** Changes nothing. Throws a ConditionError. */
export async function checkRestore(
  application: Application,
  backup: ClaimBackup,
  request: RestoreSpec,
): Promise<void> {
  const { client, spec } = application;
  const foreign = claimsWithOtherOwners(backup, spec.job.runAsUser);
  if (foreign.length > 0 && request.ignoreOwners !== true)
    throw new ConditionError(
      "OtherOwners",
      `user ${spec.job.runAsUser} cannot restore the owners of the files on ${foreign.join(", ")}. Set job.runAsUser to 0 in the ApplicationBackup, or ignoreOwners: true in a new request`,
    );
  const names = namesOf(backup.claims);
  const deleted = (await existingClaims(application, names)).find(
    ({ metadata }) => metadata.deletionTimestamp !== undefined,
  );
  if (deleted !== undefined)
    throw new ConditionError(
      "ClaimUnusable",
      `claim ${deleted.metadata.name} is being deleted: stop its pods, and wait until it is gone`,
    );
  const user = (await listClaimUsers(client, names)).find(
    ({ node, isBackupJob }) => node !== undefined && !isBackupJob,
  );
  if (user !== undefined && request.overwrite !== true)
    throw new ConditionError(
      "ClaimsInUse",
      `pod ${user.name} uses ${user.claims.join(", ")}. To stop it and replace the data, create a request with overwrite: true`,
    );
}

function newClaim(claim: ClaimDescription, application: string, request: RestoreSpec): KubernetesObject {
  const { name, labels, annotations, accessModes, storage } = claim;
  const storageClassName = request.storageClassName ?? claim.storageClassName;
  return {
    apiVersion: "v1",
    kind: CLAIM,
    metadata: { name, labels, annotations: { ...annotations, [BACKUP_KEYS.restoringFor]: application } },
    spec: { accessModes, storageClassName, resources: { requests: { storage } } },
  };
}

/** Leaves the claims annotated and the workloads scaled down. `requireWanted` throws if the request was withdrawn. */
export async function restoreClaims(
  application: Application,
  backup: ClaimBackup,
  request: RestoreSpec,
  {
    epoch,
    requestUid,
    requireWanted,
  }: { readonly epoch: number; readonly requestUid: string; readonly requireWanted: () => void },
): Promise<void> {
  const { client, clock, update } = application;
  const names = namesOf(backup.claims);
  const groups = claimGroups(backup.claims);
  async function guard(): Promise<void> {
    requireWanted();
    await requireUnused(client, names);
  }
  await checkRestore(application, backup, request);
  await update({
    activity: "scaling down",
    heldClaims: [...new Set([...names, ...(application.state().heldClaims ?? [])])],
  });
  await stopWorkloads(application, names, STOP_TIMEOUT_MS);
  const claims = await existingClaims(application, names);
  for (const claim of backup.claims)
    if (!claims.some(({ metadata }) => metadata.name === claim.name))
      claims.push(await client.create(newClaim(claim, application.name, request)));

  // Even a new claim can bind to a volume that holds data.
  const unchecked = claims.flatMap(({ metadata }) =>
    request.overwrite === true || metadata.annotations?.[BACKUP_KEYS.restoreBegun] === requestUid
      ? []
      : [metadata.name],
  );
  const checks = groups
    .map((group) => namesOf(group).filter((name) => unchecked.includes(name)))
    .filter((group) => group.length > 0);
  await runJobs(
    application,
    checks.map((group) => ({ task: { kind: "requireEmpty", claims: group } as const, guard })),
  );

  const options = { guard, groups: [...new Set(backup.claims.flatMap((claim) => claim.groups))] };
  const snapshots = groups.map((group) =>
    Object.fromEntries(group.map(({ name, snapshot }) => [name, snapshot])),
  );
  await runJobs(
    application,
    snapshots.map((each) => ({ task: { kind: "stage", snapshots: each } as const, ...options })),
  );
  const annotations = {
    [BACKUP_KEYS.restoringFor]: application.name,
    [BACKUP_KEYS.restoreBegun]: requestUid,
  };
  for (const { name, uid } of claims.map(claimIdentity))
    await client.patch(CLAIM, name, { metadata: { uid, annotations } });
  await runJobs(
    application,
    groups.map((group) => ({ task: { kind: "install", claims: namesOf(group) } as const, ...options })),
  );

  const identities = new Map(claims.map((claim) => [claim.metadata.name, claimIdentity(claim)]));
  const restored = backup.claims.map((claim) => ({ ...claim, ...identities.get(claim.name) }));
  await update({ takeover: { ...backup, id: newBackupId(clock.wall()), epoch, claims: restored } });
}

/** Removes the annotations that the request has set, and returns the claims that are still incomplete. */
export async function releaseClaims({ name, client }: Application, requestUid: string): Promise<string[]> {
  const annotations = { [BACKUP_KEYS.restoringFor]: null, [BACKUP_KEYS.restoreBegun]: null };
  for (const { metadata } of await client.list(CLAIM))
    if (metadata.annotations?.[BACKUP_KEYS.restoreBegun] === requestUid)
      await client.patch(CLAIM, metadata.name, { metadata: { annotations } });
  return incompleteClaims(await client.list(CLAIM), name);
}
