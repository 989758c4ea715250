// Keeps a running drill's view of its lab current, and waits until the lab serves.
import type { OutlastEvent } from "../../../core/event.ts";
import { OutlastError } from "../../../core/outcome.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { engineFacts } from "../../../engines/table.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { followLabLogs, type LogFollower } from "../../lab/follow-logs.ts";
import { LAB_LOGS_DIRECTORY } from "../../lab/supervisor/supervisor.ts";
import { applyLabEvent, describeNotServing, EMPTY_LAB_VIEW, isLabServing, type LabView } from "./lab-view.ts";
import type { LabDrillContext } from "./request.ts";

export interface LabWatcher {
  /** Time 0 of the drill's history. */
  readonly originNs: bigint;
  readonly logs: LogFollower;
  readonly currentView: () => LabView;
}

/** `onEvent` receives all of the lab's events, including those before this drill. The caller disposes of `logs`. */
export function watchLab(
  { lab, clock }: LabDrillContext,
  originNs: bigint,
  onEvent: (event: OutlastEvent) => void,
): LabWatcher {
  let view = EMPTY_LAB_VIEW;
  const logs = followLabLogs(
    lab.pathOf(LAB_LOGS_DIRECTORY),
    (event) => {
      // Ignore the clients of this lab's earlier drills.
      if (event.event !== "load-progress" || BigInt(event.at) >= originNs) view = applyLabEvent(view, event);
      onEvent(event);
    },
    clock,
  );
  return { originNs, logs, currentView: () => view };
}

const SERVING_WITHIN_MS = 60_000;
/** Also applies after a site failure, because its engine restarts. */
export function servesWithinMs({ workload }: Plan): number {
  const facts = engineFacts(workload.engine);
  return ("startupTimeoutMs" in facts ? facts.startupTimeoutMs : undefined) ?? SERVING_WITHIN_MS;
}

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

/** Throws LAB_NOT_SERVING. */
export async function waitUntilServing(
  { logs, currentView }: LabWatcher,
  { plan, signal, onProgress }: LabDrillContext,
  isReady = (): boolean => isLabServing(currentView(), plan),
  withinMs = servesWithinMs(plan),
): Promise<void> {
  const isServing = await waitWithNotice(logs, { signal, onProgress }, isReady, withinMs, () =>
    describeNotServing(currentView(), plan, "the sites are not ready"),
  );
  throwIfInterrupted(signal);
  if (isServing) return;
  throw new OutlastError({
    code: "LAB_NOT_SERVING",
    definite: true,
    what: `the lab is not ready after ${withinMs / 1000} s: ${describeNotServing(currentView(), plan)}`,
    where: `plan ${plan.name}`,
    next: "read the agents' logs in the aborted drill's evidence, or start the lab with 'outlast lab up' and check 'outlast lab logs SITE agent'",
  });
}
