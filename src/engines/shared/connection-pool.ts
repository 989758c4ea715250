// A bounded connection pool for one member, for protocols that carry one call at a time. A call has exclusive use of a
// connection, is sent once, and ends when its signal aborts. A new connection goes to whichever call is next in the
// queue when it is ready.
//
// The connection of an aborted call is destroyed or, with `lingerMs`, kept until the response arrives. Otherwise a
// member that stalled briefly would face a connection storm, with one new connection per aborted call. For the same
// reason, few connections are opened at once: a new one costs the member twenty times as much as a call.
//
//   call ─► idle connection, or queue for a free or new one ─► ask ─► next in the queue, or idle
//              └ abort: certainly not sent                       ├ abort ─► destroyed, now or after lingerMs
//                                                                └ broken ─► destroyed
import { Socket } from "node:net";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { done, type Outcome } from "../../core/outcome.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { failureOutcome } from "./failures.ts";

export interface PoolLimits {
  readonly connectionsMax: number;
  /** How long a connection waits for the response to an aborted call; 0 destroys it immediately. */
  readonly lingerMs?: number;
  /**
   * Once a queued call is aborted, serves the newest call first until the queue is empty. In order of arrival, every call
   * would get its connection just before its deadline, and the member would work only for callers that have given up.
   */
  readonly newestFirstIfOverloaded?: boolean | undefined;
  /**
   * For a member on this machine, where a slow handshake means a lack of CPU time, which more connections would worsen.
   * Beyond this size, the pool opens one connection at a time, and then pauses in proportion to the time that it took.
   */
  readonly growsSlowlyFrom?: number | undefined;
}

export interface PoolOptions<Connection> extends PoolLimits {
  /** For error messages, for example "site paris (10.0.0.1:5432)". */
  readonly where: string;
  /** Connects the socket and completes the handshake, or throws. `drop` is called when the connection has closed. */
  readonly dial: (socket: Socket, drop: () => void) => Promise<Connection>;
}

export interface ConnectionPool<Connection> extends AsyncDisposable {
  /**
   * Runs `run` on a connection. `run` calls `discard` if the connection must not be reused. With `lingerMs`, `run` may
   * outlive the signal, and `onAbandoned` then supplies the call's outcome.
   */
  use<T>(
    run: (connection: Connection, discard: () => void) => Promise<Outcome<T>>,
    signal: AbortSignal,
    onAbandoned?: () => Outcome<T>,
  ): Promise<Outcome<T>>;
}

interface PooledConnection<Connection> {
  readonly connection: Connection;
  readonly socket: Socket;
}

interface QueuedCall<Connection> {
  readonly settle: (acquired: Outcome<PooledConnection<Connection>>) => void;
}

const WAITING_MAX = 1_000;
/** Timeout for establishing a connection. */
const OPEN_MAX_MS = 5_000;
const DIALLED_AT_ONCE_MAX = 4;
/** A slower attempt no longer blocks others, because the member may have been down and have come back. */
const DIALLED_WITHIN_MS = 100;
const GROWTH_PAUSE_FACTOR = 5;
const GROWTH_PAUSE_MAX_MS = 1_000;

