// Rewinds a stopped member to the point where its history diverged from the source's. It saves the divergent writes,
// lets MariaDB roll back the uncommitted ones, and then follows the source. Committed transactions cannot be rolled
// back, so a member that has any is reseeded.
import { done, type Outcome } from "../../../core/outcome.ts";
import { removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import type {
  MemberSpec,
  ActionProof,
  ReplicationAction,
  RecoverableReplicationError,
} from "../../contracts/engine.ts";
import {
  describeSaved,
  rawLogDirectory,
  removeDivergentWrites,
  saveDivergentWrites,
} from "../../shared/divergent-writes.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { refuseIfRunning, describeMemberData } from "../../shared/stopped-member.ts";
import { startMariadbAgentPool, mariadbPeerOptions } from "../connection/agent-pool.ts";
import { withMaintenanceServer } from "../data/maintenance-server.ts";
import type { MariadbPool } from "../connection/pool.ts";
import { hasMariadbData, reseedMariadb, mariadbPid } from "../data/initialise.ts";
import {
  type ColumnsByTable,
  formatBinlogDivergence,
  readBinlogDivergence,
  reportableTransactions,
} from "./divergence.ts";
import { findDivergentEvents } from "./divergent-events.ts";
import {
  gtidForkPoint,
  type Gtid,
  gtidsAhead,
  gtidText,
  parseGtids,
  type GtidTimeline,
  gtidWriterOf,
  gtidSequenceOf,
} from "./gtid.ts";
import { serverIdOf } from "../config/server-id.ts";
import { listBinlogFiles, readClusterIdentity, writeClusterIdentity } from "../data/identity.ts";
import { searchFormerPrimary } from "../generated-columns/site-search.ts";
import { mariadbLayout } from "../layout.ts";
import { queryMariadbStatus, isMariadbStandby } from "../status/member.ts";
import { hasDiverged } from "../status/replica-position.ts";
import { writeReplicationSource } from "../config/managed-files.ts";
import type { ActionContext } from "./action-context.ts";
import { lacksOwnTransactions, readSourceGtids } from "./own-transactions.ts";

interface SourceStatus {
  readonly system: string;
  readonly timelines: readonly GtidTimeline[];
  readonly gtidPosition: string;
  readonly position: number;
  readonly columns: ColumnsByTable;
}

async function readSourceStatus(
  source: Pick<MemberSpec, "name" | "address" | "replicationPort" | "passwordFile">,
  signal: AbortSignal,
): Promise<Outcome<SourceStatus>> {
  await using connections = startMariadbAgentPool(source, 1);
  const sourceStatus = await queryMariadbStatus(connections, signal);
  if (sourceStatus.kind === "unknown")
    return definiteFailure(
      "SOURCE_NOT_ANSWERING",
      sourceStatus.reason,
      `site ${source.name}`,
      "start the source, or choose another one",
    );
  if (isMariadbStandby(sourceStatus.value))
    return definiteFailure(
      "SOURCE_NOT_PRIMARY",
      `${source.name} is a standby`,
      source.name,
      "use the primary as the rewind source",
    );
  const columns = await columnsOf(connections, signal);
  if (columns.kind !== "done") return columns;
  const { system, timelines, written: gtidPosition } = sourceStatus.value;
  return done({
    system,
    timelines,
    gtidPosition,
    position: gtidSequenceOf(sourceStatus.value.written),
    columns: columns.value,
  });
}

async function columnsOf(connections: MariadbPool, signal: AbortSignal): Promise<Outcome<ColumnsByTable>> {
  const text = `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name,
JSON_ARRAYAGG(COLUMN_NAME ORDER BY ORDINAL_POSITION) AS columns FROM information_schema.COLUMNS
WHERE TABLE_SCHEMA NOT IN ('mysql', 'information_schema', 'performance_schema', 'sys') GROUP BY 1`;
  const result = await connections.query({ text, values: [], readOnly: true }, signal);
  if (result.kind !== "done") return result;
  return done(
    new Map(result.value.map((row) => [String(row["name"]), JSON.parse(String(row["columns"])) as string[]])),
  );
}

export async function rewindMariadb(
  context: ActionContext,
  {
    source,
    divergentFile,
    onProgress,
    keepsData,
    keepsUnlistedWrites,
    onSaved,
    setAside,
  }: Extract<ReplicationAction, { kind: "rewind" }>,
): Promise<Outcome<ActionProof>> {
  const { installed, member, clock, signal } = context;
  const where = describeMemberData(member);
  const stopped = refuseIfRunning(member, await mariadbPid(member));
  if (stopped.kind !== "done") return stopped;
  const identity = (await hasMariadbData(member.memberDirectory))
    ? await readClusterIdentity(member.memberDirectory)
    : null;
  if (identity === null)
    return definiteFailure(
      "NO_DATA",
      "this member has no data to rewind",
      where,
      "clone this member from another one",
    );
  const sourceStatus = await readSourceStatus(mariadbPeerOptions(member, source), signal);
  if (sourceStatus.kind !== "done") return sourceStatus;
  const { system, timelines, position: until, columns } = sourceStatus.value;
  if (identity.system !== system)
    return definiteFailure(
      "OTHER_CLUSTER",
      `this member's data belongs to cluster ${identity.system}, but ${source.name} belongs to cluster ${system}`,
      where,
      "check where this data directory came from; nothing was changed",
    );
  // This is read first, because a rewind that fails after its rollback finds nothing to count when it is repeated.
  const sourceGtids = await readSourceGtids(context, source);
  if (sourceGtids.kind !== "done") return sourceGtids;

  // The identity file may be older than the data, so this is only the latest point that is certainly common. Each later
  // transaction is checked by its server ID.
  const forkPosition = gtidForkPoint(identity.timelines, { timelines, position: until });
  const isInSourceHistory = ({ server }: Gtid, position: number) =>
    gtidWriterOf(timelines, position, until) === server;
  const isAhead = (gtid: Gtid) => gtidsAhead(gtidText(gtid), sourceStatus.value.gtidPosition).length > 0;
  // A replica's own writes raise the position of everything that it has applied since, possibly beyond the source's.
  const isOnSource = (gtid: Gtid, position: number) =>
    isInSourceHistory(gtid, isAhead(gtid) ? position : Math.min(position, until));
  // A replica may have written by itself long before the fork, possibly under the ID of a server that was never a primary.
  const ownServer = serverIdOf(member.address);
  const primaries = new Set(timelines.map(({ server }) => server));
  const isOwn = (gtid: Gtid) => gtid.server === ownServer || (!primaries.has(gtid.server) && isAhead(gtid));
  const isDivergent = (gtid: Gtid, position: number) =>
    (position > forkPosition || isOwn(gtid)) && !isOnSource(gtid, position);
  const divergence = await readBinlogDivergence(installed, member, forkPosition, isDivergent, signal);
  if (divergence.kind !== "done") return divergence;
  const reportable = reportableTransactions(divergence.value.transactions);
  const timeline = identity.timelines.at(-1)?.timeline ?? 0;
  const firstDivergent = divergence.value.transactions[0]?.position;
  const divergedAt = firstDivergent === undefined ? forkPosition : firstDivergent - 1;
  const { datadir, rewindMarker } = mariadbLayout(member.memberDirectory);
  const { extracts, lastPosition } = await findDivergentEvents(
    await listBinlogFiles(datadir),
    isDivergent,
    signal,
  );
  const saved = await saveDivergentWrites(
    member,
    divergentFile,
    formatBinlogDivergence({
      member: member.name,
      timeline,
      forkPosition: divergedAt,
      primary: source.name,
      divergence: divergence.value,
      columns,
    }),
    extracts,
  );
  if (saved.kind !== "done") return saved;
  onSaved?.(reportable.length);
  const rawLogNote =
    extracts.length === 0 ? "" : `, and their binlog events to ${rawLogDirectory(divergentFile)}`;
  const savedSummary = `${describeSaved(reportable.length, divergence.value.remark === null, divergentFile)}${rawLogNote}${divergence.value.remark === null ? "" : `. ${divergence.value.remark}`}`;
  const counts = {
    divergentTransactionCount: divergence.value.remark === null ? reportable.length : null,
    divergentTransactionCountMin: reportable.length,
  };

  await writeFileAtomic(rewindMarker, "");
  // Crash recovery as a replica rolls back transactions that are in the binlog but not committed: those that were
  // waiting for a standby.
  const settings = { "init-rpl-role": "SLAVE" };
  const server = { installed, member, datadir, settings, clock };
  const recovered = await withMaintenanceServer(
    server,
    signal,
    async (maintenanceConnections, _socketFile, bounded) => {
      const result = await queryMariadbStatus(maintenanceConnections, bounded);
      if (result.kind !== "known")
        return definiteFailure(
          "NOT_STARTED_ALONE",
          result.reason,
          where,
          "check alone.log, next to the data directory",
        );
      if (member.hasUserDatabases === true && result.value.timelines.at(-1)?.server === ownServer)
        await searchFormerPrimary(datadir, maintenanceConnections, bounded);
      return done(result.value);
    },
  );
  if (recovered.kind !== "done") return recovered;
  const [lastGtids, position] = [recovered.value.written, gtidSequenceOf(recovered.value.written)];
  const isShared =
    parseGtids(lastGtids).some((gtid) => isInSourceHistory(gtid, position)) &&
    position <= gtidForkPoint(recovered.value.timelines, { timelines, position: until }) &&
    gtidsAhead(lastGtids, sourceStatus.value.gtidPosition).length === 0 &&
    !hasDiverged(recovered.value);
  if (position > 0 && (!isShared || lacksOwnTransactions(member, sourceGtids.value, lastGtids))) {
    const obstacle = isShared
      ? `this member has lost its own transactions after ${lastGtids}`
      : `${lastGtids} was committed on this member and cannot be rolled back`;
    // The data is consistent again, so after a failed clone the member starts on it and the rewind is repeated.
    await removeTree(rewindMarker);
    if (keepsData === true || (keepsUnlistedWrites === true && divergence.value.remark !== null))
      return definiteFailure(
        "HISTORIES_ALIKE" satisfies RecoverableReplicationError,
        `${obstacle}; ${savedSummary}`,
        where,
        "reseed this member",
      );
    const asideNote = setAside === undefined ? "" : `; ${await setAside()}`;
    const reseeded = await reseedMariadb(context, { source, onProgress });
    if (reseeded.kind !== "done") {
      // The next attempt saves the same writes, unless this one has rolled transactions back or moved the data.
      if (lastPosition <= position && setAside === undefined) await removeDivergentWrites(divergentFile);
      return reseeded;
    }
    return done({
      ...reseeded.value,
      what: `${obstacle}, so the member was reseeded: ${reseeded.value.what}; ${savedSummary}${asideNote}`,
      ...counts,
    });
  }
  await writeClusterIdentity(datadir, recovered.value);
  const written = await writeReplicationSource(member, source);
  if (written.kind !== "done") return written;
  await removeTree(rewindMarker);
  return done({
    what: `rewound to ${divergedAt}; ${savedSummary}`,
    timeline: timelines.at(-1)?.timeline ?? 0,
    position,
    ...counts,
  });
}
