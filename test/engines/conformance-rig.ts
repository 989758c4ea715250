// Sets up three members and the engine-independent helpers that the conformance tests share.
import assert from "node:assert/strict";
import type { Engine, MemberObservation } from "../../src/engines/contracts/engine.ts";
import {
  anyOtherStandby,
  expectDone,
  promoteAndWait,
  startTestCluster,
  type TestCluster,
  type TestMember,
} from "./cluster.ts";

export const timeoutSignal = (ms: number) => AbortSignal.timeout(ms);
export const elementAt = <T>(list: readonly T[], index: number): T => {
  const item = list[index];
  assert.ok(item !== undefined);
  return item;
};

export type ConformanceRig = ReturnType<typeof conformanceRig>;

/** `version` is written as in a plan; null selects the newest installed version. */
export function conformanceRig(
  engine: Engine,
  version: string | null,
  addresses: readonly string[],
  startCluster = startTestCluster,
) {
  const acknowledged = new Map<string, string>();
  let started: TestCluster | null = null;
  const cluster = (): TestCluster => started ?? assert.fail("the members have not been started");
  const members = () => cluster().members;
  const until: TestCluster["until"] = (...args) => cluster().until(...args);

  const seen = async (member: TestMember): Promise<MemberObservation | null> => {
    const reading = await member.view.observe(timeoutSignal(2_000));
    return reading.kind === "known" ? reading.value : null;
  };
  const write = async (member: TestMember, key: string, value: string, deadlineMs = 2_000) => {
    const outcome = await member.client.write(key, value, timeoutSignal(deadlineMs));
    if (outcome.kind === "done") acknowledged.set(key, value);
    return outcome;
  };
  const commits = (member: TestMember, key: string, limitMs = 5_000) =>
    until(`${member.spec.name} commits`, limitMs, async () => {
      const outcome = await write(member, key, `from ${member.spec.name}`, 500);
      return outcome.kind === "done" ? outcome.value : null;
    });
  const leader = (of: readonly TestMember[]) =>
    until("a leader that all see", 5_000, async () => {
      const all = await Promise.all(of.map(seen));
      const name = all[0]?.leader ?? null;
      const agreed = name !== null && all.every((each) => each?.leader === name && each.quorum);
      return agreed ? (of.find((member) => member.spec.name === name) ?? null) : null;
    });
  /** With consensus any member can commit; with replication only the primary can. */
  const writers = async (of: readonly TestMember[]) =>
    engine.replication === undefined ? of : [await leader(of)];
  /** Returns the member that a client at `member` writes to. */
  const writerAt = async (member: TestMember, of: readonly TestMember[] = members()) =>
    engine.replication === undefined ? member : await leader(of);
  /** Returns the new leader after a failure. Consensus elects one; otherwise the most advanced member is promoted. */
  const nextLeader = async (others: readonly TestMember[]) => {
    if (engine.replication === undefined) return await leader(others);
    // No member may keep receiving from a primary that is merely slow, so all are sealed before one is chosen.
    for (const member of others) expectDone(await member.perform({ kind: "follow", source: null }));
    const positions = await Promise.all(others.map(seen));
    const most = Math.max(...positions.map((each) => each?.replication?.flushed ?? -1));
    const next = elementAt(
      others,
      positions.findIndex((each) => each?.replication?.flushed === most),
    );
    await promoteAndWait(next, anyOtherStandby(next, members()));
    for (const member of others)
      if (member !== next) expectDone(await member.perform({ kind: "follow", source: next.spec }));
    return next;
  };
  /** Rejoins a failed leader after discarding its divergent transactions, and returns their number. */
  const bringBack = async (lost: TestMember, now: TestMember): Promise<number | null> => {
    let divergent: number | null = null;
    if (engine.replication !== undefined) {
      const divergentFile = divergentFileOf(lost);
      const proof = expectDone(await lost.perform({ kind: "rewind", source: now.spec, divergentFile }));
      divergent = proof.divergentTransactionCount ?? null;
    }
    await lost.start("existing");
    return divergent;
  };
  const divergentFileOf = (member: TestMember) => `${member.spec.memberDirectory}.divergent.txt`;
  const caughtUp = (member: TestMember) =>
    until(`${member.spec.name} has caught up`, 10_000, async () => {
      const all = await Promise.all(members().map(seen));
      const own = await seen(member);
      if (own === null || !own.quorum) return null;
      // A member that did not answer may be ahead of all that did.
      return all.every((each) => each !== null && own.position >= each.position) ? own : null;
    });
  return {
    engine,
    acknowledged,
    members,
    until,
    observe: () => cluster().observe(),
    seen,
    write,
    commits,
    leader,
    writers,
    writerAt,
    nextLeader,
    bringBack,
    divergentFileOf,
    caughtUp,
    start: async () => {
      const installed = expectDone(await engine.provision(version, timeoutSignal(280_000)));
      started = await startCluster(engine, installed, addresses);
    },
    end: async () => await started?.[Symbol.asyncDispose](),
  };
}
