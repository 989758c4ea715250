// Decides which of two stores is authoritative when only one site votes (ADR 7). An operator may rebuild the store at
// the surviving site. Each rebuild is a new generation, and a site that finds a newer generation abandons its own
// store.
import * as z from "zod";
import type { SynchronousSet } from "../../../core/failover/epoch-records.ts";
import type { Reading } from "../../../core/outcome.ts";
import { LOG_POSITIONS_KEY } from "../lease/log-publisher.ts";
import { cancelIfPending } from "../operations/store.ts";
import {
  ENDED_WORKFLOWS_PREFIX,
  parseClusterView,
  RUNNING_WORKFLOW_KEY,
  STATE_PREFIX,
} from "./state-records.ts";

/** The store that a site uses. `id` is null if the site has never read one. */
export interface StoreIdentity {
  readonly id: string | null;
  readonly generation: number;
}

export type StoreGenerationDecision =
  | "trusted"
  /** The other site does not respond, and may have rebuilt the store. */
  | "unconfirmed"
  | "older"
  /** Operators have rebuilt the store at both sites. */
  | "conflicting";

/** `lost` means that an operator has declared the other site down. */
export function decideStoreGeneration(
  ownStore: StoreIdentity,
  otherStore: Reading<StoreIdentity>,
  isOtherSiteLost: boolean,
): StoreGenerationDecision {
  if (otherStore.kind === "unknown") return isOtherSiteLost ? "trusted" : "unconfirmed";
  const { id, generation } = otherStore.value;
  if (ownStore.id === null || id === null) return "trusted";
  if (generation === ownStore.generation) return id === ownStore.id ? "trusted" : "conflicting";
  return generation > ownStore.generation ? "older" : "trusted";
}

export interface StoreRebuild {
  readonly generation: number;
  readonly by: string;
  readonly reason: string;
  /** RFC 3339. */
  readonly at: string;
  /** The site that was declared down. */
  readonly lost: string;
}

export const GENERATION_KEY = `${STATE_PREFIX}generation`;

export interface SeedEntry {
  readonly key: string;
  readonly value: string;
}

const epochSchema = z.looseObject({ epoch: z.number() });
const leaseSchema = z.looseObject({ releasedTo: z.string().nullable() });
const openedSchema = z.looseObject({ primary: z.string(), acknowledgements: z.number() });
const controlSchema = z.looseObject({ workflow: z.string().nullable() });
const workflowSchema = z.looseObject({ id: z.string(), ended: z.string().nullable() });

/** Returns null if no site has served yet. */
export function epochInEntries(entries: readonly SeedEntry[]): number | null {
  const entry = entries.find(({ key }) => key === `${STATE_PREFIX}epoch`);
  return entry === undefined ? null : epochSchema.parse(JSON.parse(entry.value)).epoch;
}

/** Returns null if no site has served yet. */
export const synchronousSetIn = (entries: readonly SeedEntry[]): SynchronousSet | null =>
  parseClusterView({ storeId: "", revision: 0, entries: entries.map((entry) => ({ ...entry, revision: 0 })) })
    .opened?.value ?? null;

export interface SurvivingState {
  readonly copiedEntries: readonly SeedEntry[];
  /** The last epoch in the local log. */
  readonly logEpoch: number;
  /** A primary that lost its replica may have acknowledged writes alone. */
  readonly commitsWithoutStandby: boolean;
}

/**
 * Builds a new store's initial keys from the local copy, without obsolete entries. The copy cannot show what the lost
 * site acknowledged alone, nor its synchronous set if the local log has a newer epoch. In those cases only the lost
 * site's own seal would suffice, so the data loss is unknown.
 */
export function seedEntriesFrom(
  { copiedEntries, logEpoch, commitsWithoutStandby }: SurvivingState,
  rebuild: StoreRebuild,
): SeedEntry[] {
  const { lost: lostSite } = rebuild;
  const hasNewerLog = (epochInEntries(copiedEntries) ?? logEpoch) < logEpoch;
  const rewriteValue = (key: string, value: string): string => {
    if (!key.startsWith(STATE_PREFIX)) return value; // not all values are JSON, such as the engine's password
    const stored: unknown = JSON.parse(value);
    if (key === `${STATE_PREFIX}control`)
      return JSON.stringify({ ...controlSchema.parse(stored), workflow: null });
    if (key === `${STATE_PREFIX}epoch` && hasNewerLog)
      return JSON.stringify({
        ...epochSchema.parse(stored),
        epoch: logEpoch,
        phase: "opened",
        primary: lostSite,
      });
    if (key === `${STATE_PREFIX}lease` && hasNewerLog)
      return JSON.stringify({
        ...leaseSchema.parse(stored),
        epoch: logEpoch,
        holder: lostSite,
        releasedTo: null,
      });
    if (key === `${STATE_PREFIX}opened`) {
      const synchronousSet = openedSchema.parse(stored);
      if (hasNewerLog)
        return JSON.stringify({ ...synchronousSet, epoch: logEpoch, primary: lostSite, acknowledgements: 0 });
      const mayHaveCommittedAlone = commitsWithoutStandby && synchronousSet.primary === lostSite;
      return JSON.stringify(
        mayHaveCommittedAlone ? { ...synchronousSet, acknowledgements: 0 } : synchronousSet,
      );
    }
    return value;
  };
  const endedBecause = `${lostSite} was declared lost, together with the consensus store: ${rebuild.reason}`;
  const rewriteEntry = ({ key, value }: SeedEntry): SeedEntry => {
    if (key !== RUNNING_WORKFLOW_KEY && !key.startsWith(ENDED_WORKFLOWS_PREFIX))
      return cancelIfPending({ key, value: rewriteValue(key, value) }, endedBecause);
    const workflow = workflowSchema.parse(JSON.parse(value));
    if (workflow.ended !== null) return { key, value };
    return {
      key: ENDED_WORKFLOWS_PREFIX + workflow.id,
      value: JSON.stringify({ ...workflow, ended: "cancelled", endedBecause }),
    };
  };
  const keptEntries = copiedEntries
    // Cells belong to the old store, and the primary's log position is known only up to the last contact.
    .filter(({ key }) => !key.startsWith("cells/") && key !== LOG_POSITIONS_KEY && key !== GENERATION_KEY)
    .map(rewriteEntry);
  return [...keptEntries, { key: GENERATION_KEY, value: JSON.stringify(rebuild) }];
}
