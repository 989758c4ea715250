import assert from "node:assert/strict";
import { test } from "node:test";
import { historyOutcomeLabel } from "../../../core/api/history-labels.ts";
import { firstEpochOfGeneration } from "../../../core/failover/epoch-generations.ts";
import { newWorkflow, type WorkflowRecord } from "./advance.ts";
import type { EpochOpenedRecord, RejoinRecord } from "./history-records.ts";
import { failoverHistory } from "./history.ts";
import { type WorkflowRequest, workflowSteps } from "./steps.ts";

const at = (minute: number): string => `2026-11-22T10:${String(minute).padStart(2, "0")}:00.000Z`;
const opened = (
  epoch: number,
  to: string,
  from: string | null,
  more: Partial<EpochOpenedRecord> = {},
): EpochOpenedRecord => ({
  epoch,
  at: at(epoch * 10),
  from,
  to,
  acceptedLoss: null,
  ...more,
});
const flow = (
  id: string,
  kind: WorkflowRequest["kind"],
  more: Partial<WorkflowRecord> = {},
): WorkflowRecord => ({
  ...newWorkflow(id, { kind, from: "paris", to: "london", coordinator: "london" }, "ada", null),
  askedAt: at(Number.parseInt(id, 10) * 10 + 5),
  ended: "done",
  ...more,
});
const returned = (site: string, epoch: number, divergent: number | null): RejoinRecord => ({
  site,
  epoch,
  at: at(59),
  divergent,
  what: "rewound",
});
const loss = {
  estimate: { bytes: 120, ms: 1_400, lastKnown: null },
  allowedMs: 1_000,
  within: false,
  complete: false,
  primaryAnswers: false,
  highest: { site: "london", position: 900 },
  leaseRevision: 7,
};

test("an epoch without a workflow is an automatic failover, whose divergent transactions leave the loss unknown", () => {
  const entries = failoverHistory({
    workflows: [],
    openedEpochs: [opened(2, "london", "paris"), opened(1, "paris", null)],
    rejoins: [returned("paris", 2, 3)],
  });
  assert.deepEqual(
    entries.map(({ kind, epoch, from, to }) => [kind, epoch, from, to]),
    [
      ["founding", 1, null, "paris"],
      ["takeover", 2, "paris", "london"],
    ],
  );
  assert.equal(entries[1]?.predictedLoss?.ms, 0);
  assert.equal(entries[1]?.reallyLost, null);
  assert.match(entries[1]?.lossUnknownBecause ?? "", /^3 transactions existed only on paris.* cancelled/);
  assert.equal(entries[1]?.unconfirmedTransactions, 3);
});

test("after an expected loss, it is 0 only if the old primary's log can vouch for that", () => {
  const estimate = { ...loss.estimate, lastKnown: { position: 1_020, ageMs: 700 } };
  const lossWith = (
    logEnd: RejoinRecord["logEnd"],
    assessed = {},
    positionsShowRollback = true,
    to = "london",
  ) =>
    failoverHistory({
      workflows: [
        flow("1-a", "failover", { proofs: [{ what: "", by: to, loss: { ...loss, estimate, ...assessed } }] }),
      ],
      openedEpochs: [opened(1, "paris", null), opened(2, to, "paris")],
      rejoins: [{ ...returned("paris", 2, 0), logEnd }],
      positionsShowRollback,
    })[1]?.reallyLost;
  const complete = { branch: 1, upTo: 1_020 };
  assert.deepEqual(lossWith(complete), {
    transactions: 0,
    words: "no loss: no transaction existed only on paris",
  });
  for (const logEnd of [{ branch: 1, upTo: 1_019 }, { branch: 0, upTo: 2_000 }, undefined])
    assert.equal(lossWith(logEnd), null);
  assert.equal(lossWith(complete, {}, false), null, "a volume's position proves nothing");
  for (const to of ["london", "paris"])
    assert.equal(lossWith(complete, { hasUnflushedCommits: true }, true, to), null);
});

