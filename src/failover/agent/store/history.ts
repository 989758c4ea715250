// Stores history entries for opened epochs, their explanations and rejoined members, each written once under its own key. At most
// HISTORY_ENTRIES_MAX of each kind are kept (of observations, for each site), and the oldest are deleted first.
import * as z from "zod";
import {
  failoverCauseSchema,
  type ForcedRecovery,
  forcedRecoverySchema,
  savedDataRemovalSchema,
  timelineEventSchema,
} from "../../../core/api/agent-workflows.ts";
import { generationOfEpoch } from "../../../core/failover/epoch-generations.ts";
import type {
  ApplicationStartRecord,
  EpochOpenedRecord,
  LossReviewRecord,
  ObservationRecord,
  RejoinRecord,
  TermEndRecord,
} from "../../state-machine/workflows/history-records.ts";
import type { StoreEntry } from "../../store/contract.ts";
import { FORCED_RECOVERIES_PREFIX } from "../store-rebuild/generations.ts";
import type { StoreClient } from "./client.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export const HISTORY_ENTRIES_MAX = 128;
/** The most entries deleted per swap, because the store limits a swap's keys. */
const PRUNED_MAX = 8;
const TIMEOUT_MS = 2_000;

const HISTORY_PREFIX = "past/";
const OPENED_PREFIX = "past/opened/";
const REJOINED_PREFIX = "past/returned/";
const STARTED_PREFIX = "past/started/";
const REVIEWED_PREFIX = "past/reviewed/";
const TERM_END_PREFIX = "past/ended/";
const OBSERVED_PREFIX = "past/observed/";

const termEndSchema = z.object({
  site: z.string(),
  epoch: z.int(),
  causes: z.array(failoverCauseSchema),
  silentMs: z.number().nullable(),
});
const observationSchema = z.object({
  site: z.string(),
  epoch: z.int(),
  fromEpoch: z.int(),
  words: z.string().nullable(),
  events: z.array(timelineEventSchema),
  silentMs: z.number().nullable(),
});
const startedSchema = z.object({ epoch: z.int(), hasStarted: z.boolean() });
const openedSchema = z.object({
  epoch: z.int(),
  at: z.string(),
  from: z.string().nullable(),
  to: z.string(),
  acceptedLoss: z.object({ by: z.string(), reason: z.string(), upTo: z.number().optional() }).nullable(),
  uncheckedVoters: z.record(z.string(), z.int()).optional(),
  unverifiableRestart: z.literal(true).optional(),
  restartedVoters: z.array(z.string()).optional(),
  unprotected: z.array(z.string()).optional(),
});
const rejoinedSchema = z.object({
  site: z.string(),
  epoch: z.int(),
  at: z.string(),
  divergent: z.number().nullable(),
  divergentMin: z.number().optional(),
  previousEpoch: z.int().optional(),
  logEnd: z.object({ branch: z.int(), upTo: z.number() }).optional(),
  what: z.string(),
});

const reviewedSchema = z.object({
  epochs: z.array(z.int()),
  removals: z.array(savedDataRemovalSchema).optional(),
  at: z.string(),
  by: z.string(),
  person: z.string().nullable(),
  reason: z.string(),
});

export interface FailoverHistoryStore {
  /** Returns null if the store did not respond. */
  read(signal: AbortSignal): Promise<{
    readonly openedEpochs: readonly EpochOpenedRecord[];
    readonly applicationStarts: readonly ApplicationStartRecord[];
    readonly rejoins: readonly RejoinRecord[];
    readonly forcedRecoveries: readonly ForcedRecovery[];
    readonly reviews: readonly LossReviewRecord[];
    readonly termEnds: readonly TermEndRecord[];
    readonly observations: readonly ObservationRecord[];
  } | null>;
  /** Returns whether the entry is stored, by this call or an earlier one. Concurrent callers need different authors. */
  recordOpened(record: EpochOpenedRecord, signal: AbortSignal): Promise<boolean>;
  recordStart(record: ApplicationStartRecord, signal: AbortSignal): Promise<boolean>;
  recordRejoin(record: RejoinRecord, signal: AbortSignal): Promise<boolean>;
  recordTermEnd(record: TermEndRecord, signal: AbortSignal): Promise<boolean>;
  recordObservation(record: ObservationRecord, signal: AbortSignal): Promise<boolean>;
  recordReview(record: LossReviewRecord, signal: AbortSignal): Promise<boolean>;
}

/** Zero-pads an epoch, so that keys sort in epoch order. */
const sortableEpoch = (epoch: number): string => String(epoch).padStart(12, "0");

/** Returns the entries to delete, oldest first. */
export const entriesToPrune = (entries: readonly StoreEntry[], max: number): readonly StoreEntry[] =>
  entries
    .toSorted((a, b) => a.revision - b.revision)
    .slice(0, Math.max(0, entries.length - max))
    .slice(0, PRUNED_MAX);

