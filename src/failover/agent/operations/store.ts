// Routine operations and shared settings in the store. All keys lie outside `state/`, which the failover state machine reads.
//
//   operations/running     the one operation that runs
//   operations/scheduled   the one scheduled switchover
//   operations/settings    what `outlast config` has set and unset
//   operations/plan        the settings that `outlast apply` has stored, and their rollout
//   operations/barred/…    one key for each site whose swaps must fail
//   operations/ended/ID    the last operations, for `outlast history`
import * as z from "zod";
import { operationSchema } from "../../../core/api/operations.ts";
import { type RoutineOperation, OPERATION_STEP_KINDS } from "../../state-machine/operations/operation.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import type { StoreEntry } from "../../store/contract.ts";
import type { StoreClient, SwapOutcome } from "../store/client.ts";
import { openRecordStore } from "../steps/record-store.ts";
import {
  rolloutSchema,
  type SiteIdentity,
  type StoredPlan,
  storedPlanSchema,
} from "../../../core/api/applied-plan.ts";

const PREFIX = "operations/";
const ENDED = `${PREFIX}ended/`;
const SLOTS = ["running", "scheduled", "settings", "plan"] as const;
export const BARRED_PREFIX = `${PREFIX}barred/`;
export const barredKey = ({ name, address }: SiteIdentity): string => `${BARRED_PREFIX}${name}@${address}`;
const PENDING_KEYS = [`${PREFIX}running`, `${PREFIX}scheduled`];
/** A swap is also refused if the agent does not know its author's cell revision yet. The refusal supplies it. */
const SWAP_TRIES = 2;

const storedOperationSchema = z.object({
  id: z.string(),
  request: operationSchema,
  summary: z.string(),
  primary: z.string(),
  by: z.string(),
  person: z.string().nullable(),
  reason: z.string().nullable(),
  askedAt: z.string(),
  changedAt: z.string(),
  rollout: rolloutSchema.optional(),
  steps: z.array(z.object({ kind: z.enum(OPERATION_STEP_KINDS), site: z.string() })),
  results: z.array(
    z.object({
      what: z.string().nullable(),
      process: z.string().nullable().optional(),
      passwordRevision: z.int().optional(),
      fallbacks: z.record(z.string(), z.string().nullable()).optional(),
    }),
  ),
  ended: z.enum(["done", "refused", "cancelled"]).nullable(),
  endedBecause: z.string().nullable(),
});

/** `change` is the ID of the operation that last set or unset the setting. */
const sharedSettingsSchema = z.record(
  z.string(),
  z.object({ value: z.string().nullable(), change: z.string() }),
);
export type SharedSettings = z.infer<typeof sharedSettingsSchema>;

export interface StoredOperations {
  /** Also null if a later release wrote the record, in which case its revision is not 0. */
  readonly running: RoutineOperation | null;
  readonly scheduled: RoutineOperation | null;
  readonly settings: SharedSettings;
  readonly plan: StoredPlan | null;
  /** 0 means that the key is absent. */
  readonly revisions: Readonly<Record<(typeof SLOTS)[number], number>>;
}

/** Null empties a slot. An operation that has ended moves from its slot to the history. */
export interface OperationsChange {
  readonly running?: RoutineOperation;
  readonly scheduled?: RoutineOperation | null;
  readonly settings?: SharedSettings;
  readonly plan?: StoredPlan;
}

export interface OperationStore {
  /** Returns null if the store did not respond. */
  read(signal: AbortSignal): Promise<StoredOperations | null>;
  /** Lists running, scheduled and ended operations. */
  all(signal: AbortSignal): Promise<readonly { readonly value: RoutineOperation }[] | null>;
  find(id: string, signal: AbortSignal): Promise<RoutineOperation | null>;
  /** Atomic, and only if the changed slots are still as in `expected`. */
  write(
    expected: StoredOperations,
    change: OperationsChange,
    signal: AbortSignal,
  ): Promise<SwapOutcome["kind"]>;
}