test("a loss is 0 only if no site had a transaction that the new primary lacks, and an unknown one has a reason", () => {
  const counts = [undefined, null, 0, 2];
  const rejoinOf = (site: string, divergent: number | null | undefined) =>
    divergent === undefined ? [] : [{ ...returned(site, 2, divergent), previousEpoch: 1 }];
  for (const to of ["paris", "london"])
    for (const ofPrimary of to === "paris" ? [undefined] : counts)
      for (const ofStandby of counts) {
        const [, entry] = failoverHistory({
          workflows: [],
          openedEpochs: [opened(1, "paris", null), opened(2, to, "paris")],
          rejoins: [...rejoinOf("paris", ofPrimary), ...rejoinOf("rome", ofStandby)],
        });
        const isNone = (to === "paris" || ofPrimary === 0) && ofStandby !== 2;
        assert.deepEqual(
          [entry?.reallyLost?.transactions, entry?.lossUnknownBecause === undefined],
          [isNone ? 0 : undefined, isNone],
          `${to} ${ofPrimary} ${ofStandby}`,
        );
      }
});

test("a switchover that ended in a failover with data loss does not claim that nothing was lost", () => {
  const acceptedLoss = { by: "ada", reason: "flood" };
  const [, entry] = failoverHistory({
    workflows: [flow("1-a", "switchover")],
    openedEpochs: [opened(1, "paris", null), opened(2, "london", "paris", { acceptedLoss })],
    rejoins: [returned("paris", 2, 3)],
  });
  assert.deepEqual([entry?.predictedLoss?.ms, entry?.reallyLost?.transactions], [null, 3]);
  assert.match(entry?.reallyLost?.words ?? "", /may have been acknowledged/);
});

test("a failover that expected no loss shows the loss that its epoch inherited, and who accepted it", () => {
  const lossless = { ...loss, estimate: { bytes: 0, ms: 0, lastKnown: null }, within: true, complete: true };
  const entryOf = (requestedBy: string, acceptedLoss: EpochOpenedRecord["acceptedLoss"]) => {
    const [, entry] = failoverHistory({
      workflows: [
        flow("1-a", "failover", { requestedBy, proofs: [{ what: "", by: "london", loss: lossless }] }),
      ],
      openedEpochs: [opened(1, "paris", null), opened(3, "london", "paris", { acceptedLoss })],
      rejoins: [],
    });
    return [entry?.kind, entry?.by, entry?.predictedLoss?.ms];
  };
  const accepted = { by: "ada", reason: "flood" };
  assert.deepEqual(entryOf("bob", null), ["failover", "bob", 0]);
  assert.deepEqual(entryOf("bob", accepted), ["failover", "bob", null]);
  assert.deepEqual(entryOf("trigger: automatic", accepted), ["failover", "ada", null]);
});

test("a site that becomes the primary again has lost nothing, unless a loss was accepted", () => {
  const lostAfter = (acceptedLoss: { by: string; reason: string } | null) =>
    failoverHistory({
      workflows: [],
      openedEpochs: [opened(1, "paris", null), opened(2, "paris", "paris", { acceptedLoss })],
      rejoins: [],
    })[1]?.reallyLost;
  assert.equal(lostAfter(null)?.transactions, 0);
  assert.equal(lostAfter({ by: "ada", reason: "its disk was rolled back" }), null);
});

test("a lossy failover shows the predicted loss, and the actual loss once the old primary's rows are counted", () => {
  const failover = flow("1-a", "failover", {
    reason: "flood",
    proofs: [
      { what: "up to 1400 ms", by: "london", loss },
      { what: "epoch 2 has begun", by: "london" },
    ],
  });
  const past = {
    workflows: [failover],
    openedEpochs: [opened(1, "paris", null), opened(2, "london", "paris")],
    rejoins: [],
  };
  const [, unknown] = failoverHistory(past);
  assert.deepEqual(
    [unknown?.kind, unknown?.by, unknown?.why, unknown?.from, unknown?.to, unknown?.epoch],
    ["failover", "ada", "flood", "paris", "london", 2],
  );
  assert.deepEqual([unknown?.predictedLoss?.ms, unknown?.reallyLost], [1_400, null]);
  assert.deepEqual(
    unknown?.steps.map(({ step }) => step),
    ["judge-loss", "swap-epoch"],
  );
  const [, counted] = failoverHistory({ ...past, rejoins: [returned("paris", 2, 37)] });
  assert.equal(counted?.reallyLost?.transactions, 37);
  const [, uncounted] = failoverHistory({ ...past, rejoins: [returned("paris", 2, null)] });
  assert.equal(uncounted?.reallyLost, null);
});

