// Measures Consul's key/value store from outside, through the HTTP API of its agents.
import * as z from "zod";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { parseTargetHost } from "../../connection-string/syntax.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import type { OpenTarget, TargetFacts, TestConnection } from "../../contracts/target.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { createHttpApi, responseBody, type TlsAdvice } from "../../shared/http-api.ts";
import {
  type ConsulConnectionConfig,
  type ConsulConsistency,
  resolveConsulConnection,
} from "./connection-config.ts";
import { consulError } from "./errors.ts";
import {
  ALL_RUNS_PREFIX,
  BUCKETS,
  bucketPrefix,
  bucketPrefixes,
  markerKey,
  runPrefix,
  SENTINEL,
} from "./keys.ts";
import {
  callConsul,
  type ConsulSession,
  listNames,
  readKey,
  scopedPath,
  sendConsulRequest,
} from "./requests.ts";

const TLS_ADVICE: TlsAdvice = {
  trustCa:
    "specify the CA certificate with CONSUL_CACERT or ?ca-file=FILE, and the certificate's name with ?tls-server-name=NAME",
  presentCertificate: "set CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY to your client certificate and its key",
  checkScheme: "use consul+https:// for the agent's HTTPS port, and consul:// for its HTTP port",
};

const READS: Readonly<Record<ConsulConsistency, string>> = {
  consistent: "the leader confirms its leadership before each read",
  default: "the leader serves reads, which can be stale just after it has lost its leadership",
  stale: "any server serves reads, which can be stale",
};

const AGENT = z.object({
  Config: z.object({ Version: z.string(), Datacenter: z.string() }),
  DebugConfig: z.object({ DevMode: z.boolean().optional() }).optional(),
});

