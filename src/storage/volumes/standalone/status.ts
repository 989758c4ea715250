// Derives the problems and the text of `outlast volume status` from a replica's state. Pure.
import {
  failing,
  type Problem,
  problemLines,
  unverified,
  warning,
  worstFirst,
} from "../../../core/problem.ts";
import type { DiskState } from "../../../platform/runtime/files/disk-state.ts";
import { type ServedReplicaStatus, hasCompleteSnapshot } from "../member/host-api.ts";
import { volumeProblems } from "../member/problems.ts";

export type VolumeFileSystem =
  | { readonly kind: "unmounted" }
  | { readonly kind: "writable"; readonly space: DiskState; readonly errorCount?: number }
  | { readonly kind: "read-only"; readonly at: string }
  | { readonly kind: "unchecked"; readonly cause: string };

export type VolumeStatus = ServedReplicaStatus & { readonly problems: readonly Problem[] };

const MANAGED_REMEDY = "see 'outlast status', because agents manage this volume";
const PEER_REMEDY = "check 'outlast volume status' at the other site, and the connection to it";

function synchronousPrimaryProblems({ link, isAlone, linkError = null }: ServedReplicaStatus): Problem[] {
  if (link === "whole") return [];
  const [peerState, remedy] =
    link === "comparing"
      ? ["the peer is resynchronising", "wait for the resync"]
      : [`the peer is disconnected${linkError === null ? "" : `: ${linkError}`}`, PEER_REMEDY];
  return [
    isAlone
      ? failing("WRITES_UNPROTECTED", `flushes reach only this site's disk, because ${peerState}`, remedy)
      : failing(
          "WORKLOAD_UNAVAILABLE",
          `flushes are blocked, because ${peerState}`,
          `${remedy}; 'outlast volume go-alone' continues without the peer`,
        ),
  ];
}

function secondaryProblems({ content, epoch, link, disk }: ServedReplicaStatus): Problem[] {
  const remedy = link === "away" ? PEER_REMEDY : "wait for the resync";
  // A new volume has no data to lose, and scripts wait for exit code 0 before they initialise it.
  if (content === "empty" && epoch === 0 && link === "away")
    return [
      warning(
        "VOLUME_EMPTY",
        "this replica is new, and no primary has connected to it",
        `${PEER_REMEDY}; if both replicas are new, run 'outlast volume promote --epoch 1 --new' at one site`,
      ),
    ];
  if (content === "empty")
    return [failing("VOLUME_EMPTY", "this replica has not received the volume", remedy)];
  if (content === "between")
    return [
      failing("VOLUME_BETWEEN", "this replica is inconsistent until a primary has resynchronised it", remedy),
    ];
  if (link === "whole") return [];
  return [
    failing(
      "WRITES_UNPROTECTED",
      "this replica is not connected to a primary",
      disk?.failure == null
        ? `${remedy}; if no site is the primary, run 'outlast volume promote' at the one with the latest writes`
        : "promote the peer with 'outlast volume promote'; promote this replica again only if the peer is lost or was not in sync",
    ),
  ];
}

const snapshotProblems = ({
  copies: secondaries = [],
  disconnected = [],
  trouble: replicationError = null,
}: ServedReplicaStatus): Problem[] =>
  [
    ...disconnected.map((site) => `${site} is disconnected`),
    ...secondaries
      .filter((secondary) => !hasCompleteSnapshot(secondary))
      .map(({ site }) => `${site} has not received a snapshot yet`),
    ...(replicationError === null ? [] : [`snapshot replication fails: ${replicationError}`]),
  ].map((cause) => failing("WRITES_UNPROTECTED", cause, MANAGED_REMEDY));

function replicationProblems(replica: ServedReplicaStatus): Problem[] {
  if (replica.role === "follows") return [...secondaryProblems(replica), ...snapshotProblems(replica)];
  return replica.copies === undefined ? synchronousPrimaryProblems(replica) : snapshotProblems(replica);
}

function mountProblems(fileSystem: VolumeFileSystem): Problem[] {
  if (fileSystem.kind === "unchecked")
    return [
      unverified(
        "CHECK_FAILED",
        `the volume's file system cannot be checked: ${fileSystem.cause}`,
        "run this command as root, in the mount namespace of 'outlast volume attach'",
      ),
    ];
  if (fileSystem.kind === "writable" && (fileSystem.errorCount ?? 0) > 0)
    return [
      failing(
        "DISK_ERROR",
        `the file system at ${fileSystem.space.directory} may be corrupt at both sites (errors since its last check: ${fileSystem.errorCount})`,
        "check the kernel log; then stop the application and 'outlast volume attach', and run e2fsck through disk.sock, never on the file 'image' (docs/how-to/volumes.md)",
      ),
    ];
  if (fileSystem.kind !== "read-only") return [];
  return [
    failing(
      "DISK_ERROR",
      `the file system at ${fileSystem.at} accepts no writes`,
      "check the kernel log; then stop the application, and restart 'outlast volume attach' without --format",
    ),
  ];
}

export function volumeStatusOf(replica: ServedReplicaStatus, fileSystem: VolumeFileSystem): VolumeStatus {
  const space = fileSystem.kind === "writable" ? { space: fileSystem.space } : {};
  const problems = [
    ...volumeProblems({ replica, ...space }),
    ...mountProblems(fileSystem),
    ...replicationProblems(replica).map((problem) =>
      replica.host === undefined ? problem : { ...problem, next: MANAGED_REMEDY },
    ),
  ];
  return { ...replica, problems: worstFirst(problems) };
}

function stateLines({
  role,
  link,
  copies: secondaries,
  markedBytes,
  flushedAgoMs,
}: ServedReplicaStatus): string[] {
  if (secondaries !== undefined)
    return ["replicated by snapshots; 'outlast status' compares their age with the RPO"];
  if (link === "whole")
    return [role === "leads" ? "in sync: every flush reaches both sites' disks" : "in sync with the primary"];
  if (role === "leads") return [`at most ${Math.ceil(markedBytes / 2 ** 20)} MiB are out of sync`];
  return flushedAgoMs === null ? [] : [`the last flush was ${Math.round(flushedAgoMs / 1000)} s ago`];
}

export function formatVolumeStatus(status: VolumeStatus): string {
  const { name, role, epoch, problems } = status;
  const heading = `${name}  ${role === "leads" ? "primary" : "secondary"} in epoch ${epoch}`;
  return `${[heading, ...stateLines(status), ...problems.flatMap(problemLines)].join("\n  ")}\n`;
}
