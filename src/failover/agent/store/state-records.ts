// Serialises a workload's state in the store: its keys, its schemas, and the state machine's swaps. A view that cannot
// be parsed is rejected as a whole.
import * as z from "zod";
import type { SealRecord } from "../../../core/failover/epoch-records.ts";
import type { Versioned, FailoverSwap, ClusterView, StateWrites } from "../../state-machine/cluster-view.ts";
import { fromSealFlags, toSealFlags } from "../log-trust-flags.ts";
import { parseWorkflowRecord } from "../workflow/record.ts";
import type { StoreChange, StoreEntry, StoreView, StoreSwap } from "../../store/contract.ts";

/** The watched prefix. Authors' cells and ended workflows are stored elsewhere, so their changes wake no agent. */
export const STATE_PREFIX = "state/";
/** The running workflow's record. */
export const RUNNING_WORKFLOW_KEY = `${STATE_PREFIX}flow`;
export const FLUSH_COUNTERS_KEY = `${STATE_PREFIX}flush-counters`;
/** The records of ended workflows, by ID. */
export const ENDED_WORKFLOWS_PREFIX = "flows/";

const nonNegativeInt = z.int().nonnegative();
const leaseSchema = z.object({
  epoch: nonNegativeInt,
  holder: z.string(),
  nonce: nonNegativeInt,
  ticketMs: nonNegativeInt,
  fenceMs: nonNegativeInt,
  marginMs: nonNegativeInt,
  syncAgeMs: z.number().nullable(),
  releasedTo: z.string().nullable(),
  releasedAt: z.number().optional(),
});
const epochSchema = z.object({
  epoch: nonNegativeInt,
  phase: z.enum(["sealing", "named", "opened"]),
  coordinator: z.string(),
  primary: z.string().nullable(),
  after: z.object({ leaseRevision: nonNegativeInt, waitMs: nonNegativeInt }).nullable(),
  acceptedLoss: z
    .object({
      by: z.string(),
      reason: z.string(),
      upTo: z.number().optional(),
      backupAt: z.string().optional(),
    })
    .nullable(),
  handedOverAt: z.number().optional(),
  uncheckedVoters: z.record(z.string(), nonNegativeInt).optional(),
  unverifiableRestart: z.literal(true).optional(),
  restartedVoters: z.array(z.string()).optional(),
  unprotected: z.array(z.string()).optional(),
  fromEpoch: nonNegativeInt.optional(),
  givenUp: nonNegativeInt.optional(),
  falseAlarms: nonNegativeInt.optional(),
});
const openedSchema = z.object({
  epoch: nonNegativeInt,
  primary: z.string(),
  standbys: z.array(z.string()),
  acknowledgements: nonNegativeInt,
  bypassed: z.literal(true).optional(),
  unprotected: z.array(z.string()).optional(),
  degraded: z.literal(true).optional(),
});
const controlSchema = z.object({ paused: z.boolean(), workflow: z.string().nullable() });
const sealFieldsSchema = z.object({
  site: z.string(),
  epoch: nonNegativeInt,
  history: z.array(z.object({ branch: nonNegativeInt, upTo: z.number().nonnegative() })),
  replayed: z.number().nonnegative().optional(),
  unpromotable: z.literal(true).optional(),
  impaired: z.literal(true).optional(),
});
const storedSealSchema = sealFieldsSchema.extend({
  incomplete: z.literal(true).optional(),
  reverted: z.literal(true).optional(),
  shortened: z.literal(true).optional(),
  restarted: z.literal(true).optional(),
  restartedWithoutWait: z.literal(true).optional(),
  restartedVoter: z.literal(true).optional(),
});
const sealSchema = storedSealSchema.transform(
  (stored): SealRecord => ({ ...sealFieldsSchema.parse(stored), ...fromSealFlags(stored) }),
);
const storedSeal = ({ doubts = [], ...fields }: SealRecord) => ({ ...fields, ...toSealFlags({ doubts }) });

const flushCountersSchema = z.object({
  epoch: nonNegativeInt,
  counters: z.record(z.string(), nonNegativeInt),
  degradedCounter: nonNegativeInt.optional(),
  positions: z.record(z.string(), z.number().nonnegative()).optional(),
});
const generationSchema = z.object({ generation: nonNegativeInt });
const formatSchema = z.object({ version: nonNegativeInt });

const SCHEMAS = {
  lease: leaseSchema,
  epoch: epochSchema,
  opened: openedSchema,
  control: controlSchema,
  generation: generationSchema,
  format: formatSchema,
} as const;

