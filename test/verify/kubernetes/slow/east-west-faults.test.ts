// Drills a plan with eastWest on three managed clusters, whose pod networks cannot reach each other. The clients know
// only the plan's Service.
import assert from "node:assert/strict";
import { test } from "node:test";
import { OVERLAP_MS } from "../../../../src/verify/sites/kubernetes/cloud/node-faults.ts";
import {
  deleteCluster,
  forceDeletePod,
  replaceNode,
} from "../../../../src/verify/sites/lab/faults/clusters.ts";
import { loseSite } from "../../../../src/verify/sites/lab/faults/lose-site.ts";
import { isolateSite } from "../../../../src/verify/sites/lab/faults/partitions.ts";
import { loseSiteWithoutApiServers } from "../all-cluster-faults.ts";
import { assertServedByOthers, drillOnClusters, faultLogTime } from "../cluster-drills.ts";
import { RTO_MS } from "../slower-timings.ts";

test("the Service follows a failover when the primary's cluster is partitioned, lost or deleted", (t) =>
  drillOnClusters("east-west", t, async (drill) => {
    for (const fault of [isolateSite, loseSite, deleteCluster])
      assertServedByOthers(await drill(fault), RTO_MS);
  }));

test("the Service follows a failover while no API server responds", (t) =>
  drillOnClusters("east-west", t, async (drill) =>
    assertServedByOthers(await drill(loseSiteWithoutApiServers), RTO_MS),
  ));

test("nothing is lost when the primary's node is replaced, or its pod is force-deleted but keeps running", (t) =>
  drillOnClusters("east-west", t, async (drill) => {
    // The outage begins well after the fault does, so the recovery time would miss it.
    const gapMs = (await drill(replaceNode)).writeGapMs?.worst ?? null;
    assert.ok(gapMs !== null && gapMs < OVERLAP_MS, `no writes for ${gapMs} ms`);

    // This gap includes the start of a pod, which depends on the machine. It must not last until the old pod stops.
    const { events, marks, origin = "" } = await drill(forceDeletePod);
    const faultAtMs = marks.find(({ mark }) => mark === "fault")?.atMs ?? Number.NaN;
    const opened = events.find(({ event, atMs }) => event === "fence-opened" && atMs > faultAtMs);
    const resumedAtMs = Date.parse(faultLogTime(forceDeletePod, /has resumed/)) - Date.parse(origin);
    assert.ok(
      opened !== undefined && opened.atMs < resumedAtMs,
      `served at ${opened?.atMs}, resumed at ${resumedAtMs}`,
    );
  }));
