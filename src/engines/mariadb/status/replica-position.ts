// Separates what a replica has received from its primary from what it has written itself. Pure.
//
// Only the server that began a log's last timeline may write to it. On any other, in every domain,
//   gtid_current_pos = gtid_slave_pos
// and a follow never moves gtid_slave_pos past a write of the replica's own (../config/settings.ts).
import * as z from "zod";
import { type Gtid, GTID_POSITION_PATTERN, gtidsAhead, gtidText, parseGtids } from "../replication/gtid.ts";

/** A member's positions, for JSON_OBJECT. They are read in the order in which replication advances them last. */
export const POSITION_FIELDS_SQL = `'wasLastPrimary', (SELECT server FROM outlast.timelines ORDER BY timeline DESC LIMIT 1) = @@global.server_id,
  'written', @@global.gtid_current_pos,
  'applied', @@global.gtid_slave_pos,
  'logged', @@global.gtid_binlog_pos,
  'serverId', @@global.server_id`;

export const gtidPositionSchema = z.string().regex(GTID_POSITION_PATTERN);
export const positionsSchema = z.object({
  wasLastPrimary: z.coerce.boolean().optional(),
  written: gtidPositionSchema,
  applied: gtidPositionSchema,
  logged: gtidPositionSchema.optional(),
  serverId: z.number().optional(),
});
export type MemberPositions = z.infer<typeof positionsSchema> & {
  /** See `ownWritesWithForeignIdOf`. */
  readonly ownWritesWithForeignId?: readonly Gtid[];
};

/**
 * Returns what the member has written or applied. gtid_current_pos ignores the binlog in a domain whose last transaction
 * has another server's ID (rpl_slave_state::iterate), as after `mariadb-binlog | mariadb`. On the last primary, that
 * transaction is part of the history.
 */
export const writtenPositionOf = ({ wasLastPrimary, written, logged = "" }: MemberPositions): string =>
  wasLastPrimary === true ? parseGtids(`${written},${logged}`).map(gtidText).join() : written;

/**
 * Returns a replica's own writes under another server's ID, which its gtid_current_pos does not show. `receivedPosition` must be
 * read after `logged`. The IDs of `primaryServerIds` are left out, because a crash during DDL can leave the binlog ahead.
 */
export const ownWritesWithForeignIdOf = (
  { logged = "", serverId }: MemberPositions,
  receivedPosition: string,
  primaryServerIds: readonly number[],
): readonly Gtid[] =>
  gtidsAhead(logged, receivedPosition).filter(
    ({ server }) => server !== serverId && !primaryServerIds.includes(server),
  );

/** Returns the last transaction in each domain in which a replica has written by itself. */
export const ownWritesOf = ({
  wasLastPrimary,
  written,
  applied,
  serverId,
  ownWritesWithForeignId = [],
}: MemberPositions): readonly Gtid[] =>
  wasLastPrimary === false
    ? [...gtidsAhead(written, applied).filter(({ server }) => server === serverId), ...ownWritesWithForeignId]
    : [];

/** Returns the positions in domains of which the replica's binlog has nothing, so that it never applied them. */
export function neverAppliedGtidsOf({
  wasLastPrimary,
  applied,
  logged = "",
}: MemberPositions): readonly Gtid[] {
  const binlogDomains = parseGtids(logged).map(({ domain }) => domain);
  if (wasLastPrimary !== false || binlogDomains.length === 0) return [];
  return parseGtids(applied).filter(({ domain }) => domain !== 0 && !binlogDomains.includes(domain));
}

export const hasDiverged = (positions: MemberPositions): boolean =>
  ownWritesOf(positions).length > 0 || neverAppliedGtidsOf(positions).length > 0;

/** Returns how far the member is in the primary's log. `threadPositions` are GTID positions of its replication threads. */
export function replicatedPositionOf(
  positions: MemberPositions,
  ...threadPositions: readonly string[]
): number {
  const neverAppliedDomains = neverAppliedGtidsOf(positions).map(({ domain }) => domain);
  const positionOf = (gtidPosition: string) =>
    parseGtids(gtidPosition).reduce(
      (sum, { domain, sequence }) => sum + (neverAppliedDomains.includes(domain) ? 0 : sequence),
      0,
    );
  const written = ownWritesOf(positions).length === 0 ? [positions.written] : [];
  return Math.max(...[...written, positions.applied, ...threadPositions].map(positionOf));
}
