// What the archiver records across promotions, lost primaries and rolled-back servers.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { formatBranch } from "../../../../src/engines/backup/timeline-branch.ts";
import { timestampToMicros } from "../../../../src/engines/backup/timestamp.ts";
import { streamWal } from "../../../../src/engines/postgresql/backup/archiver/replication-protocol.ts";
import { openPostgresqlBackupSource } from "../../../../src/engines/postgresql/backup/source.ts";
import type { BackupRecord } from "../../../../src/core/backup.ts";
import { OutlastError } from "../../../../src/core/outcome.ts";
import { postgresqlBackupDriver } from "../../../../src/engines/postgresql/backup/driver.ts";
import { until } from "../../../support/until.ts";
import {
  recycleSegments,
  branchNameOf,
  waitUntilReplayed,
  type ArchiverRig,
  SEGMENT_BYTES,
  type ArchiverRigServer,
  startArchiverRig,
} from "./archiver-rig.ts";

const FIRST = "1@0/0";
let rig: ArchiverRig;
before(async () => {
  rig = await startArchiverRig(62);
});
after(() => rig[Symbol.asyncDispose]());

test("a batch has every commit until its time, and the WAL from the end of the base backup on", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await using archiver = await archive.follow(primary);
  const inBackup = await primary.write();
  const base = await archive.take(primary);
  const later = await primary.write();
  const beforeUs = await primary.nowUs();
  const batch = await archiver.archiveBatch();
  const commits = await archive.commitsIn(batch);
  assert.deepEqual([branchNameOf(base), branchNameOf(batch)], [FIRST, FIRST]);
  assert.ok(base.mark != null && batch.mark != null);
  assert.ok(batch.from % SEGMENT_BYTES === 0 && batch.from <= base.to && commits.has(later));
  assert.ok(timestampToMicros(batch.at) >= beforeUs - 1_000);
  assert.equal(timestampToMicros(batch.since), Math.min(...commits.values()));
  assert.ok(timestampToMicros(base.since) >= (commits.get(inBackup) ?? Infinity));
});

test("a stream that is stopped still yields the WAL whose receipt let the server shut down", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  using source = await openPostgresqlBackupSource({ ...archive.task, url: primary.url });
  const stop = new AbortController();
  let position = (await primary.position()) - 1;
  let committed = Infinity;
  for await (const bytes of streamWal(source, 1, position, stop.signal)) {
    position += bytes.length;
    if (stop.signal.aborted) continue;
    // The reader is busy meanwhile, as it is while a slow disk syncs a segment.
    await primary.write();
    committed = await primary.position();
    await primary.stop();
    stop.abort();
  }
  assert.ok(position >= committed, `${committed - position} bytes of committed WAL were dropped`);
});

test("after a failover that loses commits, both timelines are archived and the new one from its fork point", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const standby = await rig.standby(primary);
  await standby.set("wal_keep_size", "64MB");
  let lost: number;
  {
    await using archiver = await archive.follow(primary);
    await primary.write();
    await archiver.archiveBatch();
    await waitUntilReplayed(standby, primary);
    await standby.stop();
    await recycleSegments(primary, 4);
    lost = await primary.write();
    await primary.stop(); // A fast shutdown waits until the archiver has received everything.
  }
  await assert.rejects(archive.follow(primary), OutlastError);
  const abandoned = await archive.lastOn(FIRST);
  assert.equal(timestampToMicros(abandoned.at), (await archive.commitsIn(abandoned)).get(lost));

  await standby.start();
  const beforeUs = await standby.nowUs();
  await standby.sql("select pg_promote()");
  const afterUs = await standby.nowUs();
  const kept = await standby.write();
  await recycleSegments(standby, 2);
  await using archiver = await archive.follow(standby);
  const batch = await archiver.archiveBatch();
  const fork = batch.branch?.[1]?.from ?? 0;
  assert.match(branchNameOf(batch), /^1@0\/0\+2@[^~]+$/);
  assert.equal(batch.from, fork - (fork % SEGMENT_BYTES));
  assert.ok(batch.to < abandoned.to && (await archive.commitsIn(batch)).has(kept));
  assert.ok(beforeUs < timestampToMicros(batch.since) && timestampToMicros(batch.since) < afterUs);
});

