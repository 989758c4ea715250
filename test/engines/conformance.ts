// Defines the conformance tests that every engine driver must pass, on real members at loopback addresses.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Engine, EngineLeadership, EngineMembership } from "../../src/engines/contracts/engine.ts";
import { measureTimerDelay } from "../support/timer-delay.ts";
import { NET } from "../support/loopback.ts";
import { elementAt, type ConformanceRig, conformanceRig, timeoutSignal } from "./conformance-rig.ts";
import { replicationTests, failoverTests } from "./conformance-replication.ts";

export interface ConformanceOptions {
  readonly engine: Engine;
  /** Written as in a plan; null selects the newest installed version. */
  readonly version: string | null;
  /** A subnet number, unique among the clusters that this process starts. */
  readonly net: number;
  /** "succession" runs only the tests that show that each replication action works with this version. */
  readonly extent: "all" | "succession";
  /** The default runs real processes. */
  readonly startCluster?: Parameters<typeof conformanceRig>[3];
}

/** Call this inside a dedicated suite. */
export function conformanceTests({ engine, version, net, extent, startCluster }: ConformanceOptions): void {
  const addresses = [1, 2, 3].map((last) => `127.${NET}.${net}.${last}`);
  const rig = conformanceRig(engine, version, addresses, startCluster);
  before(() => rig.start());
  after(() => rig.end());

  bootstrapTests(rig);
  if (extent === "all") {
    clientTests(rig);
    lossTests(rig);
    if (engine.membership !== undefined) membershipTests(rig, engine.membership);
    if (engine.leadership !== undefined) leadershipTests(rig, engine.leadership);
    if (engine.replication !== undefined) replicationTests(rig);
  }
  if (engine.replication !== undefined) failoverTests(rig);
  lastTests(rig);
}

function bootstrapTests(rig: ConformanceRig): void {
  const { members, seen, commits, leader, writers, caughtUp, engine } = rig;

  test("three members have one leader and commit under one term", async () => {
    await leader(members());
    for (const member of await writers(members())) await commits(member, `first/${member.spec.name}`);
    for (const member of members()) await caughtUp(member);
    const all = await Promise.all(members().map(seen));
    assert.deepEqual(
      all.map((each) => each?.role ?? "").toSorted((a, b) => a.localeCompare(b)),
      ["follower", "follower", "leader"],
    );
    assert.equal(new Set(all.map((each) => each?.term)).size, 1);
    assert.ok(all.every((each) => each !== null && each.position > 0 && each.alarms.length === 0));
    for (const member of members()) assert.ok(await engine.hasData(member.spec.memberDirectory));
  });
}

function clientTests(rig: ConformanceRig): void {
  const { members, write, writerAt, caughtUp } = rig;

  test("a write acknowledged by one member is read at another; replica reads are local", async () => {
    const [a, b] = [elementAt(members(), 0), elementAt(members(), 1)];
    assert.equal((await write(await writerAt(a), "register", "1")).kind, "done");
    const reader = await writerAt(b);
    const read = await reader.client.read("register", "linearizable", timeoutSignal(2_000));
    assert.ok(read.kind === "done" && read.value.value === "1" && read.value.term > 0);
    await caughtUp(b);
    const own = await b.client.read("register", "replica", timeoutSignal(2_000));
    assert.ok(own.kind === "done" && own.value.value === "1" && own.value.term === read.value.term);
    const absent = await b.client.read("nothing", "replica", timeoutSignal(2_000));
    assert.ok(absent.kind === "done" && absent.value.value === null);
  });

  test("compare-and-set writes all or nothing, and null means absent", async () => {
    const { client } = await writerAt(elementAt(members(), 2));
    const set = async (changes: Parameters<typeof client.compareAndSet>[0]) => {
      const outcome = await client.compareAndSet(changes, timeoutSignal(2_000));
      assert.equal(outcome.kind, "done");
      return outcome.kind === "done" && outcome.value.value;
    };
    assert.equal(
      await set([
        { key: "cas/a", from: null, to: "1" },
        { key: "cas/b", from: null, to: "1" },
      ]),
      true,
    );
    assert.equal(
      await set([
        { key: "cas/a", from: "1", to: "2" },
        { key: "cas/b", from: "9", to: "2" },
      ]),
      false,
    );
    const left = await client.read("cas/a", "linearizable", timeoutSignal(2_000));
    assert.ok(left.kind === "done" && left.value.value === "1");
    assert.equal(await set([{ key: "cas/a", from: "1", to: "2" }]), true);
  });

  test("a list pages through all keys once, in order of creation", async () => {
    const member = await writerAt(elementAt(members(), 0));
    const reader = await writerAt(elementAt(members(), 1));
    const keys = ["list/9", "list/1", "list/5", "list/0", "list/7"];
    for (const key of keys) assert.equal((await write(member, key, key)).kind, "done");
    const got: string[] = [];
    let next: string | null = null;
    do {
      const page = await reader.client.list(
        "list/",
        { mode: "linearizable", limit: 2, after: next },
        timeoutSignal(2_000),
      );
      assert.ok(page.kind === "done", JSON.stringify(page));
      got.push(...page.value.value.entries.map(({ key }) => key));
      next = page.value.value.next;
    } while (next !== null);
    assert.deepEqual(got, keys);
  });
}

