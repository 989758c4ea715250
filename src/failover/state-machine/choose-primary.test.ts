import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type {
  EpochRecord,
  LogHistory,
  SynchronousSet,
  SealRecord,
} from "../../core/failover/epoch-records.ts";
import { choosePrimary, choosePrimaryAvoidingImpaired, isLogPrefix } from "./choose-primary.ts";
import { SAFETY_RULES } from "./safety-rules.ts";

const SITES = ["paris", "frankfurt", "london"];
const epochRecord: EpochRecord = {
  epoch: 5,
  phase: "sealing",
  coordinator: "london",
  primary: null,
  after: null,
  acceptedLoss: null,
};
const synchronousSet: SynchronousSet = {
  epoch: 4,
  primary: "paris",
  standbys: ["frankfurt", "london"],
  acknowledgements: 1,
};
const seal = (site: string, history: LogHistory): SealRecord => ({ site, epoch: 5, history });
const on4 = (upTo: number): LogHistory => [{ branch: 4, upTo }];
const choose = (seals: readonly SealRecord[], more: Partial<EpochRecord> = {}) =>
  choosePrimary(SAFETY_RULES, { ...epochRecord, ...more }, synchronousSet, seals, SITES);

test("one seal of two standbys is not enough to find every acknowledged write", () => {
  assert.equal(choose([seal("london", on4(100))]).kind, "wait");
});

test("with enough seals the longest log is chosen, and ties follow the plan's order", () => {
  const chosen = choose([seal("london", on4(101)), seal("frankfurt", on4(100))]);
  assert.deepEqual(chosen, { kind: "chosen", primary: "london", dataLoss: "none" });
  const tie = choose([seal("london", on4(100)), seal("frankfurt", on4(100))]);
  assert.equal(tie.kind === "chosen" && tie.primary, "frankfurt");
});

test("the old primary's seal on the recorded branch is enough by itself", () => {
  assert.deepEqual(choose([seal("paris", on4(100))]), { kind: "chosen", primary: "paris", dataLoss: "none" });
  assert.equal(choose([seal("paris", [{ branch: 3, upTo: 100 }])]).kind, "wait");
});

test("a shortened log does not count towards the required seals, but is still compared by its length", () => {
  const seals = [{ ...seal("paris", on4(100)), doubts: ["shortened"] } as const, seal("london", on4(90))];
  assert.equal(choose(seals).kind, "wait");
  const accepted = choose(seals, { acceptedLoss: { by: "operator", reason: "test", upTo: 100 } });
  assert.deepEqual(accepted, { kind: "chosen", primary: "paris", dataLoss: "unknown" });
  const complete = choose([...seals, seal("frankfurt", on4(120))]);
  assert.deepEqual(complete, { kind: "chosen", primary: "frankfurt", dataLoss: "none" });
});

test("an old primary that has lost flushed writes is promoted only if the loss is accepted", () => {
  const seals = [{ ...seal("paris", on4(100)), doubts: ["reverted"] } as const];
  assert.equal(choose(seals).kind, "wait");
  const acceptedLoss = { by: "operator", reason: "the peer is gone" };
  assert.deepEqual(choose(seals, { acceptedLoss }), {
    kind: "chosen",
    primary: "paris",
    dataLoss: "unknown",
  });
});

test("a site that has lost flushed writes is passed over, whatever its position and rank", () => {
  for (const upTo of [100, 101])
    for (const [reverted, intact] of [
      ["frankfurt", "paris"],
      ["paris", "frankfurt"],
    ] as const) {
      const seals = [{ ...seal(reverted, on4(upTo)), doubts: ["reverted"] } as const, seal(intact, on4(100))];
      for (const record of [{}, { handedOverAt: 100 }])
        assert.deepEqual(choose([...seals, seal("london", on4(90))], record), {
          kind: "chosen",
          primary: intact,
          dataLoss: "none",
        });
    }
});

test("a site that has lost flushed writes neither reaches a handover nor stands in for an unpromotable one", () => {
  const reverted = { ...seal("frankfurt", on4(100)), doubts: ["reverted"] } as const;
  assert.equal(choose([reverted], { handedOverAt: 100 }).kind, "wait");
  assert.equal(choose([reverted, { ...seal("paris", on4(100)), unpromotable: true }]).kind, "wait");
});

test("with an accepted loss, a reverted site needs a higher position than an intact site or the estimate", () => {
  const accepted = { by: "operator", reason: "the primary served alone" };
  const primaryOf = (revertedUpTo: number, others: SealRecord[], upTo?: number) => {
    const seals = [{ ...seal("paris", on4(revertedUpTo)), doubts: ["reverted"] } as const, ...others];
    const choice = choose(seals, { acceptedLoss: { ...accepted, upTo } });
    return choice.kind === "chosen" ? choice.primary : null;
  };
  const london = [seal("london", on4(100))];
  assert.deepEqual([primaryOf(100, london), primaryOf(101, london)], ["london", "paris"]);
  assert.deepEqual([primaryOf(100, [], 100), primaryOf(101, [], 100)], [null, "paris"]);
});

