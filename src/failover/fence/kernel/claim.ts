// Keeps a second agent from installing its fence in a network namespace that already has one. Fences share the engine's address, the
// policy routing and the ports of tickets and confirms, so two of them would drop each other's renewals.
//
// A running agent holds an abstract Unix socket, which belongs to the namespace and disappears with the process. An agent that is not
// running is recognised by its nftables table, which records the data directory.
import { realpath } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { OutlastError } from "../../../core/outcome.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import type { NetworkTools } from "../../../platform/linux/network-tools.ts";
import { listNftTable } from "../../../platform/linux/nftables.ts";
import { acceptsConnections } from "../../../platform/protocols/tcp/accepts-connections.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";
import { listOtherFences } from "./remove.ts";
import { fenceTable, recordedDataDirectory } from "./rules.ts";
import type { FenceSpec } from "./spec.ts";

const LOCK_NAME = "\0outlast-fence";
const CONNECT_TIMEOUT_MS = 1_000;

type Claimant = Pick<FenceSpec, "owner" | "dataDirectory">;

function namespaceInUse(what: string, table: string | null): OutlastError {
  const leftover =
    table === null
      ? ""
      : `; if that site has been removed permanently, run 'nft delete table inet ${table}' first`;
  return new OutlastError({
    code: "SERVER_IN_USE",
    definite: true,
    what: `${what}, and a server can run the agent of only one plan`,
    where: table === null ? "this network namespace" : `nftables table inet ${table}`,
    next: `run this agent on another server or in a network namespace of its own${leftover}`,
  });
}

/** Changes nothing. Throws SERVER_IN_USE if the namespace has the fence of another plan or of another data directory. */
export async function refuseOtherFence(
  tools: NetworkTools,
  claimant: Claimant,
  signal?: AbortSignal,
): Promise<void> {
  const table = fenceTable(claimant);
  const [otherTable] = await listOtherFences(tools, table, signal);
  if (otherTable !== undefined)
    throw namespaceInUse(
      `this server already has the fence of plan ${otherTable.replace("outlast_fence_", "")}`,
      otherTable,
    );
  const listing = await listNftTable(tools, table, signal, { family: "inet", elements: false });
  if (listing === null) return;
  const recordedDirectory = recordedDataDirectory(listing);
  if (recordedDirectory !== null) {
    if (await isOtherSite(recordedDirectory, claimant.dataDirectory))
      throw namespaceInUse(
        `a plan named ${claimant.owner} already uses this server with the data in ${recordedDirectory}`,
        table,
      );
    return;
  }
  // Agents older than 0.1.0 record no directory and hold no lock, but they listen on the address that their fence
  // translates. Replacing that fence would stop their workload.
  const address = /ip daddr ([\d.]+) tcp dport \{[^}]*\} dnat /.exec(listing)?.[1];
  if (address !== undefined && (await acceptsConnections(address, PORTS.agent, CONNECT_TIMEOUT_MS)))
    throw namespaceInUse(`an agent of a plan named ${claimant.owner} is already running at ${address}`, null);
}

/** A directory that was moved or emptied is no longer a site. */
async function isOtherSite(recordedDirectory: string, ownDirectory: string | undefined): Promise<boolean> {
  if (ownDirectory === undefined || (await fileSize(join(recordedDirectory, "recovery.json"))) === null)
    return false;
  return (await realpath(recordedDirectory)) !== (await realpath(ownDirectory));
}

/** Holds the namespace until disposed, or until the process exits. Throws SERVER_IN_USE. */
export async function claimNamespace(
  tools: NetworkTools,
  claimant: Claimant,
  signal?: AbortSignal,
): Promise<AsyncDisposable> {
  await refuseOtherFence(tools, claimant, signal);
  const lock = createServer((socket) => socket.destroy()).unref();
  await new Promise<void>((resolve, reject) => {
    lock.on("error", (error: NodeJS.ErrnoException) =>
      reject(
        error.code === "EADDRINUSE" ? namespaceInUse("another agent is running on this server", null) : error,
      ),
    );
    lock.listen(LOCK_NAME, resolve);
  });
  return lock;
}
