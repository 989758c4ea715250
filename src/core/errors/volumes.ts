// Error catalogue entries for replicated volumes, snapshot shipping and DRBD.
import type { ErrorEntries } from "./entry.ts";

export const VOLUME_ERRORS = {
  BOTH_CHANGED: {
    exitCodes: [4],
    meaning:
      "The target ZFS dataset was modified after its latest snapshot, or a btrfs snapshot at the destination was made writable. A transfer would discard those changes.",
    remedy:
      "Ship to a new dataset. Destroy the old one when its changes are no longer needed. On btrfs, move the snapshot out of the directory.",
  },
  CLAIMS_NEED_KUBERNETES: {
    exitCodes: [3],
    meaning:
      "The plan has spec.workload.program.claims, but was started on a server or in a lab without --kubernetes.",
    remedy:
      "Apply the plan to Kubernetes clusters that have the CSI driver, or replace the claims with a command.",
  },
  CLAIMS_NOT_READY: {
    exitCodes: [1],
    meaning: "A site lacks something that the application on its replicated claims needs in order to start.",
    remedy:
      "Follow the message, which names the claim, the pod or the CSI driver. Every data site's cluster needs the same claims and workload.",
  },
  CLAIMS_NOT_SERVED: {
    exitCodes: [1],
    meaning:
      "The primary has mounted the replicated claims, but one has no ready pod, or no pod accepts connections on the plan's port.",
    remedy:
      "Check the pod with 'kubectl describe'. If it is ready, check spec.workload.program.port and the pod's NetworkPolicies.",
  },
  COPIES_NOT_REACHED: {
    exitCodes: [3],
    meaning: "The snapshots at the replication target could not be listed.",
    remedy:
      "Check that the btrfs directory or the ZFS pool exists, that you are root, and that ssh can log in without a password.",
  },
  DATA_OF_ANOTHER_KIND: {
    exitCodes: [4],
    meaning:
      "The data directory was created for another engine, replication strategy or volume mode than the plan specifies. Nothing was changed.",
    remedy:
      "Restore the original settings in the plan. To change them, use a new data directory and copy the data into it.",
  },
  DISKS_NEED_ROOT: {
    exitCodes: [3],
    meaning:
      "Mounting a volume or a lab disk requires root on the host, loop devices, and tools such as `losetup` and `mkfs.ext4` (e2fsprogs). Synchronous volumes also need `/dev/fuse`.",
    remedy:
      "Run the command with sudo, outside any user namespace, and install the missing tool or load the missing kernel module. A container needs access to those devices.",
  },
  DISK_LOST: {
    exitCodes: [3],
    meaning:
      "The volume that 'outlast volume attach' had mounted was disconnected, or could not be flushed before the unmount, because its server exited or the replica was demoted.",
    remedy: "Run 'outlast volume status' at both sites, then attach the volume on the primary.",
  },
  DISK_NOT_SHOWN: {
    exitCodes: [3],
    meaning: "`nbdfuse` failed to expose the volume as a file.",
    remedy:
      "Read the output of `nbdfuse`. Check with `outlast volume status` that this replica is the primary, and that the host has `/dev/fuse`.",
  },
  DRBD_DISK: {
    exitCodes: [2],
    meaning: "The value of `--disk` is not a path under `/dev`.",
    remedy: "Specify a block device such as `/dev/vg0/shop`.",
  },
  DRBD_NOT_HERE: {
    exitCodes: [3],
    meaning:
      "`drbdadm` is not installed, or the DRBD kernel module is missing or too old. The in-tree Linux module is version 8.4 at most.",
    remedy:
      "Install `drbd-utils` and the DRBD 9 module in the version that the message names, or use Outlast's built-in volumes.",
  },
  DRBD_NOT_UP: {
    exitCodes: [3],
    meaning: "The DRBD resource is not up on this host.",
    remedy: "Run `drbdadm up RESOURCE`.",
  },
  DRBD_REFUSED: {
    exitCodes: [4],
    meaning:
      "A DRBD command failed, or promotion would be unsafe because another site is the primary, the disk is not UpToDate, or quorum is missing or not enforced.",
    remedy:
      "Run `outlast volume drbd status` and follow the hint in the message. Outlast never forces a promotion.",
  },
  DRBD_UNREADABLE: {
    exitCodes: [3],
    meaning: "The JSON output of `drbdsetup` could not be parsed.",
    remedy: "Check the resource with `drbdadm status`, and check the version of `drbd-utils`.",
  },
  ENGINE_RECOVERS: {
    exitCodes: [],
    meaning: "The volume was promoted, and the database on it has not finished crash recovery yet.",
    remedy:
      "No action is needed, because the agent retries. If recovery does not finish, check the database's log.",
  },
  INTO_ITSELF: {
    exitCodes: [4],
    meaning: "The target ZFS dataset is the source dataset or one of its children.",
    remedy: "Choose a target dataset outside the source.",
  },
  NESTED_MOUNT: {
    exitCodes: [1, 4],
    meaning:
      "Another file system is mounted inside the volume, and snapshots or replicas would omit its data.",
    remedy: "Move that data into the volume, or mount it elsewhere and ship it separately.",
  },
  NESTED_SUBVOLUME: {
    exitCodes: [1, 4],
    meaning:
      "The btrfs subvolume contains nested subvolumes. Snapshots are not recursive and would omit them.",
    remedy:
      "Replace each one with a plain directory using `cp -a --reflink`, or move it out and ship it separately.",
  },
  NOT_BUILT: {
    exitCodes: [],
    meaning: "A failover tried to bootstrap a replicated volume from a backup, which is not supported.",
    remedy: "Restore the backup with `outlast restore` and load its data into the running database.",
  },
  NOT_EMPTY: {
    exitCodes: [4],
    meaning:
      "The path or dataset to be created already exists, or the destination is not a replica of the source.",
    remedy: "Choose a path or dataset that does not exist yet. Nothing was overwritten.",
  },
  NO_BTRFS: {
    exitCodes: [3],
    meaning: "The kernel does not support btrfs, which asynchronous volumes need for snapshots.",
    remedy: "Run `modprobe btrfs`, or use `mode: synchronous`.",
  },
  NO_COMMON_MOMENT: {
    exitCodes: [4],
    meaning:
      "The latest snapshot of the target ZFS dataset does not exist on the source, so no incremental transfer is possible.",
    remedy: "Ship to a new dataset. Destroy the old one when it is no longer needed.",
  },
  NO_COPY: {
    exitCodes: [1, 4],
    meaning: "The location has no completely replicated snapshot, or none at or before the requested time.",
    remedy:
      "List the snapshots with 'outlast volume snapshots', and check the output of 'outlast volume ship'.",
  },
  NO_DATASET: {
    exitCodes: [4],
    meaning: "The source ZFS dataset does not exist.",
    remedy: "Check its name with `zfs list`.",
  },
  NO_MAJORITY: {
    exitCodes: [2],
    meaning: "The plan has no witness, so DRBD could not form a quorum after a network partition.",
    remedy: "Add a third site with `witness: true`. It acts as a diskless tiebreaker.",
  },
  NO_SUBVOLUME: {
    exitCodes: [4],
    meaning: "The source path is not a btrfs subvolume.",
    remedy: "Create one as root with `btrfs subvolume create PATH`, and move the data into it.",
  },
  NO_VOLUME: {
    exitCodes: [2],
    meaning: "The plan does not define a replicated volume.",
    remedy: "Use a plan with the `volume-replication` strategy, such as `examples/volume.yaml`.",
  },
  OLD_EPOCH: {
    exitCodes: [],
    meaning:
      "A replica rejected a primary whose epoch is older than its own. The stale primary is fenced and stops accepting writes.",
    remedy: "No action is needed after a failover. Let the former primary rejoin as a secondary.",
  },
  OTHER_VOLUME: {
    exitCodes: [],
    meaning: "A replica rejected a primary because the name or size of their volumes differs.",
    remedy: "Check the peer's address, and use the same volume name and size at every site.",
  },
  PROMOTION_ABANDONED: {
    exitCodes: [],
    meaning:
      "The site kept failing to promote or mount its replica, and left the promotion to another site. It is now promoted only as a last resort.",
    remedy: "Remove the cause that the message names, then restart the site's agent.",
  },
  REVERTED: {
    exitCodes: [],
    meaning:
      "A replica rejected a primary that has lost flushed writes, for example because its host was rolled back to a snapshot. That primary demotes itself.",
    remedy:
      "Promote the other replica; agents do so by themselves. To accept the loss instead, promote the reverted replica with a higher epoch.",
  },
  SAME_EPOCH: {
    exitCodes: [],
    meaning:
      "Two replicas of a volume were promoted in the same epoch, and each rejects the other. This is a split brain.",
    remedy:
      "Decide which replica's data to keep, and promote it with a higher epoch. The other one then becomes its secondary.",
  },
  SEALED: {
    exitCodes: [],
    meaning: "A replica rejected a primary because it is sealed, as it is during a failover.",
    remedy:
      "An agent unseals its replica when the failover has finished. If the error persists, check `outlast status` for an unfinished failover.",
  },
  VOLUME_BETWEEN: {
    exitCodes: [3],
    meaning:
      "The replica is inconsistent and cannot be promoted. Its resync has not finished, its disk has failed, or its image was deleted or truncated.",
    remedy: "Bring the peer back so that the resync can finish, or restore a backup.",
  },
  VOLUME_DIVERGENT_SNAPSHOT: {
    exitCodes: [],
    meaning:
      "A former primary of an asynchronous volume has preserved writes that were never replicated. The snapshot holds the space of files that are deleted later.",
    remedy: "Copy any files that you need from the snapshot, then remove it with `btrfs subvolume delete`.",
  },
  VOLUME_EMPTY: {
    exitCodes: [3],
    meaning:
      "The replica cannot be promoted, because it has not received its initial sync or a complete snapshot.",
    remedy:
      "Wait for the primary to send the data, or restore a backup. Initialise a new volume only if no other replica has data.",
  },
  VOLUME_FOLLOWS: {
    exitCodes: [4],
    meaning: "'outlast volume attach' was run on a secondary replica, which accepts no writes.",
    remedy: "Attach the volume on the primary, or promote this replica with 'outlast volume promote'.",
  },
  VOLUME_GONE: {
    exitCodes: [],
    meaning:
      "The volume was unmounted during an operation, usually because this site stopped being the primary.",
    remedy: "Run `outlast status` to see which site is the primary.",
  },
  VOLUME_IN_USE: {
    exitCodes: [3],
    meaning: "Another process has the volume's directory open, or has mounted the volume.",
    remedy: "Stop that process first, or let it keep running the volume.",
  },
  VOLUME_NOT_ALONE: {
    exitCodes: [3],
    meaning:
      "`outlast volume go-alone` was run on a secondary, or on a primary whose peer is connected and in sync.",
    remedy: "No action is needed. Use the command only on a primary that has lost its peer.",
  },
  VOLUME_NOT_EMPTY: {
    exitCodes: [3],
    meaning: "A new volume was requested on a replica that already has data.",
    remedy: "Promote the replica without `--new`, which keeps its data.",
  },
  VOLUME_OF_ANOTHER: {
    exitCodes: [4],
    meaning:
      "The directory holds a volume with another name or size than was requested. Nothing was changed.",
    remedy:
      "Use the original name and size. For a different volume, use a new directory and copy the data into it.",
  },
  VOLUME_OLD_EPOCH: {
    exitCodes: [3],
    meaning:
      "The replica cannot be promoted in this epoch, because it has already seen another primary in the same or a higher epoch, or was found in this epoch to have lost flushed writes.",
    remedy: "Leave it as a secondary, or promote it with an epoch higher than any used before.",
  },
  DATA_OUTSIDE_VOLUME: {
    exitCodes: [],
    meaning:
      "A database on a replicated volume has a tablespace, or an InnoDB table with DATA DIRECTORY. A failover would lose that data. `outlast status` reports this.",
    remedy: "Move those tables to the default location, and drop the tablespace.",
  },
  VOLUME_RESTART_PENDING: {
    exitCodes: [],
    meaning:
      "The agent was reloaded with a changed plan, but the volume or the application on it still runs with the earlier settings. `outlast status` warns of this.",
    remedy: "Run `systemctl restart outlast-agent` at one site after another, the primary last.",
  },
  VOLUME_SECRET: {
    exitCodes: [2],
    meaning: "The shared secret for volume replication is missing or has an invalid length or format.",
    remedy:
      "Create one with 'umask 077; openssl rand -base64 30 > FILE', copy it to every site, and give it with --secret.",
  },
  VOLUME_SILENT: {
    exitCodes: [3],
    meaning: "The process that serves the volume does not respond.",
    remedy:
      "Start it with 'outlast volume serve', and check --folder. If an agent manages the volume, check the agent's log.",
  },
  VOLUME_UNREADABLE: {
    exitCodes: [3],
    meaning:
      "The volume's metadata file or a snapshot's record is missing or corrupt, or was written by a newer release of Outlast.",
    remedy:
      "Run the release that wrote it. If the file is corrupt, move the directory away, and the replica is resynchronised in full from the primary. A snapshot with a corrupt record is preserved until you delete it.",
  },
} as const satisfies ErrorEntries;
