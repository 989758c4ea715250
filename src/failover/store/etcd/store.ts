// Implements the store across sites as a client of one etcd member. Requests are never retried; to use another member,
// an agent opens another store. A watch requests progress continually, so it ends if the member is partitioned, has
// lost its leader or has compacted the changes.
import { mapOutcome } from "../../../core/outcome.ts";
import { type EtcdClient, startEtcdClient } from "../../../platform/protocols/etcd/client.ts";
import { ETCD_SESSION_TIMINGS } from "../../../platform/protocols/etcd/sessions.ts";
import { prefixRangeEnd } from "../../../platform/protocols/etcd/prefix-end.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
  type RangeResponse,
  type ResponseHeader,
  Watch,
  type WatchResponse,
} from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { Event_EventType, type KeyValue } from "../../../platform/protocols/etcd/generated/mvccpb/kv_pb.ts";
import { type Clock, systemClock } from "../../../platform/runtime/clock.ts";
import {
  assertSwap,
  authorCellKey,
  type StoreChange,
  type ConsensusStore,
  type StoreEntry,
  type SwapResult,
} from "../contract.ts";
import { etcdWatchItems } from "./watch.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface EtcdStoreOptions extends LinkDelay {
  readonly clock?: Clock;
  /** A prefix for every key, so that several workloads can share a cluster. */
  readonly root: string;
  readonly progressIntervalMs?: number;
  /** A watch ends if it receives nothing for this long. */
  readonly silenceTimeoutMs?: number;
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (raw: Uint8Array): string => new TextDecoder().decode(raw);

const idOf = (header: ResponseHeader | undefined): string => (header?.clusterId ?? 0n).toString(16);
const revisionOf = (header: ResponseHeader | undefined): number => Number(header?.revision ?? 0n);

export function openEtcdStore(address: string, port: number, options: EtcdStoreOptions): ConsensusStore {
  const {
    clock = systemClock,
    root,
    progressIntervalMs = 300,
    silenceTimeoutMs = linkTimeoutMs(1_000, "request", options),
  } = options;
  const pingTimeoutMs = linkTimeoutMs(ETCD_SESSION_TIMINGS.pingTimeoutMs, "message", options);
  const etcd: EtcdClient = startEtcdClient(address, port, {
    clock,
    timings: { ...ETCD_SESSION_TIMINGS, pingTimeoutMs },
  });
  const lifetime = new AbortController();
  const keyOf = (name: string): Uint8Array => bytes(root + name);
  const nameOf = (raw: Uint8Array): string => text(raw).slice(root.length);
  const entryOf = ({ key, value, modRevision }: KeyValue): StoreEntry => ({
    key: nameOf(key),
    value: text(value),
    revision: Number(modRevision),
  });
  const rangeOf = (response: { value?: unknown } | undefined): RangeResponse | undefined =>
    response?.value as RangeResponse | undefined;
  const revisionIs = (name: string, revision: number) => ({
    key: keyOf(name),
    target: Compare_CompareTarget.MOD,
    result: Compare_CompareResult.EQUAL,
    targetUnion: { case: "modRevision" as const, value: BigInt(revision) },
  });
  const range = (key: Uint8Array, rangeEnd?: Uint8Array) => ({
    request: { case: "requestRange" as const, value: rangeEnd === undefined ? { key } : { key, rangeEnd } },
  });

  return {
    async read({ keys = [], prefixes = [] }, signal) {
      const success = [
        ...keys.map((key) => range(keyOf(key))),
        ...prefixes.map((prefix) => range(keyOf(prefix), prefixRangeEnd(keyOf(prefix)))),
      ];
      // A read-only transaction in etcd is linearizable and returns all keys at one revision.
      const outcome = await etcd.call(
        KV.method.txn,
        { success },
        { signal, readOnly: true, requireLeader: true },
      );
      return mapOutcome(outcome, ({ header, responses }) => ({
        storeId: idOf(header),
        revision: revisionOf(header),
        entries: unique(responses.flatMap(({ response }) => (rangeOf(response)?.kvs ?? []).map(entryOf))),
      }));
    },

    async swap(swap, signal) {
      assertSwap(swap);
      const cellKey = authorCellKey(swap.author);
      const compare = [
        revisionIs(cellKey, swap.cellRevision),
        ...swap.compare.map(({ key, revision }) => revisionIs(key, revision)),
      ];
      const success = [...swap.write, { key: cellKey, value: swap.token }].map(({ key, value }) =>
        value === null
          ? { request: { case: "requestDeleteRange" as const, value: { key: keyOf(key) } } }
          : { request: { case: "requestPut" as const, value: { key: keyOf(key), value: bytes(value) } } },
      );
      const failure = [cellKey, ...swap.compare.map(({ key }) => key)].map((key) => range(keyOf(key)));
      const outcome = await etcd.call(
        KV.method.txn,
        { compare, success, failure },
        { signal, requireLeader: true },
      );
      return mapOutcome(outcome, ({ header, succeeded, responses }): SwapResult => {
        const version = { storeId: idOf(header), revision: revisionOf(header) };
        if (succeeded) return { kind: "swapped", ...version };
        const [cell, ...currentKvs] = responses.map(({ response }) => rangeOf(response)?.kvs[0]);
        return {
          kind: "refused",
          ...version,
          cell: cell === undefined ? null : { token: text(cell.value), revision: Number(cell.modRevision) },
          currentEntries: currentKvs.filter((kv) => kv !== undefined).map(entryOf),
        };
      });
    },

    watch(prefix, afterRevision, signal) {
      const startKey = keyOf(prefix);
      return etcdWatchItems({
        afterRevision,
        clock,
        signal: AbortSignal.any([signal, lifetime.signal]),
        progressIntervalMs,
        silenceTimeoutMs,
        // Start at the last known revision rather than the next, because etcd ignores progress requests for a future
        // revision.
        create: {
          key: startKey,
          rangeEnd: prefixRangeEnd(startKey),
          startRevision: BigInt(Math.max(1, afterRevision)),
        },
        open: (input, streamSignal) =>
          etcd.stream(Watch.method.watch, input, { signal: streamSignal, requireLeader: true }),
        storeIdOf: ({ header }) => idOf(header),
        changesOf: ({ events }: WatchResponse) =>
          events.map(
            ({ type, kv }): StoreChange => ({
              key: nameOf(kv?.key ?? new Uint8Array()),
              value: type === Event_EventType.DELETE ? null : text(kv?.value ?? new Uint8Array()),
              revision: Number(kv?.modRevision ?? 0n),
            }),
          ),
      });
    },

    async [Symbol.asyncDispose]() {
      lifetime.abort();
      await etcd[Symbol.asyncDispose]();
    },
  };
}

const unique = (entries: readonly StoreEntry[]): StoreEntry[] => [
  ...new Map(entries.map((entry) => [entry.key, entry])).values(),
];
