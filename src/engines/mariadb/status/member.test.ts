import assert from "node:assert/strict";
import { test } from "node:test";
import { type MariadbStatus, isReplicaLoginDenied, mariadbObservation } from "./member.ts";
import type { StandbyPositions } from "./standby-progress.ts";

const member = {
  name: "paris",
  members: [
    { name: "paris", address: "10.0.0.1" },
    { name: "london", address: "10.0.0.2" },
    { name: "rome", address: "10.0.0.3" },
  ],
};
const stream = (id: number, name: string, as = "replica") => ({
  id,
  account: `${as}-${name}`,
  command: "Binlog Dump",
  state: null,
});
const primary: MariadbStatus = {
  system: "s",
  timelines: [
    { timeline: 1, began: 1, server: 7 },
    { timeline: 2, began: 51, server: 8 },
  ],
  epochs: [{ epoch: 4, timeline: 2, begins: 50, serves: 2 }],
  readOnly: false,
  written: "0-8-100",
  applied: "0-7-50",
  semiSync: true,
  timeoutMs: 3_153_600_000_000,
  waitPoint: "AFTER_SYNC",
  waitNoSlave: true,
  durable: true,
  statementTimeS: 0,
  accounts: [
    { account: "joining-london", locked: true },
    { account: "joining-rome", locked: false },
    { account: "replica-london", locked: false },
    { account: "replica-rome", locked: true },
  ],
  threads: [stream(5, "london")],
  status: {
    Rpl_semi_sync_master_status: "ON",
    Rpl_semi_sync_master_clients: 1,
    Rpl_semi_sync_master_no_tx: 0,
    Rpl_semi_sync_master_no_times: 0,
    Rpl_semi_sync_master_yes_tx: 9,
  },
  slave: null,
};
const slave = {
  Master_Host: "10.0.0.2",
  Slave_IO_Running: "Yes",
  Master_Log_File: "log.000001",
  Slave_SQL_Running: "Yes",
  Slave_SQL_Running_State: null,
  Gtid_IO_Pos: "0-8-120",
  Last_IO_Errno: 0,
  Last_IO_Error: "",
  Last_SQL_Errno: 0,
  Last_SQL_Error: "",
};
const reached: StandbyPositions = { flushed: 90, replayed: 80, inContact: true };
const seen = (changed: Partial<MariadbStatus>, progress = new Map([["london", reached]])) =>
  mariadbObservation({ ...primary, ...changed }, member, progress);

test("a primary waits for standbys with unlocked accounts, and counts those that stream", () => {
  const { replication, ...own } = seen({});
  assert.deepEqual([own.role, own.quorum, own.term, own.position, own.alarms], ["leader", true, 4, 100, []]);
  assert.deepEqual(replication?.acknowledgement, { count: 1, members: ["london"] });
  assert.deepEqual(replication?.standbys, [
    { name: "london", state: "streaming", synchronous: true, flushed: 90, replayed: 80 },
  ]);
  assert.deepEqual(replication?.ancestors, [{ timeline: 1, until: 50 }]);
  assert.equal(seen({ threads: [] }).quorum, false);
  const silent = new Map([["london", { ...reached, inContact: false }]]);
  assert.equal(seen({}, silent).quorum, false);
  const ordinary = { ...primary.status, Rpl_semi_sync_master_clients: 0 };
  assert.equal(seen({ status: ordinary }).quorum, false, "it streams and does not acknowledge");
});

test("a standby that is catching up streams but is not synchronous", () => {
  const { replication, quorum } = seen({ threads: [stream(5, "london"), stream(6, "rome", "joining")] });
  const counted = replication?.standbys.map(({ name, synchronous }) => [name, synchronous]);
  assert.deepEqual(counted, [
    ["london", true],
    ["rome", false],
  ]);
  assert.equal(quorum, true);
  const alone = seen({ threads: [stream(6, "london", "joining")] });
  assert.equal(alone.quorum, false, "it is named, and not let in by that account yet");
});

test("a standby detects which of its accounts was denied", () => {
  const Last_IO_Error =
    "error connecting to master 'replica-paris@10.0.0.2:3307' - retry-time: 1  maximum-retries: 100000  message: Access denied, this account is locked";
  const denied = { ...slave, Slave_IO_Running: "Connecting", Last_IO_Errno: 4151, Last_IO_Error };
  const observeWith = (changed: Partial<typeof slave> | null, account: string, source = "10.0.0.2") =>
    isReplicaLoginDenied({ slave: changed === null ? null : { ...denied, ...changed } }, account, source);
  assert.equal(observeWith({}, "replica-paris"), true);
  assert.equal(observeWith({}, "joining-paris"), false);
  assert.equal(observeWith({}, "replica-paris", "10.0.0.3"), false, "another source said so, earlier");
  assert.equal(observeWith({ Last_IO_Errno: 2003 }, "replica-paris"), false);
  assert.equal(observeWith({ Slave_IO_Running: "Yes" }, "replica-paris"), false);
  assert.equal(observeWith(null, "replica-paris"), false);
});

test("a semi-synchronous wait that can time out does not count as synchronous", () => {
  const off = { ...primary.status, Rpl_semi_sync_master_status: "OFF" };
  const changes: Partial<MariadbStatus>[] = [
    { timeoutMs: 10_000 },
    { waitPoint: "AFTER_COMMIT" },
    { waitNoSlave: false },
    { status: off },
  ];
  for (const changed of changes) {
    const { replication, quorum, alarms } = seen(changed);
    assert.equal(replication?.acknowledgement, null);
    assert.equal(quorum, false);
    assert.equal(alarms.length, 1);
  }
  assert.deepEqual(seen({ semiSync: false }).replication?.acknowledgement, { count: 0, members: [] });
});

