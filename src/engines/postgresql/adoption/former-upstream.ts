// Moves an adopted standby from its former upstream server to the plan's primary. The standby keeps streaming from the
// former until the primary has been adopted too, so it misses no WAL however long that takes:
//
//   the primary admits the agents' role ─► point the standby at it ─► the standby has caught up ─► drop its former slot
//
// The standby receives the agents' role only through replication, so none of these steps logs in to it.
import { join } from "node:path";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { signalProcess } from "../../../platform/runtime/process.ts";
import type { ActionProof, EngineInstallation, MemberAddress, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { describeMemberData } from "../../shared/stopped-member.ts";
import { writeManagedSettings } from "../config/managed-files.ts";
import { AUTO_CONF } from "../config/restore-overrides.ts";
import { postgresqlPeerOptions } from "../connection/agent-pool.ts";
import { postmasterPid, readControlData } from "../data/control-data.ts";
import { AGENT_ROLE, postgresqlLayout } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import type { FollowAction } from "../replication/follow.ts";
import { attachRunningPostgresql, type RunningPostgresql } from "../replication/running-member.ts";
import { newestWrittenSegment, readRetainedWal, walRemovedFailure } from "../wal/retained-wal.ts";
import { autoConfConflicts } from "./describe-changes.ts";
import { readAdoptionRecord, writeAdoptionRecord } from "./record.ts";

type Follow = (action: FollowAction, signal: AbortSignal) => Promise<Outcome<ActionProof>>;

const CAUGHT_UP_WITHIN_MS = 2_000;
const UPSTREAM_SETTING = /^\s*primary_(?:conninfo|slot_name)\b/i;

/** Removes the ALTER SYSTEM settings that would override Outlast's, except the upstream's if `keepsUpstream`. */
export async function removeAutoConfConflicts(data: string, keepsUpstream: boolean): Promise<void> {
  const file = join(data, AUTO_CONF);
  const text = (await readText(file)) ?? "";
  const removed = autoConfConflicts(text).filter((line) => !(keepsUpstream && UPSTREAM_SETTING.test(line)));
  const left = text.split("\n").filter((line) => !removed.includes(line));
  if (removed.length > 0) await writeFileAtomic(file, left.join("\n"));
}

/** Adds the move from a former upstream server to `follow`. */
export function leavingFormerUpstream(
  installed: EngineInstallation,
  member: MemberSpec,
  clock: Clock,
  follow: Follow,
): Follow {
  const { dataFolder } = member;
  const { data } = postgresqlLayout(dataFolder);
  let mayKeepUpstream = member.yours === true;
  const notYet = (what: string) =>
    definiteFailure("NOT_YET", what, describeMemberData(member), "no action is needed: the agent retries");
  const connectTo = (source: MemberAddress) =>
    attachRunningPostgresql(postgresqlPeerOptions(source, member), clock);

  /** The former connection may have the same application_name, but has another role. */
  const senderSql = `SELECT FROM pg_stat_replication
    WHERE application_name = ${postgresqlLiteral(member.name)} AND usename = '${AGENT_ROLE}'`;

  async function hasCaughtUp(primary: RunningPostgresql, signal: AbortSignal): Promise<boolean> {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(CAUGHT_UP_WITHIN_MS)]);
    await primary.signSeen(`EXISTS (${senderSql} AND state = 'streaming')`, limit);
    return !limit.aborted;
  }

  /** The slot would otherwise retain WAL until the primary's disk is full. Fails while the former connection holds it. */
  async function dropFormerSlot(primary: RunningPostgresql, signal: AbortSignal): Promise<Outcome<unknown>> {
    const record = await readAdoptionRecord(dataFolder);
    if (record?.keepsUpstream !== true) return done(null);
    const dropped = await primary.sql(
      `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
      WHERE slot_name = ${postgresqlLiteral(record.slot)} AND slot_type = 'physical'`,
      signal,
    );
    if (dropped.kind === "done") await writeAdoptionRecord(dataFolder, { ...record, keepsUpstream: false });
    return dropped;
  }

  /** Explains why the standby has not caught up. */
  async function diagnose(
    primary: RunningPostgresql,
    source: string,
    signal: AbortSignal,
  ): Promise<Outcome<never>> {
    // The primary's WAL is listed first: a standby that is catching up only moves ahead of that list.
    const retained = await readRetainedWal(primary, signal);
    if (retained.kind !== "done") return retained;
    const { from, segmentBytes } = retained.value;
    const newest = await newestWrittenSegment(join(data, "pg_wal"), segmentBytes);
    if (newest >= from) return notYet(`this adopted standby has not caught up with ${source} yet`);
    const dropped = await dropFormerSlot(primary, signal);
    return dropped.kind === "done" ? walRemovedFailure(member, source, newest, from) : dropped;
  }

  async function followWithoutLogin(
    source: MemberAddress,
    signal: AbortSignal,
  ): Promise<Outcome<ActionProof>> {
    await using primary = connectTo(source);
    const theirs = await primary.glance(signal);
    if (theirs.kind !== "done") return theirs;
    const own = await readControlData(installed, member, signal);
    if (own.kind !== "done") return own;
    if (own.value.system !== theirs.value.system)
      return definiteFailure(
        "OTHER_CLUSTER",
        `this site's data has the system identifier ${own.value.system}, but ${source.name} has ${theirs.value.system}`,
        describeMemberData(member),
        "check where this data directory came from; nothing was changed",
      );
    await removeAutoConfConflicts(data, false);
    await writeManagedSettings(member, {
      source: source.address,
      acknowledgement: { count: 0, members: [] },
    });
    const pid = await postmasterPid(member);
    if (pid === null) return notYet("the server is not running");
    signalProcess(pid, "SIGHUP");
    if (!(await hasCaughtUp(primary, signal))) return await diagnose(primary, source.name, signal);
    const dropped = await dropFormerSlot(primary, signal);
    if (dropped.kind !== "done") return dropped;
    const { timeline, flushed } = theirs.value;
    return done({ what: `replicates from ${source.name}`, timeline, position: flushed });
  }

  return async (action, signal) => {
    const { source } = action;
    if (action.withoutLogin === true && source !== null) return await followWithoutLogin(source, signal);
    mayKeepUpstream &&= (await readAdoptionRecord(dataFolder))?.keepsUpstream === true;
    if (!mayKeepUpstream) return await follow(action, signal);
    // The role came first, for example over the former connection.
    await removeAutoConfConflicts(data, false);
    const followed = await follow(action, signal);
    if (source === null || followed.kind === "unknown") return followed;
    if (followed.kind === "failed" && followed.failure.code !== "WAL_REMOVED") return followed;
    if (followed.kind === "done" && (await postmasterPid(member)) === null) return followed;
    await using primary = connectTo(source);
    if (followed.kind === "done" && !(await hasCaughtUp(primary, signal)))
      return notYet(`this adopted standby has not caught up with ${source.name} yet`);
    const dropped = await dropFormerSlot(primary, signal);
    return dropped.kind === "done" ? followed : dropped;
  };
}
