// Keeps WAL on the primary for a standby that is cloned or rewound. Such a standby requests WAL only after it has replayed
// what it has. Without this slot, a busy primary removes that WAL meanwhile, and the standby is cloned again and again.
//
//   reserved before the transfer ─► follows pg_basebackup's WAL stream ─► waits for the replay ─► follows the standby ─► dropped
//
// The slot is temporary and belongs to a session of the standby's agent, so it never outlives that agent or its connection.
// The primary's agent ends the session before the slot can fill the disk.
import { join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { diskSpace } from "../../../platform/runtime/files/disk-space.ts";
import type { ActionProof, MemberAddress, MemberSpec } from "../../contracts/engine.ts";
import { cloneApplicationName } from "../config/managed-settings.ts";
import { postgresqlPeerOptions, startDatabasePool } from "../connection/agent-pool.ts";
import { AGENT_ROLE, OUTLAST_DATABASE, postgresqlLayout } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import type { RunningPostgresql } from "./running-member.ts";

export const CATCH_UP_SLOT = "outlast_catch_up_";
const POLL_MS = 2_000;
const QUERY_TIMEOUT_MS = 30_000;
/** After a network partition, the primary ends the session by itself. */
const SESSION_SETTINGS = ["idle_session_timeout=2min"];
/** pg_basebackup needs a slot of its own, and so does a base backup that begins meanwhile. */
const SPARE_SLOTS = 2;

/** The name includes the PID, because the session of an earlier attempt may still exist. */
const reserveSql = (site: string): string => `SELECT pg_create_physical_replication_slot(
  left('${CATCH_UP_SLOT}' || pg_backend_pid() || '_${site.replaceAll("-", "_")}', 63), true, true)
WHERE (SELECT count(*) FROM pg_replication_slots) + ${SPARE_SLOTS} < current_setting('max_replication_slots')::int`;

/**
 * Returns no row if the slot is gone or invalidated. A WAL sender's state is "streaming" once it has sent everything.
 * The slot is advanced even if it stays in place, or idle_replication_slot_timeout would invalidate it. Until the transfer has ended, a sender with the standby's name can only be left over from its old data.
 */
const advanceSql = (site: string, isTransferring: boolean): string => `SELECT
  pg_replication_slot_advance(slot_name, greatest(needed.lsn, slot.restart_lsn)),
  standby.state = 'streaming' AS "isCaughtUp"
FROM pg_replication_slots AS slot
LEFT JOIN pg_stat_replication AS standby
  ON ${!isTransferring} AND standby.usename = current_user AND standby.application_name = ${postgresqlLiteral(site)},
LATERAL (SELECT coalesce(standby.flush_lsn, (SELECT min(flush_lsn) FROM pg_stat_replication
  WHERE usename = current_user AND application_name = ${postgresqlLiteral(cloneApplicationName(site))})) AS lsn) AS needed
WHERE slot.active_pid = pg_backend_pid() AND slot.wal_status <> 'lost'`;

function obstacleOf(reserved: Outcome<readonly unknown[]>): string | null {
  if (reserved.kind !== "done") return reserved.failure.what;
  return reserved.value.length === 0 ? "too few replication slots are free" : null;
}

export interface CatchUpSlot extends AsyncDisposable {
  /** Runs `transfer`. If it succeeds, the source keeps its WAL until this standby has caught up. */
  retainFor(
    source: MemberAddress,
    signal: AbortSignal,
    transfer: () => Promise<Outcome<ActionProof>>,
  ): Promise<Outcome<ActionProof>>;
}

export function createCatchUpSlot(member: MemberSpec, clock: Clock): CatchUpSlot {
  let release = async (): Promise<void> => undefined;

  return {
    async retainFor(source, signal, transfer) {
      await release();
      // The ledger is small, and a delayed standby would hold the slot for its whole delay.
      if (member.hasUserDatabases !== true || member.applyDelayMs !== undefined) return await transfer();
      const released = new AbortController();
      const peer = postgresqlPeerOptions(source, member);
      const session = startDatabasePool(peer, OUTLAST_DATABASE, SESSION_SETTINGS);
      const query = (text: string) =>
        withTimeout(QUERY_TIMEOUT_MS, released.signal, (timeoutSignal) =>
          session.query({ name: null, text }, timeoutSignal),
        );
      let isTransferring = true;
      /** Why there is no slot, or null if there is one. */
      let obstacle = obstacleOf(
        await withTimeout(QUERY_TIMEOUT_MS, signal, (timeoutSignal) =>
          session.query({ name: null, text: reserveSql(member.name) }, timeoutSignal),
        ),
      );
      /** A slot that is lost during the transfer is reserved again, because only the WAL from its end on is needed. */
      async function holdUntilCaughtUp(): Promise<void> {
        await using _closesSession = session;
        for (;;) {
          await clock.sleep(POLL_MS, released.signal);
          if (released.signal.aborted || (obstacle !== null && !isTransferring)) return;
          if (obstacle !== null) {
            obstacle = obstacleOf(await query(reserveSql(member.name)));
            continue;
          }
          const reply = await query(advanceSql(member.name, isTransferring));
          const [slot] = reply.kind === "done" ? reply.value : [];
          if (slot?.["isCaughtUp"] === true) return;
          if (slot === undefined) obstacle = "its replication slot was lost";
        }
      }

      const holding = holdUntilCaughtUp();
      release = async () => {
        released.abort();
        await holding;
      };
      let outcome: Outcome<ActionProof> | undefined;
      try {
        outcome = await transfer();
      } finally {
        isTransferring = false;
        if (outcome?.kind !== "done") await release();
      }
      if (obstacle === null || outcome.kind !== "done") return outcome;
      const what = `${outcome.value.what}. ${source.name} retains only wal_keep_size of WAL for this standby: ${obstacle}`;
      return done({ ...outcome.value, what });
    },
    [Symbol.asyncDispose]: () => release(),
  };
}

const endLargerSql = (bytes: number): string => `SELECT slot_name AS name, pg_terminate_backend(active_pid)
FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid AND usename = '${AGENT_ROLE}'
WHERE temporary AND starts_with(slot_name, '${CATCH_UP_SLOT}') AND pg_current_wal_lsn() - restart_lsn > ${bytes}`;

/** Drops the slots that retain more WAL than `freeBytes`, so they use at most half of the space that they found. */
export async function dropLargeCatchUpSlots(
  primary: Pick<RunningPostgresql, "sql">,
  freeBytes: number,
  signal: AbortSignal,
): Promise<Outcome<string | null>> {
  const dropped = await primary.sql(endLargerSql(freeBytes), signal);
  if (dropped.kind !== "done") return dropped;
  const names = dropped.value.map((row) => String(row["name"])).join(", ");
  return done(names === "" ? null : `dropped ${names}, which retained more WAL than the disk has free space`);
}

export async function walFreeBytes({ memberDirectory }: MemberSpec): Promise<number> {
  const { freeBytes } = await diskSpace(join(postgresqlLayout(memberDirectory).data, "pg_wal"));
  return freeBytes;
}
