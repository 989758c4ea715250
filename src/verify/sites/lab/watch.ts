// Keeps a running drill's view of its lab current, whatever the workload, and waits for conditions on it.
import type { OutlastEvent } from "../../../core/event.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { followLabLogs, type LogFollower } from "../../lab/follow-logs.ts";
import { LAB_LOGS_DIRECTORY } from "../../lab/supervisor/supervisor.ts";
import type { LabDrillContext } from "./request.ts";

export interface LogWatcher<View> extends Disposable {
  /** Time 0 of the drill's history. */
  readonly originNs: bigint;
  readonly logs: LogFollower;
  readonly currentView: () => View;
  /** Resolves to whether the condition held within the time. Throws INTERRUPTED. */
  until(condition: (view: View) => boolean, withinMs: number): Promise<boolean>;
}

/** Returns a function that starts to fold a lab's events into a view. Its `onEvent` receives those since `originNs`. */
export const logWatcherOf =
  <View>(empty: View, apply: (view: View, event: OutlastEvent) => View) =>
  (
    { lab, clock, signal }: Pick<LabDrillContext, "lab" | "clock" | "signal">,
    originNs: bigint,
    onEvent: (event: OutlastEvent) => void = () => undefined,
  ): LogWatcher<View> => {
    let view = empty;
    const logs = followLabLogs(
      lab.pathOf(LAB_LOGS_DIRECTORY),
      (event) => {
        const isEarlier = BigInt(event.at) < originNs;
        // The clients of this lab's earlier drills reported on other data.
        if (!isEarlier || event.component !== "load") view = apply(view, event);
        if (!isEarlier) onEvent(event);
      },
      clock,
    );
    return {
      originNs,
      logs,
      currentView: () => view,
      async until(condition, withinMs) {
        const isMet = await logs.until(() => condition(view), withinMs, signal);
        throwIfInterrupted(signal);
        return isMet;
      },
      [Symbol.dispose]: () => logs[Symbol.dispose](),
    };
  };

const NOTICE_AFTER_MS = 20_000;

/** Returns whether the condition came true in time. A long wait reports what it is waiting for. */
export async function waitWithNotice(
  logs: Pick<LogFollower, "until">,
  { signal, onProgress }: Pick<LabDrillContext, "signal" | "onProgress">,
  isDone: () => boolean,
  withinMs: number,
  describeObstacle: () => string,
): Promise<boolean> {
  if (await logs.until(isDone, Math.min(withinMs, NOTICE_AFTER_MS), signal)) return true;
  if (signal.aborted || withinMs <= NOTICE_AFTER_MS) return false;
  onProgress({ kind: "phase", phase: `still waiting: ${describeObstacle()}` });
  return await logs.until(isDone, withinMs - NOTICE_AFTER_MS, signal);
}
