// Captures claims as VolumeSnapshots, so that the application can resume before its files are copied.
import * as z from "zod";
import { growingInterval, waitUntil } from "../../../platform/runtime/poll.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { type Application, POLL_MS } from "./application.ts";
import { claimSchema } from "./claims.ts";
import { ConditionError, problemOf } from "./condition-error.ts";
import type { ClaimDescription } from "./history.ts";
import type { ApplicationSpec } from "./resources.ts";
import {
  createTemporaryClaim,
  type StorageClass,
  temporaryClaimRefusal,
  temporaryMetadata,
} from "./temporary-claims.ts";
import { CSI_DRIVER } from "../csi/names.ts";

export const SNAPSHOT_GROUP = "snapshot.storage.k8s.io";
const DEFAULT_CLASS = "snapshot.storage.kubernetes.io/is-default-class";
/** It names the CSI driver even if the storage class names the in-tree plugin that the driver replaced. */
const PROVISIONER = "volume.kubernetes.io/storage-provisioner";
/** The snapshot controller also reports errors that its next attempt overcomes. */
const ERROR_MAX_MS = { creationTime: 60_000, readyToUse: 1_800_000 };
const CUT_TIMEOUT_MS = 1_800_000;
/** Some clouds upload a first snapshot for hours. */
const READY_TIMEOUT_MS = 12 * 3_600_000;
const POLL_MAX_MS = 5_000;
const OR_DISABLE = "or set spec.snapshots.use to Never";

const statusSchema = z
  .object({
    creationTime: z.string().optional(),
    readyToUse: z.boolean().optional(),
    error: z.object({ message: z.string().default("no message") }).optional(),
  })
  .optional();

/** By the name of a claim. */
type Names = ReadonlyMap<string, string>;

/** Returns each claim's VolumeSnapshotClass, or why the claims cannot all have a snapshot. Pure. */
export function chooseSnapshotClasses(
  claims: readonly KubernetesObject[],
  spec: Pick<ApplicationSpec, "snapshots" | "temporaryStorageClassName">,
  storageClasses: readonly StorageClass[],
  snapshotClasses: readonly KubernetesObject[],
): Names | ConditionError {
  const provisionerOf = (name: string | undefined): string | undefined =>
    storageClasses.find(({ metadata }) => metadata.name === name)?.provisioner;
  const chosen = new Map<string, string>();
  for (const claim of claims) {
    const { name, annotations } = claim.metadata;
    const { storageClassName } = claimSchema.parse(claim).spec;
    const driver = annotations?.[PROVISIONER] ?? provisionerOf(storageClassName);
    const usable = snapshotClasses
      .filter((each) => each["driver"] === driver && each["deletionPolicy"] === "Delete")
      .map(({ metadata }) => metadata)
      .filter((each) => spec.snapshots.classNames?.includes(each.name) ?? true);
    const found =
      usable.length === 1 ? usable[0] : usable.find((each) => each.annotations?.[DEFAULT_CLASS] === "true");
    if (found === undefined)
      return new ConditionError(
        "SnapshotClassMissing",
        usable.length === 0
          ? `claim ${name} has no VolumeSnapshotClass with its driver (${driver ?? "none"}) and the deletion policy Delete: ask an administrator for one, check spec.snapshots.classNames, ${OR_DISABLE}`
          : `claim ${name} has several VolumeSnapshotClasses and no default: list one in spec.snapshots.classNames`,
      );
    const refusal = temporaryClaimRefusal({ name, storageClassName }, spec, storageClasses);
    // Outlast's own driver deletes a clone despite its class.
    if (refusal !== null && driver !== CSI_DRIVER) return refusal;
    // Another provisioner may ignore the snapshot, and create an empty volume.
    if (
      ![driver, provisionerOf(storageClassName)].includes(
        provisionerOf(spec.temporaryStorageClassName ?? storageClassName),
      )
    )
      return new ConditionError(
        "StorageClassMissing",
        `spec.temporaryStorageClassName cannot restore a snapshot of claim ${name}: choose a class of the driver ${driver}`,
      );
    chosen.set(name, found.name);
  }
  return chosen;
}

async function waitForSnapshot(
  { client, clock, signal }: Application,
  [claim, name]: readonly [string, string],
  field: "creationTime" | "readyToUse",
  guard?: () => Promise<void>,
): Promise<void> {
  let healthyMs = clock.nowMs();
  async function isDone(): Promise<boolean> {
    const snapshot = await client
      .get("VolumeSnapshot", name)
      .catch((cause: unknown) => ({ status: { error: problemOf(cause) } }));
    const status = statusSchema.parse(snapshot.status);
    await guard?.();
    if (status !== undefined && status.error === undefined) {
      healthyMs = clock.nowMs();
      return Boolean(status[field]) || status.readyToUse === true;
    }
    if (clock.nowMs() - healthyMs < ERROR_MAX_MS[field]) return false;
    throw status === undefined
      ? new ConditionError(
          "SnapshotControllerMissing",
          `nothing has acted on the snapshot of claim ${claim}: ask an administrator to check the snapshot controller, ${OR_DISABLE}`,
        )
      : new ConditionError(
          "SnapshotFailed",
          `the snapshot of claim ${claim} failed: ${status.error?.message}. Ask an administrator to check the CSI driver, ${OR_DISABLE}`,
        );
  }
  const intervalMs = growingInterval(POLL_MS, POLL_MAX_MS);
  const timeoutMs = field === "readyToUse" ? READY_TIMEOUT_MS : CUT_TIMEOUT_MS;
  if (!(await waitUntil(isDone, { clock, signal, intervalMs, timeoutMs })))
    throw new ConditionError(
      "SnapshotFailed",
      `the snapshot of claim ${claim} did not get its status.${field} in time: ask an administrator to check the CSI driver, ${OR_DISABLE}`,
    );
}

/** Returns the snapshots once their contents are fixed, which can be long before they are ready. */
export async function takeSnapshots(
  application: Application,
  classes: Names,
  requireQuiet: () => Promise<void>,
): Promise<Names> {
  await application.update({ activity: "taking snapshots" });
  const snapshots = new Map<string, string>();
  for (const [claim, volumeSnapshotClassName] of classes) {
    const { metadata } = await application.client.create({
      apiVersion: `${SNAPSHOT_GROUP}/v1`,
      kind: "VolumeSnapshot",
      metadata: temporaryMetadata(application),
      spec: { volumeSnapshotClassName, source: { persistentVolumeClaimName: claim } },
    });
    snapshots.set(claim, metadata.name);
  }
  for (const entry of snapshots) await waitForSnapshot(application, entry, "creationTime", requireQuiet);
  return snapshots;
}

/** Returns a temporary claim with the contents of each snapshot. */
export async function cloneSnapshots(
  application: Application,
  claims: readonly ClaimDescription[],
  snapshots: Names,
): Promise<Names> {
  await application.update({ activity: "waiting for the snapshots to be ready" });
  for (const entry of snapshots) await waitForSnapshot(application, entry, "readyToUse");
  const current = await application.client.list("PersistentVolumeClaim");
  const clones = new Map<string, string>();
  for (const claim of claims) {
    // A volume can be larger than its request, and a clone must not be smaller than its source.
    const source = claimSchema.optional().parse(current.find(({ metadata }) => metadata.name === claim.name));
    const storage = source?.status.capacity?.storage ?? claim.storage;
    const dataSource = { apiGroup: SNAPSHOT_GROUP, kind: "VolumeSnapshot", name: snapshots.get(claim.name) };
    clones.set(claim.name, await createTemporaryClaim(application, { ...claim, storage }, dataSource));
  }
  return clones;
}
