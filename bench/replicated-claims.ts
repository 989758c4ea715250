// Loses, partitions and deletes the primary's cluster under a PostgreSQL StatefulSet on two replicated claims, and
// compares it with the same volume on servers. Requires root.
//
//   npm run -s bench -- replicated-claims [--runs 5] [--mode synchronous]
import { parseArgs } from "node:util";
import type { AgentHistoryEntry } from "../src/core/api/agent-workflows.ts";
import type { LabChange } from "../src/verify/lab/changes.ts";
import { DATA_SITES, otherThan } from "../test/verify/kubernetes/claims/application.ts";
import {
  type ClaimClusters,
  STEP_MS,
  startClaimClusters,
} from "../test/verify/kubernetes/claims/clusters.ts";
import { startWriters } from "../test/verify/kubernetes/claims/writers.ts";
import { type Bar, medianOfAll, noneBar, ratioBar, report, reported, timeBar } from "./report.ts";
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

const [COMMITS, MEBIBYTES] = [50, 16];
/** The server times these itself, so that the client's path does not count. */
const timed = (statements: string) => [
  `DO $$ DECLARE began timestamptz := clock_timestamp(); BEGIN ${statements};
   PERFORM set_config('bench.ms', (1000 * extract(epoch FROM clock_timestamp() - began))::text, false); END $$`,
  "SHOW bench.ms",
];
const CREATE_TABLE = "CREATE TABLE IF NOT EXISTS orders (id int)";
const COMMIT_SQL = timed(`FOR i IN 1..${COMMITS} LOOP INSERT INTO orders VALUES (0); COMMIT; END LOOP`);
const WRITE_SQL = timed(
  `COPY orders FROM PROGRAM 'dd if=/dev/zero of=../large bs=1M count=${MEBIBYTES} conv=fsync,notrunc'`,
);

/** The two labs take turns. */
async function compareWrites(
  clusters: ClaimClusters,
  onServers: (...sql: string[]) => Promise<string | null>,
): Promise<Bar[]> {
  const onClaim = (...sql: string[]) => clusters.query("paris", "db", ...sql);
  async function measure(sql: string[], convert: (ms: number) => number) {
    const results: [(number | null)[], (number | null)[]] = [[], []];
    for (let run = 0; run < 3 * runs; run += 1)
      for (const [index, query] of [onClaim, onServers].entries()) {
        const ms = await query(...sql);
        results[index]?.push(ms === null ? null : Number(convert(Number(ms)).toFixed(2)));
      }
    return results;
  }
  await onServers(CREATE_TABLE);
  await onClaim("COPY orders FROM PROGRAM 'touch /data/pause'"); // the servers have no counter
  const commits = await measure(COMMIT_SQL, (ms) => ms / COMMITS);
  const rates = await measure(WRITE_SQL, (ms) => (MEBIBYTES * 1_000) / ms);
  await onClaim("COPY orders FROM PROGRAM 'rm /data/pause /data/large'");
  return [
    ratioBar("a commit on a claim, against servers", ...commits, 1.2),
    ...["a claim", "servers"].flatMap((where, index) => [
      reported(`a commit on ${where}`, medianOfAll(commits[index] ?? []), "ms", commits[index]),
      reported(`sequential writes on ${where}`, medianOfAll(rates[index] ?? []), "MiB/s", rates[index]),
    ]),
  ];
}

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

async function measureAll() {
  await using serverLab = new AsyncDisposableStack();
  const servers = serverLab.use(await startVolumeServers(mode, signal));
  const baselineMs: number[] = [];
  for (let run = 0; run < runs; run += 1) baselineMs.push(await servers.losePrimary());
  if (mode !== "synchronous") await serverLab.disposeAsync();
  await using clusters = await startClaimClusters(mode, signal);
  for (const site of DATA_SITES) await clusters.deploy(site);
  await clusters.untilReady();
  await clusters.retry("the table", async () => (await clusters.query("paris", "db", CREATE_TABLE)) !== null);
  const writeBars = serverLab.disposed ? [] : await compareWrites(clusters, servers.query);
  await serverLab.disposeAsync();
  clusters.log(JSON.stringify({ baselineMs, writeBars }));
  return { baselineMs, writeBars, failovers: await failOver(clusters) };
}

const { baselineMs, writeBars, failovers } = await measureAll();
const bars = [
  ...writeBars,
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
    "failovers after which the two counters were inconsistent",
    failovers.map(({ counts: [first = 0, second = 0] }) =>
      Number(second === 0 || ![0, 1].includes(first - second)),
    ),
  ),
];
await report(`replicated-claims-${mode}`, bars, { runs, failovers });
process.exit();
