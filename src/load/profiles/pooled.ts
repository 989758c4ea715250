// Clients with a pool of connections, as most applications have it. After a silent cut a pool hurts most: its connections
// look fine, and whoever gets one waits.
//
//   operation ─► idle connection, else a new one, else in line ─► send ─► back to the pool
//      └ its patience ends: with a query timeout the connection is given up, and the next one is new;
//                           without one it stays taken until the network itself ends it, and so does the pool
//
// Ten connections, as node-postgres, mysql2 and HikariCP have by default.
import type { Outcome } from "../../domain/outcome.ts";
import type { Target, TestAnswer, TestConnection } from "../../engines/contract.ts";
import type { Clock } from "../../runtime/clock.ts";
import type { ClientProfile, Request, Result } from "../client.ts";
import { connectFailure, targetResult } from "../target-result.ts";
import { untilDeadline } from "../until-deadline.ts";

export const POOL_SIZE = 10;

export interface PoolOptions {
  /** false: a query is waited for as long as the network allows. */
  readonly queryTimeout: boolean;
}

const NOT_FREE: Result = { outcome: "fail", error: "NO_CONNECTION_FREE" };
const GIVEN_UP: Result = { outcome: "unknown", error: "DEADLINE" };

export function startPool(target: Target, { queryTimeout }: PoolOptions, clock: Clock): ClientProfile {
  const idle: TestConnection[] = [];
  const line: (() => void)[] = [];
  const closing = new AbortController();
  /** Taken, idle, or being opened. */
  let size = 0;

  /** Whoever waits longest may look again: there is an idle connection, or room for a new one. */
  const wake = () => line.shift()?.();

  const giveBack = (connection: TestConnection) => {
    if (connection.ended() || closing.signal.aborted) {
      connection.end();
      size -= 1;
    } else idle.push(connection);
    wake();
  };

  async function take(patience: AbortSignal): Promise<TestConnection | Result> {
    while (!patience.aborted) {
      const free = idle.pop();
      if (free !== undefined && !free.ended()) return free;
      if (free !== undefined) {
        size -= 1;
        continue;
      }
      if (size < POOL_SIZE) {
        size += 1;
        return await open(patience);
      }
      await new Promise<void>((resolve) => {
        const look = () => {
          patience.removeEventListener("abort", leave);
          resolve();
        };
        const leave = () => {
          line.splice(line.indexOf(look), 1);
          resolve();
        };
        patience.addEventListener("abort", leave, { once: true });
        line.push(look);
      });
    }
    return NOT_FREE;
  }

  /** Without a timeout a connection that is being opened takes its place in the pool until the network has decided. */
  async function open(patience: AbortSignal): Promise<TestConnection | Result> {
    const opening = target.connect(queryTimeout ? patience : closing.signal);
    const settled = opening.then((got): TestConnection | Result => {
      if (got.kind === "done") return got.value;
      size -= 1;
      wake();
      return connectFailure(got.failure, patience.aborted);
    });
    const first = await Promise.race([settled, aborted(patience)]);
    if (first !== null) return first;
    void settled.then((late) => {
      if ("end" in late) giveBack(late);
    });
    return { outcome: "fail", error: "CONNECT_TIMEOUT" };
  }

  async function ask(
    connection: TestConnection,
    request: Request,
    patience: AbortSignal,
  ): Promise<Outcome<TestAnswer> | null> {
    const asked = connection
      .send(request, queryTimeout ? patience : closing.signal)
      .finally(() => giveBack(connection));
    return await Promise.race([asked, aborted(patience)]);
  }

  return {
    async send(request, deadlineAtMs) {
      using patience = untilDeadline(clock, deadlineAtMs);
      const taken = await take(patience.signal);
      if ("outcome" in taken) return taken;
      const told = await ask(taken, request, patience.signal);
      return told === null ? GIVEN_UP : targetResult(request, told);
    },
    [Symbol.asyncDispose]: async () => {
      closing.abort();
      for (const connection of idle.splice(0)) connection.end();
    },
  };
}

const aborted = (signal: AbortSignal): Promise<null> =>
  new Promise((resolve) => {
    if (signal.aborted) resolve(null);
    else signal.addEventListener("abort", () => resolve(null), { once: true });
  });
