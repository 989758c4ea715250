// Rewinds a stopped member to the point where its history diverged from the source's. It saves the divergent writes,
// runs pg_rewind, and then follows the source.
import { join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import {
  listDirectory,
  readText,
  removeTree,
  writeFileAtomic,
} from "../../../platform/runtime/files/files.ts";
import type {
  RecoverableReplicationError,
  EngineInstallation,
  MemberSpec,
  ActionProof,
  ReplicationAction,
  MemberAddress,
} from "../../contracts/engine.ts";
import { guardCloneStalls } from "../../shared/clone-stall.ts";
import { describeSaved, rawLogDirectory, saveDivergentWrites } from "../../shared/divergent-writes.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { refuseIfRunning, describeMemberData } from "../../shared/stopped-member.ts";
import { lsnToBytes, bytesToLsn, postmasterPid, readControlData } from "../data/control-data.ts";
import {
  parseCopiedBytes,
  dropReplicationSettings,
  hasPostgresqlData,
  forwardToolProgress,
  runPostgresTool,
} from "../data/initialise.ts";
import { type CommonSegments, keepCommonSegments } from "../wal/common-segments.ts";
import { formatWalDivergence, divergentTransactions, decodingGap, readWalDivergence } from "./divergence.ts";
import {
  writeSiteLocalFiles,
  removeDivergenceSlots,
  forgetProtectedFiles,
  protectSiteLocalFiles,
} from "../config/site-local-files.ts";
import {
  type TimelineAncestor,
  timelineForkPoint,
  timelineHistoryFile,
  parseTimelineHistory,
} from "../wal/timeline-history.ts";
import { findDivergentSegments } from "../wal/divergent-segments.ts";
import { type RetainedWal, oldestWalLsn, readRetainedWal, walRemovedFailure } from "../wal/retained-wal.ts";
import { postgresqlBinary } from "../launch.ts";
import { postgresqlLayout } from "../layout.ts";
import { writeManagedSettings } from "../config/managed-files.ts";
import { postgresqlPeerOptions } from "../connection/agent-pool.ts";
import { copyRewindWal } from "./rewind-wal.ts";
import { attachRunningPostgresql } from "./running-member.ts";
import { cloneConninfo } from "../config/managed-settings.ts";

interface SourceStatus {
  readonly system: string;
  readonly timeline: number;
  readonly ancestors: readonly TimelineAncestor[];
  readonly wal: RetainedWal;
}

/**
 * Forces a checkpoint on the source, because pg_rewind reads the timeline from the last one, and returns the source's
 * state.
 */
async function readSourceStatus(
  source: MemberAddress,
  member: Pick<MemberSpec, "members" | "replicationPort" | "passwordFile">,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<SourceStatus>> {
  await using running = attachRunningPostgresql(postgresqlPeerOptions(source, member), clock);
  const seen = await running.view(signal);
  if (seen.kind !== "done") return seen;
  const { replication } = seen.value;
  if (replication.inRecovery)
    return definiteFailure(
      "SOURCE_NOT_PRIMARY",
      `${source.name} is a standby`,
      source.name,
      "use the primary as the rewind source",
    );
  const checkpoint = await running.sql("CHECKPOINT", signal);
  if (checkpoint.kind !== "done") return checkpoint;
  const wal = await readRetainedWal(running, signal);
  return wal.kind === "done" ? done({ ...replication, wal: wal.value }) : wal;
}

/** pg_rewind succeeds even if the WAL from the last common checkpoint is gone, but the server would never become consistent. */
async function completeRewoundWal(
  member: MemberSpec,
  source: MemberAddress,
  wal: RetainedWal,
  commonSegments: CommonSegments,
): Promise<Outcome> {
  const { data } = postgresqlLayout(member.memberDirectory);
  const start = /^START WAL LOCATION: (\S+)/m.exec((await readText(join(data, "backup_label"))) ?? "")?.[1];
  if (start === undefined) return done(undefined);
  await commonSegments.restore(lsnToBytes(start));
  const from = oldestWalLsn(await listDirectory(join(data, "pg_wal")), wal.flushedLsn, wal.segmentBytes);
  return lsnToBytes(start) < from
    ? walRemovedFailure(member, source.name, lsnToBytes(start), from)
    : done(undefined);
}

export async function rewindPostgresql(
  installed: EngineInstallation,
  member: MemberSpec,
  action: Extract<ReplicationAction, { kind: "rewind" }>,
  clock: Clock,
  signal: AbortSignal,
): Promise<Outcome<ActionProof>> {
  const where = describeMemberData(member);
  const { source, divergentFile } = action;
  const stopped = refuseIfRunning(member, await postmasterPid(member));
  if (stopped.kind !== "done") return stopped;
  if (!(await hasPostgresqlData(member.memberDirectory)))
    return definiteFailure(
      "NO_DATA",
      "this member has no data to rewind",
      where,
      "clone this member from another one",
    );
  const sourceStatus = await readSourceStatus(source, member, clock, signal);
  if (sourceStatus.kind !== "done") return sourceStatus;
  const control = await readControlData(installed, member, signal);
  if (control.kind !== "done") return control;
  const { data, rewindMarker } = postgresqlLayout(member.memberDirectory);
  if (control.value.system !== sourceStatus.value.system)
    return definiteFailure(
      "OTHER_CLUSTER",
      `this member's data belongs to cluster ${control.value.system}, but ${source.name} belongs to cluster ${sourceStatus.value.system}`,
      where,
      "check where this data directory came from; nothing was changed",
    );

  const decoded = await readWalDivergence(installed, member, clock, signal);
  if (decoded.kind !== "done") return decoded;
  // Read the control data again: a member that was promoted just before it stopped shows its new timeline only after
  // recovery.
  const clean = await readControlData(installed, member, signal);
  if (clean.kind !== "done") return clean;
  const { timeline, checkpoint } = clean.value;
  const { segmentBytes } = sourceStatus.value.wal;
  const walDirectory = join(data, "pg_wal");
  const historyText = (await readText(join(walDirectory, timelineHistoryFile(timeline)))) ?? "";
  const ancestors = parseTimelineHistory(historyText);
  const fork = timelineForkPoint({ timeline, ancestors }, sourceStatus.value);
  if (fork === null)
    return definiteFailure(
      "OTHER_HISTORY",
      "this member and the source have no common timeline",
      where,
      "reseed this member",
    );
  // If both are on the same timeline, they may have diverged anywhere on it.
  const isForkKnown = Number.isFinite(fork.until);
  const forkLsn = isForkKnown ? fork.until : (ancestors.at(-1)?.until ?? 0);
  const divergent = decoded.value.flatMap((each) => divergentTransactions(each, forkLsn));
  const remarks = decoded.value.flatMap((each) => decodingGap(each, forkLsn) ?? []);
  if (!isForkKnown)
    remarks.push(`${source.name} is on the same timeline, and may have some of these transactions.`);
  const oldestLsn = oldestWalLsn(await listDirectory(walDirectory), checkpoint, segmentBytes);
  if (isForkKnown && forkLsn < oldestLsn)
    remarks.push(
      `The saved WAL begins at ${bytesToLsn(oldestLsn)}, because this site had removed the earlier segments.`,
    );
  const remark = remarks.length === 0 ? null : remarks.join(" ");
  const saved = await saveDivergentWrites(
    member,
    divergentFile,
    formatWalDivergence({
      member: member.name,
      timeline,
      fork: forkLsn,
      primary: source.name,
      transactions: divergent,
      remark,
    }),
    await findDivergentSegments(
      walDirectory,
      { timeline: fork.timeline, until: forkLsn },
      checkpoint,
      segmentBytes,
    ),
  );
  if (saved.kind !== "done") return saved;
  action.onSaved?.(divergent.length);
  // pg_rewind does nothing if the timeline IDs match, but the isolated start has written at least a checkpoint on that
  // timeline.
  if (timeline === sourceStatus.value.timeline)
    return definiteFailure(
      "HISTORIES_ALIKE" satisfies RecoverableReplicationError,
      `this member's WAL has diverged from that of ${source.name} on the same timeline ID (${timeline}), which pg_rewind cannot detect`,
      where,
      "reseed this member",
    );
  if (forkLsn < sourceStatus.value.wal.oldestLsn)
    return walRemovedFailure(member, source.name, forkLsn, sourceStatus.value.wal.oldestLsn);
  // The saved WAL is of use only with a base backup from before the fork, which may have been lost with the other sites.
  if ((action.keepsData === true || action.keepsUnlistedWrites === true) && remark !== null)
    return definiteFailure(
      "HISTORIES_ALIKE" satisfies RecoverableReplicationError,
      `it may have acknowledged writes that ${divergentFile} does not list`,
      where,
      "keep this member's data directory, and reseed the member",
    );

  await using commonSegments = await keepCommonSegments(walDirectory, forkLsn, segmentBytes);
  await writeFileAtomic(rewindMarker, "");
  const localFiles =
    member.hasUserDatabases === true ? await protectSiteLocalFiles(member.memberDirectory) : [];
  const argv = [
    postgresqlBinary(installed, "pg_rewind"),
    `--target-pgdata=${data}`,
    `--source-server=${cloneConninfo(source.address, member)}`,
    "--progress",
    ...(member.unsafeNoFsync === true ? ["--no-sync"] : []),
  ];
  const unlessStalled = guardCloneStalls(member, clock, "rewind");
  const rewound = await unlessStalled(action.onProgress, signal, (onProgress, bounded) =>
    runPostgresTool(argv, member, bounded, { onStderr: forwardToolProgress(onProgress) }),
  );
  if (rewound.kind !== "done") return rewound;
  await removeDivergenceSlots(data);
  await writeSiteLocalFiles(localFiles, data);
  await forgetProtectedFiles(member.memberDirectory);
  const complete = await completeRewoundWal(member, source, sourceStatus.value.wal, commonSegments);
  if (complete.kind !== "done") return complete;
  const { stderr } = rewound.value;
  const wasRewound = !stderr.includes("no rewind required");
  const copiedBytes = wasRewound ? parseCopiedBytes(stderr) : 0;
  if (wasRewound) {
    const onProgress = (bytes: number, totalBytes: number) =>
      action.onProgress?.((copiedBytes ?? 0) + bytes, (copiedBytes ?? 0) + totalBytes);
    const copied = await copyRewindWal(
      installed,
      member,
      { source, before: sourceStatus.value, onProgress },
      clock,
      signal,
    );
    if (copied.kind !== "done") return copied;
  }
  await dropReplicationSettings(data);
  await writeManagedSettings(member, {
    primaryAddress: source.address,
    acknowledgement: { count: 0, members: [] },
  });
  await removeTree(rewindMarker);
  return done({
    what: `${wasRewound ? "rewound" : "no rewind needed"} to ${bytesToLsn(forkLsn)} on timeline ${fork.timeline}; ${describeSaved(divergent.length, remark === null, divergentFile)}, and the WAL to ${rawLogDirectory(divergentFile)}${remark === null ? "" : `. ${remark}`}`,
    timeline: sourceStatus.value.timeline,
    position: forkLsn,
    divergentTransactionCount: remark === null ? divergent.length : null,
    divergentTransactionCountMin: divergent.length,
    copiedBytes,
  });
}
