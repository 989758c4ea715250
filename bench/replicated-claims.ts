// Loses, partitions and deletes the primary's cluster under a PostgreSQL StatefulSet on two replicated claims, and
// compares it with the same volume on servers. Requires root.
//
//   npm run -s bench -- replicated-claims [--runs 5] [--mode synchronous]
import { parseArgs } from "node:util";
import type { AgentHistoryEntry } from "../src/core/api/agent-workflows.ts";
import type { LabChange } from "../src/verify/lab/changes.ts";
import { DATA_SITES, otherThan } from "../test/verify/kubernetes/claims/application.ts";
import { type ClaimClusters, STEP_MS, withApplication } from "../test/verify/kubernetes/claims/clusters.ts";
import { startWriters } from "../test/verify/kubernetes/claims/writers.ts";
import { medianOfAll, noneBar, ratioBar, report, timeBar } from "./report.ts";
import { injectFault, STARTED_AT_SQL, startVolumeServers } from "./volume/servers.ts";

const { values } = parseArgs({
  options: { runs: { type: "string", default: "5" }, mode: { type: "string", default: "synchronous" } },
});
const [runs, mode] = [Number(values.runs), values.mode];
const signal = AbortSignal.timeout(7_200_000);

const FAULTS: Record<string, (site: string) => LabChange> = {
  lost: (host) => ({ kind: "lose-host", host, wipeDisks: false }),
  partitioned: (site) => ({
    kind: "links",
    ends: [otherThan(site), "london"].flatMap((peer) => [
      { from: site, to: peer },
      { from: peer, to: site },
    ]),
    set: { cut: true },
  }),
  deleted: (host) => ({ kind: "lose-host", host, wipeDisks: true }),
};

async function failOver(clusters: ClaimClusters) {
  const { lab, retry, query } = clusters;
  await using writers = startWriters(clusters);
  const results = [];
  for (let run = 0; run < runs; run += 1)
    for (const [fault, changeAt] of Object.entries(FAULTS)) {
      await clusters.untilReady();
      const { site } = await writers.nextWrite(DATA_SITES);
      const next = otherThan(site);
      const statusRpoMs: number | null = (await clusters.outlast(next, "status")).status.rpo.ms;
      const sinceMs = performance.now();
      const { atMs, heal } = await injectFault(lab, changeAt(site), 2 * STEP_MS);
      const resumed = await writers.nextWrite([next], sinceMs);
      const startedAt = await retry(
        "the start time",
        async () => (await query(next, "db", STARTED_AT_SQL)) ?? false,
      );
      const [first = 0, second = 0] = await clusters.counts(next);
      const history: AgentHistoryEntry[] = await retry(
        "the history",
        async () => (await clusters.outlast(next, "history")).status.items,
      );
      await heal();
      if (fault === "deleted")
        await retry("the cluster is back", () => clusters.deploy(site).then(() => true));
      await clusters.untilReady();
      results.push({
        fault,
        ...(await writers.assess(resumed)),
        startMs: Math.round(Number(startedAt) - atMs),
        counts: [first, second],
        statusRpoMs,
        // The status shows this as the RPO while there is no primary.
        estimatedMs: history.findLast(({ epoch }) => epoch !== null)?.predictedLoss?.ms ?? null,
      });
      clusters.log(JSON.stringify(results.at(-1)));
    }
  return results;
}

async function onServers(): Promise<number[]> {
  await using servers = await startVolumeServers(mode, signal);
  const timesMs: number[] = [];
  for (let run = 0; run < runs; run += 1) timesMs.push(await servers.losePrimary());
  return timesMs;
}

const baselineMs = await onServers();
const failovers = await withApplication(mode, signal, failOver);
const bars = [
  timeBar("servers: until the application is started", baselineMs, medianOfAll(baselineMs), null),
  ...Object.keys(FAULTS).flatMap((name) => {
    const own = failovers.filter(({ fault }) => fault === name);
    const gapsMs = own.map(({ gapMs }) => gapMs);
    return [
      timeBar(`${name}: write gap`, gapsMs, medianOfAll(gapsMs), null),
      ratioBar(
        `${name}: until the application is started, against servers`,
        own.map(({ startMs }) => startMs),
        baselineMs,
        3,
      ),
    ];
  }),
  mode === "synchronous"
    ? noneBar(
        "acknowledged writes lost",
        failovers.map(({ lost }) => lost),
      )
    : noneBar(
        "failovers that lost more than was estimated",
        failovers.map(({ lostMs, lostAfterwards, estimatedMs }) =>
          estimatedMs === null ? null : Number(lostMs > estimatedMs || lostAfterwards > 0),
        ),
      ),
  noneBar(
    "writes that the old primary acknowledged afterwards",
    failovers.map(({ byOldPrimary }) => byOldPrimary),
  ),
  noneBar(
    "failovers after which the two counters were inconsistent or had not advanced",
    failovers.map(({ counts: [first = 0, second = 0] }, index) =>
      Number(second <= (failovers[index - 1]?.counts[1] ?? 0) || ![0, 1].includes(first - second)),
    ),
  ),
];
await report(`replicated-claims-${mode}`, bars, { runs, failovers });
process.exit();
