// Lists a run's appended ids from the primary shard, in the order of their sequence numbers.
//
//   write the barrier, with a refresh ─► find the primary's node ─► see the barrier there ─► search that node
//
// A search sees only refreshed documents, and a deposed primary still serves searches. A copy on which a new write is
// visible has neither problem. Sequence numbers survive a failover, so the pages may come from different primaries.
import * as z from "zod";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { parseTargetHost, type TargetHost } from "../../connection-string/syntax.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { LOCAL_COPY } from "./connection-config.ts";
import { BARRIER_ID, indexName, JOURNAL_PREFIX } from "./names.ts";
import {
  callOpenSearch,
  getDocument,
  type OpenSearchSession,
  SHARD_COUNTS,
  writeDocument,
} from "./requests.ts";

/** The default of index.max_result_window. */
export const PAGE_SIZE = 10_000;

const SHARDS = z.object({
  shards: z.tuple([
    z.array(z.object({ primary: z.boolean(), state: z.string(), node: z.string().nullable() })),
  ]),
});
const NODES = z.object({
  nodes: z.record(z.string(), z.object({ http: z.object({ publish_address: z.string() }) })),
});
const SEARCH = z.object({
  timed_out: z.boolean(),
  terminated_early: z.boolean().optional(),
  _shards: SHARD_COUNTS,
  hits: z.object({
    total: z.object({ value: z.number() }),
    hits: z.array(z.object({ _id: z.string(), sort: z.tuple([z.number()]) })),
  }),
});

/** Returns the id of the node that has the active primary shard, or null if there is none. */
async function primaryNode(session: OpenSearchSession): Promise<Outcome<string | null>> {
  const path = `/${indexName(session.run)}/_search_shards`;
  return mapOutcome(
    await callOpenSearch(session, { method: "GET", path }, SHARDS),
    ({ shards: [copies] }) =>
      copies.find(({ primary, state }) => primary && /^(?:STARTED|RELOCATING)$/.test(state))?.node ?? null,
  );
}

/** Returns the HTTP address of the node that has the primary shard. */
export async function primaryAddress(session: OpenSearchSession): Promise<Outcome<TargetHost | null>> {
  const node = await primaryNode(session);
  if (node.kind !== "done") return node;
  const id = node.value;
  if (id === null) return done(null);
  const path = `/_nodes/${encodeURIComponent(id)}/http`;
  return mapOutcome(await callOpenSearch(session, { method: "GET", path }, NODES), ({ nodes }) => {
    // The address is "IP:PORT" or "NAME/IP:PORT". A node that does not respond is missing.
    const address = nodes[id]?.http.publish_address.split("/").at(-1);
    return address === undefined ? null : parseTargetHost(address);
  });
}

/** Returns why a search result may be incomplete, or null if it is complete. */
function incompleteness({
  timed_out,
  terminated_early,
  _shards,
  hits,
}: z.infer<typeof SEARCH>): string | null {
  if (timed_out) return "the search timed out";
  if (terminated_early === true) return "the search ended early";
  if (_shards.failed > 0 || _shards.successful !== 1) return "the search failed on the shard";
  const expected = Math.min(hits.total.value, PAGE_SIZE);
  return hits.hits.length === expected
    ? null
    : `the search returned ${hits.hits.length} of ${expected} documents`;
}

const partialFailure = ({ run }: OpenSearchSession, what: string): Outcome<never> =>
  definiteFailure(
    "READ_BACK_PARTIAL",
    what,
    indexName(run),
    "check the state of the shard copies: GET _cat/shards",
  );

/** Returns the preference that selects the primary, once every acknowledged write is visible there. */
async function refreshPrimary(session: OpenSearchSession): Promise<Outcome<string>> {
  // The read-back must also work while fewer copies are active than the clients' writes require.
  const lenientSession = { ...session, config: { ...session.config, activeShards: 1 } };
  const barrier = await writeDocument(lenientSession, BARRIER_ID, "", "refresh=true");
  if (barrier.kind !== "done") return barrier;
  if (barrier.value.failedCopies > 0)
    return partialFailure(session, "the barrier write failed on a shard copy");
  const node = await primaryNode(session);
  if (node.kind !== "done") return node;
  if (node.value === null) return partialFailure(session, "the index has no active primary shard");
  const preference = `_only_nodes:${encodeURIComponent(node.value)}`;
  const visibleBarrier = await getDocument(session, BARRIER_ID, `preference=${preference}`, "realtime=false");
  if (visibleBarrier.kind !== "done") return visibleBarrier;
  if (
    visibleBarrier.value === null ||
    visibleBarrier.value.term < barrier.value.term ||
    visibleBarrier.value.seqNo < barrier.value.seqNo
  )
    return partialFailure(session, "the latest write is not visible on the node of the primary shard");
  return done(preference);
}

/** Needs no write, which a follower index in another cluster would reject. */
async function refreshLocalCopy(session: OpenSearchSession): Promise<Outcome<string>> {
  const path = `/${indexName(session.run)}/_refresh`;
  const refreshed = await callOpenSearch(
    session,
    { method: "POST", path, readOnly: true },
    z.object({ _shards: SHARD_COUNTS }),
  );
  if (refreshed.kind !== "done") return refreshed;
  const { failed, successful } = refreshed.value._shards;
  return failed === 0 && successful > 0
    ? done(LOCAL_COPY)
    : partialFailure(session, "the refresh failed on a shard copy");
}

/** `after` is the sequence number of the previous page's last document. */
export async function listPage(
  session: OpenSearchSession,
  shardCopy: "primary" | "local",
  after: string | null,
): Promise<Outcome<{ readonly ids: readonly string[]; readonly next: string | null }>> {
  const preference = await (shardCopy === "primary" ? refreshPrimary(session) : refreshLocalCopy(session));
  if (preference.kind !== "done") return preference;
  const path = `/${indexName(session.run)}/_search?preference=${preference.value}&allow_partial_search_results=false`;
  const body = JSON.stringify({
    size: PAGE_SIZE,
    track_total_hits: PAGE_SIZE + 1,
    _source: false,
    query: { range: { _seq_no: { gt: Number(after ?? -1) } } },
    sort: [{ _seq_no: "asc" }],
  });
  const result = await callOpenSearch(session, { method: "POST", path, body, readOnly: true }, SEARCH);
  if (result.kind !== "done") return result;
  const problem = incompleteness(result.value);
  if (problem !== null) return partialFailure(session, problem);
  const { hits } = result.value.hits;
  return done({
    ids: hits.flatMap(({ _id }) =>
      _id.startsWith(JOURNAL_PREFIX) ? [_id.slice(JOURNAL_PREFIX.length)] : [],
    ),
    next: hits.length < PAGE_SIZE ? null : String(hits.at(-1)?.sort[0]),
  });
}
