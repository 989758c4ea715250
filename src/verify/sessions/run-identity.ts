// Names a measurement's run and its location, and describes this machine.
import { availableParallelism, release } from "node:os";
import type { Clock } from "../../platform/runtime/clock.ts";
import { newId } from "../../platform/runtime/random.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";

/** Returns a unique name of a-z and 0-9 that sorts by time. */
export const newRunName = (clock: Clock): string =>
  `${Math.floor(Date.parse(clock.wall()) / 1000).toString(36)}${newId().replaceAll("-", "").slice(0, 6)}`;

const EARLIEST_RUN_MS = Date.parse("2025-01-01T00:00:00Z");
const RUN_AHEAD_MAX_MS = 86_400_000;

/** Decodes the start time from a run's name. Returns null if `newRunName` cannot have generated the name. */
export function runStartTime(name: string, clock: Pick<Clock, "wall">): string | null {
  const seconds = /^([a-z0-9]{6,7})[0-9a-f]{6}$/.exec(name)?.[1];
  if (seconds === undefined) return null;
  const startMs = Number.parseInt(seconds, 36) * 1_000;
  if (startMs < EARLIEST_RUN_MS || startMs > Date.parse(clock.wall()) + RUN_AHEAD_MAX_MS) return null;
  return new Date(startMs).toISOString().replace(/\.000Z$/, "Z");
}

export const describeThisMachine = () => ({
  versions: { outlast: outlastVersion(), node: process.versions.node },
  cores: availableParallelism(),
  kernel: release(),
});

/** Normalises a location's name for use in IDs and file names. */
export const normaliseLocationName = (text: string): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-|-$/g, "")
    .slice(0, 30) || "here";
