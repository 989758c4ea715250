// Compares a standby's replication slots with the failover slots of its primary (docs/how-to/operate.md). The primary's
// settings alone do not show that a slot has reached a standby. Pure.
import * as z from "zod";
import { type Problem, warning } from "../../../core/problem.ts";
import { postgresqlLiteral } from "../literal.ts";
import { SYNCS_SLOTS_SQL, slotFlagSql, standbySlotName } from "../replication/standby-slots.ts";

/** On a primary: the slots that its observation does not already report as lost in a failover. */
export const FAILOVER_SLOTS_SQL = `ARRAY(SELECT slot_name::text FROM pg_replication_slots AS slot
  WHERE ${SYNCS_SLOTS_SQL} AND ${slotFlagSql("failover")} AND NOT temporary ORDER BY slot_name)`;

export const SLOT_COPIES_SQL = `json_build_object(
  'isConfigured', ${SYNCS_SLOTS_SQL} AND current_setting('hot_standby_feedback')::bool AND current_setting('primary_slot_name') <> '',
  'slots', (SELECT coalesce(json_agg(json_build_object('name', slot_name, 'isSynced', ${slotFlagSql("synced")},
      'isTemporary', temporary, 'invalidatedBy', to_jsonb(slot) ->> 'invalidation_reason')), '[]') FROM pg_replication_slots AS slot))`;

export const slotCopies = z.object({
  /** The standby has the settings that slot synchronisation requires. */
  isConfigured: z.boolean(),
  slots: z.array(
    z.object({
      name: z.string(),
      isSynced: z.boolean(),
      isTemporary: z.boolean(),
      invalidatedBy: z.string().nullable(),
    }),
  ),
});
export type SlotCopies = z.infer<typeof slotCopies>;

/** Returns null if the standby's copy of the slot is usable after a promotion. */
function obstacle(
  site: string,
  name: string,
  { isConfigured, slots }: SlotCopies,
): readonly [cause: string, remedy: string] | null {
  const copy = slots.find((slot) => slot.name === name);
  if (!isConfigured)
    return [
      "this standby is not configured to synchronise slots",
      `on this site, set sync_replication_slots = on, hot_standby_feedback = on and primary_slot_name = '${standbySlotName(site)}', then run 'outlast reload'`,
    ];
  if (copy?.isSynced === false)
    return [
      "this standby has a slot of its own with that name, which stops the synchronisation of all slots",
      `on this standby, run SELECT pg_drop_replication_slot(${postgresqlLiteral(name)})`,
    ];
  if (copy?.invalidatedBy != null)
    return [
      `its copy has been invalidated (${copy.invalidatedBy})`,
      "if the slot is invalid on the primary too, create it again; otherwise PostgreSQL replaces the copy",
    ];
  if (copy !== undefined && !copy.isTemporary) return null;
  return [
    "it has not been synchronised yet",
    "let its consumer advance; if that does not help, look for the slot synchronisation worker's error in member.log",
  ];
}

export const failoverSlotProblems = (
  site: string,
  failoverSlots: readonly string[],
  localSlots: SlotCopies,
): Problem[] =>
  failoverSlots.flatMap((name) => {
    const causeAndRemedy = obstacle(site, name, localSlots);
    if (causeAndRemedy === null) return [];
    const cause = `as the primary, this site would lack logical replication slot ${name}: ${causeAndRemedy[0]}`;
    return [warning("SLOT_NOT_SYNCHRONISED", cause, causeAndRemedy[1])];
  });
