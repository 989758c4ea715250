import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { type StandbyAttacherOptions, startStandbyAttacher } from "./attach.ts";

/** Follows a primary with data that an interrupted rewind has left, and lists what happens until the clone fails. */
async function stepsOfFailedClone(mayHaveDivergentData: boolean): Promise<string[]> {
  const steps: string[] = [];
  const { signal } = new AbortController();
  const replication = { inRecovery: false, epochs: [{ epoch: 2 }] };
  const attacher = startStandbyAttacher({
    engine: {
      dataSeries: async () => "17",
      attach: () => ({
        observe: async () => ({ kind: "known", value: { replication } }),
        [Symbol.asyncDispose]: async () => {},
      }),
    },
    member: { hasData: async () => false, stop: async () => {}, start: () => {} },
    metadataFile: {
      current: () => ({ sealedEpoch: 1, following: null, mayHaveDivergentData }),
      update: async () => {},
    },
    spec: { name: "paris", members: [{ name: "london" }] },
    requests: { timeoutSignal: () => signal, perform: () => Promise.reject(new Error("the clone failed")) },
    rejoin: { recover: (...args: ((cancel: AbortSignal) => unknown)[]) => args.at(-1)?.(signal) },
    noteDivergence: async () => steps.push("notice"),
    setAside: async () => steps.push("set aside"),
    clock: systemClock,
    signal,
  } as unknown as StandbyAttacherOptions);
  await assert.rejects(attacher.follow("london", 2, false), /the clone failed/);
  return steps;
}

test("data from before a forced recovery is reported even if the clone that replaces it fails", async () => {
  assert.deepEqual(await stepsOfFailedClone(true), ["notice", "set aside"]);
});

test("an ordinary reseed reports no divergent writes", async () => {
  assert.deepEqual(await stepsOfFailedClone(false), []);
});