test("settings that weaken acknowledgements raise alarms", () => {
  const ended = { ...primary.status, Rpl_semi_sync_master_no_tx: 2 };
  assert.deepEqual(seen({ status: ended }).alarms, ["COMMITTED_UNACKNOWLEDGED 2"]);
  assert.equal(seen({ durable: false }).alarms.length, 1);
  assert.deepEqual(seen({ statementTimeS: 3 }).alarms, ["SYNCHRONOUS_WAIT_BOUNDED max_statement_time"]);
});

test("an asynchronous primary that does not flush its commits reports that a crash may leave no trace of them", () => {
  const hasUnflushedCommits = (durable: boolean) =>
    mariadbObservation({ ...primary, durable }, { ...member, isAsynchronous: true }, new Map())
      .hasUnflushedCommits;
  assert.deepEqual([hasUnflushedCommits(false), hasUnflushedCommits(true)], [true, undefined]);
});

test("a standby's position is what it received, and its leader is its replication source", () => {
  const standby = { readOnly: true, semiSync: false, threads: null };
  const streaming = seen({ ...standby, slave });
  assert.deepEqual([streaming.role, streaming.leader, streaming.quorum], ["follower", "london", true]);
  assert.deepEqual([streaming.replication?.flushed, streaming.replication?.replayed], [120, 100]);
  const sealed = seen({ ...standby, slave: { ...slave, Slave_IO_Running: "No" } });
  assert.deepEqual([sealed.leader, sealed.quorum, sealed.replication?.flushed], [null, false, 120]);
  assert.equal(
    seen({ ...standby, slave, readOnly: false }).alarms.length,
    1,
    "a standby that can be written to",
  );
  assert.equal(streaming.replication?.replaying, false);
  assert.equal(sealed.replication?.replaying, true, "what it received is not all applied");
  const applied = { Gtid_IO_Pos: "0-8-50", Slave_SQL_Running_State: "Slave has read all relay log; waiting" };
  const fullyApplied = seen({ ...standby, slave: { ...slave, ...applied, Slave_IO_Running: "No" } });
  assert.equal(fullyApplied.replication?.replaying, false);
  const broken = seen({ ...standby, slave: { ...slave, Last_SQL_Errno: 1950, Last_SQL_Error: "strict" } });
  assert.deepEqual(broken.alarms, ["REPLICATION_STOPPED 1950 strict"]);
});

test("a standby that keeps up under steady writes has applied what it had received", () => {
  const { replication } = seen({ readOnly: true, slave, written: "0-8-118", appliedSince: "0-8-121" });
  assert.deepEqual([replication?.flushed, replication?.replayed], [121, 121]);
});

test("a draining primary is not a standby, but a restarted one is", () => {
  assert.equal(seen({ readOnly: true, draining: true }).role, "leader");
  assert.equal(seen({ readOnly: true, draining: false }).role, "follower");
  assert.equal(seen({ readOnly: true, draining: true, slave }).role, "follower");
});

test("a replica reports why it cannot connect or apply, but not an error that it has recovered from", () => {
  const errorOf = (changed: Partial<typeof slave>) =>
    seen({ readOnly: true, slave: { ...slave, ...changed } }).replicationError;
  const refused = { Last_IO_Errno: 2026, Last_IO_Error: "SSL connection error" };
  assert.deepEqual(errorOf({ ...refused, Slave_IO_Running: "Connecting" }), {
    message: "error 2026: SSL connection error",
    isPermanent: false,
  });
  assert.equal(errorOf(refused), undefined);
  assert.equal(errorOf({ Slave_IO_Running: "No", Last_IO_Errno: 1236 })?.isPermanent, true);
  assert.deepEqual(errorOf({ Last_SQL_Errno: 1062, Last_SQL_Error: "Duplicate entry" }), {
    message: "error 1062: Duplicate entry",
    isPermanent: true,
    stopsReplay: true,
    resumeAdvice:
      "run START SLAVE SQL_THREAD on this replica, without STOP SLAVE or a restart, which lose the relay log",
  });
});

test("a foreign replica is a problem only if it is semi-synchronous", () => {
  const threads = [stream(5, "london"), stream(6, "mine")];
  assert.deepEqual(seen({ threads }).problems, []);
  const status = { ...primary.status, Rpl_semi_sync_master_clients: 2 };
  assert.equal(seen({ threads, status }).problems?.[0]?.code, "ACKNOWLEDGEMENT_FOREIGN");
});

test("a replica whose SQL thread is stopped is not promotable", () => {
  const stopped = seen({ readOnly: true, slave: { ...slave, Slave_SQL_Running: "No" } });
  assert.equal(stopped.problems?.[0]?.promotion, "never");
  assert.deepEqual(seen({ readOnly: true, slave }).problems, []);
});

test("a standby whose account is locked stays synchronous for as long as its stream can acknowledge", () => {
  const members = (as: string) =>
    seen({ threads: [stream(5, "london"), stream(6, "rome", as)] }).replication?.acknowledgement?.members;
  assert.deepEqual(members("replica"), ["london", "rome"]);
  assert.deepEqual(members("joining"), ["london"]);
});

test("a standby that is catching up is a problem only if it acknowledges", () => {
  const threads = [stream(5, "london"), stream(6, "rome", "joining")];
  assert.deepEqual(seen({ threads }).problems, []);
  const status = { ...primary.status, Rpl_semi_sync_master_clients: 2 };
  assert.match(seen({ threads, status }).problems?.[0]?.what ?? "", /^the replica rome, which is not/);
});
