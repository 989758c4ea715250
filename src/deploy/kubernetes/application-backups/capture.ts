// Copies an application's claims to the repository, and determines the consistency of the copy.
//
//    with snapshots:  scale down or freeze ─► flush ─► snapshot ─► resume ─► copy the snapshots
//    without:         scale down or freeze ─► copy ─► resume
import { newBackupId } from "../../../engines/backup/backup-id.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import type { Application } from "./application.ts";
import { relabelRefusal } from "./claim-users.ts";
import { claimGroups, claimIdentity, describeClaims, namesOf } from "./claims.ts";
import { ConditionError } from "./condition-error.ts";
import { type ClaimBackup, claimContentsSchema, type Quiescence } from "./history.ts";
import { freezeApplication, thawApplication } from "./hooks/freeze.ts";
import { type RunJobOptions, runJobs } from "./job/run-job.ts";
import { watchPodHistory } from "./pod-history.ts";
import { durationMsOf, type Hook } from "./resources.ts";
import { SLOW_RETRY_MS, nextAttemptTime } from "./schedule.ts";
import { chooseSnapshotClasses, cloneSnapshots, takeSnapshots } from "./snapshots.ts";
import { listStorageClasses } from "./temporary-claims.ts";
import {
  awaitStoppedPods,
  isScaledDown,
  listClaimUsers,
  STOP_TIMEOUT_MS,
  startWorkloads,
  stopWorkloads,
} from "./workloads.ts";

/** Some drivers copy all data before they bind a clone. */
const CLONE_TIMEOUT_MS = 6 * 3_600_000;

/** Returns null if the claims are to be copied directly. */
async function snapshotClassesOf(
  { spec, client, update }: Application,
  claims: readonly KubernetesObject[],
): Promise<ReadonlyMap<string, string> | null> {
  const chosen =
    spec.snapshots.use === "Never"
      ? null
      : chooseSnapshotClasses(
          claims,
          spec,
          await listStorageClasses(client),
          await client.list("VolumeSnapshotClass"),
        );
  const isRefused = chosen instanceof ConditionError;
  await update({ whyNoSnapshots: isRefused ? chosen.message : undefined });
  if (isRefused && spec.snapshots.use === "Always") throw chosen;
  return isRefused ? null : chosen;
}

/** A snapshot of a block device lacks what is still in the node's page cache. */
const withFlush = (hook: Hook): Hook => ({ ...hook, freeze: `(\n${hook.freeze}\n)\nsync` });

/** Undefined if the application keeps running during a backup. */
const pauseLimitOf = ({ spec }: Application): string | undefined => (spec.scaleDown ?? spec.hooks)?.limit;

async function quiesce(
  application: Application,
  claims: readonly string[],
  flushes: boolean,
): Promise<Quiescence> {
  const { clock, spec, client } = application;
  const limit = pauseLimitOf(application);
  if (limit === undefined) {
    // The last backup before a failback must have what the pods write while they stop.
    await awaitStoppedPods(application, claims, STOP_TIMEOUT_MS);
    return { consistency: "LiveFiles", requireQuiet: () => Promise.resolve() };
  }
  // An application that its team has scaled down, as before a failback, has no pod for a hook.
  const hooks = (await isScaledDown(client, claims)) ? undefined : spec.hooks?.commands;
  await application.update({
    activity: hooks === undefined ? "scaling down" : "freezing",
    nextAttemptTime: nextAttemptTime(application, SLOW_RETRY_MS),
  });
  const limitMs = durationMsOf(limit);
  const deadlineMs = clock.nowMs() + limitMs;
  const { consistency, requireQuiet } = await (hooks === undefined
    ? stopWorkloads(application, claims, limitMs)
    : freezeApplication(application, flushes ? hooks.map(withFlush) : hooks, claims, limitMs));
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

/** Without a pause, each snapshot is crash-consistent by itself, but several are taken at different times. */
const snapshotConsistency = ({ consistency }: Quiescence, count: number): ClaimBackup["consistency"] =>
  consistency !== "LiveFiles" ? consistency : count === 1 ? "CrashConsistent" : "CrashConsistentPerClaim";

/** `seLinuxLevel` is the level with which a Job has just run, if its node confines pods. */
export async function captureClaims(
  application: Application,
  selected: readonly KubernetesObject[],
  latest: ClaimBackup | undefined,
  seLinuxLevel: string | undefined,
): Promise<ClaimBackup> {
  const { spec, client, clock } = application;
  const names = namesOf(selected.map(claimIdentity));
  const users = await listClaimUsers(client, names);
  const claims = describeClaims(selected, users, latest?.claims ?? []);
  const classes = await snapshotClassesOf(application, selected);
  const sharesVolumes = classes === null && spec.scaleDown === undefined;
  const relabelled = sharesVolumes ? relabelRefusal(users, seLinuxLevel) : null;
  if (relabelled !== null) throw relabelled;
  const groups = claimGroups(claims).map(namesOf);
  function placementOf(group: readonly string[]): RunJobOptions {
    const node = users.find(
      (user) => user.node !== undefined && user.claims.some((name) => group.includes(name)),
    )?.node;
    // The snapshot of a local volume is on the same node, but another driver may put its clone in any zone.
    return sharesVolumes ? { node } : { preferredNode: node };
  }

  const quiescence = await quiesce(application, names, classes !== null);
  using history = pauseLimitOf(application) === undefined ? null : await watchPodHistory(application, names);
  // The history ignores the pods that existed when it began, so none of those may have started since the pause did.
  await quiescence.requireQuiet();
  async function guard(): Promise<void> {
    await quiescence.requireQuiet();
    await history?.poll();
  }
  const startTime = clock.wall();
  const id = newBackupId(startTime);
  const copy = (options: RunJobOptions) =>
    runJobs(
      application,
      groups.map((group) => ({
        ...options,
        task: { kind: "copy", id, claims: group } as const,
        ...placementOf(group),
      })),
    );
  // A pod is gone before its volume has been unmounted from the node.
  if (classes !== null && (await isScaledDown(client, names)))
    await runJobs(
      application,
      groups.map((group) => ({
        guard,
        task: { kind: "flush", claims: group } as const,
        ...placementOf(group),
      })),
    );
  const captured =
    classes === null ? await copy({ guard }) : await takeSnapshots(application, classes, guard);
  // The middle of the pause is also within it by a database's clock, which may differ a little from this one.
  const pausedMs =
    quiescence.consistency === "LiveFiles" ? 0 : Date.parse(clock.wall()) - Date.parse(startTime);
  await startWorkloads(client, application.name);
  await thawApplication(application);
  const thawFailure = application.state().freeze?.thawFailure;
  // The thaw is repeated only after this attempt, and must not wait for the copy.
  if (classes !== null && thawFailure !== undefined)
    throw new ConditionError(
      "HookFailed",
      `the thaw hook failed: ${thawFailure}. Check it, and take another backup`,
    );
  const results = Array.isArray(captured)
    ? captured
    : await copy({
        startTimeoutMs: CLONE_TIMEOUT_MS,
        substitutes: await cloneSnapshots(application, claims, captured),
      });
  await history?.requireComplete();
  const contents = new Map(results.flatMap((result) => Object.entries(result)));
  return {
    id,
    epoch: latest?.epoch ?? application.state().firstEpoch ?? 1,
    time: new Date(Date.parse(startTime) + pausedMs / 2).toISOString(),
    consistency: classes === null ? quiescence.consistency : snapshotConsistency(quiescence, claims.length),
    claims: claims.map((claim) => ({ ...claim, ...claimContentsSchema.parse(contents.get(claim.name)) })),
  };
}
