import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { type StandbyAttacherOptions, startStandbyAttacher } from "./attach.ts";

const engineObserving = (replication: object) => ({
  dataSeries: async () => "17",
  attach: () => ({
    observe: async () => ({ kind: "known", value: { replication } }),
    [Symbol.asyncDispose]: async () => {},
  }),
});

/** Follows a primary with data that an interrupted rewind has left, and lists what happens until the clone fails. */
async function stepsOfFailedClone(
  mayHaveDivergentData: boolean,
  hasOtherRows = false,
  overrides = {},
  failure = /the clone failed/,
): Promise<string[]> {
  const steps: string[] = [];
  const { signal } = new AbortController();
  const replication = { inRecovery: false, epochs: [{ epoch: 2 }] };
  const attacher = startStandbyAttacher({
    engine: { ...engineObserving(replication), hasOtherRows: async () => hasOtherRows },
    member: { hasData: async () => false, stop: async () => {}, start: () => {} },
    metadataFile: {
      current: () => ({ sealedEpoch: 1, following: null, attached: { epoch: 2 }, mayHaveDivergentData }),
      update: async () => {},
    },
    spec: { name: "paris", members: [{ name: "london" }] },
    requests: { timeoutSignal: () => signal, perform: () => Promise.reject(new Error("the clone failed")) },
    rejoin: { recover: (...args: ((cancel: AbortSignal) => unknown)[]) => args.at(-1)?.(signal) },
    state: () => ({ member: { logHistory: [] } }),
    noteDivergence: async () => steps.push("notice"),
    setAside: async () => steps.push("set aside"),
    clock: systemClock,
    signal,
    ...overrides,
  } as unknown as StandbyAttacherOptions);
  await assert.rejects(attacher.follow("london", 2, false), failure);
  return steps;
}

test("data from before a forced recovery is reported even if the clone that replaces it fails", async () => {
  assert.deepEqual(await stepsOfFailedClone(true), ["notice", "set aside"]);
});

test("an ordinary reseed reports no divergent writes", async () => {
  assert.deepEqual(await stepsOfFailedClone(false), []);
});

test("an automatic reseed reports and sets aside rows that differ from the primary's", async () => {
  assert.deepEqual(await stepsOfFailedClone(false, true), ["notice", "set aside"]);
});

test("after a failover that accepted a loss, a reseed sets the data aside, but not beside an earlier copy", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-kept-"));
  t.after(() => rm(directory, { recursive: true }));
  const stepsAfter = (lossyEpoch: number | null, failure?: RegExp) => {
    const record = (epoch: number) => ({ epoch, acceptedLoss: epoch === lossyEpoch ? { by: "ada" } : null });
    const history = {
      spec: { name: "paris", members: [{ name: "london" }], memberDirectory: join(directory, "member") },
      state: () => ({ member: { logHistory: [] }, view: { epoch: { value: record(4) } } }),
      readOpenedEpochs: async () => [record(2), record(3)],
    };
    return stepsOfFailedClone(false, false, history, failure);
  };
  // The site was last attached in epoch 2.
  for (const epoch of [null, 2]) assert.deepEqual(await stepsAfter(epoch), []);
  for (const epoch of [3, 4]) assert.deepEqual(await stepsAfter(epoch), ["notice", "set aside"]);
  await mkdir(join(directory, "member-before-1"));
  assert.deepEqual(await stepsAfter(4, /member-before-1 is kept too/), []);
});

test("a reseed sets the data aside if some commits did not wait for a standby, even before the epoch opens", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-kept-"));
  t.after(() => rm(directory, { recursive: true }));
  const stepsWith = (view: object) =>
    stepsOfFailedClone(false, false, {
      spec: { name: "paris", members: [{ name: "london" }], memberDirectory: join(directory, "member") },
      state: () => ({ member: { logHistory: [] }, view }),
      readOpenedEpochs: async () => [],
    });
  const epoch = { epoch: 3, acceptedLoss: null };
  for (const [name, steps] of [
    ["role app", ["notice", "set aside"]],
    ["table shop.public.carts", []],
  ] as const) {
    const unprotected = [name];
    assert.deepEqual(
      await stepsWith({ epoch: { value: { ...epoch, phase: "opened", unprotected } } }),
      steps,
    );
    const opened = { value: { epoch: 2, unprotected } };
    assert.deepEqual(await stepsWith({ epoch: { value: { ...epoch, phase: "promoting" } }, opened }), steps);
  }
});

