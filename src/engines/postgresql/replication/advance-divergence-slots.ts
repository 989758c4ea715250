// Maintains a primary's divergence slots. Each is created if it is missing, and advanced to the position that every
// standby has flushed, provided that all synchronous ones are streaming. Later writes can then be reported if this
// primary is replaced (divergence.ts).
import { done, type Outcome } from "../../../core/outcome.ts";
import type { MemberSpec, ActionProof } from "../../contracts/engine.ts";
import { notPrimaryFailure, actionProofOf } from "../../shared/running-member.ts";
import { isDatabaseUnavailable, startDatabasePool } from "../connection/agent-pool.ts";
import { bytesToLsn } from "../data/control-data.ts";
import { lsnBytesSql } from "../status/member.ts";
import type { RunningPostgresql } from "./running-member.ts";
import {
  listDivergenceSlots,
  type DivergenceSlot,
  DIVERGENCE_SLOT,
  DIVERGENCE_SLOTS_MAX,
} from "./divergence-slots.ts";

/** With user databases a slot may lag by this much, because advancing it needs a connection to each database. */
const BEHIND_MAX_BYTES = 32 * 1024 * 1024;
/** While a standby is down, the slots do not advance and retain WAL, up to this limit. */
const HELD_MAX_BYTES = 1024 * 1024 * 1024;

const SLOTS_SQL = `SELECT slot_name AS slot, ${lsnBytesSql("confirmed_flush_lsn")} AS at,
  ${lsnBytesSql("pg_current_wal_lsn()")} - ${lsnBytesSql("restart_lsn")} AS held, wal_status = 'lost' AS lost
FROM pg_replication_slots WHERE slot_name LIKE '${DIVERGENCE_SLOT}%'`;

export async function advanceDivergenceSlots(
  running: RunningPostgresql,
  member: MemberSpec,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const seen = await running.view(signal);
  if (seen.kind !== "done") return seen;
  const { replication } = seen.value;
  if (replication.inRecovery) return notPrimaryFailure(member);
  const members = replication.acknowledgement?.members ?? ["(standby names not set by Outlast)"];
  const present = replication.standbys.filter(({ state }) => state === "streaming");
  const missing = members.filter((name) => !present.some((standby) => standby.name === name));
  const confirmed =
    missing.length > 0 || present.length === 0 ? null : Math.min(...present.map(({ flushed }) => flushed));
  const yours = member.yours === true;
  const query = { query: (asked: { readonly text: string }) => running.sql(asked.text, signal) };
  const databases = await listDivergenceSlots(query, yours, signal);
  if (databases.kind !== "done") return databases;
  const marks = await running.sql(SLOTS_SQL, signal);
  if (marks.kind !== "done") return marks;
  // A slot that PostgreSQL has invalidated can neither be advanced nor decoded.
  const useless = marks.value.filter(
    (row) => row["lost"] === true || (yours && Number(row["held"]) > HELD_MAX_BYTES),
  );
  for (const row of useless) {
    const dropped = await running.sql(`SELECT pg_drop_replication_slot('${String(row["slot"])}')`, signal);
    if (dropped.kind !== "done") return dropped;
  }
  const mayStay = yours ? marks.value.filter((row) => !useless.includes(row)) : [];
  const absent: string[] = [];
  for (const marked of databases.value.slice(0, DIVERGENCE_SLOTS_MAX)) {
    const at = mayStay.find(({ slot }) => slot === marked.slot)?.["at"];
    if (at !== undefined && (confirmed === null || confirmed - Number(at) < BEHIND_MAX_BYTES)) continue;
    const moved = await advanceSlot(member, marked, confirmed, signal);
    if (isDatabaseUnavailable(moved)) absent.push(marked.database);
    else if (moved.kind !== "done") return moved;
  }
  if (absent.length > 0)
    return done(actionProofOf(`database does not exist: ${absent.join(", ")}`, replication));
  if (confirmed === null)
    return done(
      actionProofOf(
        `the replication slot was not advanced: not streaming: ${missing.join(", ") || "all standbys"}`,
        replication,
      ),
    );
  return done({
    what: `all standbys have flushed WAL up to ${bytesToLsn(confirmed)}`,
    timeline: replication.timeline,
    position: confirmed,
  });
}

/** If `to` is null, only creates the slot. */
async function advanceSlot(
  member: MemberSpec,
  { database, slot }: DivergenceSlot,
  to: number | null,
  signal: AbortSignal,
): Promise<Outcome<unknown>> {
  await using connections = startDatabasePool(member, database);
  const made = await connections.query(
    {
      name: null,
      text: `SELECT pg_create_logical_replication_slot('${slot}', 'test_decoding')
WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '${slot}')`,
    },
    signal,
  );
  if (made.kind !== "done" || to === null) return made;
  return await connections.query(
    {
      name: null,
      text: `SELECT pg_replication_slot_advance('${slot}', '${bytesToLsn(to)}') FROM pg_replication_slots
WHERE slot_name = '${slot}' AND confirmed_flush_lsn < '${bytesToLsn(to)}'`,
    },
    signal,
  );
}