function lossTests(rig: ConformanceRig): void {
  const {
    members,
    until,
    seen,
    write,
    commits,
    leader,
    writers,
    writerAt,
    nextLeader,
    bringBack,
    caughtUp,
    engine,
  } = rig;

  test("after a follower is lost the others continue, and calls to it fail definitely", async () => {
    const lead = await leader(members());
    const lost = elementAt(
      members().filter((member) => member !== lead),
      0,
    );
    await lost.kill();
    const others = members().filter((member) => member !== lost);
    for (const member of await writers(others))
      assert.equal((await write(member, `without/${member.spec.name}`, "1")).kind, "done");
    assert.equal((await lost.view.observe(timeoutSignal(2_000))).kind, "unknown");
    const refused = await write(lost, "refused", "1");
    assert.ok(refused.kind === "failed" && refused.failure.definite);
    await lost.start("existing");
    await caughtUp(lost);
    await commits(await writerAt(lost), "back");
  });

  test("after the leader is lost another leads with a higher term, and the lost one rejoins", async () => {
    const lost = await leader(members());
    const before = await seen(lost);
    await lost.kill();
    const others = members().filter((member) => member !== lost);
    const next = await nextLeader(others);
    await commits(next, "after the leader");
    const now = await seen(next);
    assert.ok(before !== null && now !== null && now.term > before.term);
    if (now.replication !== undefined)
      assert.ok(now.replication.ancestors.some(({ timeline }) => timeline === before.replication?.timeline));
    await bringBack(lost, next);
    await caughtUp(lost);
  });

  test("a member without a majority reports it, rejects writes and still serves replica reads", async () => {
    const left = await writerAt(elementAt(members(), 0));
    const lost = members().filter((member) => member !== left);
    for (const member of lost) await member.kill();
    await until("it knows that it is alone", 5_000, async () => {
      const own = await seen(left);
      if (own === null || own.quorum) return null;
      return engine.replication !== undefined || own.leader === null ? own : null;
    });
    const outcome = await write(left, "alone", "1", 1_000);
    assert.notEqual(outcome.kind, "done");
    const old = await left.client.read("register", "replica", timeoutSignal(2_000));
    assert.ok(old.kind === "done" && old.value.value === "1");
    const current = await left.client.read("register", "linearizable", timeoutSignal(1_000));
    assert.equal(current.kind, "failed");
    if (engine.membership !== undefined)
      assert.equal(
        (await engine.membership.membershipState(left.spec, timeoutSignal(2_000))).kind,
        "unknown",
      );
    for (const member of lost) await member.start("existing");
    for (const member of members()) await caughtUp(member);
    for (const member of await writers(members())) await commits(member, `again/${member.spec.name}`);
  });

  test("a frozen member: observation times out, a write to it is unknown, and it recovers", async () => {
    const lead = await leader(members());
    const frozen = elementAt(
      members().filter((member) => member !== lead),
      0,
    );
    assert.equal((await frozen.client.read("register", "replica", timeoutSignal(2_000))).kind, "done");
    await frozen.freeze();
    const startMs = performance.now();
    const lateness = measureTimerDelay();
    assert.equal((await frozen.view.observe(timeoutSignal(5_000))).kind, "unknown");
    assert.ok(performance.now() - startMs - lateness.end() < 1_500);
    const outcome = await frozen.client.write("frozen", "1", timeoutSignal(300));
    assert.equal(outcome.kind, "unknown");
    frozen.thaw();
    await caughtUp(frozen);
    await commits(await writerAt(frozen), "thawed");
  });
}