/** The format version of all records under `state/`. The first release wrote none, which means 1. */
const STORE_FORMAT = 1;
export const STORE_FORMAT_ENTRY = {
  key: `${STATE_PREFIX}format`,
  value: JSON.stringify({ version: STORE_FORMAT }),
};

/** Throws RangeError or SyntaxError for malformed or unsupported records. */
export function parseClusterView({ storeId, revision, entries }: StoreView): ClusterView {
  const view: { -readonly [K in keyof ClusterView]: ClusterView[K] } & {
    seals: Record<string, ClusterView["seals"][string]>;
  } = { storeId, revision, lease: null, epoch: null, opened: null, control: null, seals: {} };
  const formatEntry = entries.find(({ key }) => key === STORE_FORMAT_ENTRY.key);
  if (formatEntry !== undefined) assertSupportedFormat(parseEntry(formatEntry, SCHEMAS.format).value.version);
  for (const entry of entries) {
    if (!entry.key.startsWith(STATE_PREFIX)) continue;
    const name = entry.key.slice(STATE_PREFIX.length);
    const site = /^seal\/(.+)$/.exec(name)?.[1];
    if (site !== undefined) view.seals[site] = parseEntry(entry, sealSchema);
    else if (name === "lease") view.lease = parseEntry(entry, SCHEMAS.lease);
    else if (name === "epoch") view.epoch = parseEntry(entry, SCHEMAS.epoch);
    else if (name === "opened") view.opened = parseEntry(entry, SCHEMAS.opened);
    else if (name === "control") view.control = parseEntry(entry, SCHEMAS.control);
    else if (entry.key === FLUSH_COUNTERS_KEY)
      view.flushCounters = parseEntry(entry, flushCountersSchema).value;
    else if (entry.key === RUNNING_WORKFLOW_KEY) {
      const value = parseWorkflowRecord(entry.value);
      if (value !== null) view.runningWorkflow = { value, revision: entry.revision };
    } else if (name === "generation")
      view.storeGeneration = parseEntry(entry, SCHEMAS.generation).value.generation;
  }
  return view;
}

function assertSupportedFormat(version: number): void {
  if (version > STORE_FORMAT)
    throw new RangeError(
      `the consensus store has format version ${version}, but this release supports only versions up to ${STORE_FORMAT}: upgrade Outlast on this site`,
    );
}

/** Caches parsed entries, because successive views share most of them. */
const parsedEntries = new WeakMap<StoreEntry, unknown>();

function parseEntry<T>(entry: StoreEntry, schema: z.ZodType<T>): Versioned<T> {
  const cached = parsedEntries.get(entry) as Versioned<T> | undefined;
  if (cached !== undefined) return cached;
  const parsed = { value: parseValue(schema, JSON.parse(entry.value), entry.key), revision: entry.revision };
  parsedEntries.set(entry, parsed);
  return parsed;
}

/** Returns the view with all changes of one later revision applied. */
export function applyStoreChanges(
  view: StoreView,
  { revision, changes }: { readonly revision: number; readonly changes: readonly StoreChange[] },
): StoreView {
  const changedKeys = new Set(changes.map(({ key }) => key));
  const writtenEntries = changes.flatMap(({ value, ...entry }) =>
    value === null ? [] : [{ ...entry, value }],
  );
  const entries = [...view.entries.filter(({ key }) => !changedKeys.has(key)), ...writtenEntries];
  return { ...view, revision, entries };
}

function parseValue<T>(schema: z.ZodType<T>, value: unknown, key: string): T {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  throw new RangeError(`cannot parse key ${key} in the consensus store: ${parsed.error.message}`);
}

export type StateSwap = Pick<StoreSwap, "compare" | "write">;

export function serialiseStateWrites({
  lease,
  epoch,
  opened: synchronousSet,
  seal,
}: StateWrites): StoreSwap["write"] {
  const valuesByKey = {
    lease,
    epoch,
    opened: synchronousSet,
    ...(seal === undefined ? {} : { [`seal/${seal.site}`]: storedSeal(seal) }),
  };
  return Object.entries(valuesByKey).flatMap(([name, value]) =>
    value === undefined ? [] : [{ key: STATE_PREFIX + name, value: JSON.stringify(value) }],
  );
}

export const stateSwap = ({ compare, write }: Pick<FailoverSwap, "compare" | "write">): StateSwap => ({
  compare: compare.map(({ key, revision }) => ({ key: STATE_PREFIX + key, revision })),
  write: serialiseStateWrites(write),
});