export function startConnectionPool<Connection>(
  options: PoolOptions<Connection>,
): ConnectionPool<Connection> {
  const { lingerMs = 0, growsSlowlyFrom = Infinity } = options;
  const idle: PooledConnection<Connection>[] = [];
  const all = new Set<PooledConnection<Connection>>();
  /** Sockets that are still connecting. */
  const opening = new Set<Socket>();
  /** The subset of `opening` that started less than DIALLED_WITHIN_MS ago. */
  const recentlyDialled = new Set<Socket>();
  const queue: QueuedCall<Connection>[] = [];
  let isOverloaded = false;
  let closed = false;
  let growthPause: NodeJS.Timeout | undefined;

  const failed = (code: ErrorCode, what: string, cause?: unknown): Outcome<never> =>
    failureOutcome({
      code,
      definite: true,
      what,
      where: options.where,
      next: "check the member's log and the network",
      ...(cause === undefined ? {} : { cause }),
    });

  async function open(): Promise<Outcome<PooledConnection<Connection>>> {
    const socket = new Socket();
    let pooled: PooledConnection<Connection> | null = null;
    const drop = () => {
      socket.destroy();
      if (pooled === null) return;
      all.delete(pooled);
      const index = idle.indexOf(pooled);
      if (index >= 0) idle.splice(index, 1);
    };
    socket.on("close", drop);
    const openTimer = setTimeout(() => socket.destroy(), OPEN_MAX_MS);
    opening.add(socket);
    if (all.size >= growsSlowlyFrom) pauseGrowth(Infinity); // The end of the handshake shortens it.
    recentlyDialled.add(socket);
    const slowTimer = setTimeout(() => {
      recentlyDialled.delete(socket);
      openForNext();
    }, DIALLED_WITHIN_MS);
    try {
      const startedMs = systemClock.nowMs();
      const connection = await options.dial(socket, drop);
      if (closed || socket.destroyed)
        throw new Error("the connection was closed while it was being established");
      pooled = { connection, socket };
      all.add(pooled);
      if (all.size >= growsSlowlyFrom) pauseGrowth(systemClock.nowMs() - startedMs);
      return done(pooled);
    } catch (cause) {
      socket.destroy();
      if (growthPause !== undefined) pauseGrowth(0);
      // No request has been sent yet, so the failure is definite.
      return failed("NO_CONNECTION", errorMessage(cause), cause);
    } finally {
      opening.delete(socket);
      recentlyDialled.delete(socket);
      clearTimeout(openTimer);
      clearTimeout(slowTimer);
    }
  }

  const handOver = (pooled: PooledConnection<Connection>) => {
    const next = isOverloaded ? queue.pop() : queue.shift();
    if (next === undefined) idle.push(pooled);
    else next.settle(done(pooled));
  };

  function pauseGrowth(handshakeMs: number): void {
    const resume = (): void => {
      growthPause = undefined;
      openForNext();
    };
    clearTimeout(growthPause);
    growthPause = setTimeout(
      resume,
      Math.min(GROWTH_PAUSE_FACTOR * handshakeMs, GROWTH_PAUSE_MAX_MS),
    ).unref();
  }

  const canOpen = () =>
    all.size + opening.size < options.connectionsMax &&
    (all.size < growsSlowlyFrom ? recentlyDialled.size < DIALLED_AT_ONCE_MAX : growthPause === undefined);
  /** Opens a connection for the first queued call that no recent connection attempt will serve. */
  function openForNext(): void {
    const caller = queue[recentlyDialled.size];
    if (caller === undefined || !canOpen()) return;
    void open().then((opened) => {
      const index = queue.indexOf(caller);
      if (opened.kind === "done") handOver(opened.value);
      else if (index >= 0) {
        // A new connection may serve another call, but a failure goes to the call that caused the attempt.
        queue.splice(index, 1);
        caller.settle(opened);
      }
      openForNext();
    });
  }

  async function acquire(signal: AbortSignal): Promise<Outcome<PooledConnection<Connection>>> {
    if (closed) return failed("CLIENT_CLOSED", "this client is closed");
    if (signal.aborted) return failed("NOT_ASKED", "the request was cancelled before it was sent");
    const free = idle.pop();
    if (free !== undefined) return done(free);
    if (queue.length >= WAITING_MAX)
      return failed("TOO_BUSY", `${WAITING_MAX} requests are already waiting for a connection`);
    return await new Promise((resolve) => {
      const waiting: QueuedCall<Connection> = {
        settle: (acquired) => {
          signal.removeEventListener("abort", dequeue);
          resolve(acquired);
        },
      };
      const dequeue = () => {
        queue.splice(queue.indexOf(waiting), 1);
        isOverloaded = options.newestFirstIfOverloaded === true;
        waiting.settle(failed("NO_CONNECTION", "timed out waiting for a connection"));
      };
      signal.addEventListener("abort", dequeue, { once: true });
      if (queue.length === 0) isOverloaded = false;
      queue.push(waiting);
      openForNext();
    });
  }

  const release = (pooled: PooledConnection<Connection>) => {
    if (!pooled.socket.destroyed) return handOver(pooled);
    all.delete(pooled);
    openForNext();
  };

  return {
    async use(run, signal, onAbandoned) {
      const acquired = await acquire(signal);
      if (acquired.kind !== "done") return acquired;
      const pooled = acquired.value;
      const { connection, socket } = pooled;
      if (signal.aborted) {
        handOver(pooled);
        return failed("NOT_ASKED", "the request was cancelled before it was sent");
      }
      const discard = () => void socket.destroy();
      const lingers = onAbandoned !== undefined && lingerMs > 0;
      let lingerTimer: NodeJS.Timeout | undefined;
      const aborted = Promise.withResolvers<void>();
      const onAbort = () => {
        if (lingers) lingerTimer = setTimeout(discard, lingerMs).unref();
        else discard();
        aborted.resolve();
      };
      signal.addEventListener("abort", onAbort, { once: true });
      const pending = run(connection, discard).finally(() => {
        signal.removeEventListener("abort", onAbort);
        clearTimeout(lingerTimer);
        release(pooled);
      });
      if (onAbandoned === undefined || !lingers) return await pending;
      return await Promise.race([pending, aborted.promise.then(onAbandoned)]);
    },
    [Symbol.asyncDispose]: async () => {
      closed = true;
      for (const socket of [...opening, ...[...all].map((pooled) => pooled.socket)]) socket.destroy();
      for (const waiting of queue.splice(0)) waiting.settle(failed("CLIENT_CLOSED", "this client is closed"));
    },
  };
}
