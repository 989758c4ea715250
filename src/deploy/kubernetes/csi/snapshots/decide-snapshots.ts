// Decides the next step for each of a plan's VolumeSnapshotContents, and for the claims that are created from them.
// The cluster's snapshot controller creates and binds the contents (docs/adr/0083). Pure.
import { CLONE_PREFIX, type CopyChange, SNAPSHOT_PREFIX } from "../../../../storage/volumes/claims/copies.ts";
import type { VolumeExport } from "../../../../storage/volumes/claims/site-directory.ts";
import { falseCondition, type KubernetesObject } from "../../kubernetes-object.ts";
import type { SubjectCondition } from "../../traffic/event-recorder.ts";
import { buildVolume, modeRefusal } from "../binding.ts";
import {
  parseVolumeHandle,
  type PlanName,
  REPLICATED_CLASS,
  SNAPSHOT_GROUP,
  volumeHandle,
} from "../names.ts";
import type { ClaimSummary } from "../summaries.ts";
import type { SnapshotContent, SnapshotSummary } from "./summaries.ts";

export interface SnapshotView extends PlanName {
  readonly site: string;
  readonly listedClaims: readonly string[];
  /** Null unless this site is the primary. */
  readonly exported: VolumeExport | null;
  readonly contents: readonly SnapshotContent[];
  /** These two are all of the plan's namespace. */
  readonly snapshots: readonly SnapshotSummary[];
  readonly claims: readonly ClaimSummary[];
  /** By directory: why its last change failed. It is not tried again while it is listed. */
  readonly failures: ReadonlyMap<string, string>;
  /** RFC 3339. */
  readonly now: string;
}

export type SnapshotAction =
  | { readonly kind: "change"; readonly change: CopyChange }
  | {
      readonly kind: "patch";
      readonly content: string;
      readonly patch: { readonly metadata: object; readonly status?: object };
    }
  /** The snapshot controller no longer follows a content once its VolumeSnapshot is ready. */
  | { readonly kind: "mark-unready"; readonly snapshot: string }
  | { readonly kind: "bind"; readonly volume: KubernetesObject }
  | ({ readonly kind: "event" } & SubjectCondition);

// Both are from kubernetes-csi/external-snapshotter, pkg/utils/util.go.
const FINALIZER = "snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection";
const BEING_DELETED = "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted";
const NAME_LENGTH_MAX = 100;
const LISTED_MAX = 100;
/** This refusal is final, because a later promotion would have other data than the snapshot was meant for. */
const NOT_TAKEN =
  "no snapshot was taken, because this cluster was not the primary; delete it, and create it in the primary's cluster";

const notPrimary = ({ plan }: PlanName): string =>
  `this cluster is not the primary of plan ${plan}, so it waits for a failover or a switchover`;
const clonePrefix = ({ site }: SnapshotView): string => `${CLONE_PREFIX}${site}_`;

/** Returns the directory that a handle names, or null if the handle is another plan's. */
function directoryOf({ namespace, plan }: PlanName, handle = ""): string | null {
  const parsed = parseVolumeHandle(handle);
  return parsed?.namespace === namespace && parsed.plan === plan ? parsed.claim : null;
}

function snapshotDirectory(
  view: PlanName,
  { metadata, spec: { source, volumeSnapshotRef } }: SnapshotContent,
): string | null {
  return directoryOf(view, source.volumeHandle) === null
    ? directoryOf(view, source.snapshotHandle)
    : `${SNAPSHOT_PREFIX}${volumeSnapshotRef.name.slice(0, NAME_LENGTH_MAX)}_${metadata.uid}`;
}

/** Returns the action, or why it must wait. */
const changeOf = ({ failures }: SnapshotView, change: CopyChange): SnapshotAction | string =>
  failures.get(change.name) ?? { kind: "change", change };

const patchOf = (
  { metadata: { name, resourceVersion } }: SnapshotContent,
  metadata: object,
  status?: object,
): SnapshotAction => ({
  kind: "patch",
  content: name,
  patch: { metadata: { resourceVersion, ...metadata }, ...(status && { status }) },
});

function deletionStep(
  view: SnapshotView,
  content: SnapshotContent,
  name: string,
): SnapshotAction | string | null {
  const { metadata, spec, status } = content;
  if (!metadata.finalizers.includes(FINALIZER)) return null;
  if (spec.deletionPolicy === "Delete" && spec.volumeSnapshotRef.namespace === view.namespace) {
    if (typeof view.exported?.copies?.[name] === "string") return changeOf(view, { kind: "delete", name });
    if (view.exported === null && status.snapshotHandle !== undefined)
      return `the snapshot cannot be deleted yet: ${notPrimary(view)}`;
  }
  return patchOf(content, { finalizers: metadata.finalizers.filter((each) => each !== FINALIZER) });
}

