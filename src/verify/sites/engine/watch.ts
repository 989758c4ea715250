// Watches the lab of an engine that Outlast's agents run, and waits until it serves.
import { OutlastError } from "../../../core/outcome.ts";
import { dataSites, type Plan } from "../../../core/plan/plan.ts";
import { engineFacts } from "../../../engines/table.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import {
  applyLabEvent,
  describeNotServing,
  EMPTY_LAB_VIEW,
  isLabServing,
  type LabView,
} from "../lab/lab-view.ts";
import type { LabDrillContext } from "../lab/request.ts";
import { type LogWatcher, logWatcherOf, waitWithNotice } from "../lab/watch.ts";

export type LabWatcher = LogWatcher<LabView>;

export const watchLab = logWatcherOf(EMPTY_LAB_VIEW, applyLabEvent);

const SERVING_WITHIN_MS = 60_000;
/** Also applies after a site failure, because its engine restarts. */
export function servesWithinMs(plan: Plan): number {
  const facts = engineFacts(plan.workload.engine);
  // All sites share the machine, so each one beyond the usual three slows down the others' start.
  const defaultMs = SERVING_WITHIN_MS * Math.max(1, dataSites(plan).length - 2);
  return ("startupTimeoutMs" in facts ? facts.startupTimeoutMs : undefined) ?? defaultMs;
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