export function openFailoverHistoryStore(
  storeClient: Pick<StoreClient, "readKeys" | "swap" | "excessRoundTripMs">,
  author: string,
): FailoverHistoryStore {
  const withDeadline = (signal: AbortSignal) =>
    AbortSignal.any([signal, abortAfter(linkTimeoutMs(TIMEOUT_MS, "storeRequest", storeClient))]);

  async function entries(prefix: string, signal: AbortSignal): Promise<readonly StoreEntry[] | null> {
    const readOutcome = await storeClient.readKeys({ prefixes: [prefix] }, withDeadline(signal));
    return readOutcome.kind === "done"
      ? readOutcome.value.entries.filter(({ key }) => key.startsWith(prefix))
      : null;
  }

  async function writeOnce(
    prefix: string,
    name: string,
    value: unknown,
    signal: AbortSignal,
  ): Promise<boolean> {
    const existing = await entries(prefix, signal);
    if (existing === null) return false;
    const key = prefix + name;
    if (existing.some((entry) => entry.key === key)) return true;
    const prunedEntries = entriesToPrune(existing, HISTORY_ENTRIES_MAX - 1);
    const swapOutcome = await storeClient.swap(
      author,
      currentHost().newId(),
      {
        compare: [{ key, revision: 0 }],
        write: [
          { key, value: JSON.stringify(value) },
          ...prunedEntries.map((entry) => ({ key: entry.key, value: null })),
        ],
      },
      withDeadline(signal),
    );
    return swapOutcome.kind === "swapped";
  }

  const parseEntries = <T>(schema: z.ZodType<T>, storeEntries: readonly StoreEntry[]): T[] =>
    storeEntries.flatMap(({ value }) => {
      const parsed = schema.safeParse(JSON.parse(value));
      return parsed.success ? [parsed.data] : [];
    });

  return {
    async read(signal) {
      // One read, so that an epoch that has ended cannot seem to lack the record of its application's start.
      const readOutcome = await storeClient.readKeys(
        { prefixes: [HISTORY_PREFIX, FORCED_RECOVERIES_PREFIX] },
        withDeadline(signal),
      );
      if (readOutcome.kind !== "done") return null;
      const parse = <T>(schema: z.ZodType<T>, prefix: string): T[] =>
        parseEntries(
          schema,
          readOutcome.value.entries.filter(({ key }) => key.startsWith(prefix)),
        );
      return {
        openedEpochs: parse(openedSchema, OPENED_PREFIX),
        applicationStarts: parse(startedSchema, STARTED_PREFIX),
        rejoins: parse(rejoinedSchema, REJOINED_PREFIX),
        forcedRecoveries: parse(forcedRecoverySchema, FORCED_RECOVERIES_PREFIX),
        reviews: parse(reviewedSchema, REVIEWED_PREFIX),
        termEnds: parse(termEndSchema, TERM_END_PREFIX),
        observations: parse(observationSchema, OBSERVED_PREFIX),
      };
    },
    recordTermEnd: (record, signal) =>
      writeOnce(TERM_END_PREFIX, `${sortableEpoch(record.epoch)}-${record.site}`, record, signal),
    recordObservation: (record, signal) =>
      writeOnce(`${OBSERVED_PREFIX}${record.site}/`, sortableEpoch(record.epoch), record, signal),
    recordOpened: (record, signal) => writeOnce(OPENED_PREFIX, sortableEpoch(record.epoch), record, signal),
    recordStart: (record, signal) => writeOnce(STARTED_PREFIX, sortableEpoch(record.epoch), record, signal),
    recordRejoin: (record, signal) =>
      writeOnce(REJOINED_PREFIX, `${sortableEpoch(record.epoch)}-${record.site}`, record, signal),
    recordReview: (record, signal) =>
      writeOnce(REVIEWED_PREFIX, [...record.epochs.map(sortableEpoch), record.at].join("-"), record, signal),
  };
}

// Records history entries in the background when this site opens an epoch or rejoins as a standby. This is best effort:
// an entry can be lost if the store is unavailable or the agent exits.

