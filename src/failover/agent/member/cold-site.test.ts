import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { type ColdSiteOptions, startColdSite } from "./cold-site.ts";
import { openAgentMetadata } from "./metadata.ts";

test("a cold site records that writes may be gone before it moves its data", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-cold-"));
  t.after(() => rm(directory, { recursive: true }));
  const file = join(directory, "recovery.json");
  const site = startColdSite({
    engine: { setAside: () => Promise.reject(new Error("interrupted")) },
    spec: { name: "paris", memberDirectory: join(directory, "member") },
    member: { stop: async () => {} },
    metadataFile: await openAgentMetadata(file),
    clock: systemClock,
  } as unknown as ColdSiteOptions);
  await assert.rejects(site.setAside(), /interrupted/);
  assert.equal((await openAgentMetadata(file)).current().mayHaveDiscardedWrites, true);
});
