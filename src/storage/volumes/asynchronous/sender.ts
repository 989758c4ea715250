// Sends snapshots from the primary to one other site. Each transfer sends the newest snapshot, incrementally from one
// that both sites have. Snapshots that were superseded in the meantime are skipped.
import type { Socket } from "node:net";
import { join } from "node:path";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { captureTail } from "../../../platform/runtime/pipeline/pipeline.ts";
import { startProcess } from "../../../platform/runtime/process.ts";
import { openReplicaConnection } from "../synchronous/connection.ts";
import { DeposedError, rejectionError } from "../synchronous/primary.ts";
import { type PeerRequests, peerRequestsOver } from "../synchronous/requests.ts";
import type { BtrfsDisk } from "./disk.ts";
import type { VolumeSnapshot } from "./ancestry.ts";
import { newestCommonSnapshot } from "../shipping/btrfs-send.ts";
import { type AsyncHello, parseAsyncWelcome, encodeAsyncMessage } from "./messages.ts";
import { reportedElsewhere } from "../../../core/reported-elsewhere.ts";

export interface SnapshotSenderTask {
  readonly site: string;
  readonly hello: AsyncHello;
  readonly dial: (signal: AbortSignal) => Promise<Socket>;
  readonly disk: BtrfsDisk;
  /** The snapshots on this replica's disk. */
  readonly snapshots: () => readonly VolumeSnapshot[];
  /** Resolves when a snapshot newer than `previous` exists. */
  readonly waitForNewer: (previous: VolumeSnapshot | null) => Promise<VolumeSnapshot>;
  readonly peerTimeoutMs: number;
  readonly clock: Clock;
  readonly log: (event: string) => void;
  /** Called if the other site has a newer epoch and therefore rejects this primary. */
  readonly onDeposed: (reason: Error) => void;
  /** `isFirst` is true for the first snapshot that the site receives in this epoch. */
  readonly onReceived: (isFirst: boolean) => void;
}

export interface SnapshotSender extends AsyncDisposable {
  readonly site: string;
  /** The newest snapshot that the other site has received completely; null if not known yet. */
  lastReceived(): VolumeSnapshot | null;
  isConnected(): boolean;
  /** Whether replication was interrupted only lately, so that the site may well continue from its last snapshot. */
  isRetrying(): boolean;
  /** The snapshots that the current transfer uses, which must not be deleted. */
  inTransfer(): readonly string[];
}

/** The reconnection delay. It doubles after each failed transfer, up to 6.4 s. */
const RECONNECT_MS = 200;
const DOUBLINGS_MAX = 5;
const RETRYING_MS = 60_000;
/** The maximum number of unacknowledged chunks. It allows 80 MB/s at a round-trip time of 100 ms. */
const UNACKNOWLEDGED_CHUNKS_MAX = 128;

