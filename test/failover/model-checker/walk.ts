// Explores beyond the search's bounds by seeded random walks over the same moves, with virtual time and many faults.
// Worlds are not reduced: clocks, revisions and nonces grow as in production. A seed determines its walk, and a
// violation is reported with its seed and trace.
import { type Random, seededRandom } from "../../../src/platform/runtime/random.ts";
import { applyMove, describeStep, directTransitions, interrupt, interruptions } from "./apply.ts";
import { invariantViolation, epochRegression } from "./invariants.ts";
import { type Bounds, type Model, modelOf, type PlantedBug, TICK_MS } from "./model.ts";
import { type Move, enabledMoves } from "./moves.ts";
import { at, initialWorld, type World } from "./world.ts";

export interface WalkResult {
  readonly steps: number;
  readonly walks: number;
  readonly takeovers: number;
  readonly ticks: number;
  readonly writes: number;
  /** Requested changes of the voters. */
  readonly changes: number;
  readonly violation: string | null;
  readonly seed: number | null;
  readonly trace: readonly string[];
}

/** The bounds of one walk: as many faults of every kind as fit into it. */
export const WALK_BOUNDS: Bounds = {
  sites: 3,
  takeovers: 8,
  crashes: 4,
  thaws: 3,
  drifts: 2,
  writes: 12,
  releases: 3,
  changes: 5,
  losses: 6,
  cuts: 4,
  delays: 80,
  grants: 0,
};

/** The lease is long enough for whole failovers to complete within it, so only the wait keeps two epochs apart. */
const WALK_TIMINGS = { ticketMs: 4 * TICK_MS, fenceMs: 6 * TICK_MS };

export const STEPS_PER_WALK = 400;
/** With few faults, the system is quiescent soon after the last one. */
const STEPS_PER_SHORT_WALK = 90;
const INTERRUPTED = 0.04;

/**
 * Progress needs ticks and deliveries, so they weigh most. Faults are rare, so that some remain for late in the walk.
 */
function weight(move: Move): number {
  switch (move.kind) {
    case "tick":
      return move.missedBy === null && move.drift === null ? 6 : 0.5;
    case "deliver":
      return move.how === "prompt" && move.missedBy === null ? 6 : 2;
    case "answer":
    case "ask for grants":
    case "grant":
    case "granted":
      return 6;
    case "cut":
    case "lose site":
    case "end engine":
      return 0.2;
    case "heal":
    case "return":
    case "thaw":
      return 0.4;
    case "lose message":
    case "release":
      return 0.3;
    case "write":
      return 0.6; // so that some remain for later
    case "want":
      return 0.1; // several such moves are enabled at once
    case "copy":
    case "catch up":
    case "poll bypass":
    case "quorum":
    case "see names":
      return 3;
  }
}

/**
 * Each walk biases the kinds of moves differently, so combinations that are rare under uniform weights are common in
 * some walks ("swarm testing", Groce et al., ISSTA 2012).
 */
function randomBias(random: Random): (move: Move) => number {
  const liking = new Map<Move["kind"], number>();
  return (move) => {
    let times = liking.get(move.kind);
    if (times === undefined) {
      times = at(BIAS_FACTORS, random.below(BIAS_FACTORS.length));
      liking.set(move.kind, times);
    }
    return times * weight(move);
  };
}
const BIAS_FACTORS = [0.2, 1, 1, 5];

function pick(random: Random, moves: readonly Move[], weigh: (move: Move) => number): Move | undefined {
  const weights = moves.map(weigh);
  let left = random.next() * weights.reduce((sum, each) => sum + each, 0);
  return moves.find((_, nth) => (left -= at(weights, nth)) < 0) ?? moves.at(-1);
}

export function walk(
  model: Model,
  seed: number,
  stepsMax = STEPS_PER_WALK,
  visit: (world: World) => void = () => undefined,
  first: World = initialWorld(model),
): Omit<WalkResult, "walks"> {
  const random = seededRandom(seed);
  const weigh = randomBias(random);
  const local = directTransitions(model);
  let world = first;
  let steps = 0;
  let ticks = 0;
  /** Steps are described lazily, only if there is a violation. */
  const names: (() => string)[] = [];
  const resultOf = (wrong: string | null) => ({
    steps,
    takeovers: (world.store.epoch?.value.epoch ?? 1) - 1,
    ticks,
    writes: world.writes.filter(({ acknowledged }) => acknowledged).length,
    changes: model.bounds.changes - world.left.changes,
    violation: wrong,
    seed: wrong === null ? null : seed,
    trace: wrong === null ? [] : names.map((name) => name()),
  });
  while (steps < stepsMax) {
    const move = pick(random, enabledMoves(model, local, world), weigh);
    if (move === undefined) return resultOf(null);
    const from = world;
    const applied = applyMove(model, local, from, move);
    const stops = random.next() < INTERRUPTED ? interruptions(applied) : [];
    const stop = stops.length === 0 ? null : at(stops, random.below(stops.length));
    world = stop === null ? applied.world : interrupt(model, local, applied, stop);
    steps += 1;
    visit(world);
    if (move.kind === "tick") ticks += 1;
    names.push(() => describeStep(from, move, stop));
    const wrong = epochRegression(from.store, world.store) ?? invariantViolation(world);
    if (wrong !== null) return resultOf(wrong);
  }
  return resultOf(null);
}

/** The model for long walks with many faults or, if `few` is given, for short walks within those bounds. */
export const walkingModel = (
  planted: PlantedBug,
  few: Bounds | null,
): { model: Model; stepsMax: number } => ({
  model: modelOf(few ?? WALK_BOUNDS, { ...planted, timings: { ...WALK_TIMINGS, ...planted.timings } }),
  stepsMax: few === null ? STEPS_PER_WALK : STEPS_PER_SHORT_WALK,
});

/** Walks with seed, seed + 1, … until the step or time limit is reached or a violation is found. */
export function walks(
  planted: PlantedBug,
  limits: { readonly seed: number; readonly steps: number; readonly until: () => boolean },
  few: Bounds | null = null,
): WalkResult {
  const { model, stepsMax } = walkingModel(planted, few);
  const sum = { steps: 0, walks: 0, takeovers: 0, ticks: 0, writes: 0, changes: 0 };
  while (sum.steps < limits.steps && !limits.until()) {
    const one = walk(model, (limits.seed + sum.walks) >>> 0, stepsMax);
    sum.walks += 1;
    for (const what of ["steps", "takeovers", "ticks", "writes", "changes"] as const) sum[what] += one[what];
    if (one.violation !== null) return { ...one, ...sum };
  }
  return { ...sum, violation: null, seed: null, trace: [] };
}
