// Takes one cluster of each system through the rows. The rows mostly wait, so the clusters go through each at the same time.
import { tmpdir } from "node:os";
import { loadPlan } from "../../src/plan/load.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { errorMessage } from "../../src/platform/runtime/error-message.ts";
import { printProgress } from "../../src/platform/runtime/print.ts";
import { machineCpuMs, meterOtherWork } from "../machine/busy.ts";
import { commit } from "../report.ts";
import { type Cluster, copyLogs, SYSTEM_NAMES, type SystemName, SYSTEMS } from "./clusters.ts";
import { measureIdleCpu, measureRow } from "./measure.ts";
import type { StoredRow } from "./summary.ts";

const KEPT_LOGS = process.env["OUTLAST_TEST_LOGS"];
/** Consecutive runs begin a fault in different thirds of Patroni's cycle. */
const PHASES = 3;

export interface WantedRow {
  readonly row: StoredRow["row"];
  readonly systems: readonly SystemName[];
}

async function measure(
  cluster: Cluster,
  system: SystemName,
  row: StoredRow["row"],
  run: number,
): Promise<StoredRow> {
  const [otherCores, fromCpuMs, fromMs] = [meterOtherWork(), machineCpuMs(), clock.nowMs()];
  const figures =
    row === "idle"
      ? { row, cpuPercent: await measureIdleCpu(cluster) }
      : { row, ...(await measureRow(cluster, row, (run % PHASES) / PHASES)) };
  const durationMs = Math.round(clock.nowMs() - fromMs);
  const result = {
    system,
    run,
    ...figures,
    commit: commit(),
    durationMs,
    machineCores: Number(((machineCpuMs() - fromCpuMs) / durationMs).toFixed(2)),
    otherCores: Number(otherCores().toFixed(2)),
  };
  printProgress(JSON.stringify(result));
  return result;
}

/** A row that fails is printed with its error and yields no result, and the next row gets a new cluster. */
export async function* measureRun(run: number, wanted: readonly WantedRow[]): AsyncGenerator<StoredRow> {
  const plan = await loadPlan("bench/plans/disturbances.yaml");
  const { signal } = new AbortController();
  const clusters = new Map<SystemName, Cluster>();

  async function stopCluster(system: SystemName, logsDirectory = KEPT_LOGS): Promise<void> {
    await using cluster = clusters.get(system);
    clusters.delete(system);
    if (cluster !== undefined && logsDirectory !== undefined)
      printProgress(`${system}'s logs are in ${await copyLogs(cluster, logsDirectory, system)}`);
  }
  async function healthyCluster(system: SystemName) {
    const cluster = clusters.get(system) ?? (await SYSTEMS[system](plan, 9_000 + run, signal));
    clusters.set(system, cluster);
    await cluster.protectedPrimary();
    return { system, cluster };
  }

  await using stack = new AsyncDisposableStack();
  for (const system of SYSTEM_NAMES) stack.defer(() => stopCluster(system));
  for (const { row, systems } of wanted) {
    const discard = (system: SystemName) => async (cause: unknown) => {
      printProgress(`${system}, run ${run + 1}, ${row} failed: ${errorMessage(cause)}`);
      await stopCluster(system, KEPT_LOGS ?? tmpdir());
      return null;
    };
    // No measurement overlaps with the start or the rejoining of the other cluster.
    const ready = await Promise.all(systems.map((system) => healthyCluster(system).catch(discard(system))));
    const results = await Promise.all(
      ready
        .filter((each) => each !== null)
        .map(({ system, cluster }) => measure(cluster, system, row, run).catch(discard(system))),
    );
    yield* results.filter((each) => each !== null);
    // A cluster's recovery from a failover is not what the next row measures.
    for (const result of results)
      if (result !== null && "failovers" in result && result.failovers > 0) await stopCluster(result.system);
  }
}
