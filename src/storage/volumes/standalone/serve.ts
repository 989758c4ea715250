// Serves a synchronous replica that an operator controls directly, without an agent.
import { resolve } from "node:path";
import { definiteError } from "../../../core/outcome.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { readOptionalUserText } from "../../../platform/runtime/files/files.ts";
import { logStarted, runUntilAborted, startLog } from "../../../platform/runtime/log.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { serveVolumeControl } from "../control-socket.ts";
import { type ReplicaAddress, serveSyncReplica } from "../synchronous/replica.ts";

interface StandaloneReplicaOptions {
  readonly folder: string;
  readonly name: string;
  readonly size: number;
  readonly listen: ReplicaAddress;
  readonly peer: ReplicaAddress;
  readonly secret?: string;
  readonly peerTimeout: number;
}

const SECRET_MIN_BYTES = 16;

/** Without a secret, anyone who can reach the port could write to the volume. */
async function readVolumeSecret({ secret: file, listen }: StandaloneReplicaOptions): Promise<Buffer | null> {
  const refuse = (what: string, where: string) =>
    definiteError(
      "VOLUME_SECRET",
      2,
      what,
      where,
      "create a secret with 'umask 077; openssl rand -base64 30 > FILE', and copy it to both sites",
    );
  if (file === undefined) {
    if (isLoopback(listen.host)) return null;
    throw refuse(
      "--secret is required on a non-loopback address, because anyone who can connect could write to the volume",
      "--secret",
    );
  }
  const content = await readOptionalUserText(file).catch((cause: Error) => {
    throw refuse(`cannot read the secret: ${cause.message}`, file);
  });
  const text = content?.trim() ?? null;
  if (text === null) throw refuse("the secret file does not exist", file);
  if (text.length < SECRET_MIN_BYTES)
    throw refuse(`the secret is shorter than ${SECRET_MIN_BYTES} characters`, file);
  return Buffer.from(text);
}

/** Removes the brackets that separate an IPv6 address such as [::1] from its port. */
const unbracketed = ({ host, port }: ReplicaAddress): ReplicaAddress => ({
  host: host.replace(/^\[|\]$/g, ""),
  port,
});

const isLoopback = (host: string): boolean =>
  host === "localhost" || host === "[::1]" || host.startsWith("127.");

export async function serveStandaloneReplica(options: StandaloneReplicaOptions): Promise<void> {
  const { folder: path, name, size: bytes, listen, peer, peerTimeout } = options;
  const secret = await readVolumeSecret(options);
  const signal = interruptSignal();
  const log = startLog("volume", name);
  const directory = resolve(path);
  await using volume = await serveSyncReplica({
    directory,
    name,
    bytes,
    listen: unbracketed(listen),
    peer: unbracketed(peer),
    secret,
    peerTimeoutMs: peerTimeout * 1_000,
    clock,
    log: (event) => log.info(event),
  });
  await using _calls = await serveVolumeControl(directory, volume);
  logStarted(log);
  await runUntilAborted(log, signal);
}
