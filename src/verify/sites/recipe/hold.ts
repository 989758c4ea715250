// Decides when the fault of a recipe's drill can be healed. Outlast cannot predict how long a product takes to fail over,
// so the fault is held until it has. Pure.
import { formatSeconds } from "../../../core/text/quantities.ts";
import { affectsAllSites, type LabFault } from "../lab/faults/fault.ts";
import { diskFull } from "../lab/faults/degrade.ts";
import { recentSuccess } from "../lab/client-progress.ts";
import { leaderClaims, type RecipeView } from "./recipe-view.ts";

/** Longer than the window in which the checker needs to see clients served (src/checkers/availability/availability.ts). */
export const SERVED_FOR_MS = 3_000;
/** Below 1, so that a single late response on a busy machine does not prolong the fault. */
export const SERVED_SHARE = 0.95;
/** How long a lasting fault is held if no failover shows that it has taken effect. */
const OBSERVED_MS = 10_000;
/** A pool without a timeout may wait for a lost connection for many minutes. */
const NOT_AWAITED = "pool-no-timeout";

export function areClientsServed(view: RecipeView, regions: readonly string[], sinceNs: bigint): boolean {
  return regions.every((region) => {
    const shares = recentSuccess(view, region, sinceNs, SERVED_FOR_MS);
    if (shares === null) return false;
    return [...shares].every(
      ([profile, share]) => share >= SERVED_SHARE || (profile === NOT_AWAITED && shares.size > 1),
    );
  });
}

export interface HeldFault {
  readonly fault: Pick<LabFault, "kind" | "effect" | "lastsUntilHeal" | "needs">;
  readonly site: string;
  /** Whether the fault hits the process that leads. */
  readonly hitsLeader: boolean;
  readonly appliedNs: bigint;
  readonly regions: readonly string[];
}

/** A leader may go on serving from space that it has already allocated, so a full disk need not cause a failover. */
const needsNewLeader = ({ fault, hitsLeader }: HeldFault): boolean =>
  hitsLeader &&
  fault.kind !== diskFull.kind &&
  (fault.effect === "site-unreachable" || fault.effect === "site-unable");

const NO_NEW_LEADER = "no other site has become the leader";
const JUST_BEGUN = "the fault has only just begun";

/** Describes what the drill is still waiting for, or returns null if the fault can be healed. */
export function awaitedBeforeHeal(view: RecipeView, held: HeldFault, nowNs: bigint): string | null {
  const { fault, site, appliedNs, regions } = held;
  const heldMs = Number(nowNs - appliedNs) / 1e6;
  // Nothing can recover while all sites are down.
  if (affectsAllSites(fault)) return heldMs < SERVED_FOR_MS ? JUST_BEGUN : null;
  // Nor can a shard without a majority.
  if (fault.needs === "shards") return heldMs < OBSERVED_MS ? JUST_BEGUN : null;
  let sinceNs = appliedNs;
  if (needsNewLeader(held)) {
    // Clients that are served prove nothing yet: an isolated leader may acknowledge writes that its successor discards.
    const successor = leaderClaims(view).find((claim) => claim.site !== site);
    if (successor === undefined) return NO_NEW_LEADER;
    if (successor.sinceNs > sinceNs) ({ sinceNs } = successor);
  } else if (fault.lastsUntilHeal && heldMs < OBSERVED_MS) return JUST_BEGUN;
  return areClientsServed(view, regions, sinceNs) ? null : "not all clients are served again";
}

/** Returns the note, if any, for a fault that is healed while `awaited` is outstanding. `byUser`: --hold was given. */
export function earlyHealNotes(awaited: string | null, heldMs: number, byUser: boolean): string[] {
  // With a hold of the user's choice, the clients' outage is in the result, but a missing failover is not.
  if (awaited === null || (byUser && awaited !== NO_NEW_LEADER)) return [];
  const suffix =
    awaited === JUST_BEGUN ? ", which may be too soon for its effects to show" : ` although ${awaited}`;
  const limitOption = byUser ? "--hold" : "spec.workload.failoverTimeout";
  return [
    `the fault was healed after ${formatSeconds(heldMs)}${suffix}; raise ${limitOption} to wait longer`,
  ];
}
