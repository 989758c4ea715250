import assert from "node:assert/strict";
import { test } from "node:test";
import { definiteError } from "../../../core/outcome.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import { withdrawalAttempts } from "../member/discard-data.ts";
import type { AgentMetadata } from "../member/metadata.ts";
import { type ReinitialiserOptions, startReinitialiser } from "./reinitialise.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";

const settings = { whenReplicaLost: "block" };

/** A standby of epoch 1 that has left the synchronous set. `done` lists what happens to it. */
function standby(
  replace: (cancel: AbortSignal, failOver: () => void) => Promise<void>,
  member = {},
  change = {},
) {
  const done: string[] = [];
  let metadata = { emptiedFor: null, attached: null } as AgentMetadata;
  let epoch = { epoch: 1, phase: "opened", primary: "a" };
  const opened = { value: { standbys: ["c"], acknowledgements: 1 } };
  const state = () =>
    ({
      site: "b",
      settings,
      member: { role: "standby", followedEpoch: 1, ...member },
      view: { epoch: { value: epoch }, opened },
    }) as unknown as FailoverState;
  const options: ReinitialiserOptions = {
    engine: {
      dataSeries: async () => "10.11",
      removeData: async () => void done.push("remove"),
      setAside: async () => void done.push("set aside"),
    },
    spec: { name: "b", memberDirectory: "/member" },
    member: { hasData: async () => true, stop: async () => {}, start: () => void done.push("start") },
    metadataFile: {
      current: () => metadata,
      update: async (change) => void (metadata = { ...metadata, ...change(metadata) }),
    },
    state,
    withdrawals: withdrawalAttempts(),
    isPromoted: async () => true,
    findUniqueValues: async () => null,
    requests: { notYet: (what) => assert.fail(what) },
    replace: (_primary, _epoch, cancel) =>
      replace(cancel, () => void (epoch = { ...epoch, epoch: 2, phase: "sealing" })),
    clock: systemClock,
    signal: new AbortController().signal,
  };
  return { ...startReinitialiser({ ...options, ...change }), done, emptiedFor: () => metadata.emptiedFor };
}

const noSpace = definiteError("NO_SPACE_FOR_CLONE", 3, "only 1 MB is free", "b", "free space");

test("without space for both, the old data is removed, and the result says why", async () => {
  const site = standby(() => Promise.reject(noSpace));
  assert.match(await site.reinitialise("1-x"), /removed first, because only 1 MB is free/);
  assert.deepEqual([site.done, site.emptiedFor()], [["remove", "start"], "1-x"]);
});

test("without space for both, data that may have the only original values stays in use", async () => {
  const unique = {
    what: "the only original values of app.t",
    directory: "/member/data",
    report: assert.fail,
  };
  const refusals = [
    [async () => unique, /only 1 MB is free, and the old data may have the only original values of app\.t/],
    [() => Promise.reject(new Error("the primary does not answer")), /does not answer/],
  ] as const;
  for (const [findUniqueValues, refusal] of refusals) {
    const site = standby(() => Promise.reject(noSpace), {}, { findUniqueValues });
    await assert.rejects(site.reinitialise("1-x"), refusal);
    assert.deepEqual([site.done, site.emptiedFor()], [["start"], null]);
  }
});

test("a failover ends the clone, and the old data is then kept even without space", async () => {
  const site = standby(async (cancel, failOver) => {
    failOver();
    await systemClock.sleep(60_000, cancel);
    throw noSpace;
  });
  await assert.rejects(site.reinitialise("1-x"));
  assert.deepEqual([site.done, site.emptiedFor()], [["start"], null]);
});

test("data with writes of its own is set aside instead of replaced", async () => {
  for (const member of [{ hasDiverged: true }, { hasOtherRows: true }, { promotionLimit: "unpromotable" }]) {
    const site = standby(() => assert.fail("cloned over the data"), member);
    await site.reinitialise("1-x");
    assert.deepEqual(site.done, ["set aside", "start"]);
  }
});

test("values that the primary may lack are reported before they are set aside", async () => {
  const report = async () => void site.done.push("report");
  const site = standby(
    () => assert.fail("cloned over the data"),
    { hasOtherRows: true },
    { findUniqueValues: async () => ({ report }) },
  );
  await site.reinitialise("1-x");
  assert.deepEqual(site.done, ["report", "set aside", "start"]);
});