export function startSnapshotSender(task: SnapshotSenderTask): SnapshotSender {
  const { site, hello, disk, clock, log } = task;
  const stop = new AbortController();
  let lastReceived: VolumeSnapshot | null = null;
  let isConnected = false;
  let inTransfer: readonly string[] = [];
  let lastLoggedError = "";
  let failedTransfers = 0;
  /** The first interruption since the last transfer. */
  let interruptedAtMs: number | null = null;

  const send = async (
    requests: PeerRequests,
    { name }: VolumeSnapshot,
    base: string | null,
  ): Promise<void> => {
    await requests.request("moment", "ready", encodeAsyncMessage({ name, since: base }));
    const pathOf = (each: string) => join(disk.topMount, each);
    const parent = base === null ? [] : ["-p", pathOf(base)];
    await using sendProcess = await startProcess([disk.btrfs, "send", "--quiet", ...parent, pathOf(name)], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    const stderrTail = captureTail(sendProcess.process.stderr);
    void requests.connection.ended.then(() => sendProcess.stop(0));
    const unacknowledged: Promise<unknown>[] = [];
    for await (const chunk of sendProcess.process.stdout as AsyncIterable<Buffer>) {
      const acknowledgement = requests.request("piece", "took", chunk);
      acknowledgement.catch(reportedElsewhere); // the error is thrown where it is awaited below
      unacknowledged.push(acknowledgement);
      if (unacknowledged.length >= UNACKNOWLEDGED_CHUNKS_MAX) await unacknowledged.shift();
    }
    await Promise.all(unacknowledged);
    const { code } = await sendProcess.ended();
    if (code !== 0) throw new Error(`btrfs send exited with ${code ?? "a signal"}: ${stderrTail().trim()}`);
  };

  const replicate = async (requests: PeerRequests): Promise<never> => {
    const { completeSnapshots: completeAtPeer } = parseAsyncWelcome(
      await requests.request("hello", "welcome", encodeAsyncMessage(hello)),
    );
    const peerSnapshots = new Set(completeAtPeer);
    if (lastReceived !== null && !peerSnapshots.has(lastReceived.name)) lastReceived = null; // the replica was replaced or rolled back
    isConnected = true;
    for (let last: VolumeSnapshot | null = null; ; ) {
      const next: VolumeSnapshot | Error = await Promise.race([
        task.waitForNewer(last),
        requests.connection.ended,
      ]);
      if (next instanceof Error) throw next;
      const localSnapshots = task.snapshots().map(({ name }) => name);
      const base = newestCommonSnapshot(localSnapshots, [...peerSnapshots]);
      inTransfer = [next.name, ...(base === null ? [] : [base])];
      if (!peerSnapshots.has(next.name)) {
        if (base === null)
          log(`sending a full snapshot to ${site}: there is no common snapshot for an incremental transfer`);
        await send(requests, next, base);
      }
      await requests.request("whole", "isWhole", encodeAsyncMessage({ name: next.name }));
      peerSnapshots.add(next.name);
      if (base === null) log(`${site} has received the full snapshot`);
      const isFirst = lastReceived === null;
      lastReceived = next;
      lastLoggedError = "";
      failedTransfers = 0;
      interruptedAtMs = null;
      inTransfer = [];
      last = next;
      task.onReceived(isFirst);
    }
  };

  const stayConnected = async () => {
    while (!stop.signal.aborted) {
      // oxlint-disable-next-line outlast/no-discarded-error -- The status shows the replica as disconnected, and the next attempt follows.
      const socket = await task.dial(stop.signal).catch(() => null);
      if (socket !== null) {
        const requests = peerRequestsOver(
          (onFrame) => openReplicaConnection(socket, task.peerTimeoutMs, clock, onFrame),
          (content) => rejectionError(site, content),
        );
        const disconnect = () => requests.connection.end(new Error("this replica is stopping"));
        stop.signal.addEventListener("abort", disconnect, { once: true });
        const replicating = replicate(requests).catch((cause: Error) => requests.connection.end(cause));
        const reason = await requests.connection.ended;
        await replicating;
        stop.signal.removeEventListener("abort", disconnect);
        if (isConnected) interruptedAtMs ??= clock.nowMs();
        isConnected = false;
        if (inTransfer.length > 0) failedTransfers += 1;
        inTransfer = [];
        if (reason instanceof DeposedError) task.onDeposed(reason);
        else if (!stop.signal.aborted && reason.message !== lastLoggedError) {
          lastLoggedError = reason.message; // log once, not on every retry
          log(`replication to ${site} is interrupted: ${lastLoggedError}`);
        }
      }
      await clock.sleep(RECONNECT_MS * 2 ** Math.min(failedTransfers, DOUBLINGS_MAX), stop.signal);
    }
  };
  const reconnectLoop = stayConnected();

  return {
    site,
    lastReceived: () => lastReceived,
    isConnected: () => isConnected,
    isRetrying: () => interruptedAtMs !== null && clock.nowMs() - interruptedAtMs < RETRYING_MS,
    inTransfer: () => inTransfer,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await reconnectLoop;
    },
  };
}
