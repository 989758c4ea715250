// Stops an engine together with its descendants. A start script or a master process may exit before the processes that write to the volume.
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type ManagedProcess, type ProcessExit, signalProcess } from "../../../platform/runtime/process.ts";
import {
  descendantsOf,
  handlesSignal,
  isProcessRunning,
  orphansInSessionOf,
  type ProcessIdentity,
} from "../../../platform/runtime/process-identity.ts";

type StopSignal = "SIGTERM" | "SIGINT";

export interface EngineShutdown {
  /** Resolves once all the processes have exited, with whether they are known to have succeeded. */
  readonly ended: Promise<boolean>;
  hasChildExited(): boolean;
  kill(): void;
}

const POLL_MS = 10;
/** Shells and the JVM exit with 128 plus the signal's number. */
const SIGNAL_EXIT_CODES = { SIGINT: 130, SIGTERM: 143 };

const isExitBySignal = ({ code, signal }: ProcessExit, stopSignal: StopSignal): boolean =>
  code === SIGNAL_EXIT_CODES[stopSignal] || signal === stopSignal;

/**
 * Descendants get the signal only once the child has exited, because it may be stopping them in its own order.
 *
 * Only the child's exit status is visible. One of its descendants that handles the signal may be saving state, so the child must
 * outlast it and exit with 0. An exit by the signal does not vouch for it: `su` and `runuser` end that way after killing their command.
 *
 * The volume host leads a session of its own, so the orphans in that session are the child's descendants too.
 */
export function beginShutdown(
  child: ManagedProcess,
  stopSignal: StopSignal,
  clock: Clock,
  sessionLeader = process.pid,
): EngineShutdown {
  const hasChildExited = () => child.process.exitCode !== null || child.process.signalCode !== null;
  const withDescendants = (roots: readonly ProcessIdentity[]) =>
    roots.flatMap((root) => [root, ...descendantsOf(root.pid)]);
  const orphans = () => orphansInSessionOf(sessionLeader);
  const atSignal = [...(hasChildExited() ? [] : descendantsOf(child.pid)), ...withDescendants(orphans())];
  const handlers = atSignal.filter(({ pid }) => handlesSignal(pid, stopSignal));
  let descendants = atSignal;
  const survivors = () => (descendants = descendants.filter((each) => isProcessRunning(each)));
  child.process.kill(stopSignal);
  return {
    ended: child.exited.then(async (exit) => {
      const isOutlasted = handlers.some((each) => isProcessRunning(each));
      for (const { pid } of survivors()) signalProcess(pid, stopSignal);
      // One that was started during the shutdown may be the one that saves the state, so it gets no signal.
      const latecomers = orphans().filter(({ pid }) => !atSignal.some((each) => each.pid === pid));
      descendants = [...descendants, ...latecomers];
      while (survivors().length > 0) await clock.sleep(POLL_MS);
      if (isOutlasted || latecomers.length > 0) return false;
      return exit.code === 0 || (handlers.length === 0 && isExitBySignal(exit, stopSignal));
    }),
    hasChildExited,
    kill() {
      const below = hasChildExited() ? [] : descendantsOf(child.pid);
      descendants = [...below, ...withDescendants([...survivors(), ...orphans()])];
      child.process.kill("SIGKILL");
      for (const { pid } of descendants) signalProcess(pid, "SIGKILL");
    },
  };
}
