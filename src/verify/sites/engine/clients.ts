// Starts the client processes of an engine's drill on lab hosts (`outlast load`), and collects their results.
import { writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { LAB_DIRECTORY } from "../../lab/disks/disks.ts";
import { resolverAddress } from "../../lab/lab-config.ts";
import { LAB_PLAN_FILE } from "../../lab/supervisor/supervisor.ts";
import type { LedgerReadBack } from "../../load/read-back/ledger.ts";
import { SETTLE_TIMES_MAX, type WatchedAccounts } from "../../load/watch-accounts.ts";
import { IN_GATEWAY_POD } from "../kubernetes/cloud/network.ts";
import { clusterDnsAddressOf, clusterOfRegion } from "../kubernetes/cluster.ts";
import { type LoadProcess, startDrillProcess, startLoadProcess } from "../lab/drill-process.ts";
import { firstRegionOf, type LabDrillContext } from "../lab/request.ts";
import type { WorkloadReadBack } from "../lab/workload.ts";

const READ_BACK_WITHIN_MS = 60_000;
/** Each value is read by a process of its own. */
const COMMAND_READ_BACK_WITHIN_MS = 900_000;
/** The exit code of an incomplete read-back. */
const READ_BACK_INCOMPLETE = 5;
const DELETED_WITHIN_MS = 20_000;
const OPENED_WITHIN_MS = 45_000;
/** How long connected sites may take to converge. */
const SETTLE_S = 15;
const ENDED_WITHIN_MS = (SETTLE_S * SETTLE_TIMES_MAX + 15) * 1_000;

export interface EngineDrill extends LabDrillContext {
  readonly seed: number;
  readonly originNs: bigint;
}

/** Returns the options with which a region's clients find the workload. */
function addressOptions(region: string, { topology, clientService }: LabDrillContext): string[] {
  if (clientService === undefined) return ["--resolver", resolverAddress(topology, region)];
  const cluster = clusterOfRegion(topology, region);
  if (cluster === undefined) throw new RangeError(`no cluster in region ${region}`);
  return ["--resolver", clusterDnsAddressOf(cluster), "--service", clientService];
}

interface EngineClient {
  readonly role: string;
  readonly region: string;
  /** Default: the host of the region's clients. */
  readonly host?: string;
  /** The command that runs the client's command. */
  readonly prefix?: readonly string[];
}

/** Starts `outlast load` with the options that all of its subcommands share, followed by `args`. */
export function startEngineClient(
  { role, region, host = `clients/${region}`, prefix = [] }: EngineClient,
  args: readonly (string | number)[],
  drill: EngineDrill,
): Promise<LoadProcess> {
  const argvOf = (historyFile: string) => {
    const shared = ["--file", drill.clientsPlanFile, "--region", region, "--history", historyFile];
    const all = [...shared, ...addressOptions(region, drill), "--origin-ns", drill.originNs, ...args];
    return [...prefix, ...drill.outlast("load", ...all.map(String))];
  };
  return startLoadProcess({ host, name: `${role}-${drill.seed}`, region }, argvOf, drill);
}

/**
 * Reads back all of the workload's data, from the quorum and from each replica once it has caught up. Whatever could
 * not be read is absent from the history, and the checkers report it as unknown.
 */
export async function readBackEngine(
  loads: readonly LoadProcess[],
  /** Null means all data sites. */
  replicas: readonly string[] | null,
  drill: EngineDrill,
): Promise<WorkloadReadBack> {
  const region = firstRegionOf(drill);
  // A Service leads only to the primary. Each replica of an engine is read through the tunnel.
  const cluster =
    drill.clientService === undefined || drill.plan.workload.program !== undefined
      ? undefined
      : clusterOfRegion(drill.topology, region);
  const reader = await startEngineClient(
    {
      role: "read-back",
      region,
      ...(cluster === undefined ? {} : { host: cluster.name, prefix: IN_GATEWAY_POD }),
    },
    [
      "read-back",
      ...loads.flatMap(({ historyFile }) => ["--keys-of", historyFile]),
      ...(replicas === null || replicas.length === 0 ? [] : ["--replicas", replicas.join(",")]),
    ],
    drill,
  );
  const withinMs =
    drill.plan.workload.program === undefined ? READ_BACK_WITHIN_MS : COMMAND_READ_BACK_WITHIN_MS;
  const { missing } = await reader.summary<LedgerReadBack>("read-back", withinMs, [0, READ_BACK_INCOMPLETE]);
  return { historyFiles: [reader.historyFile], failures: missing };
}

/** A positive control that secretly deletes an acknowledged write. A drill that still passes measures nothing. */
export async function deleteWrite(id: string, drill: EngineDrill): Promise<void> {
  const argv = drill.outlast("sabotage", "--file", LAB_PLAN_FILE, "--unsafe-delete-journal", id);
  const deletion = { host: `clients/${firstRegionOf(drill)}`, name: `sabotage-${drill.seed}` };
  await (await startDrillProcess(deletion, argv, drill)).succeeded(DELETED_WITHIN_MS);
}

export interface DrillAccounts {
  /** The path in the lab of a file that `endPurchases` creates. */
  readonly healMarker: string;
  /** A purchase after the heal would make an account equal again, even if replication never resolves its conflict. */
  endPurchases(): Promise<void>;
  /** Call this after the clients have stopped. */
  settled(): Promise<WorkloadReadBack>;
}

/**
 * Manages the accounts that clients of all regions buy from in a drill with eventual consistency. They are opened
 * before the clients start, and watched at every site until the sites converge after the clients stop. Call this before
 * the clients start.
 */
export async function openDrillAccounts(drill: EngineDrill): Promise<DrillAccounts> {
  const region = firstRegionOf(drill);
  const opener = await startEngineClient({ role: "accounts", region }, ["open-accounts"], drill);
  await opener.succeeded(OPENED_WITHIN_MS);
  const watcher = await startEngineClient(
    { role: "watch-accounts", region },
    ["watch-accounts", "--settle", SETTLE_S],
    drill,
  );
  const healMarker = `${LAB_DIRECTORY}/healed-${drill.originNs}`;
  return {
    healMarker,
    endPurchases: () => writeFileAtomic(drill.lab.pathOf(healMarker), ""),
    async settled() {
      await watcher.stop();
      const { silent } = await watcher.summary<WatchedAccounts>("accounts", ENDED_WITHIN_MS);
      return {
        historyFiles: [opener.historyFile, watcher.historyFile],
        failures: silent.map((site) => `accounts at ${site}: no response`),
      };
    },
  };
}
