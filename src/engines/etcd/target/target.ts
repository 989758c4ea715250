// Measures a user-managed etcd cluster from outside. Each operation is one call to one member, sent once.
import { withOwnConnection } from "../../shared/own-connection.ts";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type { EtcdConnection } from "../../../platform/protocols/etcd/connection.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
  Maintenance,
  type StatusResponse,
} from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { prefixRangeEnd } from "../../../platform/protocols/etcd/prefix-end.ts";
import type {
  MeasurementTarget,
  TargetOptions,
  TestConnection,
  TestResponse,
  TestRequest,
} from "../../contracts/engine.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import { etcdObservation } from "../member.ts";
import { PERMISSION_DENIED_CODE, etcdDialer } from "./connect.ts";
import {
  ALL_RUNS_PREFIX,
  encodeUtf8,
  type KeyRange,
  splitKeyRanges,
  runPrefix,
  decodeUtf8,
  prefixRange,
} from "./keys.ts";
import { resolveEtcdConnection } from "./connection-config.ts";
import { etcdClientOver } from "../client.ts";

const DURABILITY = "Raft: a majority of the members has flushed the write to its WAL";
/** A member counts all remaining keys for every page, so pages are large: about 2 MB each. */
const PAGE_KEYS = 20_000;
const DELETE_BATCH_KEYS = 1_000;
const LEFTOVERS_MAX = 1_000;

/**
 * Database space per write. Measured at 104 to 112 bytes with 3.6.16 (20 000 of each kind); more if pages are half
 * full.
 */
const ETCD_BYTES_PER_WRITE = 250;
/** A full etcd rejects all writes until an operator disarms its alarm, so a run needs a wide margin. */
const ETCD_FREE_BYTES_MIN = 256 * 1024 * 1024;
const DEFAULT_QUOTA_BYTES = 2n * 1024n ** 3n;

const STATUS_DENIED =
  "this user may not call Maintenance.Status, so the version, free quota and alarms were not checked; check them as root with `etcdctl endpoint status`";

/** Returns null if the quota is disabled (negative) or not reported (before etcd 3.6). */
function quotaSpace({ version, dbSize, dbSizeInUse, dbSizeQuota }: StatusResponse) {
  // etcd 3.6.0 to 3.6.5 report the default quota as 0.
  const quota = dbSizeQuota === 0n && version.startsWith("3.6.") ? DEFAULT_QUOTA_BYTES : dbSizeQuota;
  if (quota <= 0n) return null;
  // The quota applies to the file's size, but free pages in the file are reused first.
  return { quotaBytes: Number(quota), freeBytes: dbSize >= quota ? 0 : Number(quota - dbSizeInUse) };
}

const ALARMS: Readonly<Record<string, string>> = {
  NOSPACE:
    "the NOSPACE alarm is active: the database reached its quota (etcdctl compact, defrag, then alarm disarm)",
  CORRUPT: "the CORRUPT alarm is active: the members' data differs (etcdctl alarm list names the member)",
};

/** Returns null if the cluster accepts writes. */
function etcdReadOnlyReason(alarms: readonly string[]): string | null {
  const [first] = alarms;
  return first === undefined ? null : (ALARMS[first] ?? `the ${first} alarm is active`);
}

const formatMegabytes = (bytes: number): string => `${Math.floor(bytes / 1e6).toLocaleString("en")} MB`;

