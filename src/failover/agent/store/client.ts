// The agent's client for the store. It tries the local member first, and the others if that one is slow or fails. Reads
// may go to several members at once. A swap goes to one, and an unknown outcome is settled by its token
// (store/settle.ts).
import type { Failure, Outcome } from "../../../core/outcome.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import {
  type AuthorCell,
  authorCellKey,
  type ConsensusStore,
  type StoreEntry,
  type StoreView,
  type WatchItem,
} from "../../store/contract.ts";
import { settleSwap } from "../../store/settle.ts";
import { STATE_PREFIX, type StateSwap } from "./state-records.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface StoreClientOptions extends LinkDelay {
  readonly memberClients: readonly ConsensusStore[];
  /** Whether the member with this index may be used now. The default is all of them, and the first always must be. */
  readonly mayUse?: (memberIndex: number) => boolean;
  /** Every swap fails in a store that has one of these keys. */
  readonly forbiddenKeys?: readonly string[];
  /** This agent's swap authors, each with its own cell. */
  readonly authors: readonly string[];
  /** The next member is tried after this long without a response. */
  readonly retryMs: number;
  /** Only one member votes. A watch on the other delivers nothing, so the client then watches the next member. */
  readonly isSingleVoter?: boolean;
  readonly clock: Clock;
}

export type SwapOutcome =
  | { readonly kind: "swapped"; readonly revision: number }
  /** `currentEntries` holds the compared keys. It is null if the swap is only known not to have been applied. */
  | { readonly kind: "refused"; readonly currentEntries: readonly StoreEntry[] | null }
  | { readonly kind: "unknown" };

/** The outcome of a swap as the log reports it. */
export const SWAP_OUTCOMES = {
  swapped: "done",
  refused: "not applied",
  unknown: "outcome unknown",
} as const satisfies Record<SwapOutcome["kind"], string>;

/** The answer to a request whose swap has an unknown outcome. */
export const WRITE_UNCONFIRMED = {
  refused: "the request was sent to the consensus store, which has not confirmed it",
  isOutcomeUnknown: true,
} as const;

export interface StoreClient extends AsyncDisposable, LinkDelay {
  /** Reads all of the workload's state, linearizably. */
  read(signal: AbortSignal): Promise<Outcome<StoreView>>;
  readKeys(
    query: { readonly keys?: readonly string[]; readonly prefixes?: readonly string[] },
    signal: AbortSignal,
  ): Promise<Outcome<StoreView>>;
  /** Sends the swap once, to the member with this index (modulo their number). */
  attempt(
    author: string,
    token: string,
    swap: StateSwap,
    memberIndex: number,
    signal: AbortSignal,
  ): Promise<SwapOutcome>;
  /**
   * Tries each member in turn until one accepts the swap, and settles an unknown outcome. The signal bounds the time.
   */
  swap(author: string, token: string, swap: StateSwap, signal: AbortSignal): Promise<SwapOutcome>;
  /** Watches the local member, except as `isSingleVoter` describes. */
  watch(afterRevision: number, signal: AbortSignal): AsyncIterable<WatchItem>;
}

