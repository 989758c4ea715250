// Tests what the surviving agent of two sites checks before it replaces its consensus store. The other site is silent.
import assert from "node:assert/strict";
import { mkdtempDisposable, readdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { StoreRebuildRequest } from "../../src/core/api/agent-workflows.ts";
import { serialiseStateWrites } from "../../src/failover/agent/store/state-records.ts";
import { storeCopyFile } from "../../src/failover/agent/store-rebuild/local-copy.ts";
import { trackPeerStores } from "../../src/failover/agent/store-rebuild/peer-stores.ts";
import {
  storeRebuildHandler,
  type StoreRebuildOptions,
} from "../../src/failover/agent/store-rebuild/request.ts";
import { systemClock } from "../../src/platform/runtime/clock.ts";
import { NET } from "../support/loopback.ts";
import { siteResponse } from "./status/example-responses.ts";

interface Situation {
  readonly whenReplicaLost?: "block" | "continue";
  readonly recovery?: Parameters<typeof siteResponse>[1];
  readonly opened?: object;
  readonly isForced?: boolean;
}

async function rebuild(request: Partial<StoreRebuildRequest>, situation: Situation = {}) {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-rebuild-"));
  const opened = {
    epoch: 7,
    primary: "paris",
    standbys: ["frankfurt"],
    acknowledgements: 1,
    ...situation.opened,
  };
  await writeFile(storeCopyFile(directory.path), JSON.stringify(serialiseStateWrites({ opened })));
  const { status } = siteResponse("frankfurt", { logEpoch: 7, ...situation.recovery });
  const paris = { name: "paris", address: `127.${NET}.53.9` };
  const options = {
    site: "frankfurt",
    workload: "shop",
    plan: {
      whenReplicaLost: situation.whenReplicaLost ?? "block",
      hasStandbys: true,
      isSingleVoter: situation.isForced !== true,
    },
    peerStores: trackPeerStores(null, [paris], null),
    storeClient: {},
    isTrusted: () => false,
    storeDirectory: directory.path,
    storeReadAtMs: () => systemClock.nowMs() - 9_000,
    decisions: { state: () => ({ leaseSighting: null, view: null, settings: { candidateSites: [] } }) },
    ownStatus: () => status.kind === "known" && status.value,
    clock: systemClock,
    log: { warning: () => {} },
    signal: new AbortController().signal,
  } as unknown as StoreRebuildOptions;
  const result = await storeRebuildHandler(options)({ lost: "paris", by: "ada", reason: "fire", ...request });
  return {
    ...("refused" in result ? result : result.response),
    isChanged: (await readdir(directory.path)).length > 1,
  };
}

const REFUSED = { code: "WORKFLOW_REFUSED", isChanged: false };

test("the store is not rebuilt once the site knows of a later epoch than the request does", async () => {
  assert.partialDeepStrictEqual(await rebuild({ lastEpoch: 6 }), REFUSED);
  assert.partialDeepStrictEqual(
    await rebuild({ lastEpoch: 6 }, { recovery: { primaryship: null } }),
    REFUSED,
  );
  assert.partialDeepStrictEqual(
    await rebuild({ lastEpoch: 6, lost: ["paris"], workload: "shop" }, { isForced: true }),
    REFUSED,
  );
  assert.partialDeepStrictEqual(await rebuild({ lastEpoch: 7 }), { isChanged: true });
});

test("an epoch that only the copy of the store shows is returned, and prevents nothing", async () => {
  const recovery = { primaryship: null, logEpoch: null };
  assert.partialDeepStrictEqual(await rebuild({ lastEpoch: 6 }, { recovery }), {
    isChanged: true,
    lastEpoch: 7,
  });
});

test("a request without allowDataLoss leaves the data loss to the failover", async () => {
  assert.partialDeepStrictEqual(await rebuild({}, { whenReplicaLost: "continue" }), { isChanged: true });
});

test("the store is not rebuilt for a log of an earlier epoch, which no failover would promote", async () => {
  for (const request of [{ lost: ["paris"] }, { allowDataLoss: false }, { allowDataLoss: true }])
    assert.partialDeepStrictEqual(await rebuild(request, { recovery: { logEpoch: 6 } }), REFUSED);
});

const AT_LAST_PRIMARY: Situation = { whenReplicaLost: "continue", opened: { primary: "frankfurt" } };

test("a last primary that has restarted cannot rule out a rollback, but needs no accepted loss", async () => {
  const preview = await rebuild({ lost: ["paris"] }, AT_LAST_PRIMARY);
  assert.ok("what" in preview);
  assert.match(preview.what, /^unknown: .* may have restarted/);
  assert.partialDeepStrictEqual(await rebuild({ allowDataLoss: false }, AT_LAST_PRIMARY), {
    isChanged: true,
  });
});

test("a synchronous standby that has not caught up since a restart has an unknown loss, but may take over", async () => {
  for (const recovery of [{ voterRestarted: true }, { primaryship: null }] as const) {
    const preview = await rebuild({ lost: ["paris"] }, { recovery });
    assert.ok("what" in preview && !preview.needsLossAccepted);
    assert.match(preview.what, /^unknown: .* restarted/);
    assert.partialDeepStrictEqual(await rebuild({ allowDataLoss: false }, { recovery }), { isChanged: true });
  }
});

const CASES: Record<string, readonly [Situation, RegExp]> = {
  "a synchronous standby": [{}, /^none, because/],
  "the last primary": [{ ...AT_LAST_PRIMARY, recovery: { role: "primary" } }, /^none, unless/],
  "a primary that may continue alone": [{ whenReplicaLost: "continue" }, /^unknown: .* log position 900/],
  "an asynchronous standby": [{ opened: { acknowledgements: 0 } }, /^unknown/],
  "commits that bypassed the standby": [{ opened: { bypassed: true } }, /^unknown/],
  "an incomplete log": [{ recovery: { logIncomplete: true } }, /^unknown/],
  "a database that is down": [{ recovery: { role: "down", logEpoch: null } }, /^unknown: .*not running/],
};

for (const [name, [situation, expected]] of Object.entries(CASES))
  test(`the estimate changes nothing, and agrees with the rebuild: ${name}`, async () => {
    const preview = await rebuild({ lost: ["paris"] }, situation);
    assert.ok("what" in preview && !preview.isChanged);
    assert.match(preview.what, expected);
    assert.equal(preview.needsLossAccepted, preview.what.startsWith("unknown"));
    assert.partialDeepStrictEqual(
      await rebuild({ allowDataLoss: false }, situation),
      preview.needsLossAccepted ? REFUSED : { isChanged: true },
    );
    assert.partialDeepStrictEqual(await rebuild({ allowDataLoss: true }, situation), { isChanged: true });
  });