test("WAL of an ancestor timeline that was written while the archiver was away gets its own record", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const standby = await rig.standby(primary);
  await standby.set("wal_keep_size", "64MB");
  {
    await using archiver = await archive.follow(primary);
    await archiver.archiveBatch();
  }
  await recycleSegments(primary, 2);
  const missed = await primary.write();
  await waitUntilReplayed(standby, primary);
  await primary.crash();
  await standby.sql("select pg_promote()");
  await using archiver = await archive.follow(standby);
  const batch = await archiver.archiveBatch();
  const ancestor = await archive.lastOn(FIRST);
  assert.equal(ancestor.to, batch.branch?.[1]?.from);
  assert.equal(timestampToMicros(ancestor.at), (await archive.commitsIn(ancestor)).get(missed));
});

test("a source that is promoted while the archiver is connected continues on its new timeline", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const standby = await rig.standby(primary);
  await using archiver = await archive.follow(standby);
  await archiver.archiveBatch();
  const early = await primary.write();
  await waitUntilReplayed(standby, primary);
  await standby.sql("select pg_promote()");
  const late = await standby.write();
  const batch = await archiver.archiveBatch();
  const ancestor = await archive.lastOn(FIRST);
  assert.equal(ancestor.to, batch.branch?.[1]?.from);
  assert.ok((await archive.commitsIn(ancestor)).has(early) && (await archive.commitsIn(batch)).has(late));
});

test("two promotions at the same LSN are different branches, and each is recognized again", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  const one = await rig.standby(primary);
  await one.set("wal_keep_size", "64MB");
  await primary.stop();
  await one.stop();
  const two = await rig.clone(one);
  await one.start();
  const names: string[] = [];
  for (const server of [one, two]) await server.sql("select pg_promote()");
  for (const server of [one, two, one, two]) {
    await recycleSegments(server, names.length + 1); // Never behind the other one, so that only the marks can tell.
    await server.write();
    await using archiver = await archive.follow(server);
    names.push(branchNameOf(await archiver.archiveBatch()));
  }
  assert.match(names[1]?.replace(names[0] ?? "", "") ?? "", /^~\w+$/);
  assert.deepEqual(names.slice(2), names.slice(0, 2));
  assert.equal(branchNameOf(await archive.take(one)), names[0]);
});

test("a standby that is promoted before its timeline's first mark descends from the right twin", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("wal_keep_size", "64MB");
  const one = await rig.standby(primary);
  await primary.stop();
  await one.stop();
  const two = await rig.clone(one);
  await one.start();
  const heirs = [];
  for (const server of [one, two]) {
    await server.sql("select pg_promote()");
    const heir = await rig.standby(server);
    await server.write();
    await waitUntilReplayed(heir, server);
    await heir.sql("select pg_promote()");
    await server.write();
    heirs.push(heir);
  }
  const [ofOne = one, ofTwo = two] = heirs;
  const archived = async (server: ArchiverRigServer) => {
    await using archiver = await archive.follow(server);
    return await archiver.archiveBatch();
  };
  const ancestorOf = ({ branch }: BackupRecord) => formatBranch(branch?.slice(0, -1) ?? []);
  const first = branchNameOf(await archived(one));
  const second = ancestorOf(await archive.take(ofTwo));
  assert.match(second.replace(first, ""), /^~\w+$/, "its own ancestor has not been archived");
  assert.equal(ancestorOf(await archived(ofTwo)), second);
  assert.equal(branchNameOf(await archived(two)), second);
  assert.equal(ancestorOf(await archived(ofOne)), first, "although the other twin was archived later");
});

test("a server that was rolled back gets a new tag from a base backup and the archiver alike", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.stop();
  const rolledBack = await rig.clone(primary);
  await primary.start();
  await recycleSegments(primary, 8);
  {
    await using archiver = await archive.follow(primary);
    assert.equal(branchNameOf(await archiver.archiveBatch()), FIRST);
  }
  await using archiver = await archive.follow(rolledBack);
  const base = await archive.take(rolledBack);
  assert.match(branchNameOf(base), /^1@0\/0~\w+$/);
  assert.equal(branchNameOf(await archiver.archiveBatch()), branchNameOf(base));
});

