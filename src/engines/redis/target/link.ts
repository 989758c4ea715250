// Abstracts a test connection over the Redis topologies: one server, the primary that sentinels name, or the masters of
// a cluster.
import type { Outcome } from "../../../core/outcome.ts";
import type { DialHost, HostSelector } from "../../shared/host-selector.ts";
import type { RedisServerInfo } from "./handshake.ts";
import type { RedisAddress } from "./connection-config.ts";
import type { RedisCommand, RedisReply } from "./connection.ts";

export interface RedisLink {
  /** The server that responded first. */
  readonly server: RedisServerInfo;
  /** Whether the keys are sharded over the slots of a cluster. */
  readonly isSharded: boolean;
  /** Sends the commands once, pipelined, to the server that owns the key. Returns one reply for each. */
  send(
    key: string,
    commands: readonly RedisCommand[],
    signal: AbortSignal,
  ): Promise<Outcome<readonly RedisReply[]>>;
  /** Counts the masters that own one of these keys, and all masters that own slots. */
  mastersOf(keys: readonly string[]): { readonly reached: number; readonly all: number };
  ended(): boolean;
  end(): void;
}

/** Opens a new link on each call. A failure is always definite. */
export type OpenRedisLink = (signal: AbortSignal) => Promise<Outcome<RedisLink>>;

/** Network errors, as opposed to errors from a server. */
const UNREACHABLE_CODES = /^(?:NO_CONNECTION|NO_SUCH_HOST|CONNECTION_|DEADLINE)/;

/** Connects to the first host that can serve. If none can, prefers a server's error to that of an unreachable host. */
export async function openFirstRedisLink(
  hosts: HostSelector<RedisAddress>,
  dial: DialHost<RedisAddress, RedisLink>,
  signal: AbortSignal,
): Promise<Outcome<RedisLink>> {
  const serverErrors: Outcome<RedisLink>[] = [];
  const recordingDial: typeof dial = async (host, attemptSignal) => {
    const result = await dial(host, attemptSignal);
    if (result.kind !== "done" && !UNREACHABLE_CODES.test(result.failure.code)) serverErrors.push(result);
    return result;
  };
  const result = await hosts.first(recordingDial, (lateLink) => lateLink.end(), signal);
  return result.kind === "done" ? result : (serverErrors[0] ?? result);
}

/** Waits for a promise that another signal controls. Returns null if the caller's own signal aborts first. */
export async function resultUnlessAborted<T>(waiting: Promise<T>, signal: AbortSignal): Promise<T | null> {
  const aborted = Promise.withResolvers<null>();
  const onAbort = () => aborted.resolve(null);
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    return await Promise.race([waiting, aborted.promise]);
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}
