// What the analysis needs to know about past drills. src/verify/evidence/drill-records.ts reads it from the evidence.
import type { DrilledRecipe } from "../../core/results/drill-result.ts";

export interface RecipeRecord extends Pick<DrilledRecipe, "settings"> {
  /** The stored recipe, which matches its digest. */
  readonly text: string;
  /** Null if the recipe has no application file. */
  readonly applicationDigest: string | null;
  /** Whether the fault hit the product's leader. */
  readonly hitLeader: boolean;
}

/** A completed drill without positive controls, whose stored plan matches its digest. */
export interface DrillRecord {
  readonly id: string;
  readonly planName: string;
  /** The plan that was drilled, without credentials. */
  readonly planText: string;
  /** RFC 3339. */
  readonly start: string;
  /** The ID of the series that the drill is a run of. */
  readonly series?: string;
  readonly scenario: string;
  /** The fault's target, or null if it has none. */
  readonly site: string | null;
  /** The recipe's process that the fault hit. Absent for other faults and other plans. */
  readonly process?: string;
  /** Whether the fault took out that site as a whole. */
  readonly failsSite: boolean;
  /** Set if it took out all sites in that site's region. */
  readonly failsRegion?: true;
  /** Whether a standby was promoted during the drill. */
  readonly promoted: boolean;
  /** A lab replaces the plan's addresses with its own. */
  readonly inLab: boolean;
  /** Null if the drill was inconclusive, checked no objective, or its clients recovered only at the heal. */
  readonly passed: boolean | null;
  /** If the margin of error is large, its worst end. */
  readonly rtoMs: number | null;
  /** Absent unless acknowledged writes are known to have been lost. */
  readonly lostWrites?: number;
  /** Absent unless the plan names a recipe. */
  readonly recipe?: RecipeRecord;
}

export interface DamagedEvidence {
  readonly id: string;
  /** Absent if even the result is unreadable, so that the drill may be of any plan. */
  readonly planName?: string;
  readonly because: string;
}

export interface DrillEvidence {
  /** The evidence directory, for messages. */
  readonly directory: string;
  /** RFC 3339: when the directory was read. */
  readonly readAt: string;
  /** Of all plans, newest first. */
  readonly drills: readonly DrillRecord[];
  readonly damaged: readonly DamagedEvidence[];
}