export async function openEtcdTarget(options: TargetOptions): Promise<MeasurementTarget> {
  const displayUrl = redactedUrl(options.url);
  const config = await resolveEtcdConnection(options);
  const { login } = config;
  const open = etcdDialer(config);
  const keyPrefix = runPrefix(options.run);

  const refused = (code: ErrorCode, what: string, next: string) =>
    definiteFailure(code, what, displayUrl, next);

  /** Runs an infrequent request on a connection of its own. */
  async function withConnection<T>(
    signal: AbortSignal,
    use: (connection: EtcdConnection) => Promise<Outcome<T>>,
  ): Promise<Outcome<T>> {
    const result = await withOwnConnection(open, (connection) => connection.end())(signal, use);
    return result.kind !== "done" && result.failure.code === PERMISSION_DENIED_CODE ? denied() : result;
  }

  const denied = () => {
    const user = login?.name ?? "USER";
    return refused(
      "TARGET_RIGHT_MISSING",
      `${login === null ? "this client" : `user ${user}`} may not read and write keys under ${ALL_RUNS_PREFIX}`,
      `run as the root user: etcdctl role add outlast; etcdctl role grant-permission outlast --prefix=true readwrite ${ALL_RUNS_PREFIX}; etcdctl user grant-role ${user} outlast`,
    );
  };

  /**
   * Checks for all the permissions that a run needs. The transaction changes nothing, because no version is below 0.
   */
  const checkPermissions = async (connection: EtcdConnection, signal: AbortSignal): Promise<Outcome> => {
    const allRuns = prefixRange(ALL_RUNS_PREFIX);
    const compare = [compareVersionsToZero(allRuns, Compare_CompareResult.LESS)];
    const success = [{ request: { case: "requestDeleteRange" as const, value: allRuns } }];
    const result = await connection.call(KV.method.txn, { compare, success }, { signal, readOnly: true });
    return mapOutcome(result, () => undefined);
  };

  const keysOf = async (connection: EtcdConnection, range: KeyRange, limit: number, signal: AbortSignal) =>
    mapOutcome(
      await connection.call(
        KV.method.range,
        { ...range, limit: BigInt(limit), keysOnly: true },
        { signal, readOnly: true },
      ),
      ({ kvs, more }) => ({ keys: kvs.map(({ key }) => key), more }),
    );

  return {
    displayUrl,
    supportsRegisters: true,
    inspect: (signal) =>
      withConnection(signal, async (connection) => {
        const status = await connection.call(Maintenance.method.status, {}, { signal, readOnly: true });
        // Status requires the root role in etcd 3.5.28 to 3.5.31 and 3.6.0 to 3.6.11.
        if (status.kind !== "done" && status.failure.code !== PERMISSION_DENIED_CODE) return status;
        const permitted = await checkPermissions(connection, signal);
        if (permitted.kind !== "done") return permitted;
        const writesTo = `keys under ${keyPrefix}${login === null ? "" : `, as user ${login.name}`}`;
        if (status.kind !== "done")
          return done({
            product: "etcd",
            writesTo,
            durability: DURABILITY,
            warnings: [STATUS_DENIED],
            readOnly: null,
          });
        const readOnly = etcdReadOnlyReason(etcdObservation(status.value, []).alarms);
        const space = quotaSpace(status.value);
        if (readOnly === null && space !== null && space.freeBytes < ETCD_FREE_BYTES_MIN)
          return refused(
            "TARGET_ALMOST_FULL",
            `only ${formatMegabytes(space.freeBytes)} of the ${formatMegabytes(space.quotaBytes)} quota are free, and etcd rejects all writes once the quota is reached`,
            "free space (etcdctl compact, then etcdctl defrag), or raise --quota-backend-bytes",
          );
        const capacity =
          space === null
            ? ""
            : ` (space for ${Math.floor(space.freeBytes / ETCD_BYTES_PER_WRITE / 1e5) / 10} million writes)`;
        return done({
          product: `etcd ${status.value.version}`,
          writesTo: writesTo + capacity,
          durability: DURABILITY,
          readOnly,
        });
      }),
    prepare: (signal) =>
      withConnection(signal, async (connection) => {
        const compare = [compareVersionsToZero(prefixRange(keyPrefix), Compare_CompareResult.EQUAL)];
        const marker = { key: encodeUtf8(`${keyPrefix}made`), value: encodeUtf8("by outlast measure") };
        const success = [{ request: { case: "requestPut" as const, value: marker } }];
        const result = await connection.call(KV.method.txn, { compare, success }, { signal });
        if (result.kind !== "done") return result;
        if (result.value.succeeded) return done(undefined);
        return refused(
          "RUN_EXISTS",
          `keys under ${keyPrefix} already exist`,
          "remove the earlier run with `outlast measure clean`",
        );
      }),
    connect: async (signal) =>
      mapOutcome(
        await open(signal),
        (connection): TestConnection => ({
          send: (request, requestSignal) => sendEtcdRequest(connection, keyPrefix, request, requestSignal),
          isClosed: connection.ended,
          end: connection.end,
        }),
      ),
    list: (after, signal) =>
      withConnection(signal, async (connection) => {
        const journal = `${keyPrefix}journal/`;
        const range = prefixRange(journal, after === null ? null : journal + after);
        return mapOutcome(await keysOf(connection, range, PAGE_KEYS, signal), ({ keys, more }) => {
          const ids = keys.map((key) => decodeUtf8(key).slice(journal.length));
          return { ids, next: more ? (ids.at(-1) ?? null) : null };
        });
      }),
    listRuns: (signal) =>
      withConnection(signal, async (connection) => {
        const runs: string[] = [];
        let range = prefixRange(ALL_RUNS_PREFIX);
        while (runs.length < LEFTOVERS_MAX) {
          const page = await keysOf(connection, range, 1, signal);
          if (page.kind !== "done") return page;
          const [key] = page.value.keys;
          if (key === undefined) break;
          const run = decodeUtf8(key).slice(ALL_RUNS_PREFIX.length).split("/")[0] ?? "";
          runs.push(run);
          range = { key: prefixRangeEnd(encodeUtf8(runPrefix(run))), rangeEnd: range.rangeEnd };
        }
        return done(runs);
      }),
    remove: (run, signal) =>
      withConnection(signal, async (connection) => {
        for (;;) {
          const page = await keysOf(connection, prefixRange(runPrefix(run)), PAGE_KEYS, signal);
          if (page.kind !== "done") return page;
          for (const range of splitKeyRanges(page.value.keys, DELETE_BATCH_KEYS)) {
            const removed = await connection.call(KV.method.deleteRange, range, { signal });
            if (removed.kind !== "done") return removed;
          }
          if (!page.value.more) return done(undefined);
        }
      }),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

/** Compares the version of every key in the range with 0. */
const compareVersionsToZero = ({ key, rangeEnd }: KeyRange, result: Compare_CompareResult) => ({
  key,
  rangeEnd,
  result,
  target: Compare_CompareTarget.VERSION,
  targetUnion: { case: "version" as const, value: 0n },
});

/** Translates a request of the test client into etcd calls. `keyPrefix` is the run's key prefix. */
async function sendEtcdRequest(
  { call, end }: Pick<EtcdConnection, "call" | "end">,
  keyPrefix: string,
  request: TestRequest,
  signal: AbortSignal,
): Promise<Outcome<TestResponse>> {
  const client = etcdClientOver({ call, [Symbol.asyncDispose]: async () => end() });
  const register = (key: string) => `${keyPrefix}registers/${key}`;
  switch (request.op) {
    case "append": {
      const key = `${keyPrefix}journal/${request.id}`;
      const put = await call(KV.method.put, { key: encodeUtf8(key), prevKv: true }, { signal });
      if (put.kind !== "done" || put.value.prevKv === undefined) return mapOutcome(put, () => true);
      return failureOutcome({
        code: "SENT_TWICE",
        definite: false,
        what: "the key already exists: a proxy may be retrying writes",
        where: key,
        next: "check whether a proxy in front of etcd retries writes",
      });
    }
    case "write":
      return mapOutcome(await client.write(register(request.key), request.value, signal), () => true);
    case "read":
      return mapOutcome(
        await client.read(register(request.key), "linearizable", signal),
        ({ value }) => value,
      );
    case "cas": {
      const change = { key: register(request.key), from: request.from, to: request.to };
      return mapOutcome(await client.compareAndSet([change], signal), ({ value }) => value);
    }
    default:
      return request satisfies never;
  }
}
