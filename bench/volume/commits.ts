// Times one client's single-row commits in a PostgreSQL server in the given directory.
import { join } from "node:path";
import pg from "pg";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { orThrow } from "../../src/core/outcome.ts";
import { provisionPostgresql } from "../../src/engines/postgresql/provision/provision.ts";
import { asUnprivilegedUser } from "../../src/platform/linux/unprivileged-user.ts";
import type { Clock } from "../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../src/platform/runtime/process.ts";

const WITHIN_MS = 120_000;
/** The first commits run with cold caches. */
const WARM_UP = 20;

async function startServer(
  at: string,
  running: AsyncDisposableStack,
  signal: AbortSignal,
): Promise<pg.Client> {
  const { programs } = orThrow(
    await provisionPostgresql("15", signal, {
      cacheDirectory: defaultCacheDirectory(),
      progress: () => undefined,
    }),
  );
  const data = join(at, "pg");
  const as = (program: string, ...args: string[]) =>
    runCommandOk(asUnprivilegedUser([programs[program] ?? program, "-D", data, ...args]), {
      signal,
      timeoutMs: WITHIN_MS,
    });
  await as("initdb", "-U", "outlast", "--auth=trust");
  const settings = `-c listen_addresses= -c unix_socket_directories=${data}`;
  await as("pg_ctl", "-w", "-s", "-l", join(data, "server.log"), "-o", settings, "start");
  running.defer(async () => void (await as("pg_ctl", "-w", "-s", "-m", "fast", "stop")));
  const client = new pg.Client({ host: data, user: "outlast", database: "postgres" });
  await client.connect();
  running.defer(() => client.end());
  await client.query("CREATE TABLE paid (id int, note text)");
  return client;
}

/** Returns the times in ms. */
export async function commitTimes(
  directory: string,
  runs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<number[]> {
  await using running = new AsyncDisposableStack();
  const client = await startServer(directory, running, signal);
  const timesMs: number[] = [];
  for (let run = -WARM_UP; run < runs; run++) {
    const beganMs = clock.nowMs();
    await client.query("INSERT INTO paid VALUES ($1, 'outlast')", [run]);
    if (run >= 0) timesMs.push(clock.nowMs() - beganMs);
  }
  return timesMs;
}
