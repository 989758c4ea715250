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
  encodeAsyncWelcome,
} from "./messages.ts";
import { isFull } from "./reserve.ts";

export interface AsyncSecondaryTask {
  readonly disk: BtrfsDisk;
  /** Lists the complete snapshots on this replica's disk, and deletes partial ones. */
  readonly listComplete: () => Promise<readonly string[]>;
  /** Frees space for a transfer from the snapshot `base`, after the last one has failed for lack of it. */
  readonly makeRoom: (base: string | null) => Promise<void>;
  /** Returns the reason for rejecting this primary, or null to follow it from now on. */
  readonly checkPrimary: (hello: AsyncHello) => Promise<HandshakeRejection | null>;
  /** Makes the named snapshot this replica's current one. */
  readonly onSnapshotReceived: (name: string) => Promise<void>;
  readonly isSealed: () => boolean;
  readonly replicaStatus: () => PeerReplicaStatus;
  readonly peerTimeoutMs: number;
  readonly clock: Clock;
  readonly log: (event: string) => void;
}

export interface AsyncSecondary {
  /** Handles an incoming connection. */
  accept(socket: Socket): void;
  /** The site of the primary that is followed; null if there is none. */
  primarySite(): string | null;
  /** Why the last snapshot failed to arrive; null if it arrived. */
  lastError(): string | null;
  /** Resolves once the former primary can no longer modify this replica. */
  disconnect(): Promise<void>;
}

interface IncomingSnapshot {
  readonly name: string;
  readonly child: ManagedProcess;
  readonly stderrTail: () => string;
  readonly partial: PartialSnapshot;
}

/** A snapshot that has arrived is committed even if the process is asked to stop. */
const NEVER_ABORTED = new AbortController().signal;

export function startAsyncSecondary(task: AsyncSecondaryTask): AsyncSecondary {
  const { disk, peerTimeoutMs, clock, log } = task;
  const location = { host: null, path: disk.topMount };
  let primary: { readonly connection: ReplicaConnection; readonly site: string } | null = null;
  let incoming: IncomingSnapshot | null = null;
  let lastError: string | null = null;
  const serialize = serialQueue();

  const abortTransfer = async () => {
    const aborted = incoming;
    incoming = null;
    await aborted?.child.stop(0);
    await aborted?.partial[Symbol.asyncDispose]();
  };
  const disconnect = async (reason: Error) => {
    primary?.connection.end(reason);
    primary = null;
    await abortTransfer();
  };

  const beginTransfer = async (name: string, base: string | null): Promise<void> => {
    if (!isSnapshotName(name)) throw new RangeError(`invalid snapshot name "${name}"`);
    await abortTransfer();
    await task.listComplete(); // delete any partial snapshot, which may have the same name
    if (lastError !== null && isFull(lastError)) await task.makeRoom(base);
    await using cleanup = new AsyncDisposableStack();
    const partial = cleanup.use(await markSnapshotPartial(location, name, NEVER_ABORTED));
    const child = await startProcess([disk.btrfs, "receive", "--quiet", disk.topMount], {
      stdio: ["pipe", "ignore", "pipe"],
    });
    child.process.stdin?.on("error", () => undefined); // the exit status is more informative
    incoming = { name, child, stderrTail: captureTail(child.process.stderr), partial };
    cleanup.move();
  };

  const finishTransfer = async (): Promise<void> => {
    if (incoming === null) return await syncSnapshots(location, NEVER_ABORTED); // the snapshot was already present
    const { child, stderrTail } = incoming;
    await using partial = incoming.partial;
    child.process.stdin?.end();
    const { code } = await child.ended();
    incoming = null;
    if (code !== 0)
      throw new Error(`btrfs receive exited with ${code ?? "a signal"}: ${stderrTail().trim()}`);
    await partial.commit();
  };

  const writeChunk = async (chunk: Buffer): Promise<void> => {
    if (incoming === null) throw new RangeError("received snapshot data outside a snapshot transfer");
    const { child, stderrTail } = incoming;
    const written = new Promise<void>((resolve) => {
      child.process.stdin?.write(chunk, () => resolve());
    });
    await Promise.race([written, child.exited]);
    if (child.process.exitCode !== null)
      throw new Error(`btrfs receive exited early: ${stderrTail().trim()}`);
  };

  const handleHello = async (
    connection: ReplicaConnection,
    number: number,
    hello: AsyncHello,
  ): Promise<void> => {
    const rejection = await task.checkPrimary(hello);
    if (rejection !== null) {
      log(`rejected ${hello.site} as primary: ${rejection.what}`);
      return connection.send("refused", number, writtenGreeting(rejection));
    }
    await disconnect(new Error("replaced by a newer connection"));
    primary = { connection, site: hello.site };
    connection.send(
      "welcome",
      number,
      encodeAsyncWelcome({ completeSnapshots: [...(await task.listComplete())] }),
    );
  };

  const handleFrame = async (
    connection: ReplicaConnection,
    { kind, number, content }: ReplicationFrame,
  ): Promise<void> => {
    if (kind === "hello") return await handleHello(connection, number, parseAsyncHello(content));
    if (primary?.connection !== connection) throw new Error("the sender is no longer this replica's primary");
    switch (kind) {
      case "moment": {
        const { name, since: base } = parseSnapshotHeader(content);
        if (base === null) log(`receiving a full snapshot: ${name}`);
        await beginTransfer(name, base);
        return connection.send("ready", number);
      }
      case "piece":
        await writeChunk(content);
        return connection.send("took", number);
      case "whole":
        await finishTransfer();
        lastError = null;
        await task.onSnapshotReceived(parseSnapshotReceipt(content).name);
        connection.send("isWhole", number);
        return task.isSealed() ? await disconnect(new Error("this replica is sealed")) : undefined;
      default:
        throw new RangeError(`unexpected "${kind}" message from the primary`);
    }
  };

  return {
    accept(socket) {
      const connection = openReplicaConnection(socket, peerTimeoutMs, clock, (frame) => {
        if (frame.kind === "look")
          return connection.send("glance", frame.number, writtenGreeting(task.replicaStatus()));
        serialize(() => handleFrame(connection, frame)).catch((cause: Error) => {
          if (primary?.connection === connection) lastError = cause.message;
          connection.end(cause);
        });
      });
      void connection.ended.then((reason) =>
        serialize(async () => {
          if (primary?.connection !== connection) return;
          await disconnect(reason);
          log(`disconnected from the primary: ${reason.message}`);
        }),
      );
    },
    primarySite: () => primary?.site ?? null,
    lastError: () => lastError,
    disconnect: () => serialize(() => disconnect(new Error("this replica stopped replicating"))),
  };
}
