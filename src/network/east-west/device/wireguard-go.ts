// Starts wireguard-go as a daemon that outlives this process, notices when it exits, and kills it if it hangs.
import { readlink } from "node:fs/promises";
import { connect } from "node:net";
import { definiteError } from "../../../core/outcome.ts";
import { withTimerSlack } from "../../../platform/linux/timer-slack.ts";
import { type Clock, systemClock as clock } from "../../../platform/runtime/clock.ts";
import { listDirectory, readText } from "../../../platform/runtime/files/files.ts";
import { runCommand, signalProcess, startProcess } from "../../../platform/runtime/process.ts";
import { provideTunnelTools } from "./tools.ts";
import { ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";

const START_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 20;
/** Less than the time limit of a wg(8) command, so that the command sees the daemon exit. */
const HANG_SECONDS = 7;

const controlSocket = (name: string): string => `/var/run/wireguard/${name}.sock`;

/**
 * Returns once `isAnswering` does. It runs in the foreground, so that a failed start can be seen.
 * Throws TUNNEL_DEVICE_FAILED or TOOLS_MISSING.
 */
export async function startWireGuardGo(
  name: string,
  isAnswering: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<void> {
  const tools = await provideTunnelTools(["wireguard-go"], signal);
  const argv = [tools["wireguard-go"], "--foreground", name];
  // It gets a session of its own and none of our pipes, so that neither a signal to our group nor our exit ends it.
  const daemon = await startProcess(withTimerSlack(argv), {
    detached: true,
    stdio: "ignore",
    env: { LOG_LEVEL: "silent" },
  });
  daemon.process.unref();
  const hasExited = () => daemon.process.exitCode !== null || daemon.process.signalCode !== null;
  for (const endMs = clock.nowMs() + START_TIMEOUT_MS; !hasExited() && clock.nowMs() < endMs; ) {
    await clock.sleep(POLL_INTERVAL_MS);
    if ((await isAnswering()) && !hasExited()) return;
  }
  const reason = hasExited() ? await exitReason(argv) : "its control socket does not answer";
  await daemon.stop(0);
  throw definiteError(
    "TUNNEL_DEVICE_FAILED",
    3,
    `wireguard-go did not start: ${reason}`,
    `interface ${name}`,
    "give the process access to /dev/net/tun and a writable /var/run/wireguard, and run each member only once per machine",
  );
}

/** Repeats a failed start to capture its message. */
const exitReason = (argv: readonly string[]): Promise<string> =>
  runCommand(argv, { timeoutMs: 1_000, env: { LOG_LEVEL: "error" } }).then(
    ({ code, stdout }) => stdout.trim().split("\n").at(-1) || `exit code ${code}`,
    // oxlint-disable-next-line outlast/no-discarded-error -- The second attempt ran until its time limit, which this message says.
    () => "it exited, but not on a second attempt",
  );

/** Calls `onExit` when the daemon closes an idle connection to its control socket, which it does only by exiting. */
export function watchWireGuardGo(name: string, onExit: () => void): Disposable {
  const socket = connect(controlSocket(name));
  socket.on("error", () => undefined); // "close" follows
  socket.once("connect", () => socket.once("close", onExit)).resume();
  return { [Symbol.dispose]: () => void socket.off("close", onExit).destroy() };
}

/** An earlier process may have started the daemon. Another network namespace may have an interface of the same name. */
async function findDaemons(name: string): Promise<number[]> {
  // The /proc of an outer PID namespace would name other processes.
  if ((await readlink("/proc/self")) !== String(process.pid)) return [];
  const ownNamespace = await readlink("/proc/self/ns/net");
  const pids: number[] = [];
  for (const pid of (await listDirectory("/proc")).filter((entry) => /^\d+$/.test(entry))) {
    // A process may have exited, or belong to another user.
    const argv = await readText(`/proc/${pid}/cmdline`).catch(ifProcessHidden(null));
    if (!argv?.endsWith(`\0--foreground\0${name}\0`)) continue;
    if ((await readlink(`/proc/${pid}/ns/net`).catch(ifProcessHidden(null))) === ownNamespace)
      pids.push(Number(pid));
  }
  return pids;
}

/**
 * Waits for a request to the daemon, and kills the daemon if it does not answer, which ends the request. The seconds are
 * counted one by one, so that a pause of the whole machine counts as one.
 */
export async function killWireGuardGoIfHung<T>(
  name: string,
  request: Promise<T>,
  onKill: () => void,
  timer: Pick<Clock, "sleep"> = clock,
): Promise<T> {
  const settled = new AbortController();
  const settle = () => settled.abort(null);
  void request.then(settle, settle);
  for (let second = 0; second < HANG_SECONDS; second += 1) await timer.sleep(1_000, settled.signal);
  for (const pid of settled.signal.aborted ? [] : await findDaemons(name))
    if (signalProcess(pid, "SIGKILL")) onKill();
  return await request;
}
