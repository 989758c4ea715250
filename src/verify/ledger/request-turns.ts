// Decides when a front-end starts work on a request, so that it stays reachable when it is short of CPU time.
//
// Node.js accepts one connection per iteration of its event loop. If an iteration serves dozens of requests, new
// connections wait in the accept queue until their clients time out and open further ones. After a failover all
// connections are new, so the queue would never empty. While connections arrive, an iteration therefore starts only two
// requests, which is one more than a new connection brings.
import type { Server } from "node:net";

const STARTED_WHILE_ACCEPTING = 2;

/**
 * Returns a function that resolves when the caller's turn has come. Socket events are processed at least once before
 * that, so a request whose client has already disconnected need not be sent to the engine.
 */
export function requestTurns(server: Pick<Server, "on">): () => Promise<void> {
  const waiting: (() => void)[] = [];
  /** How many of them arrived before the current iteration. */
  let dueCount = 0;
  let hasAccepted = false;
  server.on("connection", () => {
    hasAccepted = true;
  });

  function startDue(): void {
    for (const start of waiting.splice(
      0,
      hasAccepted ? Math.min(dueCount, STARTED_WHILE_ACCEPTING) : dueCount,
    ))
      start();
    hasAccepted = false;
    dueCount = waiting.length;
    if (dueCount > 0) setImmediate(startDue);
  }
  return () =>
    new Promise((resolve) => {
      if (waiting.push(resolve) === 1) setImmediate(startDue);
    });
}