function membershipTests(rig: ConformanceRig, membership: EngineMembership): void {
  const { members, until, commits, caughtUp, engine } = rig;

  test("a member that lost its disk is replaced through the survivors, idempotently", async () => {
    const lost = elementAt(members(), 1);
    await lost.kill();
    await lost.empty();
    assert.equal(await engine.hasData(lost.spec.memberDirectory), false);
    // The status is unknown during a leader election. Outlast retries, and so does this test.
    const membershipState = () =>
      until("a majority says its standing", 10_000, async () => {
        const reading = await membership.membershipState(lost.spec, timeoutSignal(3_000));
        return reading.kind === "known" ? reading.value : null;
      });
    assert.equal(await membershipState(), "started");
    const replaced = await membership.replace(lost.spec, timeoutSignal(20_000));
    assert.equal(replaced.kind, "done", JSON.stringify(replaced));
    assert.equal(await membershipState(), "added");
    assert.equal((await membership.replace(lost.spec, timeoutSignal(20_000))).kind, "done");
    assert.equal(await membershipState(), "added");
    await lost.start("existing");
    await caughtUp(lost);
    await commits(lost, "replaced");
    assert.equal(await membershipState(), "started");
    assert.equal((await membership.replace(lost.spec, timeoutSignal(20_000))).kind, "done");
    await commits(lost, "still there");
  });
}

function leadershipTests(rig: ConformanceRig, leadership: EngineLeadership): void {
  const { members, commits, leader } = rig;

  test("only the leader can transfer leadership", async () => {
    const lead = await leader(members());
    const other = elementAt(
      members().filter((member) => member !== lead),
      0,
    );
    const refused = await leadership.moveLeader(other.spec, lead.spec.name, timeoutSignal(3_000));
    assert.ok(refused.kind === "failed" && refused.failure.definite, JSON.stringify(refused));
    const nobody = await leadership.moveLeader(lead.spec, "nobody", timeoutSignal(3_000));
    assert.ok(nobody.kind === "failed" && nobody.failure.code === "UNKNOWN_MEMBER", JSON.stringify(nobody));
    assert.deepEqual(await leadership.moveLeader(lead.spec, other.spec.name, timeoutSignal(3_000)), {
      kind: "done",
      value: undefined,
    });
    assert.equal((await leader(members())).spec.name, other.spec.name);
    await commits(lead, "under another leader");
  });
}

function lastTests(rig: ConformanceRig): void {
  const { acknowledged, members, observe, caughtUp } = rig;

  test("every acknowledged write is on every replica", async () => {
    for (const member of members()) {
      await caughtUp(member);
      for (const [key, value] of acknowledged) {
        const read = await member.client.read(key, "replica", timeoutSignal(2_000));
        assert.ok(read.kind === "done" && read.value.value === value, `${member.spec.name} ${key}`);
      }
    }
  });

  test("members shut down cleanly within their grace period", async () => {
    for (const member of members()) assert.ok((await member.stop()) < 6_000);
    assert.ok((await observe()).every(({ kind }) => kind === "unknown"));
  });
}
