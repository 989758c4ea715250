// Measures OpenSearch or Elasticsearch from outside, through the REST API that they have in common.
import * as z from "zod";
import { done, externalCode, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { endpointOrigin } from "../../../platform/protocols/http/connection.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import type { OpenTarget, PlannedRun, TargetFacts, TestConnection } from "../../contracts/target.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { type ApiConnection, createHttpApi, parseJsonAs } from "../../shared/http-api.ts";
import {
  type IndexSettings,
  type OpenSearchConnectionConfig,
  resolveOpenSearchConnection,
  type SearchFlavour,
} from "./connection-config.ts";
import { CHECK_MANAGER, errorType } from "./errors.ts";
import { aliasName, INDEX_PREFIX, indexName, runOfIndex } from "./names.ts";
import { listPage, PAGE_SIZE, primaryAddress } from "./read-back.ts";
import { bodyOrError, callOpenSearch, type OpenSearchSession, sendOpenSearchRequest } from "./requests.ts";

const ROOT = z.object({
  version: z.object({ number: z.string(), distribution: z.string().optional() }),
  tagline: z.string(),
});
const HEALTH = z.object({ number_of_data_nodes: z.number() });
const CREATED = z.object({ shards_acknowledged: z.boolean() });
/** A request that timed out has status 200 too, and is not acknowledged. */
const ACKNOWLEDGED = z.object({ acknowledged: z.literal(true) });

const COPIES_START_WITHIN = "20s";

export const openOpenSearchTarget: OpenTarget = async (options) => {
  const { url, run, isReplica = false } = options;
  const displayUrl = redactedUrl(url);
  const config = await resolveOpenSearchConnection(options);
  const { flavour } = config;
  const advice = {
    trustCa: "specify the CA certificate with ?cacert=FILE, and use a host name that is in the certificate",
    presentCertificate: "specify your client certificate with ?cert=FILE&key=FILE",
    checkScheme: `use ${flavour}+https:// if the port uses TLS, and ${flavour}:// if it does not`,
  };
  const api = createHttpApi(config, advice, (connection, signal) =>
    knowsClusterManager(connection, flavour, signal),
  );
  const withSession = <T>(signal: AbortSignal, use: (session: OpenSearchSession) => Promise<Outcome<T>>) =>
    api.once(signal, (connection) => use({ connection, config, run, signal }));

  return {
    displayUrl,
    supportsRegisters: true,
    inspect: (signal) => withSession(signal, (session) => inspect(session, config, displayUrl)),
    prepare: (signal, planned) =>
      withSession(signal, (session) => createIndex(session, config, displayUrl, planned)),
    connect: async (signal) =>
      mapOutcome(
        await api.open(signal),
        (connection): TestConnection => ({
          send: (request, requestSignal) =>
            sendOpenSearchRequest({ connection, config, run, signal: requestSignal }, request),
          isClosed: connection.ended,
          end: connection.end,
        }),
      ),
    list: (after, signal) =>
      withSession(signal, (session) => listPage(session, isReplica ? "local" : "primary", after)),
    listRuns: (signal) =>
      withSession(signal, async (session) => {
        const path = `/${INDEX_PREFIX}*/_settings/index.uuid?expand_wildcards=open,closed`;
        const settings = await callOpenSearch(
          session,
          { method: "GET", path },
          z.record(z.string(), z.unknown()),
        );
        return mapOutcome(settings, (indices) =>
          Object.keys(indices).flatMap((index) => runOfIndex(index) ?? []),
        );
      }),
    remove: (leftoverRun, signal) => withSession(signal, (session) => deleteIndex(session, leftoverRun)),
    leader: (signal) => withSession(signal, primaryAddress),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
};

/** A node that responds with an error, such as a missing privilege, is accepted, so that the real request reports it. */
async function knowsClusterManager(
  connection: ApiConnection,
  flavour: SearchFlavour,
  signal: AbortSignal,
): Promise<Outcome> {
  const metric = flavour === "opensearch" ? "cluster_manager_node" : "master_node";
  const path = `/_cluster/state/${metric}?local=true`;
  const response = await connection.request({ method: "GET", path }, signal);
  if (response.kind !== "done") return response;
  if (parseJsonAs(z.object({ [metric]: z.null() }), response.value.text) === null) return done(undefined);
  const what = "the node knows no cluster manager (master)";
  return definiteFailure(
    externalCode("OPENSEARCH_NO_CLUSTER_MANAGER"),
    what,
    endpointOrigin(connection.server),
    CHECK_MANAGER,
  );
}

/** Returns null if the user lacks the monitoring privilege, which a run does not need. */
async function monitor<T>(
  session: OpenSearchSession,
  path: string,
  schema: z.ZodType<T>,
): Promise<Outcome<T | null>> {
  const response = await session.connection.request({ method: "GET", path }, session.signal);
  if (response.kind !== "done") return response;
  return response.value.status === 403 ? done(null) : bodyOrError(session, schema, response.value);
}

const countDataNodes = async (session: OpenSearchSession): Promise<Outcome<number | null>> =>
  mapOutcome(
    await monitor(session, "/_cluster/health", HEALTH),
    (health) => health?.number_of_data_nodes ?? null,
  );

function describeDurability({ replicas, activeShards, translog }: IndexSettings): string {
  const holders = replicas === 0 ? "the primary has" : "the primary and every in-sync replica have";
  const disk = translog === "request" ? "on disk" : "but not yet on disk";
  const soleCopyNote = replicas > 0 && activeShards === 1 ? "; the primary may be the only copy" : "";
  return `number_of_replicas=${replicas}, wait_for_active_shards=${activeShards}, translog.durability=${translog}: ${holders} the write in the translog, ${disk}${soleCopyNote}`;
}

async function inspect(
  session: OpenSearchSession,
  config: OpenSearchConnectionConfig,
  displayUrl: string,
): Promise<Outcome<TargetFacts>> {
  const root = await monitor(session, "/", ROOT);
  if (root.kind !== "done") return root;
  const isOpenSearch =
    root.value === null ? config.flavour === "opensearch" : root.value.tagline.includes("OpenSearch");
  const version = root.value?.version.number;
  const product = `${isOpenSearch ? "OpenSearch" : "Elasticsearch"}${version === undefined ? "" : ` ${version}`}`;
  if (!isOpenSearch && /^(?:[0-6]\.|7\.\d\.)/.test(version ?? ""))
    return definiteFailure(
      "TARGET_TOO_OLD",
      `${product} is not supported`,
      displayUrl,
      "use Elasticsearch 7.10 or later",
    );
  const nodes = await countDataNodes(session);
  if (nodes.kind !== "done") return nodes;
  const { replicas, activeShards, preference, user } = config;
  const dataNodes = nodes.value ?? Number.POSITIVE_INFINITY;
  const tooFewNodes = `the cluster has only ${dataNodes} data node${dataNodes === 1 ? "" : "s"}`;
  return done({
    product,
    writesTo: `index ${indexName(session.run)}${user === null ? "" : `, as user ${user}`}`,
    durability: describeDurability(config),
    warnings: [
      ...(nodes.value === null
        ? ["this user may not monitor the cluster, so the number of nodes was not checked"]
        : []),
      ...(dataNodes <= replicas
        ? [`${tooFewNodes}, so not all ${replicas + 1} shard copies can be assigned`]
        : []),
      ...(dataNodes > 1 && replicas > 0 && preference !== "_primary"
        ? ["replicas serve reads too, so reads may not be linearizable even without a fault"]
        : []),
    ],
    readOnly:
      dataNodes < activeShards ? `wait_for_active_shards is ${activeShards}, but ${tooFewNodes}` : null,
  });
}

/** Waits for the replicas, so that a fault early in the run meets the redundancy that the URL asks for. */
async function createIndex(
  session: OpenSearchSession,
  settings: IndexSettings,
  displayUrl: string,
  planned: PlannedRun | undefined,
): Promise<Outcome> {
  const nodes = await countDataNodes(session);
  if (nodes.kind !== "done") return nodes;
  const index = indexName(session.run);
  const copies = Math.min(1 + settings.replicas, nodes.value ?? Number.POSITIVE_INFINITY);
  const path = `/${index}?wait_for_active_shards=${copies}&timeout=${COPIES_START_WITHIN}`;
  // The settings also override those of any index template that matches the name.
  const body = JSON.stringify({
    settings: {
      number_of_shards: 1,
      number_of_replicas: settings.replicas,
      auto_expand_replicas: false,
      "translog.durability": settings.translog,
      max_result_window: PAGE_SIZE,
    },
    mappings: { dynamic: false },
    aliases: { [aliasName(session.run)]: {} },
  });
  const response = await session.connection.request({ method: "PUT", path, body }, session.signal);
  if (response.kind !== "done") return response;
  if (errorType(response.value) === "resource_already_exists_exception")
    return definiteFailure(
      "RUN_EXISTS",
      `index ${index} already exists`,
      displayUrl,
      "remove the earlier run with `outlast measure clean`",
    );
  const created = bodyOrError(session, CREATED, response.value);
  if (created.kind !== "done") return created;
  if (!created.value.shards_acknowledged)
    planned?.warn(
      `fewer than ${copies} shard copies were active after ${COPIES_START_WITHIN}; see GET _cluster/allocation/explain`,
    );
  // A missing privilege to write or search should show before the run, not after it.
  const testRead = await listPage(session, "primary", null);
  if (testRead.kind === "done" || testRead.failure.code !== "TARGET_RIGHT_MISSING") return done(undefined);
  const removed = await deleteIndex(session, session.run);
  if (removed.kind !== "done") planned?.warn(`index ${index} could not be removed: ${removed.failure.what}`);
  return testRead;
}

async function deleteIndex(session: OpenSearchSession, run: string): Promise<Outcome> {
  const path = `/${indexName(run)}?ignore_unavailable=true`;
  return mapOutcome(await callOpenSearch(session, { method: "DELETE", path }, ACKNOWLEDGED), () => undefined);
}
