// Stores the records of workflows or of routine operations. A pending record lies under a fixed key, so that two cannot
// start concurrently. An ended one lies under its ID, and the last ENDED_MAX of those are kept.
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { currentHost } from "../../host.ts";
import type { StoreEntry } from "../../store/contract.ts";
import type { StoreClient } from "../store/client.ts";
import { entriesToPrune } from "../store/history.ts";
import type { StateSwap } from "../store/state-records.ts";

export interface RecordFormat<T> {
  readonly pendingKeys: readonly string[];
  readonly endedPrefix: string;
  /** Returns null for a record that a later release wrote. */
  readonly parse: (text: string) => T | null;
}

const ENDED_MAX = 128;
const TIMEOUT_MS = 2_000;

/** Every read returns null if the store did not respond. */
export function openRecordStore<T extends { readonly id: string }>(
  storeClient: Pick<StoreClient, "readKeys" | "swap" | "excessRoundTripMs">,
  author: string,
  { pendingKeys: keys, endedPrefix, parse }: RecordFormat<T>,
) {
  const timeoutMs = linkTimeoutMs(TIMEOUT_MS, "storeRequest", storeClient);
  const isEnded = ({ key }: StoreEntry): boolean => key.startsWith(endedPrefix);

  /** By default, reads the entries of all records. */
  async function read(
    signal: AbortSignal,
    query: Parameters<StoreClient["readKeys"]>[0] = { keys, prefixes: [endedPrefix] },
  ): Promise<readonly StoreEntry[] | null> {
    const outcome = await withTimeout(timeoutMs, signal, (bounded) => storeClient.readKeys(query, bounded));
    return outcome.kind === "done" ? outcome.value.entries : null;
  }

  const recordsIn = (entries: readonly StoreEntry[] | null) =>
    entries?.flatMap((entry) => {
      const value = keys.includes(entry.key) || isEnded(entry) ? parse(entry.value) : null;
      return value === null ? [] : [{ value, revision: entry.revision }];
    }) ?? null;

  return {
    read,
    all: async (signal: AbortSignal) => recordsIn(await read(signal)),
    async find(id: string, signal: AbortSignal): Promise<T | null> {
      const records = recordsIn(await read(signal, { keys: [...keys, endedPrefix + id] }));
      return records?.find(({ value }) => value.id === id)?.value ?? null;
    },
    swap: (swap: StateSwap, signal: AbortSignal) =>
      withTimeout(timeoutMs, signal, (bounded) =>
        storeClient.swap(author, currentHost().newId(), swap, bounded),
      ),
    endedWrite: (record: T) => ({ key: endedPrefix + record.id, value: JSON.stringify(record) }),
    /** The deletions that make space for one more ended record. */
    pruningWrites: (entries: readonly StoreEntry[]) =>
      entriesToPrune(entries.filter(isEnded), ENDED_MAX - 1).map(({ key }) => ({ key, value: null })),
  };
}
