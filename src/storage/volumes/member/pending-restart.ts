// Compares the settings that a volume host uses with those of the agent's plan. The host outlives a reload of the agent. Pure.
import { isDeepStrictEqual } from "node:util";
import { TOO_OLD } from "../../../core/api/oldest-release.ts";
import { type Problem, warning } from "../../../core/problem.ts";
import type { VolumeHostTask } from "./host-task.ts";

/** The settings that a changed plan can affect. */
export interface VolumeHostSettings extends Pick<VolumeHostTask, "other" | "copies" | "engineAddress"> {
  /** Present while the engine runs. Each start takes its command from the agent. */
  readonly engine?: Pick<VolumeHostTask["engine"], "argv" | "stopSignal">;
}

export const volumeHostSettings = (
  { other, copies, engineAddress, engine: { argv, stopSignal } }: VolumeHostTask,
  isEngineRunning: boolean,
): VolumeHostSettings => ({
  other,
  ...(copies && { copies }),
  ...(engineAddress && { engineAddress }),
  ...(isEngineRunning && { engine: { argv, ...(stopSignal && { stopSignal }) } }),
});

const restartPending = (cause: string): Problem[] => [
  warning(
    "VOLUME_RESTART_PENDING",
    cause,
    "run 'systemctl restart outlast-agent' at this site, which switches over first if it is the primary",
  ),
];

export function pendingRestartProblems(
  used: VolumeHostSettings | undefined,
  planned: VolumeHostTask,
): Problem[] {
  if (used === undefined) return restartPending(`the volume host ${TOO_OLD}`);
  // Only a user's application has its command in the plan.
  const engine = planned.engineAddress === undefined ? undefined : used.engine;
  const compared = {
    "the application's command": [engine?.argv, engine && planned.engine.argv],
    "the application's stop signal": [engine?.stopSignal, engine && planned.engine.stopSignal],
    "the application's port": [used.engineAddress?.port, planned.engineAddress?.port],
    "the snapshot interval": [used.copies?.everyMs, planned.copies?.everyMs],
    "the list of data sites": [used.copies?.others ?? used.other, planned.copies?.others ?? planned.other],
  };
  const changed = Object.entries(compared).filter(([, [before, now]]) => !isDeepStrictEqual(before, now));
  if (changed.length === 0) return [];
  return restartPending(
    `a change of the plan is not in effect at this site: ${changed.map(([name]) => name).join(", ")}`,
  );
}