const parse = <T>(schema: z.ZodType<T>, text: string | undefined): T | null =>
  text === undefined ? null : (schema.safeParse(JSON.parse(text)).data ?? null);

/** For a store that is rebuilt from a copy: moves a running or scheduled operation to the history, and keeps any other entry. Pure. */
export function cancelIfPending(
  entry: Pick<StoreEntry, "key" | "value">,
  endedBecause: string,
): Pick<StoreEntry, "key" | "value"> {
  if (!PENDING_KEYS.includes(entry.key)) return entry;
  const operation = z.looseObject({ id: z.string() }).parse(JSON.parse(entry.value));
  return {
    key: ENDED + operation.id,
    value: JSON.stringify({ ...operation, ended: "cancelled", endedBecause }),
  };
}

function planWrites(before: StoredPlan | null, after: StoredPlan) {
  const barred = after.barred.map(barredKey);
  const admitted = (before?.barred ?? []).map(barredKey).filter((key) => !barred.includes(key));
  return [
    { key: `${PREFIX}plan`, value: JSON.stringify(after) },
    ...barred.map((key) => ({ key, value: "{}" })),
    ...admitted.map((key) => ({ key, value: null })),
  ];
}

export function startOperationStore(
  storeClient: Pick<StoreClient, "readKeys" | "swap" | "excessRoundTripMs">,
  author: string,
  wall: () => string,
): OperationStore {
  const records = openRecordStore<RoutineOperation>(storeClient, author, {
    pendingKeys: PENDING_KEYS,
    endedPrefix: ENDED,
    parse: (text) => parse(storedOperationSchema, text),
  });
  const enqueueSwap = serialQueue();

  return {
    all: records.all,
    find: records.find,
    async read(signal) {
      const slotEntries = await records.read(signal, { keys: SLOTS.map((slot) => PREFIX + slot) });
      if (slotEntries === null) return null;
      const [running, scheduled, settings, plan] = SLOTS.map((slot) =>
        slotEntries.find(({ key }) => key === PREFIX + slot),
      );
      return {
        running: parse(storedOperationSchema, running?.value),
        scheduled: parse(storedOperationSchema, scheduled?.value),
        settings: parse(sharedSettingsSchema, settings?.value) ?? {},
        plan: parse(storedPlanSchema, plan?.value),
        revisions: {
          running: running?.revision ?? 0,
          scheduled: scheduled?.revision ?? 0,
          settings: settings?.revision ?? 0,
          plan: plan?.revision ?? 0,
        },
      };
    },
    async write(expected, change, signal) {
      const slots = SLOTS.filter((slot) => change[slot] !== undefined);
      const compare = slots.map((slot) => ({ key: PREFIX + slot, revision: expected.revisions[slot] }));
      const write: { key: string; value: string | null }[] = [];
      if (change.settings !== undefined)
        write.push({ key: `${PREFIX}settings`, value: JSON.stringify(change.settings) });
      if (change.plan !== undefined) write.push(...planWrites(expected.plan, change.plan));
      for (const slot of ["running", "scheduled"] as const) {
        const operation = change[slot];
        if (operation === undefined) continue;
        const record = operation && { ...operation, changedAt: wall() };
        write.push({ key: PREFIX + slot, value: record?.ended === null ? JSON.stringify(record) : null });
        if (record?.ended != null)
          write.push(
            records.endedWrite(record),
            ...records.pruningWrites((await records.read(signal)) ?? []),
          );
      }
      return await enqueueSwap(async () => {
        for (let tries = 0; tries < SWAP_TRIES; tries += 1) {
          const swapOutcome = await records.swap({ compare, write }, signal);
          // After an unknown outcome, a refusal could be caused by this very change.
          if (swapOutcome.kind !== "refused") return swapOutcome.kind;
        }
        return "refused";
      });
    },
  };
}
