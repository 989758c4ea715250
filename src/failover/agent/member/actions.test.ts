import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { done } from "../../../core/outcome.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { type MemberActionsOptions, startMemberActions } from "./actions.ts";
import { openAgentMetadata } from "./metadata.ts";

test("a promotion clears the mark of an interrupted rewind, unless the database exits meanwhile", async (t) => {
  const dataDirectory = await mkdtemp(join(tmpdir(), "outlast-actions-"));
  t.after(() => rm(dataDirectory, { recursive: true }));
  const metadataFile = await openAgentMetadata(join(dataDirectory, "recovery.json"));
  await metadataFile.update(() => ({ sealedEpoch: 2, mayHaveDiscardedWrites: true }));
  let process: string | null = null;
  const options = {
    engine: {},
    policy: {},
    hasStandbys: true,
    member: { process: () => process, perform: async () => done({ what: "done", position: 10 }) },
    fence: { endReads: async () => done(undefined) },
    spec: { name: "paris" },
    state: () => ({ site: "paris", view: null }),
    log: { emit: () => {}, info: () => {} },
    onDone: async () => {},
    signal: new AbortController().signal,
    clock: systemClock,
    dataDirectory,
    metadataFile,
  } as unknown as MemberActionsOptions;
  const afterPromotion = async () => {
    const actions = startMemberActions(options);
    actions.offer({ do: "promote", epoch: 2, standbys: [], acknowledgements: 0 });
    await actions.idle();
    const { promoted, mayHaveDiscardedWrites } = metadataFile.current();
    return [promoted?.epoch, mayHaveDiscardedWrites, actions.lastError()];
  };
  assert.deepEqual(await afterPromotion(), [undefined, true, "the database exited during the promotion"]);
  process = "1";
  assert.deepEqual(await afterPromotion(), [2, false, null]);
});
