// Compares a commit of examples/two-regions.yaml, which must reach another region, with a local commit on the same primary.
// pgbench makes both, in alternating runs.
//
//   npm run -s bench -- region-latency [--runs 7]
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { orThrow } from "../src/core/outcome.ts";
import { FENCED_ENGINE_ADDRESSES } from "../src/core/plan/plan.ts";
import { defaultCacheDirectory } from "../src/platform/runtime/directories.ts";
import { removeTree } from "../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, runCommandOk } from "../src/platform/runtime/process.ts";
import { createEngine } from "../src/strategies/wiring/engine-drivers.ts";
import { DISKS_DIRECTORY } from "../src/verify/lab/disks/disks.ts";
import { editedExample } from "../test/plan/analysis/plans.ts";
import { progress } from "../test/support/provisioning.ts";
import { until } from "../test/support/until.ts";
import { medianOfAll, ratioBar, report, reported } from "./report.ts";

const REGION_ROUND_TRIP_MS = 10;
const LATENCY_RATIO_MAX = 1.2;
const WAIT_MS = 300_000;
const LAB = `region-latency-${process.pid}`;
const PRIMARY_DISK = `${DISKS_DIRECTORY}/s1`;
const { values } = parseArgs({ options: { runs: { type: "string", default: "7" } } });

const engine = await createEngine("postgresql", { cacheDirectory: defaultCacheDirectory(), progress });
const { programs } = orThrow(await engine.provision(null, AbortSignal.timeout(WAIT_MS)));

function atPrimary(script: string): string[] {
  const setup = `cd ${PRIMARY_DISK} && export PATH="$0:$PATH" PGHOST=${FENCED_ENGINE_ADDRESSES[4]} PGUSER=outlast PGDATABASE=postgres`;
  const shell = ["sh", "-c", `${setup} && ${script}`, dirname(programs["postgres"] ?? "")];
  return outlastCommand("lab", "exec", "--lab", LAB, "paris", "--", ...shell);
}

async function isEnforced(): Promise<boolean> {
  const query = `SELECT count(*), string_agg(application_name, ' ' ORDER BY application_name) FILTER (WHERE sync_state <> 'async')
    FROM pg_stat_replication WHERE state = 'streaming'`;
  const { stdout } = await runCommand(atPrimary(`psql -Atc "${query}"`));
  return /^3\|\S*frankfurt \S*hanau$/.test(stdout.trim());
}

/** One client commits 40 times a second. The result excludes how late pgbench started each transaction. */
async function medianLatencyMs(synchronousCommit: "on" | "local"): Promise<number | null> {
  const pgbench = `PGOPTIONS="-c synchronous_commit=${synchronousCommit}" pgbench -n -f - -R 40 -t 200 --log`;
  const { stdout } = await runCommandOk(
    atPrimary(
      `echo "INSERT INTO commits VALUES (1)" | ${pgbench} >&2 && cat pgbench_log.* && rm pgbench_log.*`,
    ),
    { timeoutMs: WAIT_MS },
  );
  const rows = stdout
    .trim()
    .split("\n")
    .map((line) => line.split(" "));
  return medianOfAll(rows.map((fields) => (Number(fields[2]) - Number(fields[6])) / 1_000));
}

// Leases and health checks are no part of a commit. At their default rates, five sites make it queue for two cores.
const plan = editedExample("two-regions", {
  "strategy.tolerance": "3s",
  "balancer.health": { interval: "1s" },
});
const directory = await mkdtemp(join(tmpdir(), "outlast-region-latency-"));
const planFile = join(directory, "plan.yaml");
await writeFile(planFile, plan);

const [enforcedMs, localMs]: [(number | null)[], (number | null)[]] = [[], []];
await runCommandOk(outlastCommand("lab", "up", "-f", planFile, "--lab", LAB), { timeoutMs: WAIT_MS });
try {
  await until("only the other region acknowledges commits", WAIT_MS, isEnforced, 3_000);
  await runCommandOk(atPrimary('psql -c "CREATE TABLE commits (value int)"'));
  for (let run = 0; run < Number(values.runs); run += 1) {
    enforcedMs.push(await medianLatencyMs("on"));
    localMs.push(await medianLatencyMs("local"));
    progress(`${enforcedMs.at(-1)} ms, local ${localMs.at(-1)} ms`);
  }
  if (!(await isEnforced())) throw new Error("the synchronous standbys changed during the measurement");
} finally {
  await runCommandOk(outlastCommand("lab", "down", "--lab", LAB), { timeoutMs: WAIT_MS });
  await removeTree(directory);
}

await report("region-latency", [
  reported("median commit latency", medianOfAll(enforcedMs), "ms", enforcedMs),
  reported("median latency of a local commit", medianOfAll(localMs), "ms", localMs),
  ratioBar(
    "commit latency to a round trip plus a local commit",
    enforcedMs,
    localMs.map((ms) => (ms === null ? null : REGION_ROUND_TRIP_MS + ms)),
    LATENCY_RATIO_MAX,
  ),
]);
