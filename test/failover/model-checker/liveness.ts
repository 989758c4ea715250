// Checks liveness: recovery must complete once all sites are back, all messages are delivered and time passes. A state
// from which no site ever serves again is a deadlock. States known to recover are cached, because most paths soon
// converge.
import { intTable } from "./state-space/int-table.ts";
import { invariantViolation } from "./invariants.ts";
import type { FaultBudget } from "./model.ts";
import type { PackedWorlds } from "./state-space/packed.ts";
import { isOpen, type World } from "./world.ts";

const TICKS_MAX = 60;
const SERVING_TICKS = 3;
const STEPS_PER_TICK = 200;

const NONE_LEFT: FaultBudget = {
  crashes: 0,
  thaws: 0,
  drifts: 0,
  writes: 0,
  releases: 0,
  changes: 0,
  losses: 0,
  cuts: 0,
  delays: 0,
  grants: 0,
};

/** Returns a check for worlds of `packed`. It returns null if some site eventually serves. */
export function livenessCheck(packed: PackedWorlds): (from: World) => string | null {
  const good = intTable(packed.words - 1);
  const words = new Int32Array(packed.words);
  const { calm } = packed;

  function isGood(path: readonly Int32Array[]): null {
    for (const each of path) {
      good.key.set(each);
      if (good.get() < 0) good.set(1);
    }
    return null;
  }

  /** Applies every move that is possible before the next tick, in a fixed order. */
  function everything(from: World): World {
    let world = from;
    for (let count = 0; count < STEPS_PER_TICK; count += 1) {
      const move = calm.moves(world).find(({ kind }) => kind !== "tick");
      if (move === undefined) break;
      world = calm.apply(world, move);
    }
    return world;
  }

  return (from) => {
    const path: Int32Array[] = [];
    let world: World = { ...from, left: NONE_LEFT };
    let serving = 0;
    for (let ticks = 0; ticks < TICKS_MAX; ticks += 1) {
      world = everything(world);
      packed.pack(world, words, 0);
      const key = words.slice(0, -1);
      good.key.set(key);
      if (good.get() > 0) return isGood(path);
      path.push(key);
      const wrong = invariantViolation(world);
      if (wrong !== null) return `${wrong} (after all faults were over)`;
      serving = anySiteServes(world) ? serving + 1 : 0;
      if (serving >= SERVING_TICKS) return isGood(path);
      const tick = calm.moves(world).find(({ kind }) => kind === "tick");
      if (tick === undefined) return "time does not pass";
      world = calm.apply(world, tick);
    }
    return `deadlock: ${TICKS_MAX} ticks after all faults nobody serves`;
  };
}

const anySiteServes = ({ sites }: World): boolean =>
  sites.some((site) => site.member.promotedEpoch !== null && isOpen(site, site.member.promotedEpoch));
