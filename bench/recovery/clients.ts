// Runs each region's clients directly against the workload and summarises what they saw of a fault, for both Outlast
// and Patroni.
import { journalKey } from "../../src/core/api/ledger-keys.ts";
import type { Operation } from "../../src/core/history.ts";
import { mergeHistories } from "../../src/checkers/history/merge.ts";
import { loadHistory } from "../../src/checkers/history/read.ts";
import { LAB_DIRECTORY } from "../../src/verify/lab/disks/disks.ts";
import { LAB_PLAN_FILE } from "../../src/verify/lab/supervisor/supervisor.ts";
import type { Lab } from "../../src/verify/lab/start-lab.ts";
import type { LabHost } from "../../src/verify/lab/topology.ts";
import { systemClock as clock } from "../../src/platform/runtime/clock.ts";
import { outlastCommand } from "../../src/platform/runtime/process.ts";
import type { LabProcesses } from "./lab-processes.ts";
import { worstRecovery, clientStreamsOf } from "../../src/verify/drills/clients/requests.ts";
import { toOperationColumns } from "../../src/checkers/columns/operation-columns.ts";

export interface ClientLoad {
  readonly ratePerSecond: number;
  readonly deadlineMs: number;
  readonly seed: number;
}

export interface Clients {
  /** The origin of all times in the clients' histories. */
  readonly originNs: bigint;
  /** Stops the clients and returns all their operations, in order. */
  stop(): Promise<readonly Operation[]>;
}

export async function startClients(
  lab: Lab,
  processes: LabProcesses,
  hosts: readonly LabHost[],
  load: ClientLoad,
  rampMs: number,
): Promise<Clients> {
  const originNs = clock.nowNs();
  const historyOf = ({ namespace }: LabHost) => `${LAB_DIRECTORY}/${namespace}.history.jsonl`;
  const options = {
    file: LAB_PLAN_FILE,
    profiles: "direct",
    rate: load.ratePerSecond,
    deadline: load.deadlineMs,
    seed: load.seed,
    ramp: rampMs,
    "origin-ns": originNs,
    "max-duration": 900,
  };
  const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  for (const host of hosts)
    await processes.begin(
      host,
      "load",
      outlastCommand("load", ...args, "--region", host.region, "--history", historyOf(host)),
    );
  return {
    originNs,
    async stop() {
      for (const host of hosts) {
        await lab.call("stopProcess", { host: host.name, name: "load" });
        await processes.ended(host, "load");
      }
      const parts = await Promise.all(hosts.map((host) => loadHistory(lab.pathOf(historyOf(host)))));
      return mergeHistories(parts).operations;
    },
  };
}

export interface SeenByClients {
  /** For the region that recovered last, or null if it did not recover during the run. */
  readonly recoveryTimeMs: number | null;
  /** From the fault to the first acknowledgement of a write sent after it. */
  readonly firstAcknowledgedMs: number | null;
  /** After the fault, the longest time without an acknowledged write. */
  readonly writeGapMs: number;
  readonly acknowledgedWrites: number;
  /** Acknowledged writes missing from the final primary, or null if there was none to query. */
  readonly lost: number | null;
}

/** Pure. `faultAt` is in ns on the operations' time base, and `storedKeys` holds the keys that were read back. */
export function seenByClients(
  operations: readonly Operation[],
  faultAt: number,
  deadlineMs: number,
  storedKeys: ReadonlySet<string> | null,
): SeenByClients {
  const writes = operations.filter(({ op, outcome }) => op !== "read" && outcome === "ok");
  const journal = writes.filter(({ op }) => op === "append");
  const first = Math.min(
    ...writes.flatMap(({ invoked, completed = 0 }) => (invoked >= faultAt ? [completed] : [])),
  );
  const completions = writes.flatMap(({ completed = 0 }) => (completed > faultAt ? [completed] : []));
  const gaps = [faultAt, ...completions.toSorted((a, b) => a - b)].map(
    (at, nth, all) => at - (all[nth - 1] ?? at),
  );
  return {
    recoveryTimeMs: worstRecovery(clientStreamsOf(toOperationColumns(operations), faultAt, deadlineMs, null))
      .ms,
    firstAcknowledgedMs: Number.isFinite(first) ? (first - faultAt) / 1e6 : null,
    writeGapMs: Math.max(...gaps) / 1e6,
    acknowledgedWrites: journal.length,
    lost:
      storedKeys === null
        ? null
        : journal.filter(({ input }) => !storedKeys.has(journalKey(String(input)))).length,
  };
}