test("a restarted replica outside the synchronous set is passed over, even with the highest position", () => {
  const restarted = { ...seal("rome", on4(101)), doubts: ["incomplete"] } as const;
  assert.deepEqual(choose([restarted, seal("frankfurt", on4(100)), seal("london", on4(90))]), {
    kind: "chosen",
    primary: "frankfurt",
    dataLoss: "none",
  });
});

test("a log on another branch counts only up to its fork, however long it is", () => {
  const forked: LogHistory = [
    { branch: 4, upTo: 90 },
    { branch: 5, upTo: 5_000 },
  ];
  const chosen = choose([seal("london", forked), seal("frankfurt", on4(91))]);
  assert.equal(chosen.kind === "chosen" && chosen.primary, "frankfurt");
  const stranger = choose([seal("london", [{ branch: 2, upTo: 9_000 }]), seal("frankfurt", on4(91))]);
  assert.equal(stranger.kind, "wait", "a log without the branch proves nothing");
});

test("an empty log is never chosen, because it has no branch", () => {
  assert.equal(choose([seal("london", []), seal("frankfurt", [])]).kind, "wait");
});

test("with too few seals a site is chosen only if an operator accepts an unknown loss", () => {
  const chosen = choose([seal("london", on4(100))], { acceptedLoss: { by: "ada", reason: "flood" } });
  assert.deepEqual(chosen, { kind: "chosen", primary: "london", dataLoss: "unknown" });
});

test("a log shorter than the one used for the loss estimate is not chosen, unless nothing is lost", () => {
  const acceptedLoss = { by: "ada", reason: "flood", upTo: 150 };
  assert.equal(choose([seal("london", on4(149))], { acceptedLoss }).kind, "wait");
  const longer = choose([seal("london", on4(149)), seal("frankfurt", on4(151))], { acceptedLoss });
  assert.equal(longer.kind === "chosen" && longer.primary, "frankfurt");
  assert.equal(choose([seal("paris", on4(100))], { acceptedLoss }).kind, "chosen");
});

test("after a handover, the most preferred site that reaches the handover position is chosen", () => {
  for (const set of [synchronousSet, { ...synchronousSet, standbys: [], acknowledgements: 0 }]) {
    const from = (handedOverAt: number | undefined, ...seals: readonly SealRecord[]) => {
      const choice = choosePrimary(SAFETY_RULES, { ...epochRecord, after: null, handedOverAt }, set, seals, [
        "london",
        ...SITES,
      ]);
      return choice.kind === "chosen" ? `${choice.primary}, loss ${choice.dataLoss}` : choice.kind;
    };
    const ahead = seal("paris", on4(290));
    assert.equal(from(150, ahead, seal("london", on4(150))), "london, loss none");
    assert.equal(from(150, seal("london", on4(150))), "london, loss none", "no other seal is needed");
    assert.equal(from(150, seal("london", on4(149))), "wait");
    assert.equal(from(150, ahead, seal("london", on4(149))), "paris, loss none");
    assert.equal(from(undefined, ahead, seal("london", on4(150))), "paris, loss none", "the highest");
  }
});

test("a choice without loss always holds every write that any k standbys acknowledged", () => {
  const sizes = fc.integer({ min: 1, max: 5 }).chain((standbys) =>
    fc.record({
      standbys: fc.constant(standbys),
      acknowledgements: fc.integer({ min: 1, max: standbys }),
      flushed: fc.array(fc.integer({ min: 1, max: 9 }), { minLength: standbys, maxLength: standbys }),
      sealed: fc.array(fc.boolean(), { minLength: standbys, maxLength: standbys }),
    }),
  );
  fc.assert(
    fc.property(sizes, ({ standbys, acknowledgements, flushed, sealed }) => {
      const names = Array.from({ length: standbys }, (_, at) => `site${at}`);
      const set: SynchronousSet = { epoch: 4, primary: "paris", standbys: names, acknowledgements };
      const seals = names.flatMap((site, at) => (sealed[at] ? [seal(site, on4(flushed[at] ?? 0))] : []));
      const choice = choosePrimary(SAFETY_RULES, epochRecord, set, seals, names);
      if (choice.kind === "wait") return;
      const highestAcknowledged = flushed.toSorted((a, b) => b - a)[acknowledgements - 1] ?? 0;
      const chosen = flushed[names.indexOf(choice.primary)] ?? 0;
      assert.ok(chosen >= highestAcknowledged);
    }),
  );
});

test("a backup from an earlier epoch is chosen only on an operator's request, and never over the recorded branch", () => {
  const backup = seal("london", [{ branch: 3, upTo: 900 }]);
  const accepted = { by: "ada", reason: "there is no newer one" };
  const acceptedLoss = { ...accepted, backupAt: "london" };
  assert.equal(choose([backup], { acceptedLoss: accepted }).kind, "wait");
  assert.equal(choose([{ ...backup, site: "frankfurt" }], { acceptedLoss }).kind, "wait");
  assert.deepEqual(choose([backup], { acceptedLoss }), {
    kind: "chosen",
    primary: "london",
    dataLoss: "unknown",
  });
  assert.partialDeepStrictEqual(choose([backup, seal("frankfurt", on4(1))], { acceptedLoss }), {
    primary: "frankfurt",
  });
});