export const openConsulTarget: OpenTarget = async (options) => {
  const { url, run } = options;
  const displayUrl = redactedUrl(url);
  const config = await resolveConsulConnection(options);
  const api = createHttpApi(config, TLS_ADVICE, (connection, signal) =>
    servesReads({ connection, config, signal }),
  );
  const withSession = <T>(signal: AbortSignal, use: (session: ConsulSession) => Promise<Outcome<T>>) =>
    api.once(signal, (connection) => use({ connection, config, signal }));

  return {
    displayUrl,
    supportsRegisters: true,
    inspect: (signal) => withSession(signal, (session) => inspect(session, config, run)),
    prepare: (signal) => withSession(signal, (session) => createRun(session, run, displayUrl)),
    connect: async (signal) =>
      mapOutcome(
        await api.open(signal),
        (connection): TestConnection => ({
          send: (request, requestSignal) =>
            sendConsulRequest({ connection, config, signal: requestSignal }, run, request),
          isClosed: connection.ended,
          end: connection.end,
        }),
      ),
    list: (after, signal) =>
      withSession(signal, async (session) => {
        const bucket = Number(after ?? 0);
        const ids = await listBucket(session, bucketPrefix(run, bucket));
        return mapOutcome(ids, (bucketIds) => ({
          ids: bucketIds,
          next: bucket + 1 < BUCKETS ? String(bucket + 1) : null,
        }));
      }),
    listRuns: (signal) =>
      withSession(signal, async (session) => {
        const permissionCheck = await readKey(session, ALL_RUNS_PREFIX, "consistent");
        if (permissionCheck.kind !== "done") return permissionCheck;
        return mapOutcome(await listNames(session, ALL_RUNS_PREFIX), (names) =>
          names.flatMap((name) => /^([a-z0-9]+)\/$/.exec(name)?.[1] ?? []),
        );
      }),
    remove: (leftoverRun, signal) =>
      withSession(signal, async (session) => {
        // A recursive delete blocks all other writes while it is applied, so the buckets are deleted one by one.
        for (const prefix of [...bucketPrefixes(leftoverRun), runPrefix(leftoverRun)]) {
          const path = scopedPath(session, `kv/${prefix}`, "recurse");
          const removed = await callConsul(session, { method: "DELETE", path }, z.literal(true));
          if (removed.kind !== "done") return removed;
        }
        return done(undefined);
      }),
    leader: (signal) =>
      withSession(signal, async (session) =>
        mapOutcome(await raftLeader(session), (address) => {
          const host = parseTargetHost(address)?.host;
          // Consul reports only the Raft port. The servers are assumed to use the same HTTP port.
          return host ? { host, port: session.connection.server.port } : null;
        }),
      ),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
};

/**
 * Knowing the leader is not enough: after a partition, a server follows the leader's log long before it can forward
 * requests to it. An agent that rejects the token is accepted, so that the real request reports the error.
 */
async function servesReads(session: ConsulSession): Promise<Outcome> {
  const read = await readKey(
    session,
    ALL_RUNS_PREFIX,
    session.config.consistency === "stale" ? "stale" : "default",
  );
  return read.kind === "done" || read.failure.code === "TARGET_RIGHT_MISSING" ? done(undefined) : read;
}

/** Returns the leader's Raft address, or "" if the agent knows none. Needs no token. */
const raftLeader = (session: ConsulSession): Promise<Outcome<string>> =>
  callConsul(session, { method: "GET", path: scopedPath(session, "status/leader") }, z.string());

async function inspect(
  session: ConsulSession,
  config: ConsulConnectionConfig,
  run: string,
): Promise<Outcome<TargetFacts>> {
  const peers = await callConsul(
    session,
    { method: "GET", path: scopedPath(session, "status/peers") },
    z.array(z.string()),
  );
  if (peers.kind !== "done") return peers;
  const permissionCheck = await readKey(session, markerKey(run), config.readBack);
  if (permissionCheck.kind !== "done") return permissionCheck;
  const response = await session.connection.request(
    { method: "GET", path: "/v1/agent/self" },
    session.signal,
  );
  if (response.kind !== "done") return response;
  // A run does not need agent:read.
  const { status } = response.value;
  if (status !== 200 && status !== 403) return consulError(response.value);
  const agent = status === 200 ? responseBody(AGENT, response.value) : done(null);
  if (agent.kind !== "done") return agent;
  const datacenter = config.datacenter ?? agent.value?.Config.Datacenter;
  const servers = peers.value.length;
  const holders = servers === 1 ? "the only server has" : `a majority of the ${servers} servers has`;
  return done({
    product: agent.value === null ? "Consul" : `Consul ${agent.value.Config.Version}`,
    writesTo: `keys under ${runPrefix(run)}${datacenter === undefined ? "" : ` in datacenter ${datacenter}`}`,
    durability: `${holders} the write in its Raft log; consistency=${config.consistency}: ${READS[config.consistency]}`,
    warnings:
      agent.value?.DebugConfig?.DevMode === true
        ? ["the agent runs with -dev, and keeps its data only in memory"]
        : [],
    readOnly: null,
  });
}

/** Creates the marker and the sentinels in one transaction. */
async function createRun(session: ConsulSession, run: string, displayUrl: string): Promise<Outcome> {
  const keys = [markerKey(run), ...bucketPrefixes(run).map((prefix) => prefix + SENTINEL)];
  const body = JSON.stringify(keys.map((Key) => ({ KV: { Verb: "cas", Key, Index: 0 } })));
  const response = await session.connection.request(
    { method: "PUT", path: scopedPath(session, "txn"), body },
    session.signal,
  );
  if (response.kind !== "done") return response;
  const { status, text } = response.value;
  if (status === 200) return done(undefined);
  if (status !== 409 || !text.includes("index is stale")) return consulError(response.value);
  const next = "remove the earlier run with `outlast measure clean`";
  return definiteFailure("RUN_EXISTS", `keys under ${runPrefix(run)} already exist`, displayUrl, next);
}

/** Fails unless the listing is known to be complete. */
async function listBucket(session: ConsulSession, prefix: string): Promise<Outcome<readonly string[]>> {
  const listed = await listNames(session, prefix);
  if (listed.kind !== "done") return listed;
  const ids = listed.value.filter((name) => name !== SENTINEL);
  if (ids.length < listed.value.length) return done(ids);
  const sentinel = await readKey(session, prefix + SENTINEL, session.config.readBack);
  if (sentinel.kind !== "done") return sentinel;
  // The token may read the sentinel, so it is really gone, for example after the restore of an older snapshot.
  if (sentinel.value === null) return done(ids);
  const next = `check that the token's policies allow reading all of ${ALL_RUNS_PREFIX}`;
  return definiteFailure("READ_BACK_PARTIAL", "the listing omits a key that exists", prefix, next);
}
