// Translates the test client's requests into calls of the document API of OpenSearch and Elasticsearch.
import * as z from "zod";
import { done, externalCode, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import type { TestRequest, TestResponse } from "../../contracts/target.ts";
import { definiteFailure, failureOutcome } from "../../shared/failures.ts";
import {
  type ApiConnection,
  type ApiRequest,
  type ApiResponse,
  parseJsonAs,
  responseBody,
} from "../../shared/http-api.ts";
import type { OpenSearchConnectionConfig } from "./connection-config.ts";
import { errorType, openSearchError } from "./errors.ts";
import { aliasName, indexName, JOURNAL_PREFIX, REGISTER_PREFIX } from "./names.ts";

export interface OpenSearchSession {
  readonly connection: ApiConnection;
  readonly config: Pick<OpenSearchConnectionConfig, "flavour" | "activeShards" | "preference">;
  readonly run: string;
  readonly signal: AbortSignal;
}

/** A document's place in the history of its shard. */
export interface DocumentPosition {
  readonly seqNo: number;
  readonly term: number;
}

export interface Register extends DocumentPosition {
  readonly value: string;
}

export const SHARD_COUNTS = z.object({ total: z.number(), successful: z.number(), failed: z.number() });
const POSITION = { _seq_no: z.number(), _primary_term: z.number() };
const SOURCE = z.object({ value: z.string() });
const WRITTEN = z.object({
  result: z.enum(["created", "updated"]),
  _shards: SHARD_COUNTS,
  ...POSITION,
});
const FOUND = z.object({ found: z.literal(true), _source: SOURCE, ...POSITION });
const NOT_FOUND = z.object({ found: z.literal(false) });
const UNCHANGED = z.object({
  result: z.literal("noop"),
  ...POSITION,
  get: z.object({ _source: SOURCE }),
});

const CONFLICT = "OPENSEARCH_VERSION_CONFLICT_ENGINE";
const SWAP_ATTEMPTS_MAX = 5;

export const bodyOrError = <T>(
  { config }: OpenSearchSession,
  schema: z.ZodType<T>,
  response: ApiResponse,
): Outcome<T> =>
  response.status === 200 || response.status === 201
    ? responseBody(schema, response)
    : openSearchError(response, config.flavour);

export async function callOpenSearch<T>(
  session: OpenSearchSession,
  request: ApiRequest,
  schema: z.ZodType<T>,
): Promise<Outcome<T>> {
  const response = await session.connection.request(request, session.signal);
  return response.kind === "done" ? bodyOrError(session, schema, response.value) : response;
}

/** Succeeds if any shard copy has the write, which applications take as an acknowledgement. `parameters` are "name=value". */
export async function writeDocument(
  session: OpenSearchSession,
  id: string,
  value: string,
  ...parameters: readonly string[]
): Promise<Outcome<DocumentPosition & { readonly failedCopies: number }>> {
  const query = [
    "require_alias=true",
    `wait_for_active_shards=${session.config.activeShards}`,
    ...parameters,
  ];
  const path = `/${aliasName(session.run)}/_doc/${id}?${query.join("&")}`;
  const written = await callOpenSearch(
    session,
    { method: "PUT", path, body: JSON.stringify({ value }) },
    WRITTEN,
  );
  if (written.kind !== "done") return written;
  const { _shards: shards, _seq_no: seqNo, _primary_term: term } = written.value;
  if (shards.successful > 0) return done({ seqNo, term, failedCopies: shards.failed });
  return failureOutcome({
    code: externalCode("OPENSEARCH_SHARD_FAILED"),
    definite: false,
    what: `the write failed on ${shards.failed} of ${shards.total} shard copies, and succeeded on ${shards.successful}`,
    where: indexName(session.run),
    next: "check that all nodes are running: GET _cat/shards",
  });
}

/** Returns null if the document does not exist. */
export async function getDocument(
  session: OpenSearchSession,
  id: string,
  ...parameters: readonly string[]
): Promise<Outcome<Register | null>> {
  const path = `/${indexName(session.run)}/_doc/${id}?${parameters.join("&")}`.replace(/\?$/, "");
  const response = await session.connection.request({ method: "GET", path }, session.signal);
  if (response.kind !== "done") return response;
  if (response.value.status === 404 && parseJsonAs(NOT_FOUND, response.value.text) !== null)
    return done(null);
  return mapOutcome(bodyOrError(session, FOUND, response.value), (document) => ({
    value: document._source.value,
    seqNo: document._seq_no,
    term: document._primary_term,
  }));
}

/** Reads with an update that changes nothing. Elasticsearch has no other way to route a read to the primary. */
async function readFromPrimary(session: OpenSearchSession, id: string): Promise<Outcome<Register | null>> {
  const path = `/${aliasName(session.run)}/_update/${id}?require_alias=true`;
  const body = JSON.stringify({ doc: {}, detect_noop: true, _source: true });
  const response = await session.connection.request(
    { method: "POST", path, body, readOnly: true },
    session.signal,
  );
  if (response.kind !== "done") return response;
  if (response.value.status === 404 && errorType(response.value) === "document_missing_exception")
    return done(null);
  return mapOutcome(bodyOrError(session, UNCHANGED, response.value), (document) => ({
    value: document.get._source.value,
    seqNo: document._seq_no,
    term: document._primary_term,
  }));
}

/**
 * Whether the conflict of a conditional write of `value` can be taken at its word. A write that the coordinating node
 * repeats conflicts with its own first attempt (errors.ts), so the outcome is unknown if the document now has that value,
 * or if another primary has written it.
 */
const lostToAnotherWrite = (before: Register | null, after: Register | null, value: string): boolean =>
  after !== null && after.value !== value && after.term === (before?.term ?? after.term);

async function compareAndSet(
  session: OpenSearchSession,
  id: string,
  from: string | null,
  to: string,
): Promise<Outcome<boolean>> {
  const first = await readFromPrimary(session, id);
  if (first.kind !== "done") return first;
  let current = first.value;
  for (let attempt = 0; attempt < SWAP_ATTEMPTS_MAX; attempt += 1) {
    if ((current?.value ?? null) !== from) return done(false);
    const condition =
      current === null ? "op_type=create" : `if_seq_no=${current.seqNo}&if_primary_term=${current.term}`;
    const swapped = await writeDocument(session, id, to, condition);
    if (swapped.kind === "done") return done(true);
    if (swapped.failure.code !== CONFLICT) return swapped;
    const after = await readFromPrimary(session, id);
    if (after.kind !== "done" || !lostToAnotherWrite(current, after.value, to)) return swapped;
    current = after.value;
  }
  return definiteFailure(
    "SWAP_CONFLICT",
    "the document was rewritten during every attempt",
    id,
    "lower --rate",
  );
}

export async function sendOpenSearchRequest(
  session: OpenSearchSession,
  request: TestRequest,
): Promise<Outcome<TestResponse>> {
  switch (request.op) {
    case "append": {
      const created = await writeDocument(session, JOURNAL_PREFIX + request.id, "", "op_type=create");
      if (created.kind === "done" || created.failure.code !== CONFLICT)
        return mapOutcome(created, () => true);
      return failureOutcome({
        ...created.failure,
        code: "SENT_TWICE",
        what: "the document already exists: the coordinating node or a proxy has repeated the write",
        next: "if this happens without a failover, check whether a proxy retries writes",
      });
    }
    case "write":
      return mapOutcome(
        await writeDocument(session, REGISTER_PREFIX + request.key, request.value),
        () => true,
      );
    case "read": {
      const { preference } = session.config;
      const parameters = preference === null ? [] : [`preference=${encodeURIComponent(preference)}`];
      return mapOutcome(
        await getDocument(session, REGISTER_PREFIX + request.key, ...parameters),
        (document) => document?.value ?? null,
      );
    }
    case "cas":
      return await compareAndSet(session, REGISTER_PREFIX + request.key, request.from, request.to);
    default:
      return request satisfies never;
  }
}