function creationStep(
  view: SnapshotView,
  content: SnapshotContent,
  name: string,
): SnapshotAction | string | null {
  const { spec, status } = content;
  if (spec.volumeSnapshotRef.namespace !== view.namespace)
    return "a snapshot can be used only in its plan's namespace";
  const source = directoryOf(view, spec.source.volumeHandle);
  // A standby cannot tell whether a snapshot has survived the failover.
  if (view.exported === null)
    return source === null || status.snapshotHandle !== undefined ? notPrimary(view) : NOT_TAKEN;
  const { copies } = view.exported;
  if (copies === undefined)
    return `plan ${view.plan} has a synchronous volume, and snapshots need mode: asynchronous`;
  const takenAt = copies[name];
  if (typeof takenAt === "string") {
    const ready = {
      snapshotHandle: volumeHandle(view, name),
      creationTime: Date.parse(takenAt) * 1e6,
      readyToUse: true,
      error: null,
    };
    return status.readyToUse ? null : patchOf(content, {}, ready);
  }
  // Taking it again would put later data under the earlier time.
  if (status.snapshotHandle !== undefined)
    return "the snapshot is gone: it was deleted from another cluster, or a failover came before it was replicated";
  if (status.error?.message === NOT_TAKEN) return NOT_TAKEN;
  if (source !== null) return changeOf(view, { kind: "snapshot", source, name });
  const newest = Object.entries(copies)
    .flatMap(([each, at]) => (at === null ? [] : `${at} ${volumeHandle(view, each)}`))
    .toSorted()
    .toReversed()
    .slice(0, LISTED_MAX);
  return `no snapshot has this handle; the newest are: ${newest.join(", ") || "none"}`;
}

function contentActions(view: SnapshotView, content: SnapshotContent): SnapshotAction[] {
  const { metadata, spec, status } = content;
  const name = snapshotDirectory(view, content);
  if (name === null) return [];
  const isDeleted =
    metadata.deletionTimestamp !== undefined &&
    (BEING_DELETED in metadata.annotations || spec.volumeSnapshotRef.uid === "");
  const step = (isDeleted ? deletionStep : creationStep)(view, content, name);
  if (typeof step !== "string") return step === null ? [] : [step];
  const object = { apiVersion: `${SNAPSHOT_GROUP}/v1`, kind: "VolumeSnapshot", ...spec.volumeSnapshotRef };
  const failed = { readyToUse: false, error: { message: step, time: view.now } };
  return [
    ...(status.error?.message === step ? [] : [patchOf(content, {}, failed)]),
    ...view.snapshots
      .filter(({ uid, isReady }) => uid === object.uid && isReady && !status.readyToUse)
      .map(({ name: snapshot }) => ({ kind: "mark-unready" as const, snapshot })),
    ...(object.uid === ""
      ? []
      : [{ kind: "event" as const, object, condition: falseCondition("SnapshotNotReady", step) }]),
  ];
}

function cloneStep(view: SnapshotView, claim: ClaimSummary): SnapshotAction | string | null {
  const name = clonePrefix(view) + claim.uid;
  if (view.exported?.claims.includes(name) === true)
    return { kind: "bind", volume: buildVolume(view, claim, name) };
  const { apiGroup, kind, name: sourceName, namespace = view.namespace } = claim.dataSourceRef ?? {};
  if (apiGroup !== SNAPSHOT_GROUP || kind !== "VolumeSnapshot" || namespace !== view.namespace)
    return "its data source must be a VolumeSnapshot in its own namespace";
  const snapshot = view.snapshots.find((each) => each.name === sourceName);
  const content = view.contents.find(({ spec }) => spec.volumeSnapshotRef.uid === snapshot?.uid);
  if (content === undefined)
    return `VolumeSnapshot ${sourceName} is not a snapshot of a replicated claim, or not yet`;
  const source = snapshotDirectory(view, content);
  if (source === null) return null;
  const refusal = modeRefusal(claim);
  if (refusal !== null) return `${refusal.cause}: ${refusal.remedy}`;
  if (view.exported === null) return notPrimary(view);
  return typeof view.exported.copies?.[source] === "string"
    ? changeOf(view, { kind: "clone", source, name })
    : `it waits for VolumeSnapshot ${sourceName}; see that object's events`;
}

function claimActions(view: SnapshotView, claim: ClaimSummary): SnapshotAction[] {
  const needsClone =
    claim.storageClassName === REPLICATED_CLASS &&
    claim.dataSourceRef != null &&
    claim.volumeName === undefined &&
    !claim.isDeleted &&
    !view.listedClaims.includes(claim.name);
  const step = needsClone ? cloneStep(view, claim) : null;
  if (typeof step !== "string") return step === null ? [] : [step];
  return [{ kind: "event", object: claim, condition: falseCondition("ClaimNotRestored", step) }];
}

export function decideSnapshots(view: SnapshotView): SnapshotAction[] {
  const prefix = clonePrefix(view);
  const isAbandoned = (name: string) =>
    name.startsWith(prefix) &&
    !view.failures.has(name) &&
    !view.claims.some(({ uid }) => name === prefix + uid);
  return [
    ...(view.exported?.claims ?? [])
      .filter(isAbandoned)
      .map((name): SnapshotAction => ({ kind: "change", change: { kind: "delete", name } })),
    ...view.claims.flatMap((claim) => claimActions(view, claim)),
    ...view.contents.flatMap((content) => contentActions(view, content)),
  ];
}