interface HistoryRecorderOptions {
  readonly site: string;
  readonly storeClient: StoreClient;
  readonly author: string;
  /** A review is written while this recorder may be writing another entry. */
  readonly reviewAuthor: string;
  readonly hasApplicationStarted?: ((epoch: number) => boolean) | undefined;
  readonly decisions: DecisionLoop;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface FailoverHistoryRecorder {
  readonly read: FailoverHistoryStore["read"];
  /** Records that the local member has rejoined as a standby. */
  recordRejoin(rejoin: Omit<RejoinRecord, "site" | "at">): void;
  recordTermEnd(record: TermEndRecord): void;
  recordObservation(record: ObservationRecord): void;
  /** Returns whether the review is stored. */
  recordReview(review: Omit<LossReviewRecord, "at">): Promise<boolean>;
  run(): Promise<void>;
}

interface PendingEntry {
  readonly what: string;
  write(): Promise<boolean>;
}

const POLL_MS = 300;
const WAITING_MAX = 48;
const STARTED_WITHIN_MS = 3_600_000;

export function startFailoverHistoryRecorder(options: HistoryRecorderOptions): FailoverHistoryRecorder {
  const { site, storeClient, author, decisions, clock, log, signal } = options;
  const historyStore = openFailoverHistoryStore(storeClient, author);
  let pending: readonly PendingEntry[] = [];
  let recordedEpoch = 0;
  let awaitedStart: { readonly epoch: number; readonly untilMs: number } | null = null;

  async function writeOpened(): Promise<void> {
    const { view, member } = decisions.state();
    const epochRecord = view?.epoch?.value;
    const isPrimary = epochRecord?.phase === "opened" && epochRecord.primary === site;
    if (!isPrimary || member.promotedEpoch !== epochRecord.epoch || recordedEpoch === epochRecord.epoch)
      return;
    const stored = await historyStore.read(signal);
    if (stored === null) return;
    const { epoch, fromEpoch = epoch - 1, acceptedLoss, unverifiableRestart, restartedVoters } = epochRecord;
    const previous = stored.openedEpochs
      .filter((each) => each.epoch < epoch)
      .toSorted((a, b) => b.epoch - a.epoch)[0];
    // A primary that fails at once leaves no entry. The epochs of a forced recovery begin with one that never served.
    const isPreviousMissing =
      previous?.epoch !== fromEpoch && generationOfEpoch(previous?.epoch ?? 0) === generationOfEpoch(epoch);
    // Voters of earlier epochs belong to the entries of earlier failovers.
    const unchecked = Object.entries(epochRecord.uncheckedVoters ?? {}).filter(
      ([, votedEpoch]) => votedEpoch >= (previous?.epoch ?? 0),
    );
    const entry = {
      epoch,
      at: clock.wall(),
      from: isPreviousMissing ? null : (previous?.to ?? null),
      to: site,
      acceptedLoss,
      ...(unchecked.length === 0 ? {} : { uncheckedVoters: Object.fromEntries(unchecked) }),
      ...(unverifiableRestart === undefined ? {} : { unverifiableRestart }),
      ...(restartedVoters === undefined ? {} : { restartedVoters }),
      ...(epochRecord.unprotected === undefined ? {} : { unprotected: epochRecord.unprotected }),
    };
    if (!(await historyStore.recordOpened(entry, signal))) return;
    recordedEpoch = epoch;
    awaitedStart = { epoch, untilMs: clock.nowMs() + STARTED_WITHIN_MS };
  }

  async function writeStart(): Promise<void> {
    if (awaitedStart === null || options.hasApplicationStarted === undefined) return;
    const { epoch, untilMs } = awaitedStart;
    const hasStarted = options.hasApplicationStarted(epoch);
    if (!hasStarted && clock.nowMs() < untilMs) return;
    if (await historyStore.recordStart({ epoch, hasStarted }, signal)) awaitedStart = null;
  }

  function enqueue(entry: PendingEntry): void {
    if (pending.length >= WAITING_MAX)
      log.warning(
        `dropped a history entry, because the consensus store does not answer: ${pending[0]?.what}`,
      );
    pending = [...pending, entry].slice(-WAITING_MAX);
  }

  async function writePending(): Promise<void> {
    for (const entry of pending) {
      if (!(await entry.write())) return;
      pending = pending.filter((each) => each !== entry); // More entries may have arrived meanwhile.
    }
  }

  return {
    read: historyStore.read,
    recordRejoin(rejoin) {
      const record = { site, at: clock.wall(), ...rejoin };
      enqueue({ what: rejoin.what, write: () => historyStore.recordRejoin(record, signal) });
    },
    recordTermEnd: (record) =>
      enqueue({
        what: `why epoch ${record.epoch} ended`,
        write: () => historyStore.recordTermEnd(record, signal),
      }),
    recordObservation: (record) =>
      enqueue({
        what: `the timeline of epoch ${record.epoch}`,
        write: () => historyStore.recordObservation(record, signal),
      }),
    recordReview: (review) =>
      openFailoverHistoryStore(storeClient, options.reviewAuthor).recordReview(
        { ...review, at: clock.wall() },
        signal,
      ),
    async run() {
      while (!signal.aborted) {
        await writeStart();
        await writeOpened();
        await writePending();
        await coalescedSleep(clock, POLL_MS, signal);
      }
    },
  };
}
