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
  readonly to: string;
  readonly hello: AsyncHello;
  readonly dial: (signal: AbortSignal) => Promise<Socket>;
  readonly disk: BtrfsDisk;
  /** The snapshots on this replica's disk. */
  readonly all: () => readonly VolumeSnapshot[];
  /** Resolves when a snapshot newer than `than` exists. */
  readonly newer: (than: VolumeSnapshot | null) => Promise<VolumeSnapshot>;
  readonly silenceMs: number;
  readonly clock: Clock;
  readonly tell: (event: string) => void;
  /** Called if the other site has a newer epoch and therefore rejects this primary. */
  readonly onDeposed: (why: Error) => void;
  /** `isFirst` is true for the first snapshot that the site receives in this epoch. */
  readonly onArrived: (isFirst: boolean) => void;
}

export interface SnapshotSender extends AsyncDisposable {
  readonly to: string;
  /** The newest snapshot that the other site has received completely; null if not known yet. */
  arrived(): VolumeSnapshot | null;
  isLinked(): boolean;
  /** The snapshots that the current transfer uses, which must not be deleted. */
  underWay(): readonly string[];
}

/** The reconnection delay. It doubles after each failed transfer, up to 6.4 s. */
const RECONNECT_MS = 200;
const DOUBLINGS_MAX = 5;
/** The maximum number of unacknowledged chunks. It allows 80 MB/s at a round-trip time of 100 ms. */
const PIECES_MAX = 128;

export function startSnapshotSender(task: SnapshotSenderTask): SnapshotSender {
  const { to, hello, disk, clock, tell } = task;
  const over = new AbortController();
  let arrived: VolumeSnapshot | null = null;
  let isLinked = false;
  let underWay: readonly string[] = [];
  let said = "";
  let inVain = 0;

  const send = async (talk: PeerRequests, { name }: VolumeSnapshot, since: string | null): Promise<void> => {
    await talk.ask("moment", "ready", encodeAsyncMessage({ name, since }));
    const at = (each: string) => join(disk.top, each);
    const parent = since === null ? [] : ["-p", at(since)];
    await using source = await startProcess([disk.btrfs, "send", "--quiet", ...parent, at(name)], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    const words = captureTail(source.process.stderr);
    void talk.line.ended.then(() => source.stop(0));
    const pieces: Promise<unknown>[] = [];
    for await (const piece of source.process.stdout as AsyncIterable<Buffer>) {
      const took = talk.ask("piece", "took", piece);
      took.catch(reportedElsewhere); // the error is thrown where it is awaited below
      pieces.push(took);
      if (pieces.length >= PIECES_MAX) await pieces.shift();
    }
    await Promise.all(pieces);
    const { code } = await source.ended();
    if (code !== 0) throw new Error(`btrfs send exited with ${code ?? "a signal"}: ${words().trim()}`);
  };

  const copy = async (talk: PeerRequests): Promise<never> => {
    const { whole } = parseAsyncWelcome(await talk.ask("hello", "welcome", encodeAsyncMessage(hello)));
    const there = new Set(whole);
    if (arrived !== null && !there.has(arrived.name)) arrived = null; // the replica was replaced or rolled back
    isLinked = true;
    for (let last: VolumeSnapshot | null = null; ; ) {
      const next: VolumeSnapshot | Error = await Promise.race([task.newer(last), talk.line.ended]);
      if (next instanceof Error) throw next;
      const here = task.all().map(({ name }) => name);
      const since = newestCommonSnapshot(here, [...there]);
      underWay = [next.name, ...(since === null ? [] : [since])];
      if (!there.has(next.name)) {
        if (since === null)
          tell(`sending a full snapshot to ${to}: there is no common snapshot for an incremental transfer`);
        await send(talk, next, since);
      }
      await talk.ask("whole", "isWhole", encodeAsyncMessage({ name: next.name }));
      there.add(next.name);
      if (since === null) tell(`${to} has received the full snapshot`);
      const isFirst = arrived === null;
      arrived = next;
      said = "";
      inVain = 0;
      underWay = [];
      last = next;
      task.onArrived(isFirst);
    }
  };

  const keepLinked = async () => {
    while (!over.signal.aborted) {
      // oxlint-disable-next-line outlast/no-discarded-error -- The status shows the replica as disconnected, and the next attempt follows.
      const socket = await task.dial(over.signal).catch(() => null);
      if (socket !== null) {
        const talk = peerRequestsOver(
          (take) => openReplicaConnection(socket, task.silenceMs, clock, take),
          (content) => rejectionError(to, content),
        );
        const leave = () => talk.line.end(new Error("this replica is stopping"));
        over.signal.addEventListener("abort", leave, { once: true });
        const copying = copy(talk).catch((cause: Error) => talk.line.end(cause));
        const reason = await talk.line.ended;
        await copying;
        over.signal.removeEventListener("abort", leave);
        isLinked = false;
        if (underWay.length > 0) inVain += 1;
        underWay = [];
        if (reason instanceof DeposedError) task.onDeposed(reason);
        else if (!over.signal.aborted && reason.message !== said) {
          said = reason.message; // log once, not on every retry
          tell(`replication to ${to} is interrupted: ${said}`);
        }
      }
      await clock.sleep(RECONNECT_MS * 2 ** Math.min(inVain, DOUBLINGS_MAX), over.signal);
    }
  };
  const keeping = keepLinked();

  return {
    to,
    arrived: () => arrived,
    isLinked: () => isLinked,
    underWay: () => underWay,
    async [Symbol.asyncDispose]() {
      over.abort();
      await keeping;
    },
  };
}
