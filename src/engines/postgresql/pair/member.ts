// Observes one server of an active/active pair: whether it accepts writes, and its replication backlog for the other
// site.
import * as z from "zod";
import type { Reading } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type {
  ReplicationBacklog,
  ObservedMember,
  MemberLocation,
  MemberObservation,
} from "../../contracts/engine.ts";
import { lsnBytesSql, queryStatus } from "../status/member.ts";
import { startPairPool } from "./join-loop.ts";
import { type BacklogAgeEstimator, createBacklogAgeEstimator } from "./backlog-age.ts";
import { pairSlotName, pairSubscriptionName, IS_SERVING_SQL } from "./schema.ts";

/** PostgreSQL 18 counts conflicts by type. 17 has no such columns, so the sum is null there. */
const CONFLICTS = `(SELECT sum(value::bigint) FROM jsonb_each_text(to_jsonb(stats)) WHERE key LIKE 'confl\\_%')`;

const OBSERVE = `SELECT json_build_object(
  'serving', ${IS_SERVING_SQL},
  'end', ${lsnBytesSql("pg_current_wal_lsn()")},
  'slots', (SELECT coalesce(json_agg(json_build_object('name', slot_name, 'active', active,
      'confirmed', ${lsnBytesSql("confirmed_flush_lsn")})), '[]') FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary),
  'subscriptions', (SELECT coalesce(json_agg(json_build_object('name', own.subname, 'enabled', subenabled,
      'errors', stats.apply_error_count + stats.sync_error_count, 'conflicts', ${CONFLICTS})), '[]')
      FROM pg_subscription AS own LEFT JOIN pg_stat_subscription_stats AS stats ON stats.subid = own.oid)
)::text AS seen`;

const statusRow = z.object({
  serving: z.boolean(),
  end: z.number(),
  slots: z.array(z.object({ name: z.string(), active: z.boolean(), confirmed: z.number().nullable() })),
  subscriptions: z.array(
    z.object({
      name: z.string(),
      enabled: z.boolean(),
      errors: z.number().nullable(),
      conflicts: z.number().nullable(),
    }),
  ),
});
type StatusRow = z.infer<typeof statusRow>;

/**
 * A blocked apply worker retries and fails twice a second. After this long without a failure, it counts as running
 * again.
 */
const STOPPED_FOR_MS = 5_000;

export interface ApplyErrors {
  readonly count: number;
  /** When the count last grew; null if it has not grown since this agent began polling. */
  readonly grewAtMs: number | null;
}

/** Updates the error state with a new count. Pure. */
const updateApplyErrors = (previous: ApplyErrors | undefined, count: number, nowMs: number): ApplyErrors =>
  previous === undefined || count < previous.count
    ? { count, grewAtMs: null }
    : { count, grewAtMs: count > previous.count ? nowMs : previous.grewAtMs };

function stoppedReason(enabled: boolean, errors: ApplyErrors, site: string, nowMs: number): string | null {
  if (!enabled) return `the subscription to ${site} has been disabled`;
  if (errors.grewAtMs === null || nowMs - errors.grewAtMs > STOPPED_FOR_MS) return null;
  return `a change from ${site} cannot be applied, which blocks replication: the server log identifies the row`;
}

function pairObservation(
  seen: StatusRow,
  member: Pick<MemberLocation, "name" | "members">,
  ages: BacklogAgeEstimator,
  errorsOf: (site: string) => ApplyErrors,
  nowMs: number,
): MemberObservation {
  const others = member.members.filter(({ name }) => name !== member.name);
  const backlogs = others.map(({ name: site }): ReplicationBacklog => {
    const slot = seen.slots.find(({ name }) => name === pairSlotName(site));
    const subscription = seen.subscriptions.find(({ name }) => name === pairSubscriptionName(site));
    const confirmed = slot?.confirmed ?? null;
    return {
      site,
      connected: slot?.active === true,
      bytes: confirmed === null ? null : Math.max(0, seen.end - confirmed),
      ageMs: confirmed === null ? null : ages.ageMs(confirmed, nowMs),
      stopped:
        subscription === undefined ? null : stoppedReason(subscription.enabled, errorsOf(site), site, nowMs),
      conflicts: subscription?.conflicts ?? null,
    };
  });
  return {
    role: "leader", // both servers accept writes
    term: 0,
    position: 0,
    leader: member.name,
    quorum: seen.serving,
    alarms: [],
    backlogs,
  };
}

export function attachPair(member: MemberLocation, clock: Clock): ObservedMember & AsyncDisposable {
  const connections = startPairPool(member);
  const ages = createBacklogAgeEstimator();
  const errors = new Map<string, ApplyErrors>();
  return {
    async observe(signal): Promise<Reading<MemberObservation>> {
      const sinceMs = clock.nowMs();
      const query = { name: "observe", text: OBSERVE, readOnly: true };
      const seen = await queryStatus(connections, query, statusRow, signal);
      if ("reason" in seen) return { kind: "unknown", reason: seen.reason, sinceMs };
      const nowMs = clock.nowMs();
      ages.record(sinceMs, seen.data.end);
      for (const { name: site } of member.members) {
        const subscription = seen.data.subscriptions.find(({ name }) => name === pairSubscriptionName(site));
        errors.set(site, updateApplyErrors(errors.get(site), subscription?.errors ?? 0, nowMs));
      }
      const errorsOf = (site: string) => errors.get(site) ?? { count: 0, grewAtMs: null };
      return { kind: "known", value: pairObservation(seen.data, member, ages, errorsOf, nowMs), atMs: nowMs };
    },
    [Symbol.asyncDispose]: () => connections[Symbol.asyncDispose](),
  };
}
