// Measures pgbench's commit rate in a lab of an earlier release and in one of this clone. Both labs stay up, and the runs
// alternate. pgbench connects with libpq's defaults, so it uses TLS if the server offers it.
import { dirname, join } from "node:path";
import { orThrow } from "../../src/core/outcome.ts";
import type { Plan } from "../../src/core/plan/plan.ts";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { runCommand, runCommandOk } from "../../src/platform/runtime/process.ts";
import { createEngine } from "../../src/strategies/wiring/engine-drivers.ts";
import { DISKS_DIRECTORY } from "../../src/verify/lab/disks/disks.ts";
import { commandOfBuild } from "../../test/released/earlier-release.ts";
import { progress } from "../../test/support/provisioning.ts";
import { until } from "../../test/support/until.ts";

const CLIENTS = 16;
const WAIT_MS = 180_000;
const PRIMARY_SOCKET = `${DISKS_DIRECTORY}/s1/agent/member/socket`;
const HAS_ALL_STANDBYS = (count: number) =>
  `SELECT count(*) = ${count} FROM pg_stat_replication WHERE state = 'streaming' AND sync_state <> 'async'`;
const SETUP =
  "CREATE ROLE app LOGIN PASSWORD 'app'; CREATE TABLE commits (value int); GRANT INSERT ON commits TO app";

interface CommitRateOptions {
  /** The directory of the earlier release. */
  readonly build: string;
  readonly example: string;
  /** The example's plan, whose first site becomes the primary. */
  readonly plan: Plan;
  readonly runs: number;
  readonly seconds: number;
}

/** Returns the commits per second of each run. */
export async function alternateCommitRates({ build, example, plan, runs, seconds }: CommitRateOptions) {
  const engine = await createEngine("postgresql", { cacheDirectory: defaultCacheDirectory(), progress });
  const { programs } = orThrow(await engine.provision(plan.workload.version, AbortSignal.timeout(WAIT_MS)));
  const binary = (name: string) => join(dirname(programs["postgres"] ?? ""), name);
  const [primary] = plan.sites;
  if (primary === undefined) throw new RangeError("a plan without sites");
  const { name: site, region } = primary;
  const options = { timeoutMs: WAIT_MS };
  await using labs = new AsyncDisposableStack();

  async function startLab(directory: string | null): Promise<(durationS: number) => Promise<number>> {
    const name = `commits-${directory === null ? "now" : "before"}-${process.pid}`;
    const lab = (verb: string, ...args: string[]) =>
      commandOfBuild(directory, "lab", verb, "--lab", name, ...args);
    const psql = (query: string) =>
      lab("exec", site, "--", binary("psql"), "-h", PRIMARY_SOCKET, "-U", "postgres", "-Atc", query);
    await runCommandOk(lab("up", "-f", join(directory ?? ".", "examples", `${example}.yaml`)), options);
    labs.defer(async () => void (await runCommandOk(lab("down"), options)));
    const isReady = async () =>
      (await runCommand(psql(HAS_ALL_STANDBYS(plan.sites.length - 1)), options)).stdout.trim() === "t";
    await until("commits wait for a standby", WAIT_MS, isReady, 2_000);
    await runCommandOk(psql(SETUP), options);
    return async (durationS) => {
      const pgbench = `PGPASSWORD=app "$0" -h ${plan.balancer.virtualAddress} -U app -n -M prepared -c ${CLIENTS} -T ${durationS} -f - postgres`;
      const script = `echo "INSERT INTO commits VALUES (1)" | ${pgbench}`;
      const command = lab("exec", `clients/${region}`, "--", "sh", "-c", script, binary("pgbench"));
      const { stdout } = await runCommandOk(command, options);
      const rate = /^tps = ([\d.]+)/m.exec(stdout)?.[1];
      if (rate === undefined) throw new Error(`pgbench printed no rate: ${stdout}`);
      return Math.round(Number(rate));
    };
  }

  const measure = { before: await startLab(build), now: await startLab(null) };
  const rates = { before: [] as number[], now: [] as number[] };
  for (const warmUp of Object.values(measure)) await warmUp(2);
  for (let run = 0; run < runs; run += 1) {
    rates.before.push(await measure.before(seconds));
    rates.now.push(await measure.now(seconds));
    progress(`${rates.before.at(-1)} commits a second before, ${rates.now.at(-1)} now`);
  }
  return rates;
}