test("a standby that seemed to hold a prefix but had to be rewound reports its divergent transactions", async () => {
  async function attachmentAfter(followResult: object, hasOtherRows = false, local = {}) {
    const { signal } = new AbortController();
    const replication = {
      inRecovery: false,
      epochs: [{ epoch: 1 }, { epoch: 2, begins: 10 }],
      ancestors: [],
    };
    const reported: unknown[] = [];
    const attacher = startStandbyAttacher({
      engine: { ...engineObserving(replication), hasOtherRows: async () => hasOtherRows },
      member: { hasData: async () => true, process: () => ({}), stop: async () => {}, start: () => {} },
      metadataFile: {
        current: () => ({ sealedEpoch: 2, following: { epoch: 1 } }),
        update: async (change: () => { attached?: { how: string } }) => {
          const { attached } = change();
          if (attached !== undefined) reported.push(attached.how);
        },
      },
      spec: { name: "paris", members: [{ name: "london", address: "london" }] },
      requests: {
        timeoutSignal: () => signal,
        awaitReplay: async () => ({
          inRecovery: true,
          epochs: [{ epoch: 1 }],
          replayed: 9,
          flushed: 9,
          ...local,
        }),
        performUnless: async (_codes: unknown, { kind, setAside }: { kind: string; setAside?: unknown }) => {
          if (kind === "follow") return followResult;
          assert.equal(setAside !== undefined, hasOtherRows);
          return { what: "rewound", divergentTransactionCount: 3 };
        },
      },
      rejoin: { failedRewind: () => null, markResolved: () => {} },
      state: () => ({ member: { logHistory: [] } }),
      divergentDirectory: tmpdir(),
      noteDivergence: async () => reported.push("notice"),
      onFollows: ({ divergent }: { divergent: number }) => reported.push(divergent),
      clock: systemClock,
      signal,
    } as unknown as StandbyAttacherOptions);
    await attacher.follow("london", 2, false);
    return reported;
  }
  assert.deepEqual(await attachmentAfter({ what: "streams" }), [0, "follow"]);
  assert.deepEqual(await attachmentAfter({ refused: "HAS_MORE" }), [3, "rewind"]);
  assert.deepEqual(await attachmentAfter({ refused: "HAS_MORE" }, true), [3, "rewind"]);
  assert.deepEqual(await attachmentAfter({}, false, { diverged: true, ancestors: [] }), [
    "notice",
    3,
    "rewind",
  ]);
});

test("a rejoin reports its previous epoch, and no count after a rewind or clone that was cut short", async () => {
  const { signal } = new AbortController();
  const reported: unknown[] = [];
  let flushed = 20;
  let metadata = { sealedEpoch: 1, following: null, attached: { epoch: 1 } };
  const attacher = startStandbyAttacher({
    engine: engineObserving({
      inRecovery: false,
      epochs: [{ epoch: 1 }, { epoch: 2, begins: 10 }],
      ancestors: [],
    }),
    member: { hasData: async () => true, process: () => ({}), stop: async () => {}, start: () => {} },
    metadataFile: {
      current: () => metadata,
      update: async (change: (current: object) => object) => {
        metadata = { ...metadata, ...change(metadata) };
      },
    },
    spec: { name: "paris", members: [{ name: "london", address: "london" }] },
    requests: {
      timeoutSignal: () => signal,
      awaitReplay: async () => ({ inRecovery: true, epochs: [{ epoch: 1 }], replayed: flushed, flushed }),
      perform: () => Promise.reject(new Error("the clone's result was lost")),
      async performUnless(_codes: unknown, { kind }: { kind: string }) {
        if (kind === "follow") return { what: "streams" };
        flushed = 10;
        throw new Error("the rewind's result was lost");
      },
    },
    rejoin: { failedRewind: () => null, markResolved: () => {} },
    state: () => ({ member: { logHistory: [] } }),
    divergentDirectory: tmpdir(),
    onFollows: (rejoin: object) => reported.push(rejoin),
    clock: systemClock,
    signal,
  } as unknown as StandbyAttacherOptions);
  await assert.rejects(attacher.follow("london", 2, false), /result was lost/);
  await attacher.follow("london", 2, false);
  await attacher.follow("london", 2, true);
  await assert.rejects(attacher.replace("london", 2, signal), /result was lost/);
  await attacher.follow("london", 2, false);
  const rejoin = { epoch: 2, what: "streams" };
  assert.deepEqual(reported, [
    { ...rejoin, divergent: null, previousEpoch: 1 },
    { ...rejoin, divergent: 0, previousEpoch: 2 },
    { ...rejoin, divergent: null, previousEpoch: 2 },
  ]);
});