const delayed = (site: string, upTo: number): SealRecord => ({
  ...seal(site, on4(upTo)),
  unpromotable: true,
});

test("an unpromotable voter's seal counts if a promotable log reaches as far", () => {
  assert.deepEqual(choose([delayed("frankfurt", 100), seal("london", on4(100))]), {
    kind: "chosen",
    primary: "london",
    dataLoss: "none",
  });
});

test("if an unpromotable voter may hold the only copy of a commit, nobody is chosen until the loss is accepted", () => {
  const seals = [delayed("frankfurt", 101), seal("london", on4(100))];
  assert.equal(choose(seals).kind, "wait");
  assert.deepEqual(choose(seals, { acceptedLoss: { by: "ada", reason: "why" } }), {
    kind: "chosen",
    primary: "london",
    dataLoss: "unknown",
  });
});

test("an unpromotable site that is no voter is passed over, however much it has", () => {
  const seals = [delayed("rome", 999), seal("frankfurt", on4(100)), seal("london", on4(99))];
  assert.deepEqual(choose(seals), { kind: "chosen", primary: "frankfurt", dataLoss: "none" });
  assert.equal(choose([delayed("london", 100)], { handedOverAt: 100 }).kind, "wait");
});

const impaired = (site: string, upTo: number): SealRecord => ({ ...seal(site, on4(upTo)), impaired: true });
const avoiding = (seals: readonly SealRecord[], more: Partial<EpochRecord> = {}, set = synchronousSet) => {
  const choice = choosePrimaryAvoidingImpaired(SAFETY_RULES, { ...epochRecord, ...more }, set, seals, SITES);
  return choice.kind === "wait" ? "wait" : `${choice.primary}, loss ${choice.dataLoss}`;
};

test("an impaired site is passed over if another site has every acknowledged write", () => {
  assert.equal(avoiding([impaired("frankfurt", 100), seal("london", on4(100))]), "london, loss none");
  const ahead = [impaired("frankfurt", 101), seal("london", on4(100))];
  assert.equal(avoiding(ahead, {}, { ...synchronousSet, standbys: ["london"] }), "london, loss none");
  assert.equal(avoiding(ahead, { handedOverAt: 100 }), "london, loss none");
});

test("an impaired site is chosen rather than losing a write, and the required seals stay the same", () => {
  assert.equal(avoiding([impaired("frankfurt", 101), seal("london", on4(100))]), "frankfurt, loss none");
  assert.equal(avoiding([impaired("frankfurt", 100), impaired("london", 101)]), "london, loss none");
  assert.equal(avoiding([impaired("frankfurt", 100)]), "wait");
  assert.equal(avoiding([seal("london", on4(100))]), "wait");
});

test("an impaired site with more log than the old primary is chosen, because that primary has lost writes", () => {
  const standbys = [impaired("frankfurt", 110), impaired("london", 109)];
  assert.equal(avoiding([seal("paris", on4(105)), ...standbys]), "frankfurt, loss none");
  assert.equal(avoiding([seal("paris", on4(110)), ...standbys]), "paris, loss none");
});

test("with asynchronous replication an impaired site is chosen only if its log is the longest", () => {
  const asynchronous = { ...synchronousSet, standbys: [], acknowledgements: 0 };
  const accepted = { acceptedLoss: { by: "ada", reason: "why" } };
  const chosen = (upTo: number) =>
    avoiding([impaired("frankfurt", upTo), seal("london", on4(100))], accepted, asynchronous);
  assert.equal(chosen(100), "london, loss unknown");
  assert.equal(chosen(101), "frankfurt, loss unknown");
});

const log = (...parts: readonly (readonly [number, number])[]) =>
  parts.map(([branch, upTo]) => ({ branch, upTo }));

test("a log is a prefix of another that contains all of its last branch", () => {
  assert.equal(isLogPrefix(log([1, 10]), log([1, 10])), true);
  assert.equal(isLogPrefix(log([1, 10]), log([1, 12])), true);
  assert.equal(isLogPrefix(log([1, 10]), log([1, 12], [3, 20])), true);
  assert.equal(isLogPrefix(log([1, 10], [2, 15]), log([1, 10], [2, 15], [3, 20])), true);
});

test("a log is not a prefix if it is longer, on an unknown branch, or empty", () => {
  assert.equal(isLogPrefix(log([1, 13]), log([1, 12], [3, 20])), false);
  assert.equal(isLogPrefix(log([1, 10], [2, 15]), log([1, 12], [3, 20])), false);
  assert.equal(isLogPrefix(log([1, 10], [2, 15]), log([1, 10])), false);
  assert.equal(isLogPrefix([], log([1, 12])), false);
});