/** A failover from paris, after epoch 2 was abandoned. */
const entryAfter = (rejoins: RejoinRecord[], isLossless = false) =>
  failoverHistory({
    workflows: [],
    openedEpochs: [
      opened(1, "paris", null),
      opened(3, "london", "paris", isLossless ? {} : { acceptedLoss: { by: "ada", reason: "flood" } }),
    ],
    rejoins,
  }).at(-1);
const lossAfter = (...args: Parameters<typeof entryAfter>) =>
  entryAfter(...args)?.reallyLost?.transactions ?? null;

test("after an accepted loss, an old primary without divergent transactions does not prove that none was lost", () => {
  const entry = entryAfter([returned("paris", 3, 0)]);
  assert.equal(entry?.reallyLost, null);
  assert.deepEqual(entry?.steps, [{ step: "rejoin", what: "rewound", by: "paris" }]);
  assert.match(entryAfter([returned("paris", 3, 40)])?.reallyLost?.words ?? "", /^at least 40 transactions/);
  const lossless = entryAfter([returned("paris", 3, 0)], true);
  assert.deepEqual([lossless?.reallyLost?.transactions, lossless?.steps], [0, []]);
});

test("a later rejoin does not stand in for one whose record is missing", () => {
  const rejoin = (epoch: number, previousEpoch: number, divergent = 0) => [
    { ...returned("paris", epoch, divergent), previousEpoch },
  ];
  assert.deepEqual(
    [rejoin(3, 0), rejoin(9, 0), rejoin(3, 2), rejoin(3, 3), rejoin(9, 8)].map(
      (each) => entryAfter(each)?.steps.length,
    ),
    [1, 1, 0, 0, 0],
  );
  assert.equal(lossAfter(rejoin(3, 2, 40)), 40, "the missing rejoin can only have discarded more");
  assert.equal(lossAfter(rejoin(9, 8, 40)), null, "these may be the writes of a later epoch");
  assert.equal(lossAfter(rejoin(3, 3), true), null, "nor does synchronous replication prove it");
  const voters = [returned("rome", 3, 0), { ...returned("london", 3, 0), previousEpoch: 3 }];
  assert.equal(uncheckedEntry(voters)?.reallyLost, null);
});

test("transactions that the old primary discarded in an abandoned failover count towards the loss", () => {
  const second = (divergent: number | null) => ({ ...returned("paris", 3, divergent), previousEpoch: 2 });
  assert.equal(lossAfter([returned("paris", 2, 7), second(0), returned("paris", 4, 1)]), 7);
  assert.equal(lossAfter([returned("paris", 2, 7), second(2)]), 9);
  assert.equal(lossAfter([returned("paris", 2, 7), second(null)]), 7);
  assert.equal(lossAfter([returned("paris", 2, null), second(0)]), null);
  assert.equal(lossAfter([returned("paris", 2, 7)]), null, "the next rewind may discard more");
});