export function startStoreClient(options: StoreClientOptions): StoreClient {
  const { authors, retryMs, isSingleVoter = false, forbiddenKeys = [], clock } = options;
  const usableClients = () => options.memberClients.filter((_, index) => options.mayUse?.(index) !== false);
  const guard = forbiddenKeys.map((key) => ({ key, revision: 0 }));
  const swapMaxMs = linkTimeoutMs(SWAP_MAX_MS, "storeWrite", options);
  const cellRevisions = new Map<string, number>();
  const recordCell = (author: string, cell: Pick<AuthorCell, "revision"> | null) =>
    void cellRevisions.set(author, Math.max(cellRevisions.get(author) ?? 0, cell?.revision ?? 0));
  const storeAt = (index: number): ConsensusStore => {
    const memberClients = usableClients();
    const store = memberClients[index % memberClients.length];
    if (store === undefined) throw new RangeError("no store");
    return store;
  };

  /**
   * A hedged request that returns the first success. The next member is queried after `retryMs`, or at once after a
   * failure.
   */
  async function hedgedRequest<T>(
    request: (store: ConsensusStore, signal: AbortSignal) => Promise<Outcome<T>>,
    signal: AbortSignal,
  ): Promise<Outcome<T>> {
    const stopController = new AbortController();
    const combinedSignal = AbortSignal.any([signal, stopController.signal]);
    const memberClients = usableClients();
    const failures = memberClients.map(() => Promise.withResolvers<void>());
    let lastOutcome: Outcome<T> = { kind: "unknown", failure: TIMED_OUT };
    const requests = memberClients.map(async (store, index) => {
      const previousFailure = failures[index - 1];
      if (previousFailure !== undefined)
        await Promise.race([clock.sleep(index * retryMs, combinedSignal), previousFailure.promise]);
      if (combinedSignal.aborted) throw NOT_ANSWERED;
      const outcome = await request(store, combinedSignal);
      if (outcome.kind === "done") return outcome;
      lastOutcome = outcome;
      failures[index]?.resolve();
      throw NOT_ANSWERED;
    });
    try {
      return await Promise.any(requests);
      // oxlint-disable-next-line outlast/no-discarded-error -- All have failed, and the last failure is returned.
    } catch {
      return lastOutcome;
    } finally {
      stopController.abort(null); // An explicit reason avoids building an error.
    }
  }

  async function readKeys(
    query: { readonly keys?: readonly string[]; readonly prefixes?: readonly string[] },
    signal: AbortSignal,
  ): Promise<Outcome<StoreView>> {
    const keys = [...(query.keys ?? []), ...authors.map(authorCellKey)];
    const outcome = await hedgedRequest((store, each) => store.read({ ...query, keys }, each), signal);
    if (outcome.kind === "done")
      for (const author of authors)
        recordCell(author, outcome.value.entries.find(({ key }) => key === authorCellKey(author)) ?? null);
    return outcome;
  }

  async function send(
    store: ConsensusStore,
    author: string,
    token: string,
    { compare, write }: StateSwap,
    signal: AbortSignal,
  ) {
    const cellRevision = cellRevisions.get(author) ?? 0;
    const outcome = await store.swap(
      { author, token, cellRevision, compare: [...compare, ...guard], write },
      signal,
    );
    if (outcome.kind !== "done") return { outcome, cellRevision };
    const result = outcome.value;
    if (result.kind === "swapped") {
      recordCell(author, result);
      return { outcome, cellRevision, swapped: { kind: "swapped", revision: result.revision } as const };
    }
    recordCell(author, result.cell);
    // The cell has our token, so this swap was applied and its response was lost, which must have been on an earlier
    // connection.
    if (result.cell?.token === token)
      return { outcome, cellRevision, swapped: { kind: "swapped", revision: result.cell.revision } as const };
    return {
      outcome,
      cellRevision,
      swapped: { kind: "refused", currentEntries: result.currentEntries } as const,
    };
  }

  let watchedIndex = 0;
  async function* watch(afterRevision: number, signal: AbortSignal): AsyncGenerator<WatchItem> {
    let hasDelivered = false;
    for await (const item of storeAt(watchedIndex).watch(STATE_PREFIX, afterRevision, signal)) {
      hasDelivered ||= item.kind !== "ended";
      yield item;
    }
    if (isSingleVoter && !hasDelivered) watchedIndex += 1;
  }

  return {
    excessRoundTripMs: options.excessRoundTripMs,
    read: (signal) => readKeys({ prefixes: [STATE_PREFIX] }, signal),
    readKeys,
    async attempt(author, token, swap, memberIndex, signal) {
      const { outcome, swapped } = await send(storeAt(memberIndex), author, token, swap, signal);
      if (swapped !== undefined) return swapped;
      return outcome.kind === "failed" ? { kind: "refused", currentEntries: null } : { kind: "unknown" };
    },
    async swap(author, token, swap, signal) {
      for (const store of usableClients()) {
        const timeoutSignal = AbortSignal.any([signal, abortAfter(swapMaxMs)]);
        const { outcome, cellRevision, swapped } = await send(store, author, token, swap, timeoutSignal);
        if (swapped !== undefined) return swapped;
        if (outcome.kind === "failed") continue; // definitely not applied: try the next member
        let tries = 0;
        while (!signal.aborted) {
          tries += 1;
          const uncertainSwap = { author, token, cellRevision };
          // The time grows after each round of the members, in case the links are slower than the plan states.
          const settleMaxMs = swapMaxMs * Math.ceil(tries / usableClients().length);
          const settled = await settleSwap(
            storeAt(tries),
            uncertainSwap,
            `${token}?${tries}`,
            AbortSignal.any([signal, abortAfter(settleMaxMs)]),
          );
          if (settled.kind !== "done") {
            await clock.sleep(retryMs, signal);
            continue;
          }
          recordCell(author, settled.value.cell);
          if (settled.value.kind === "swapped") return { kind: "swapped", revision: settled.value.revision };
          return { kind: "refused", currentEntries: null };
        }
        return { kind: "unknown" };
      }
      return { kind: "refused", currentEntries: null };
    },
    watch,
    async [Symbol.asyncDispose]() {
      await Promise.all(options.memberClients.map((store) => store[Symbol.asyncDispose]()));
    },
  };
}

/** Longer than a quorum write takes between near sites. A partitioned member does not respond at all. */
const SWAP_MAX_MS = 250;

/** Only `Promise.any` sees it. It is shared, because every read would otherwise build two stack traces. */
const NOT_ANSWERED = new RangeError("this member has not answered, or was not needed");

const TIMED_OUT: Failure = {
  code: "STORE_NOT_ANSWERING",
  definite: true,
  what: "no member of the consensus store (etcd) answered in time",
  where: "store",
  next: "check the etcd members with 'outlast status': a quorum of them must be running and reachable",
};
