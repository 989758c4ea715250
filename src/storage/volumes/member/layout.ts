// The directory layout of a member on a replicated volume:
//
//   volume/        this site's replica
//   disk/          the mount point of its file system, while this site is the primary
//   disk/engine/   the engine's own member directory
import { dirname, join } from "node:path";
import type { MemberSpec } from "../../../engines/contracts/engine.ts";

export interface VolumeMemberLayout {
  readonly replicaDirectory: string;
  /** The replica's directory during bootstrap. It is renamed to `replicaDirectory` once it is complete. */
  readonly bootstrapDirectory: string;
  readonly mountPoint: string;
  /** Outside the member's directory, so that it outlasts a reseed. */
  readonly divergentDirectory: string;
}

export const volumeMemberLayout = (directory: string): VolumeMemberLayout => ({
  replicaDirectory: join(directory, "volume"),
  bootstrapDirectory: join(directory, "volume.new"),
  mountPoint: join(directory, "disk"),
  divergentDirectory: join(dirname(directory), "divergent"),
});

/** The member as the engine's own driver sees it: a primary without standbys, on an ordinary disk. */
export function memberOnVolume<Spec extends MemberSpec>({
  passwordFile: _volumes,
  ...member
}: Spec): Omit<Spec, "passwordFile"> & { readonly justMounted: true } {
  return {
    ...member,
    justMounted: true,
    memberDirectory: join(volumeMemberLayout(member.memberDirectory).mountPoint, "engine"),
  };
}
