// Stops an engine together with its descendants. A start script or a master process may exit before the processes that write to the volume.
import type { Clock } from "../../../platform/runtime/clock.ts";
import { type ManagedProcess, type ProcessExit, signalProcess } from "../../../platform/runtime/process.ts";
import { descendantsOf, isProcessRunning } from "../../../platform/runtime/process-identity.ts";

type StopSignal = "SIGTERM" | "SIGINT";

export interface EngineShutdown {
  /** Resolves once all the processes have exited, with whether they are known to have succeeded. */
  readonly ended: Promise<boolean>;
  kill(): void;
}

const POLL_MS = 10;
/** Shells and the JVM exit with 128 plus the signal's number. */
const SIGNAL_EXIT_CODES = { SIGINT: 130, SIGTERM: 143 };

const isCleanExit = ({ code, signal }: ProcessExit, stopSignal: StopSignal): boolean =>
  code === 0 || code === SIGNAL_EXIT_CODES[stopSignal] || signal === stopSignal;

/** Descendants get the signal only once the child has exited, because it may be stopping them in its own order. */
export function beginShutdown(child: ManagedProcess, stopSignal: StopSignal, clock: Clock): EngineShutdown {
  const hasChildExited = () => child.process.exitCode !== null || child.process.signalCode !== null;
  let descendants = hasChildExited() ? [] : descendantsOf(child.pid);
  const survivors = () => (descendants = descendants.filter((each) => isProcessRunning(each)));
  child.process.kill(stopSignal);
  return {
    ended: child.exited.then(async (exit) => {
      // Only their parent could have learnt whether the others succeed, so it must have handled the signal.
      const isWaitedFor = survivors().length === 0 || exit.code === 0;
      for (const { pid } of descendants) signalProcess(pid, stopSignal);
      while (survivors().length > 0) await clock.sleep(POLL_MS);
      return isWaitedFor && isCleanExit(exit, stopSignal);
    }),
    kill() {
      const roots = [...(hasChildExited() ? [] : [child]), ...survivors()];
      descendants = [...descendants, ...roots.flatMap(({ pid }) => descendantsOf(pid))];
      child.process.kill("SIGKILL");
      for (const { pid } of descendants) signalProcess(pid, "SIGKILL");
    },
  };
}