test("data is not set aside if a failover begins while the primary is asked for unique values", async () => {
  let epoch = { epoch: 1, phase: "opened", primary: "a" };
  const opened = { value: { standbys: ["c"], acknowledgements: 1 } };
  const site = standby(
    () => assert.fail("cloned"),
    {},
    {
      state: () => ({
        site: "b",
        settings,
        member: { role: "standby" },
        view: { epoch: { value: epoch }, opened },
      }),
      async findUniqueValues(_primary: string, cancel: AbortSignal) {
        epoch = { ...epoch, epoch: 2, phase: "sealing" };
        await systemClock.sleep(60_000, cancel);
        return null;
      },
    },
  );
  await assert.rejects(site.reinitialise("1-x"), /failover is in progress/);
  assert.deepEqual(site.done, ["start"]);
});

test("a standby that cannot leave the synchronous set keeps its data, and is stopped only a few times", async () => {
  const withdrawals = withdrawalAttempts();
  const view = {
    epoch: { value: { phase: "opened", primary: "a" } },
    opened: { value: { standbys: ["b", "c"], acknowledgements: 1 } },
  };
  const site = standby(
    () => assert.fail("cloned"),
    {},
    {
      withdrawals,
      state: () => ({ site: "b", settings, member: { role: "standby" }, view }),
      clock: virtualClock(),
    },
  );
  for (let attempt = 0; attempt < 10; attempt += 1)
    await assert.rejects(site.reinitialise("1-x"), /still recorded/);
  assert.deepEqual(site.done, Array(6).fill("start"));
  assert.match(withdrawals.finalRefusalOf("1-x") ?? "", /keeps its data.*Remove the cause/);
  assert.equal(withdrawals.finalRefusalOf("1-y"), null);
});

test("a standby that keeps a chosen primary waiting is set aside, although the last epoch's set has it", async () => {
  const siteAt = (phase: string, followedEpoch: number, answers = [true, true, true]) => {
    const view = {
      epoch: { value: { epoch: 2, phase, primary: "a" } },
      opened: { value: { standbys: ["b"], acknowledgements: 1 } },
    };
    return standby(
      () => assert.fail("cloned over the data"),
      {},
      {
        isPromoted: async () => answers.shift(),
        state: () => ({ site: "b", settings, member: { role: "standby", followedEpoch }, view }),
      },
    );
  };
  const site = siteAt("named", 1);
  await site.reinitialise("1-x");
  assert.deepEqual(site.done, ["set aside", "start"]);
  for (const [answers, done] of [
    [[false], []],
    [[true, false], ["start"]],
    [[true, true, false], ["start"]],
  ] as const) {
    const kept = siteAt("named", 1, [...answers]);
    await assert.rejects(kept.reinitialise("1-x"), /does not answer as its promoted primary/);
    assert.deepEqual(kept.done, done);
  }
  for (const refused of [siteAt("sealing", 1), siteAt("named", 2)])
    await assert.rejects(refused.reinitialise("1-x"), /failover is in progress/);
});

/** The first attempt fails, and restarts the member without a source. It then reports `later`. */
async function resultOfSecondAttempt(later: object): Promise<string> {
  let [standbys, member]: [string[], object] = [["b", "c"], { followedEpoch: 1 }];
  const site = standby(
    async () => {},
    {},
    {
      state: () => ({
        site: "b",
        settings,
        member: { role: "standby", ...member },
        view: {
          epoch: { value: { epoch: 1, phase: "opened", primary: "a" } },
          opened: { value: { standbys, acknowledgements: 1 } },
        },
      }),
      clock: virtualClock(),
    },
  );
  await assert.rejects(site.reinitialise("1-x"), /still recorded/);
  [standbys, member] = [["c"], { followedEpoch: null, ...later }];
  return await site.reinitialise("1-x");
}

test("a standby that leaves the synchronous set at the second attempt still keeps its data during the clone", async () => {
  assert.match(await resultOfSecondAttempt({}), /kept until the clone was complete/);
});

test("rows that are found to differ between two attempts are set aside", async () => {
  assert.match(await resultOfSecondAttempt({ hasOtherRows: true }), /was moved to/);
});
