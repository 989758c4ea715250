// Keeps two processes from running one member in the same network namespace, where they would share its interface.
//
// A process in another namespace is not held back. It starts a new run, which supersedes the earlier one (exchange/identity.ts).
// A force-deleted pod therefore loses its links, and with them its lease, as soon as its successor starts.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { definiteError } from "../../core/outcome.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import type { Log } from "../../platform/runtime/log.ts";

const RETRY_MS = 250;

/** An abstract Unix socket belongs to its network namespace, and disappears with its process. */
async function tryLock(directory: string): Promise<AsyncDisposable | null> {
  const server = createServer((socket) => socket.destroy()).unref();
  server.listen(`\0outlast-tunnel-${createHash("sha256").update(directory).digest("hex")}`);
  return await once(server, "listening").then(
    () => server,
    (cause: NodeJS.ErrnoException) => (cause.code === "EADDRINUSE" ? null : Promise.reject(cause)),
  );
}

/** Waits until no other process runs the member with this directory here. Throws INTERRUPTED. */
export async function lockInstance(
  directory: string,
  log: Log,
  signal: AbortSignal,
): Promise<AsyncDisposable> {
  for (let attempt = 0; !signal.aborted; attempt += 1) {
    const lock = await tryLock(directory);
    if (lock !== null) return lock;
    if (attempt === 0) log.warning(`another tunnel process uses ${directory}; waiting for it to exit`);
    await clock.sleep(RETRY_MS, signal);
  }
  throw definiteError(
    "INTERRUPTED",
    130,
    "interrupted while another tunnel process was running",
    directory,
    "stop the other process",
  );
}
