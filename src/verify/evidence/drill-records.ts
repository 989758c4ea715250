// Reads past drills for `outlast check`. Evidence that cannot be read is reported as damaged, and never stops the check.
import { join } from "node:path";
import { OutlastError } from "../../core/outcome.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import type {
  DamagedEvidence,
  DrillEvidence,
  DrillRecord,
  RecipeRecord,
} from "../../plan/analysis/drill-record.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { readText } from "../../platform/runtime/files/files.ts";
import { type EvidenceEntry, listEvidence } from "./load-evidence.ts";
import { lostWritesOf, notableMarginMs, recoveredOnlyAfterHeal, runFigures } from "./run-figures.ts";
import { isMeasurement } from "./text/headline.ts";
import { EVIDENCE_FILES, sha256Digest } from "./write-evidence.ts";

/** The scenarios that take out one whole site. */
export const SITE_FAILURE_SCENARIOS: readonly string[] = [
  "lose-site",
  "lose-site-with-disks",
  "power-loss",
  "isolate-site",
  "delete-cluster",
];

/** A measurement has no plan, and a positive control is broken on purpose. */
const testsAPlan = (result: DrillResult): boolean =>
  result.status.phase === "complete" && !isMeasurement(result) && (result.spec.controls ?? []).length === 0;

/** A drill that misses no objective has not passed if it had none, or if only the heal brought its clients back. */
export function passedOf({ status }: DrillResult): boolean | null {
  const showsNothing = status.objectives.length === 0 || recoveredOnlyAfterHeal(status, runFigures(status));
  return status.objectiveMet === true && showsNothing ? null : status.objectiveMet;
}

type Damage = Pick<DamagedEvidence, "because">;

async function readStored(
  directory: string,
  name: string,
  digest: string,
): Promise<{ readonly text: string } | Damage> {
  let text: string | null;
  try {
    text = await readText(join(directory, name));
  } catch (cause) {
    return { because: errorMessage(cause) };
  }
  if (text === null) return { because: `${name} is missing` };
  return sha256Digest(text) === digest ? { text } : { because: `${name} does not match its digest` };
}

async function recipeOf(
  directory: string,
  { spec, status }: DrillResult,
): Promise<RecipeRecord | Damage | null> {
  if (spec.recipe === undefined) return null;
  const { digest, applicationDigest = null, settings } = spec.recipe;
  const stored = await readStored(directory, EVIDENCE_FILES.recipe, digest);
  if ("because" in stored) return stored;
  const hitLeader = status.marks.some(({ hitsLeader }) => hitsLeader === true);
  return { text: stored.text, applicationDigest, settings, hitLeader };
}

async function recordOf(entry: EvidenceEntry): Promise<DrillRecord | DamagedEvidence | null> {
  const { id } = entry;
  if (entry.kind === "unreadable") return { id, because: entry.because };
  if (!testsAPlan(entry.result)) return null;
  const { metadata, spec, status } = entry.result;
  const damaged = (because: string): DamagedEvidence => ({ id, planName: metadata.planName, because });
  const plan = await readStored(entry.directory, EVIDENCE_FILES.plan, metadata.planDigest);
  if ("because" in plan) return damaged(plan.because);
  const recipe = await recipeOf(entry.directory, entry.result);
  if (recipe !== null && "because" in recipe) return damaged(recipe.because);
  if (
    status.objectiveMet === true &&
    !(status.conclusive && status.objectives.every(({ met }) => met === true))
  )
    return damaged(`${EVIDENCE_FILES.result} contradicts itself about the objectives`);
  const lostWrites = lostWritesOf(status) ?? 0;
  const { rtoMs = status.recoveryTimeMs.worst } = status;
  return {
    id,
    planName: metadata.planName,
    planText: plan.text,
    start: metadata.start,
    ...(metadata.series == null ? {} : { series: metadata.series.id }),
    scenario: spec.scenario,
    site: spec.site,
    ...(spec.process === undefined ? {} : { process: spec.process }),
    failsSite: SITE_FAILURE_SCENARIOS.includes(spec.scenario),
    ...(spec.scenario === "lose-region" ? { failsRegion: true } : {}),
    promoted: status.breakdownMs.promote !== null,
    inLab: status.environment?.linkDriver != null,
    passed: passedOf(entry.result),
    rtoMs: rtoMs === null ? null : rtoMs + (notableMarginMs(status) ?? 0),
    ...(lostWrites === 0 ? {} : { lostWrites }),
    ...(recipe === null ? {} : { recipe }),
  };
}

export async function readDrillEvidence(
  directory: string,
  clock: Pick<Clock, "wall">,
): Promise<DrillEvidence> {
  const entries = await listEvidence(directory).catch((cause: unknown) => {
    if (!(cause instanceof OutlastError)) throw cause;
    return cause;
  });
  return entries instanceof OutlastError
    ? { directory, readAt: clock.wall(), drills: [], damaged: [{ id: ".", because: entries.failure.what }] }
    : await drillEvidenceFrom(directory, entries, clock);
}

/** `entries` is the listing of `directory`. */
export async function drillEvidenceFrom(
  directory: string,
  entries: readonly EvidenceEntry[],
  clock: Pick<Clock, "wall">,
): Promise<DrillEvidence> {
  const drills: DrillRecord[] = [];
  const damaged: DamagedEvidence[] = [];
  // The root of an ext4 volume has this directory.
  for (const entry of entries.filter(({ id }) => id !== "lost+found")) {
    const record = await recordOf(entry);
    if (record === null) continue;
    if ("because" in record) damaged.push(record);
    else drills.push(record);
  }
  return { directory, readAt: clock.wall(), drills, damaged };
}