test("the standby of a rolled-back server adds nothing to the branch that it has left", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.stop();
  const rolledBack = await rig.clone(primary);
  await primary.start();
  await recycleSegments(primary, 6);
  await primary.write();
  {
    await using archiver = await archive.follow(primary);
    await archiver.archiveBatch();
  }
  const left = await archive.lastOn(FIRST);
  const standby = await rig.standby(rolledBack);
  await using archiver = await archive.follow(standby);
  assert.equal((await archiver.archiveBatch()).id, left.id, "so far it may merely be behind");
  await rolledBack.set("wal_keep_size", "64MB");
  await recycleSegments(rolledBack, 8);
  await waitUntilReplayed(standby, rolledBack);
  assert.match(branchNameOf(await archiver.archiveBatch()), /^1@0\/0~\w+$/);
  assert.equal((await archive.lastOn(FIRST)).id, left.id);
});

test("the leftover spool of a standby that was behind the archive is kept only if it has diverged", async () => {
  await using archive = await rig.archive();
  const primary = await rig.primary();
  await primary.set("wal_keep_size", "64MB");
  await primary.stop();
  const rolledBack = await rig.clone(primary);
  await primary.start();
  const lagging = await rig.standby(primary);
  await lagging.set("primary_conninfo", "");
  {
    await using archiver = await archive.follow(primary);
    await recycleSegments(primary, 6);
    await primary.write();
    await archiver.archiveBatch();
  }
  const archived = await archive.records();
  async function isRemoved(standby: ArchiverRigServer, name: string, advance = async () => {}) {
    archive.task.directory += `-${name}`;
    {
      await using archiver = await archive.follow(standby);
      await archiver.archiveBatch();
      await advance();
      await standby.stop();
      await until("the stream has ended", 60_000, () => archiver.streamEnded().aborted);
    }
    return await postgresqlBackupDriver.archiveSpool(archive.task);
  }
  assert.equal(await isRemoved(lagging, "lagging"), true);
  await rolledBack.set("wal_keep_size", "64MB");
  await rolledBack.write();
  const diverged = await rig.standby(rolledBack);
  assert.equal(await isRemoved(diverged, "behind"), false);
  await diverged.start();
  const passArchive = async () => {
    await recycleSegments(rolledBack, 12);
    await waitUntilReplayed(diverged, rolledBack);
  };
  assert.equal(await isRemoved(diverged, "ahead", passArchive), false);
  assert.deepEqual(await archive.records(), archived);
});

test("another cluster under the same name is accepted with a warning", async () => {
  await using archive = await rig.archive();
  const first = await archive.take(await rig.primary());
  const warnings = () => rig.messages.filter((line) => line.includes(first.cluster));
  assert.deepEqual(warnings(), []);
  const second = await archive.take(await rig.otherCluster());
  assert.notEqual(second.cluster, first.cluster);
  assert.equal(branchNameOf(second), FIRST);
  assert.equal(warnings().length, 1);
});

test("leftover WAL of another cluster is not archived, and is kept for that cluster's next archiver", async () => {
  await using theirs = await rig.archive();
  await using ours = await rig.archive();
  const [other, primary] = [await rig.otherCluster(), await rig.primary()];
  let unarchived: number;
  {
    await using _archiver = await theirs.follow(other);
    unarchived = await other.write();
    await other.stop(); // A fast shutdown waits until the archiver has received everything.
  }
  ours.task.directory = theirs.task.directory;
  {
    await using archiver = await ours.follow(primary);
    await archiver.archiveBatch();
    assert.deepEqual([...new Set((await ours.records()).map(({ cluster }) => cluster))], [archiver.cluster]);
  }
  await other.start();
  await using archiver = await theirs.follow(other);
  assert.ok((await theirs.commitsIn(await theirs.lastOn(FIRST))).has(unarchived));
  assert.ok((await theirs.records()).every(({ cluster }) => cluster === archiver.cluster));
});