/** Attaches paris to a primary whose epoch 2 begins at position 10. Its rewind loses the data, as MariaDB's can. */
async function stepsOfLateVoter({
  flushed = 20,
  attachedEpoch = 1,
  isLogIncomplete = false,
  savedCount = 0,
}) {
  const { signal } = new AbortController();
  const steps: unknown[] = [];
  const epochs = [{ epoch: 1 }, { epoch: 2, begins: 10 }];
  const local = { inRecovery: true, epochs: [{ epoch: 1 }], replayed: flushed, flushed };
  let metadata = { sealedEpoch: 1, following: { epoch: 1 }, attached: { epoch: attachedEpoch } };
  const attacher = startStandbyAttacher({
    engine: engineObserving({ inRecovery: false, epochs, ancestors: [] }),
    member: { hasData: async () => true, process: () => ({}), stop: async () => {}, start: () => {} },
    metadataFile: {
      current: () => metadata,
      update: async (change: (current: object) => object) => {
        metadata = { ...metadata, ...change(metadata) };
      },
    },
    spec: { name: "paris", members: [{ name: "london", address: "london" }] },
    requests: {
      timeoutSignal: () => signal,
      awaitReplay: async () => local,
      perform: async () => ({ what: "cloned" }),
      performUnless: async (
        _codes: unknown,
        { keepsData, onSaved }: { keepsData?: boolean; onSaved?: (count: number) => void },
      ) => {
        onSaved?.(savedCount);
        return keepsData === true
          ? { refused: "HISTORIES_ALIKE" }
          : { what: "done", divergentTransactionCount: 0 };
      },
    },
    rejoin: {
      failedRewind: () => null,
      markResolved: () => {},
      recover: (...args: ((cancel: AbortSignal) => unknown)[]) => args.at(-1)?.(signal),
    },
    state: () => ({
      site: "paris",
      member: { logHistory: [], ...(isLogIncomplete && { logDoubt: "incomplete" }) },
      view: { epoch: { value: { epoch: 2, acceptedLoss: null, uncheckedVoters: { paris: 1 } } }, seals: {} },
    }),
    divergentDirectory: tmpdir(),
    noteDivergence: async () => steps.push("notice"),
    setAside: async () => steps.push("set aside"),
    onFollows: ({ divergent, divergentMin }: { divergent: number | null; divergentMin?: number }) =>
      steps.push(divergentMin ?? divergent),
    readOpenedEpochs: async () => [],
    clock: systemClock,
    signal,
  } as unknown as StandbyAttacherOptions);
  await attacher.follow("london", 2, false);
  return [...new Set(steps)];
}

test("an unchecked voter that returns with a longer log warns, and keeps its data", async () => {
  assert.deepEqual(await stepsOfLateVoter({}), ["notice", "set aside", null]);
  assert.deepEqual(await stepsOfLateVoter({ attachedEpoch: 2 }), [0], "it has been checked since");
});

test("the transactions that a refused rewind has saved are counted after the reseed", async () => {
  assert.deepEqual(await stepsOfLateVoter({ savedCount: 3 }), ["notice", "set aside", 3]);
});

test("an unchecked voter's shorter log shows that nothing was lost, unless it may lack what it acknowledged", async () => {
  assert.deepEqual(await stepsOfLateVoter({ flushed: 10 }), [0]);
  assert.deepEqual(await stepsOfLateVoter({ flushed: 10, isLogIncomplete: true }), [null]);
});