test("a refused workflow has no epoch, which belongs to the one that was completed", () => {
  const refused = flow("1-z", "failover", { ended: "refused", endedBecause: "above the budget" });
  const done = flow("1-b", "failover", { reason: "flood", askedAt: at(16) });
  const late = flow("1-a", "failover", { ended: "refused", endedBecause: "no site sealed", askedAt: at(17) });
  const entries = failoverHistory({
    workflows: [late, done, refused],
    openedEpochs: [opened(1, "paris", null), opened(3, "frankfurt", "paris")],
    rejoins: [],
  });
  assert.deepEqual(
    entries.map(({ kind, outcome, epoch, to }) => [kind, outcome, epoch, to]),
    [
      ["founding", "done", 1, "paris"],
      ["failover", "refused", null, "london"],
      ["failover", "done", 3, "frankfurt"],
      ["failover", "refused", null, "london"],
    ],
  );
  assert.equal(entries[1]?.because, "above the budget");
});

test("a workflow that does not move the primary has no loss and no epoch", () => {
  const [, pause] = failoverHistory({
    workflows: [flow("1-a", "pause")],
    openedEpochs: [opened(1, "paris", null), opened(2, "london", "paris")],
    rejoins: [],
  });
  assert.deepEqual(
    [pause?.kind, pause?.epoch, pause?.predictedLoss, pause?.reallyLost],
    ["pause", null, null, null],
  );
});

test("a forced recovery shows how each lost site rejoined, and its promotion is no automatic failover", () => {
  const accepted = { by: "ada", reason: "flood" };
  const [recovery, promotion, later] = failoverHistory({
    workflows: [],
    openedEpochs: [
      opened(1_020_001, "london", "paris", { at: at(2), acceptedLoss: accepted }),
      opened(1_020_002, "paris", "london", { at: at(3) }),
    ],
    rejoins: [
      returned("frankfurt", 2, 0),
      returned("frankfurt", 1_020_002, 0),
      { ...returned("frankfurt", 1_020_001, null), what: "set aside" },
    ],
    forcedRecoveries: [
      {
        ...accepted,

        generation: 2,
        site: "london",
        lost: ["paris", "frankfurt"],
        at: at(1),
        possibleLoss: "412 s",
      },
    ],
  });
  assert.deepEqual(recovery?.steps.slice(1), [{ step: "rejoin", what: "set aside", by: "frankfurt" }]);
  assert.deepEqual(
    [promotion?.kind, promotion?.predictedLoss?.words, later?.kind],
    ["failover", "412 s", "takeover"],
  );
});

test("a change of primary is done only once an application that starts later has served", () => {
  const outcomes = (applicationStarts: { epoch: number; hasStarted: boolean }[]) =>
    failoverHistory({
      workflows: [flow("1-a", "switchover")],
      openedEpochs: [opened(1, "paris", null), opened(2, "london", "paris"), opened(3, "paris", "london")],
      rejoins: [],
      awaitsApplication: true,
      applicationStarts,
    }).map(({ outcome, failed }) => (failed ? "failed" : outcome));
  assert.deepEqual(outcomes([]), ["done", "failed", "running"]);
  assert.deepEqual(outcomes([{ epoch: 3, hasStarted: true }]), ["done", "failed", "done"]);
  assert.deepEqual(
    outcomes([
      { epoch: 2, hasStarted: true },
      { epoch: 3, hasStarted: false },
    ]),
    ["done", "done", "failed"],
  );
});

test("a switchover whose epoch was never recorded stops running once a later epoch opens", () => {
  const outcome = (workflows: WorkflowRecord[], openedEpochs: EpochOpenedRecord[]) =>
    failoverHistory({
      workflows: [flow("1-a", "switchover"), ...workflows],
      openedEpochs: [opened(1, "paris", null), ...openedEpochs],
      rejoins: [],
      awaitsApplication: true,
    })[1]?.outcome;
  assert.equal(outcome([], []), "running");
  assert.equal(outcome([flow("2-b", "switchover")], [opened(3, "paris", "london")]), "refused");
});

/** The entry of a failover from a restarted paris, whose log was not compared with those of its two voters. */
const uncheckedEntry = (rejoins: RejoinRecord[], to = "paris", workflows: WorkflowRecord[] = []) =>
  failoverHistory({
    workflows,
    openedEpochs: [
      opened(1, "paris", null),
      opened(3, to, "paris", { uncheckedVoters: { london: 1, rome: 1 } }),
    ],
    rejoins: [returned("london", 1, 0), ...rejoins],
  }).at(-1);

