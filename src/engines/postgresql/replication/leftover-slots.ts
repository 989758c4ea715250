// Drops the replication slots that a standby has left from a term as primary. Their consumers have moved on with the
// primary, so nothing advances them: they retain WAL, hold back vacuum on the primary through hot_standby_feedback, and
// stop the synchronisation of slots of the same name.
//
//   Outlast's slots for other sites                       dropped
//   not advanced since this site's term ended, inactive   dropped
//   synchronised from the primary, or used since          kept
import { done, type Outcome } from "../../../core/outcome.ts";
import type { ActionProof, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { actionProofOf } from "../../shared/running-member.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { ARCHIVER_LOCK_SLOT, ARCHIVER_SLOT } from "../backup/slot-names.ts";
import { bytesToLsn } from "../data/control-data.ts";
import type { RunningPostgresql } from "./running-member.ts";
import { IS_STANDBY_SLOT_SQL, slotFlagSql } from "./standby-slots.ts";

/** A sealed standby may be about to be promoted, and the other sites create their slots on it before that. */
const IS_STREAMING = "EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')";

/** The archiver advances its slot without holding it, so only its lock shows that it still reads from this server. */
const isAbandonedSql = (termEnd: number): string =>
  `coalesce(confirmed_flush_lsn, restart_lsn, CASE WHEN wal_status = 'lost' OR slot_name = '${ARCHIVER_SLOT}' THEN '0/0'::pg_lsn END) <= '${bytesToLsn(termEnd)}'
  AND NOT ${slotFlagSql("synced")} AND (slot_name <> '${ARCHIVER_SLOT}'
    OR NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '${ARCHIVER_LOCK_SLOT}'))`;

const dropSql = (termEnd: number | null): string => `WITH leftover AS MATERIALIZED (
  SELECT slot_name, active FROM pg_replication_slots AS slot WHERE NOT temporary
  AND (${IS_STANDBY_SLOT_SQL}${termEnd === null ? "" : ` OR NOT active AND ${isAbandonedSql(termEnd)}`}))
SELECT slot_name AS name, NOT active AND ${IS_STREAMING} AND pg_drop_replication_slot(slot_name) IS NOT NULL AS dropped
FROM leftover ORDER BY slot_name`;

/** `servedEpoch` is the last epoch in which this site was promoted. Fails with NOT_YET if a slot has yet to be dropped. */
export async function dropLeftoverSlots(
  running: RunningPostgresql,
  member: MemberSpec,
  servedEpoch: number | null,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const notYet = (what: string) =>
    definiteFailure("NOT_YET", what, describeMemberData(member), "no action is needed: the agent retries");
  const seen = await running.view(signal);
  if (seen.kind !== "done") return seen;
  const { replication } = seen.value;
  if (replication.source === null) return notYet("this standby is not streaming");
  const successor = replication.epochs.find(({ epoch }) => servedEpoch !== null && epoch > servedEpoch);
  if (servedEpoch !== null && successor === undefined)
    return notYet(`this standby has not replayed the end of epoch ${servedEpoch}`);
  const reply = await running.sql(dropSql(successor?.begins ?? null), signal);
  if (reply.kind !== "done") return reply;
  const names = (dropped: boolean) =>
    reply.value.filter((row) => row["dropped"] === dropped).map((row) => String(row["name"]));
  const [dropped, remaining] = [names(true), names(false)];
  if (dropped.length === 0 && remaining.length > 0)
    return notYet(`replication slots are still in use: ${remaining.join(", ")}`);
  const what =
    dropped.length === 0
      ? "no replication slot is left from a term as primary"
      : `dropped the replication slots left from this site's term as primary: ${dropped.join(", ")}`;
  return done({ ...actionProofOf(what, replication), changed: dropped.length > 0 });
}
