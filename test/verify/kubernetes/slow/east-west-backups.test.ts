// Runs user databases with backups and certificates on three managed clusters, and fails the primary's cluster in three
// ways under an application that knows only the plan's Service.
import assert from "node:assert/strict";
import { test } from "node:test";
import { deleteCluster } from "../../../../src/verify/sites/lab/faults/clusters.ts";
import { loseSite } from "../../../../src/verify/sites/lab/faults/lose-site.ts";
import { isolateSite } from "../../../../src/verify/sites/lab/faults/partitions.ts";
import { measureFailovers } from "../measured-failovers.ts";

const WITHIN_MS = 1_150_000;

test("no write is lost when the primary's cluster is partitioned, lost or deleted, and the backups follow", async (t) => {
  const results = await measureFailovers(
    {
      onClusters: true,
      slowerTimings: true,
      signal: AbortSignal.timeout(WITHIN_MS),
      progress: (line) => t.diagnostic(line),
    },
    [isolateSite, loseSite, deleteCluster],
  );
  for (const status of results) {
    assert.equal(status.lostAcknowledgedWrites, 0);
    assert.notEqual(status.recoveryTimeMs.worst, null);
  }
});
