// Turns the state of a replica's disk and of the volume's file system into problems for `outlast status`. Pure.
import { failing, impairmentProblem, type Problem, warning } from "../../../core/problem.ts";
import type { Failure } from "../../../core/outcome.ts";
import { shellQuote } from "../../../core/text/shell-quote.ts";
import { formatMegabytes } from "../../../core/text/units.ts";
import type { DiskState } from "../../../platform/runtime/files/disk-state.ts";
import { FULL_BYTES } from "../full-volume.ts";
import { diskProblemOf } from "../synchronous/disk-failure.ts";
import type { VolumeHostStatus, VolumeReplicaStatus } from "./host-api.ts";

const MIB = 2 ** 20;
const LOW_FRACTION = 0.1;
const LOW_BYTES_MAX = 50 * 1024 * MIB;

function spaceProblems({ directory, totalBytes, freeBytes, totalInodes, freeInodes }: DiskState): Problem[] {
  const remedy = `delete files or preserved snapshots that are not needed in ${directory}, or move the data to a larger volume`;
  if (totalInodes > 0 && freeInodes === 0)
    return [failing("INODES_EXHAUSTED", `the volume has used all of its ${totalInodes} inodes`, remedy)];
  const cause = `the volume has ${formatMegabytes(freeBytes)} of ${formatMegabytes(totalBytes)} free`;
  if (freeBytes < FULL_BYTES) return [failing("DISK_FULL", cause, remedy)];
  return freeBytes < Math.min(LOW_FRACTION * totalBytes, LOW_BYTES_MAX)
    ? [warning("DISK_LOW", cause, remedy)]
    : [];
}

/** A warning, because the primary replaces the snapshot. Until then, the replica is reported as incomplete. */
const unreadableSnapshotProblem = (path: string): Problem =>
  warning(
    "VOLUME_UNREADABLE",
    `a snapshot is not used because its record is missing or corrupt; it is preserved in ${path}`,
    `check the disk and copy any files that you need, then run: btrfs subvolume delete ${shellQuote(path)}`,
  );

/** A warning, because a failover that stays within the RPO leaves such a snapshot too. */
const divergentSnapshotsProblem = (paths: readonly string[]): Problem =>
  warning(
    "VOLUME_DIVERGENT_SNAPSHOT",
    `${paths.join(", ")} may have writes that were never replicated from this site, and keeps deleted files taking up space`,
    `copy any files that you need, then run: btrfs subvolume delete ${paths.map((path) => shellQuote(path)).join(" ")}; if one contains subvolumes, first run 'btrfs property set PATH ro false' and delete those`,
  );

const NESTED = "NESTED_SUBVOLUME";

/** Blocking even within the RPO, because unlike other failures of a snapshot, it never ends by itself. */
const nestedSubvolumeProblem = (message: string): Problem =>
  failing(
    NESTED,
    message.slice(NESTED.length + 1),
    "replace it with a plain directory ('cp -a --reflink' copies at no cost); live/ is mounted at member/disk in the agent's directory",
  );

/** The application cannot start at a site whose port is in use, so a failover prefers another one. */
const outsideStateProblem = ({ code, what, next }: Failure): Problem =>
  (code === "PORT_IN_USE" ? impairmentProblem : failing)(code, what, next);

const lostImageProblem = (cause: string): Problem =>
  impairmentProblem(
    "DISK_ERROR",
    `${cause}, so this replica will not survive a restart`,
    "if this site is the primary, switch over first; then run 'outlast reinitialise' for it",
  );

/** The peer has the same blocks, so a failover would not help. */
const corruptionProblem = (errors: number): Problem =>
  failing(
    "DISK_ERROR",
    `the volume's file system may be corrupt at both sites (errors since its last check: ${errors})`,
    "check the kernel log, back up what is readable, and repair the file system (docs/how-to/volumes.md#repair-the-file-system)",
  );

/** After a disk failure, only the last primary is still consistent, and it is promoted only as a last resort. */
export function volumeProblems({
  replica: { disk, unreadable = [], divergent = [], lostImage = null, trouble = null },
  space,
  fileSystemErrors = 0,
  outsideState,
}: Pick<VolumeHostStatus, "space" | "fileSystemErrors" | "outsideState"> & {
  readonly replica: Pick<VolumeReplicaStatus, "disk" | "unreadable" | "divergent" | "lostImage" | "trouble">;
}): Problem[] {
  const problem = disk === undefined ? null : diskProblemOf(disk);
  return [
    ...(problem === null ? [] : [impairmentProblem("DISK_ERROR", problem.cause, problem.remedy)]),
    ...(lostImage === null ? [] : [lostImageProblem(lostImage)]),
    ...(trouble?.startsWith(`${NESTED} `) === true ? [nestedSubvolumeProblem(trouble)] : []),
    ...(outsideState === undefined ? [] : [outsideStateProblem(outsideState)]),
    ...(fileSystemErrors === 0 ? [] : [corruptionProblem(fileSystemErrors)]),
    ...(space === undefined ? [] : spaceProblems(space)),
    ...unreadable.map(unreadableSnapshotProblem),
    ...(divergent.length === 0 ? [] : [divergentSnapshotsProblem(divergent)]),
  ];
}