test("the loss is unknown until every voter that a restarted primary was not compared with has returned", () => {
  const complete = { ...loss, complete: true, estimate: { bytes: 0, ms: 0, lastKnown: null } };
  const failover = flow("1-a", "failover", { proofs: [{ what: "RPO 0", by: "rome", loss: complete }] });
  for (const entry of [
    uncheckedEntry([]),
    uncheckedEntry([returned("rome", 3, 0)]),
    uncheckedEntry([returned("rome", 3, 0), returned("london", 3, null), returned("london", 4, 0)]),
    uncheckedEntry([returned("paris", 3, 0)], "frankfurt", [failover]),
  ])
    assert.deepEqual([entry?.predictedLoss?.ms, entry?.reallyLost], [null, null]);
  assert.equal(
    uncheckedEntry([returned("rome", 3, 0), returned("london", 5, 0)])?.reallyLost?.transactions,
    0,
  );
});

test("after an unverifiable restart, no rejoin shows that nothing was lost, but a counted loss is still given", () => {
  const entryOf = (to: string, rejoins: RejoinRecord[], more: Partial<EpochOpenedRecord> = {}) =>
    failoverHistory({
      workflows: [],
      openedEpochs: [
        opened(1, "paris", null),
        opened(2, to, "paris", { unverifiableRestart: true, ...more }),
      ],
      rejoins,
    }).at(-1);
  for (const entry of [
    entryOf("paris", []),
    entryOf("london", [returned("paris", 2, 0)]),
    entryOf("paris", [returned("london", 2, 0)], { uncheckedVoters: { london: 1 } }),
  ]) {
    assert.deepEqual([entry?.predictedLoss?.ms, entry?.reallyLost], [null, null]);
    assert.match(entry?.predictedLoss?.words ?? "", /no other site can show/);
  }
  const acceptedLoss = { by: "ada", reason: "an outage" };
  assert.equal(entryOf("london", [returned("paris", 2, 5)], { acceptedLoss })?.reallyLost?.transactions, 5);
});

test("transactions that only an unchecked voter had are a loss, even if it was rewound in an abandoned epoch", () => {
  const entry = uncheckedEntry([returned("london", 2, 7), returned("london", 3, 0), returned("rome", 3, 4)]);
  assert.equal(entry?.reallyLost?.transactions, 7);
  assert.deepEqual(
    entry?.steps.map(({ by }) => by),
    ["london", "rome"],
  );
  assert.equal(uncheckedEntry([returned("rome", 3, 4)])?.reallyLost?.transactions, 4);
});

test("if a failover relied on a restarted voter, the old primary's divergent transactions may have been acknowledged", () => {
  const entryWith = (divergent: number) =>
    failoverHistory({
      workflows: [],
      openedEpochs: [
        opened(1, "paris", null),
        opened(2, "london", "paris", { unverifiableRestart: true, restartedVoters: ["london"] }),
      ],
      rejoins: [returned("paris", 2, divergent)],
    }).at(-1);
  assert.equal(entryWith(5)?.reallyLost?.transactions, 5);
  assert.deepEqual([entryWith(0)?.predictedLoss?.ms, entryWith(0)?.reallyLost], [null, null]);
  assert.match(entryWith(0)?.predictedLoss?.words ?? "", /^unknown: london restarted/);
});

test("a standby's divergent transactions count even if it discards them in an abandoned or a later epoch", () => {
  const lossWith = (...ofStandby: (readonly [epoch: number, previousEpoch: number, divergent: number])[]) =>
    failoverHistory({
      workflows: [],
      openedEpochs: [opened(1, "paris", null), opened(3, "london", "paris")],
      rejoins: [
        returned("paris", 3, 0),
        ...ofStandby.map(([epoch, previousEpoch, count]) => ({
          ...returned("rome", epoch, count),
          previousEpoch,
        })),
      ],
    })[1]?.reallyLost?.transactions;
  assert.deepEqual(
    [lossWith([2, 1, 40], [3, 2, 0]), lossWith([4, 1, 40]), lossWith([3, 1, 0], [4, 3, 40])],
    [undefined, undefined, 0],
  );
});

