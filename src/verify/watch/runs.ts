// A watcher's runs in its target: it begins a new one every few hours and removes the old one, which bounds the space that it takes.
import { type Outcome, done } from "../../core/outcome.ts";
import type { MeasurementTarget } from "../../engines/contracts/engine.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { readBackTarget } from "../load/read-back/target.ts";
import { secondsIn, type WatchState } from "./state.ts";

export type WatchRun = WatchState["runs"][number];
export type OpenRun = (name: string) => Promise<MeasurementTarget>;

export const REQUEST_MS = 10_000;
const REMOVE_MS = 600_000;

export const idOf = (second: number): string => `w-${second.toString(36)}`;

/** Keeps one instance of the target for each run that is in use. */
export function runTargets(open: OpenRun) {
  const opened = new Map<string, Promise<MeasurementTarget>>();
  async function close(name: string): Promise<void> {
    const target = opened.get(name);
    opened.delete(name);
    await (await target)?.[Symbol.asyncDispose]();
  }
  return {
    of(name: string): Promise<MeasurementTarget> {
      const target = opened.get(name) ?? open(name);
      opened.set(name, target);
      return target;
    },
    close,
    [Symbol.asyncDispose]: async () => void (await Promise.all([...opened.keys()].map(close))),
  };
}

export async function isRunGone(
  target: MeasurementTarget,
  name: string,
  signal: AbortSignal,
): Promise<boolean> {
  const listed = await withTimeout(REQUEST_MS, signal, (bounded) => target.listRuns(bounded));
  return listed.kind === "done" && !listed.value.includes(name);
}

/** Returns the acknowledged seconds that the target lacks, or why it could not be read. */
export async function findLostWrites(
  target: MeasurementTarget,
  run: WatchRun,
  clock: Clock,
  signal: AbortSignal,
) {
  const seconds = secondsIn(run.acknowledged);
  let present = new Set<string>();
  const { missing } = await readBackTarget(
    {
      target,
      replicas: [],
      registers: [],
      writes: seconds.map((second) => ({
        id: idOf(second),
        invokedNs: (second * 1_000 - run.startMs) * 1e6,
        acknowledged: true,
      })),
      history: { append: ({ output }) => void (present = new Set(Array.isArray(output) ? output : [])) },
      nowNs: () => 0,
      withinMs: REQUEST_MS,
      clock,
    },
    signal,
  );
  const [failure] = missing;
  if (failure === undefined)
    return { lost: seconds.filter((second) => !present.has(idOf(second))), isRunGone: false };
  // A listing that may omit rows may omit a whole run.
  return target.listVerified === undefined && (await isRunGone(target, run.name, signal))
    ? { lost: seconds, isRunGone: true }
    : failure;
}

/** Removes the `known` runs, which a target need not list, and any that a failover has brought back, except `kept`. Returns their names. */
export async function removeRuns(
  target: MeasurementTarget,
  {
    prefix,
    known = [],
    kept,
  }: { readonly prefix: string; readonly known?: readonly WatchRun[]; readonly kept?: string },
  signal: AbortSignal,
): Promise<Outcome<string[]>> {
  const listed = await withTimeout(REQUEST_MS, signal, (bounded) => target.listRuns(bounded));
  if (listed.kind !== "done") return listed;
  const unwanted = [...new Set([...listed.value, ...known.map(({ name }) => name)])].filter(
    (name) => name.startsWith(prefix) && name !== kept,
  );
  for (const name of unwanted) {
    const removed = await withTimeout(REMOVE_MS, signal, (bounded) => target.remove(name, bounded));
    if (removed.kind !== "done") return removed;
  }
  return done(unwanted);
}
