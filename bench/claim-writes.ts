// Times PostgreSQL's commits, and sequential writes, on a synchronous claim and on the same volume on servers. The labs
// run one after the other, because together they saturate two cores. Requires root.
//
//   npm run -s bench -- claim-writes
import { CREATE_TABLE } from "../test/verify/kubernetes/claims/application.ts";
import { withApplication } from "../test/verify/kubernetes/claims/clusters.ts";
import { medianOfAll, ratioBar, report, reported } from "./report.ts";
import { startVolumeServers } from "./volume/servers.ts";

const signal = AbortSignal.timeout(1_800_000);
const RUNS = 9;
const [COMMITS, MEBIBYTES] = [30, 4];
/** The server times these itself, so that the client's path does not count. */
const timed = (statements: string) => [
  `DO $$ DECLARE began timestamptz := clock_timestamp(); BEGIN ${statements};
   PERFORM set_config('bench.ms', (1000 * extract(epoch FROM clock_timestamp() - began))::text, false); END $$`,
  "SHOW bench.ms",
];
const COMMIT_SQL = timed(`FOR i IN 1..${COMMITS} LOOP INSERT INTO orders VALUES (0); COMMIT; END LOOP`);
const WRITE_SQL = timed(
  `COPY orders FROM PROGRAM 'dd if=/dev/zero of=../large bs=1M count=${MEBIBYTES} conv=fsync,notrunc'`,
);

async function measure(query: (...sql: string[]) => Promise<string | null>) {
  async function repeat(sql: string[], convert: (ms: number) => number) {
    const results: (number | null)[] = [];
    for (let run = 0; run < RUNS; run += 1) {
      const ms = await query(...sql);
      results.push(ms === null ? null : Number(convert(Number(ms)).toFixed(2)));
    }
    return results;
  }
  return {
    commitsMs: await repeat(COMMIT_SQL, (ms) => ms / COMMITS),
    rates: await repeat(WRITE_SQL, (ms) => (MEBIBYTES * 1_000) / ms),
  };
}

async function onServers() {
  await using lab = await startVolumeServers("synchronous", signal);
  await lab.untilHealthy();
  await lab.query(CREATE_TABLE);
  return await measure(lab.query);
}

const servers = await onServers();
const claim = await withApplication("synchronous", signal, async ({ kubectl, query }) => {
  await kubectl("paris", "exec", "db-0", "--", "touch", "/data/pause"); // the servers have no counter
  return await measure((...sql) => query("paris", "db", ...sql));
});
await report("claim-writes", [
  ratioBar("a commit on a claim, against servers", claim.commitsMs, servers.commitsMs, 1.2),
  ...Object.entries({ claim, servers }).flatMap(([where, { commitsMs, rates }]) => [
    reported(`${where}: a commit`, medianOfAll(commitsMs), "ms", commitsMs),
    reported(`${where}: sequential writes`, medianOfAll(rates), "MiB/s", rates),
  ]),
]);
process.exit();
