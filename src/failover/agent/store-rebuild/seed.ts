// Builds the initial keys of a rebuilt store from the local copy of the old one. Pure.
import * as z from "zod";
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import type { LeaseTimings, SynchronousSet } from "../../../core/failover/epoch-records.ts";
import { newLease } from "../../../core/failover/lease-timings.ts";
import type { StateWrites } from "../../state-machine/cluster-view.ts";
import { LOG_POSITIONS_KEY } from "../lease/log-publisher.ts";
import { BARRED_PREFIX, cancelIfPending } from "../operations/store.ts";
import {
  ENDED_WORKFLOWS_PREFIX,
  parseClusterView,
  RUNNING_WORKFLOW_KEY,
  serialiseStateWrites,
  STATE_PREFIX,
  STORE_FORMAT_ENTRY,
} from "../store/state-records.ts";
import { forcedRecoveryKey } from "./generations.ts";

/** The record under GENERATION_KEY. `lost` names the sites that were declared down. */
export type StoreRebuild = Pick<ForcedRecovery, "generation" | "by" | "reason" | "at"> & { lost: string };

export const GENERATION_KEY = `${STATE_PREFIX}generation`;

export interface SeedEntry {
  readonly key: string;
  readonly value: string;
}

const epochSchema = z.looseObject({ epoch: z.number() });
const unfinishedEpochSchema = epochSchema.extend({
  phase: z.enum(["sealing", "named"]),
  coordinator: z.string(),
});
const leaseSchema = z.looseObject({ releasedTo: z.string().nullable() });
const openedSchema = z.looseObject({ primary: z.string(), acknowledgements: z.number() });
const controlSchema = z.looseObject({ workflow: z.string().nullable() });
const workflowSchema = z.looseObject({ id: z.string(), ended: z.string().nullable() });

function stateRecordIn(entries: readonly SeedEntry[], name: "epoch" | "lease"): unknown {
  const entry = entries.find(({ key }) => key === STATE_PREFIX + name);
  return entry === undefined ? undefined : JSON.parse(entry.value);
}

/** Returns null if no site has served yet. */
export function epochInEntries(entries: readonly SeedEntry[]): number | null {
  return epochSchema.optional().parse(stateRecordIn(entries, "epoch"))?.epoch ?? null;
}

/** Returns null if no site has served yet. */
export const synchronousSetIn = (entries: readonly SeedEntry[]): SynchronousSet | null =>
  parseClusterView({ storeId: "", revision: 0, entries: entries.map((entry) => ({ ...entry, revision: 0 })) })
    .opened?.value ?? null;

/** The lost site may still run, and then restarts an unfinished failover by itself. It could never join a store that is behind those epochs. */
const SKIPPED_EPOCHS = 10;

/** If the copy shows an unfinished failover or handover, returns the fields that restart it in a later epoch. */
function restartedFailover(entries: readonly SeedEntry[]) {
  const epoch = (epochInEntries(entries) ?? 0) + SKIPPED_EPOCHS;
  const unfinished = unfinishedEpochSchema.safeParse(stateRecordIn(entries, "epoch")).data;
  if (unfinished !== undefined)
    return {
      epoch: { epoch, phase: "sealing", primary: null },
      lease: { epoch, holder: unfinished.coordinator, releasedTo: null },
    };
  const isReleased = leaseSchema.safeParse(stateRecordIn(entries, "lease")).data?.releasedTo != null;
  return isReleased ? { epoch: { epoch }, lease: { epoch } } : null;
}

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
  const restart = restartedFailover(copiedEntries);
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
    if (key === `${STATE_PREFIX}epoch` && restart !== null)
      return JSON.stringify({ ...epochSchema.parse(stored), ...restart.epoch });
    if (key === `${STATE_PREFIX}lease` && restart !== null)
      return JSON.stringify({ ...leaseSchema.parse(stored), ...restart.lease });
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
    // The copy may be older than the admission of the site that has survived.
    .filter(({ key }) => !key.startsWith(BARRED_PREFIX))
    .map(rewriteEntry);
  return [...keptEntries, { key: GENERATION_KEY, value: JSON.stringify(rebuild) }];
}

export const stateEntries = (writes: StateWrites): SeedEntry[] =>
  serialiseStateWrites(writes).flatMap(({ key, value }) => (value === null ? [] : [{ key, value }]));

interface ForcedRecoverySeed {
  readonly recovery: ForcedRecovery;
  /** Empty if the site has no copy of the old store. */
  readonly copiedEntries: readonly SeedEntry[];
  readonly firstEpoch: number;
  /** The last epoch in the survivor's log, or null if it will restore a backup in an ordinary failover. */
  readonly logEpoch: number | null;
  /** The plan has standbys, which commits must not wait for until some have joined. */
  readonly hasStandbys: boolean;
  readonly timings: LeaseTimings;
}

function initialState(seed: ForcedRecoverySeed): StateWrites {
  const { recovery, firstEpoch, logEpoch, timings } = seed;
  const lastSet = synchronousSetIn(seed.copiedEntries);
  const { site, by, reason } = recovery;
  const branch = logEpoch ?? lastSet?.epoch ?? 0;
  const oldPrimary = lastSet?.epoch === branch ? lastSet.primary : (recovery.lost[0] ?? site);
  const opened: SynchronousSet = {
    epoch: branch,
    primary: oldPrimary,
    standbys: [],
    acknowledgements: 0,
    ...(seed.hasStandbys ? { degraded: true } : {}),
  };
  // No lease has to expire: this site's fence closes when its agent restarts, and no other survivor's is open.
  const common = { coordinator: site, after: null };
  return logEpoch === null
    ? {
        opened,
        epoch: { ...common, epoch: firstEpoch, phase: "opened", primary: oldPrimary, acceptedLoss: null },
        lease: newLease(firstEpoch, oldPrimary, timings),
      }
    : {
        opened,
        epoch: {
          ...common,
          epoch: firstEpoch,
          phase: "sealing",
          primary: null,
          acceptedLoss: { by, reason },
        },
        lease: newLease(firstEpoch, site, timings),
      };
}

/** The keys include the failover that promotes the survivor, so that the agent completes it however often it is interrupted. */
export function forcedRecoveryEntries(seed: ForcedRecoverySeed): SeedEntry[] {
  const { recovery, copiedEntries } = seed;
  const keptEntries = seedEntriesFrom(
    {
      copiedEntries: copiedEntries.filter(({ key }) => !key.startsWith(`${STATE_PREFIX}seal/`)),
      logEpoch: 0,
      commitsWithoutStandby: false,
    },
    { ...recovery, lost: recovery.lost.join(", ") },
  );
  // A generation that this site has missed gets a key too, because agents of older generations are shut out by it (../store/access.ts).
  const recoveryEntries = Array.from({ length: recovery.generation - 1 }, (_, index) => ({
    key: forcedRecoveryKey(index + 2),
    value: JSON.stringify(index + 2 === recovery.generation ? recovery : null),
  }));
  const entries = [
    STORE_FORMAT_ENTRY,
    ...recoveryEntries,
    ...keptEntries,
    ...stateEntries(initialState(seed)),
  ];
  return [...new Map(entries.map((entry) => [entry.key, entry])).values()];
}
