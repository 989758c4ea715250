// Supports failover of logical slots, from PostgreSQL 17, if the user enables it (docs/how-to/operate.md). To
// synchronise such slots, each standby must stream from its own physical slot, which neither a clone nor a rewind
// copies. Every primary therefore has one for each standby, created before its promotion and again if one is missing.
import type { MemberSpec } from "../../contracts/engine.ts";

/** Older versions do not have this setting. */
export const SYNCS_SLOTS_SQL = "coalesce(current_setting('sync_replication_slots', true) = 'on', false)";

/** SQL for a column of `pg_replication_slots AS slot` that older versions do not have. */
export const slotFlagSql = (column: "failover" | "synced"): string =>
  `coalesce(to_jsonb(slot) ->> '${column}' = 'true', false)`;

const PREFIX = "outlast_standby_";
export const IS_STANDBY_SLOT_SQL = `starts_with(slot_name, '${PREFIX}')`;

/** Slot names cannot contain "-". */
export const standbySlotName = (name: string): string => `${PREFIX}${name.replaceAll("-", "_")}`;

/**
 * An invalidated slot is recreated, because its standby will be reseeded and return under the same name. The slot of a removed
 * site is dropped, because it would retain WAL.
 */
export function createStandbySlotsSql({ name: own, members }: Pick<MemberSpec, "name" | "members">): string {
  const others = members.filter(({ name }) => name !== own).map(({ name }) => `'${standbySlotName(name)}'`);
  return `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
WHERE ${SYNCS_SLOTS_SQL} AND ${IS_STANDBY_SLOT_SQL} AND NOT active
  AND (wal_status = 'lost' OR slot_name <> ALL(ARRAY[${others.join(", ")}]::name[]));
SELECT pg_create_physical_replication_slot(slot) FROM unnest(ARRAY[${others.join(", ")}]::name[]) AS slot
WHERE ${SYNCS_SLOTS_SQL} AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = slot)`;
}
