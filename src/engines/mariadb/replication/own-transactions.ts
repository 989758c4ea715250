// Finds transactions that a former primary wrote and has lost, for example because its disk was rolled back.
//
// Replication cannot bring them back: a replica skips events with its own server ID, and still advances its GTID
// position. replicate_same_server_id would change that, but MariaDB refuses it together with log_slave_updates.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { MemberAddress } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { serverIdOf } from "../config/server-id.ts";
import { mariadbPeerOptions, startMariadbAgentPool } from "../connection/agent-pool.ts";
import { type ActionContext, STATUS_QUERY_TIMEOUT_MS } from "./action-context.ts";
import { gtidsAhead } from "./gtid.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

/** The relay log comes first, because a source that is being promoted still applies it. */
const POSITION_QUERIES = [
  ["SHOW SLAVE STATUS", "Gtid_IO_Pos"],
  ["SELECT @@global.gtid_binlog_state AS state", "state"],
] as const;

/** Returns the source's latest GTID of each domain and server. */
export async function readSourceGtids(
  { member, signal }: ActionContext,
  source: MemberAddress,
): Promise<Outcome<readonly string[]>> {
  await using connections = startMariadbAgentPool(mariadbPeerOptions(member, source), 1);
  const deadline = AbortSignal.any([
    signal,
    AbortSignal.timeout(linkTimeoutMs(STATUS_QUERY_TIMEOUT_MS, "session", member)),
  ]);
  const gtids: string[] = [];
  for (const [text, column] of POSITION_QUERIES) {
    const result = await connections.query({ text, readOnly: true }, deadline);
    if (result.kind !== "done")
      return definiteFailure(
        "SOURCE_NOT_ANSWERING",
        result.failure.what,
        `site ${source.name}`,
        "start the source, or choose another one",
      );
    gtids.push(...result.value.flatMap((row) => String(row[column]).split(",")));
  }
  return done(gtids);
}

/** Returns whether the source has a transaction with this member's server ID beyond `written`. Pure. */
export const lacksOwnTransactions = (
  member: MemberAddress,
  sourceGtids: readonly string[],
  written: string,
): boolean =>
  sourceGtids
    .flatMap((gtid) => gtidsAhead(gtid, written))
    .some(({ server }) => server === serverIdOf(member.address));
