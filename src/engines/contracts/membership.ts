// Defines how the members of a consensus cluster are admitted and replaced, and how its leadership moves.
import type { Failure, Outcome, Reading } from "../../core/outcome.ts";
import type { EngineInstallation, MemberLocation, MemberSpec } from "./process.ts";

/**
 * A member's state according to a majority: not a member; added and awaiting its first start; an initial member that
 * has not started yet; or started, so that it must have data.
 */
export type MembershipState = "absent" | "added" | "founder" | "started";

export interface EngineMembership {
  /**
   * The port between members. Stale connections to it from a site's previous run are closed when the site returns.
   */
  readonly peerPort: number;
  /** Queries the other members, and needs a majority to succeed. */
  membershipState(member: MemberLocation, signal: AbortSignal): Promise<Reading<MembershipState>>;
  /**
   * Removes the lost member and adds it again through the surviving ones. Then start it with cluster "existing".
   * Idempotent.
   */
  replace(lostMember: MemberLocation, signal: AbortSignal): Promise<Outcome>;
  /** Returns those of `sites` that are members, according to the other members in `member`. Null if none responds. */
  registeredSites?(
    member: MemberLocation,
    sites: MemberLocation["members"],
    signal: AbortSignal,
  ): Promise<MemberLocation["members"] | null>;
  /**
   * Returns why this binary must not start at the site, or null if it may: its version must be compatible with the
   * data and the other members. Called before each start. `pendingVersions` lists the versions that sites which are not running
   * yet will start.
   */
  startRefusal(
    installed: EngineInstallation,
    member: MemberSpec,
    pendingVersions: readonly { readonly site: string; readonly version: string }[],
    signal: AbortSignal,
  ): Promise<Failure | null>;
}

export interface EngineLeadership {
  /** Asks the leader to transfer leadership to `to`. Fails if it is not the leader, or if the target lags. */
  moveLeader(leader: MemberLocation, to: string, signal: AbortSignal): Promise<Outcome>;
  /** Takes one step towards making this member the sole voter. Returns true if no step is left. */
  stepTowardsSoleVoter(member: MemberLocation, signal: AbortSignal): Promise<Outcome<boolean>>;
  /** At a voter, takes one step towards promoting a learner. Returns true if none is waiting or expected. */
  admitLearner(member: MemberLocation, signal: AbortSignal): Promise<boolean>;
  /** Removes another site's member from the cluster. Idempotent. */
  removeMember(
    through: MemberLocation,
    site: { readonly name: string; readonly address: string },
    signal: AbortSignal,
  ): Promise<Outcome>;
}