test("the divergent transactions that were found count as lost even if their total is unknown", () => {
  assert.equal(lossAfter([{ ...returned("paris", 3, null), divergentMin: 121 }]), 121);
});

test("a switchover that ends after the old primary has stopped serving has failed, and is not merely refused", () => {
  const failedAt = (step: number) =>
    failoverHistory({
      workflows: [flow("1-a", "switchover", { ended: "refused", at: step })],
      openedEpochs: [],
      rejoins: [],
    })[0]?.failed;
  assert.deepEqual([2, 3].map(failedAt), [undefined, true]);
});

test("a failover that gave up after its promotion has failed until that epoch opens, and keeps its estimate", () => {
  const workflows = [
    flow("1-a", "failover", { ended: "refused", at: 4, proofs: [{ what: "", by: "london", loss }] }),
  ];
  const entriesWith = (...later: EpochOpenedRecord[]) =>
    failoverHistory({ workflows, openedEpochs: [opened(1, "paris", null), ...later], rejoins: [] })
      .slice(1)
      .map(({ kind, outcome, failed, epoch, predictedLoss }) => [
        kind,
        outcome,
        failed,
        epoch,
        predictedLoss?.ms,
      ]);
  assert.deepEqual(entriesWith(), [["failover", "refused", true, null, 1_400]]);
  assert.deepEqual(entriesWith(opened(2, "london", "paris")), [["failover", "done", undefined, 2, 1_400]]);
  const afterForcedRecovery = opened(firstEpochOfGeneration(2), "london", "paris", { at: at(50) });
  assert.deepEqual(entriesWith(afterForcedRecovery)[0], ["failover", "refused", true, null, 1_400]);
});

test("an epoch that opens after its workflow ended with an error belongs to that workflow", () => {
  const outcomesOf = (kind: WorkflowRequest["kind"], step: string, to: string) => {
    const workflow = flow("1-a", kind);
    const stepIndex = workflowSteps(workflow.request).findLastIndex((each) => each.kind === step);
    return failoverHistory({
      workflows: [{ ...workflow, ended: step === "none" ? "done" : "refused", at: stepIndex }],
      openedEpochs: [opened(1, "paris", null), opened(2, to, "paris")],
      rejoins: [],
    })
      .slice(1)
      .map((entry) => `${entry.kind} ${historyOutcomeLabel(entry)} ${entry.epoch}`);
  };
  assert.deepEqual(outcomesOf("failover", "seal", "rome"), ["failover done 2"]);
  assert.deepEqual(outcomesOf("failover", "swap-epoch", "rome"), [
    "failover refused null",
    "takeover done 2",
  ]);
  for (const kind of ["switchover", "failback"] as const) {
    for (const step of ["protect", "reattach"])
      assert.deepEqual(outcomesOf(kind, step, "london"), [`${kind} failed 2`]);
    for (const step of ["protect", "none"])
      assert.deepEqual(outcomesOf(kind, step, "rome"), [`${kind} failed 2`]);
  }
});

test("a failover from a primary with unprotected writes is never shown as lossless", () => {
  const entryAfter = (divergent: number) =>
    failoverHistory({
      workflows: [],
      openedEpochs: [opened(1, "paris", null), opened(2, "london", "paris", { unprotected: ["role app"] })],
      rejoins: [returned("paris", 2, divergent)],
    }).at(-1) ?? assert.fail();
  const doubt = "commits of role app do not wait for a standby";
  const { predictedLoss, reallyLost, lossUnknownBecause } = entryAfter(0);
  assert.deepEqual(predictedLoss, { ms: null, bytes: null, words: `unknown: ${doubt}` });
  assert.deepEqual([reallyLost, lossUnknownBecause], [null, doubt]);
  assert.equal(entryAfter(100).reallyLost?.transactions, 100);
});
