// The secondary of an asynchronous volume, which receives snapshots from the primary of the newest epoch. A snapshot
// counts only once it is on disk (../shipping/partial-snapshots.ts), and until then the previous one remains current.
import type { Socket } from "node:net";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { captureTail } from "../../../platform/runtime/pipeline/pipeline.ts";
import { type ManagedProcess, startProcess } from "../../../platform/runtime/process.ts";
import type { ReplicationFrame } from "../synchronous/frames.ts";
import {
  type PeerReplicaStatus,
  type HandshakeRejection,
  encodeSyncMessage as writtenGreeting,
} from "../synchronous/handshake.ts";
import { type ReplicaConnection, openReplicaConnection } from "../synchronous/connection.ts";
import { isSnapshotName } from "../shipping/location.ts";
import { markSnapshotPartial, type PartialSnapshot, syncSnapshots } from "../shipping/partial-snapshots.ts";
import type { BtrfsDisk } from "./disk.ts";
import {
  type AsyncHello,
  parseAsyncHello,
  parseSnapshotHeader,
  parseSnapshotReceipt,
  encodeAsyncMessage,
} from "./messages.ts";

export interface AsyncSecondaryTask {
  readonly disk: BtrfsDisk;
  /** Lists the complete snapshots on this replica's disk, and deletes partial ones. */
  readonly whole: () => Promise<readonly string[]>;
  /** Returns the reason for rejecting this primary, or null to follow it from now on. */
  readonly mayFollow: (hello: AsyncHello) => Promise<HandshakeRejection | null>;
  /** Makes the named snapshot this replica's current one. */
  readonly onWhole: (name: string) => Promise<void>;
  readonly isSealed: () => boolean;
  readonly glance: () => PeerReplicaStatus;
  readonly silenceMs: number;
  readonly clock: Clock;
  readonly tell: (event: string) => void;
}

export interface AsyncSecondary {
  /** Handles an incoming connection. */
  take(socket: Socket): void;
  /** The site of the primary that is followed; null if there is none. */
  source(): string | null;
  /** Why the last snapshot failed to arrive; null if it arrived. */
  trouble(): string | null;
  /** Resolves once the former primary can no longer modify this replica. */
  leave(): Promise<void>;
}

interface IncomingSnapshot {
  readonly name: string;
  readonly child: ManagedProcess;
  readonly words: () => string;
  readonly partial: PartialSnapshot;
}

/** A snapshot that has arrived is committed even if the process is asked to stop. */
const NEVER = new AbortController().signal;

export function startAsyncSecondary(task: AsyncSecondaryTask): AsyncSecondary {
  const { disk, silenceMs, clock, tell } = task;
  const location = { host: null, folder: disk.top };
  let followed: { readonly line: ReplicaConnection; readonly site: string } | null = null;
  let arriving: IncomingSnapshot | null = null;
  let trouble: string | null = null;
  const turn = serialQueue();

  const giveUp = async () => {
    const half = arriving;
    arriving = null;
    await half?.child.stop(0);
    await half?.partial[Symbol.asyncDispose]();
  };
  const leave = async (reason: Error) => {
    followed?.line.end(reason);
    followed = null;
    await giveUp();
  };

  const begin = async (name: string): Promise<void> => {
    if (!isSnapshotName(name)) throw new RangeError(`invalid snapshot name "${name}"`);
    await giveUp();
    await task.whole(); // delete any partial snapshot, which may have the same name
    await using undo = new AsyncDisposableStack();
    const partial = undo.use(await markSnapshotPartial(location, name, NEVER));
    const child = await startProcess([disk.btrfs, "receive", "--quiet", disk.top], {
      stdio: ["pipe", "ignore", "pipe"],
    });
    child.process.stdin?.on("error", () => undefined); // the exit status is more informative
    arriving = { name, child, words: captureTail(child.process.stderr), partial };
    undo.move();
  };

  const end = async (): Promise<void> => {
    if (arriving === null) return await syncSnapshots(location, NEVER); // the snapshot was already present
    const { child, words } = arriving;
    await using partial = arriving.partial;
    child.process.stdin?.end();
    const { code } = await child.ended();
    arriving = null;
    if (code !== 0) throw new Error(`btrfs receive exited with ${code ?? "a signal"}: ${words().trim()}`);
    await partial.commit();
  };

  const pass = async (piece: Buffer): Promise<void> => {
    if (arriving === null) throw new RangeError("received snapshot data outside a snapshot transfer");
    const { child, words } = arriving;
    const taken = new Promise<void>((resolve) => {
      child.process.stdin?.write(piece, () => resolve());
    });
    await Promise.race([taken, child.exited]);
    if (child.process.exitCode !== null) throw new Error(`btrfs receive exited early: ${words().trim()}`);
  };

  const greet = async (line: ReplicaConnection, number: number, hello: AsyncHello): Promise<void> => {
    const refused = await task.mayFollow(hello);
    if (refused !== null) {
      tell(`rejected ${hello.site} as primary: ${refused.what}`);
      return line.send("refused", number, writtenGreeting(refused));
    }
    await leave(new Error("replaced by a newer connection"));
    followed = { line, site: hello.site };
    line.send("welcome", number, encodeAsyncMessage({ whole: [...(await task.whole())] }));
  };

  const answer = async (
    line: ReplicaConnection,
    { kind, number, content }: ReplicationFrame,
  ): Promise<void> => {
    if (kind === "hello") return await greet(line, number, parseAsyncHello(content));
    if (followed?.line !== line) throw new Error("the sender is no longer this replica's primary");
    switch (kind) {
      case "moment": {
        const { name, since } = parseSnapshotHeader(content);
        if (since === null) tell(`receiving a full snapshot: ${name}`);
        await begin(name);
        return line.send("ready", number);
      }
      case "piece":
        await pass(content);
        return line.send("took", number);
      case "whole":
        await end();
        trouble = null;
        await task.onWhole(parseSnapshotReceipt(content).name);
        line.send("isWhole", number);
        return task.isSealed() ? await leave(new Error("this replica is sealed")) : undefined;
      default:
        throw new RangeError(`unexpected "${kind}" message from the primary`);
    }
  };

  return {
    take(socket) {
      const line = openReplicaConnection(socket, silenceMs, clock, (frame) => {
        if (frame.kind === "look") return line.send("glance", frame.number, writtenGreeting(task.glance()));
        turn(() => answer(line, frame)).catch((cause: Error) => {
          if (followed?.line === line) trouble = cause.message;
          line.end(cause);
        });
      });
      void line.ended.then((reason) =>
        turn(async () => {
          if (followed?.line !== line) return;
          await leave(reason);
          tell(`disconnected from the primary: ${reason.message}`);
        }),
      );
    },
    source: () => followed?.site ?? null,
    trouble: () => trouble,
    leave: () => turn(() => leave(new Error("this replica stopped replicating"))),
  };
}
