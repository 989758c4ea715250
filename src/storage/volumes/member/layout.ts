// The directory layout of a member on a replicated volume:
//
//   volume/        this site's replica
//   disk/          the mount point of its file system, while this site is the primary
//   disk/engine/   the engine's own member directory
//   prepared       lets an engine with a password start, once the agent has adapted its files to this site
import { dirname, join } from "node:path";
import type { MemberSpec } from "../../../engines/contracts/engine.ts";

export interface VolumeMemberLayout {
  readonly replicaDirectory: string;
  /** The replica's directory during bootstrap. It is renamed to `replicaDirectory` once it is complete. */
  readonly bootstrapDirectory: string;
  readonly mountPoint: string;
  /** Outside the member's directory, so that it outlasts a reseed. */
  readonly divergentDirectory: string;
  readonly preparedMarker: string;
}

export const volumeMemberLayout = (directory: string): VolumeMemberLayout => ({
  replicaDirectory: join(directory, "volume"),
  bootstrapDirectory: join(directory, "volume.new"),
  mountPoint: join(directory, "disk"),
  divergentDirectory: join(dirname(directory), "divergent"),
  preparedMarker: join(directory, "prepared"),
});

export const engineDirectoryOnVolume = (directory: string): string =>
  join(volumeMemberLayout(directory).mountPoint, "engine");

/**
 * The member as the engine's own driver sees it: a primary without standbys, on an ordinary disk. Unless
 * `usesPassword`, the password file is only the volume's secret.
 */
export function memberOnVolume({ passwordFile, ...member }: MemberSpec, usesPassword = false): MemberSpec {
  return {
    ...member,
    // A replication slot for another site would never advance.
    ...(usesPassword &&
      passwordFile !== undefined && {
        passwordFile,
        members: member.members.filter(({ name }) => name === member.name),
      }),
    justMounted: true,
    memberDirectory: engineDirectoryOnVolume(member.memberDirectory),
  };
}
