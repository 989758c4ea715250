// Packs a world into a few integers: the numbers of its interned sites and store, its writes and its remaining fault
// budget. A step costs a few look-ups (memoised.ts), a queued world 4 bytes per site plus 12, and a visited world its
// fingerprint (visited.ts).
import { applyMove, type AppliedMove, interrupt, type Interruption } from "../apply.ts";
import { intTable } from "./int-table.ts";
import { internTables, withView } from "./interned.ts";
import type { FaultBudget, Model } from "../model.ts";
import { type Move, enabledMoves } from "../moves.ts";
import { compact, isDense, rankedSite, rankedStore } from "./ranks.ts";
import { doomedSite, relativeSite, relativeStore, relativeView, withoutNonce } from "./relative.ts";
import { memoisedTransitions } from "./memoised.ts";
import { CURRENT, type World, type WorldSite, type Write } from "../world.ts";

const FAULTS: readonly (keyof FaultBudget)[] = [
  "crashes",
  "thaws",
  "drifts",
  "writes",
  "releases",
  "changes",
  "losses",
  "cuts",
  "delays",
  "grants",
];

export interface PackedWorlds {
  /** Number of words in a packed world: store, sites, writes, budget. */
  readonly words: number;
  /** Accepts any world, relative or not. */
  readonly pack: (world: World, to: Int32Array, at: number) => void;
  readonly unpack: (from: Int32Array, at: number) => World;
  /**
   * Moves and transitions for use after all faults have ended, with extra failovers allowed. Results are packed and
   * unpacked again.
   */
  readonly calm: {
    readonly moves: (world: World) => Move[];
    readonly apply: (world: World, move: Move) => World;
  };
  readonly moves: (world: World) => Move[];
  readonly apply: (world: World, move: Move) => AppliedMove;
  readonly interrupt: (applied: AppliedMove, interruption: Interruption) => World;
  /** Whether the first budget allows everything that the second does. */
  readonly allowsMore: (one: number, other: number) => boolean;
  readonly counts: () => { readonly sites: number; readonly stores: number; readonly remembered: number };
}

const CALM_FAILOVERS = 4;

export function packedWorlds(model: Model): PackedWorlds {
  const count = model.bounds.sites;
  const tables = internTables(count);
  const { local, remembered } = memoisedTransitions(model, tables);
  const calmModel: Model = {
    ...model,
    bounds: { ...model.bounds, takeovers: model.bounds.takeovers + CALM_FAILOVERS },
  };
  const calm = memoisedTransitions(calmModel, tables);
  const renewed = intTable(2);
  const doomed = intTable(2);
  const ranked = intTable(6);
  const rankedStores = intTable(5 + count);
  const forgotten = intTable(1);
  const numbers = new Int32Array(count);

  /**
   * Canonicalises a world of interned parts by dropping what no longer matters between them. Leaves the sites in
   * `numbers`.
   */
  function settle(storeNumber: number): number {
    let store = storeNumber;
    for (let index = 0; index < count; index += 1) {
      const number = numbers[index] as number;
      if (!tables.site(number).pending) continue;
      doomed.key[0] = number;
      doomed.key[1] = store;
      let result = doomed.get();
      if (result < 0) {
        const after = doomedSite(tables.site(number).site, tables.store(store).store);
        result = doomed.set(after === tables.site(number).site ? number : tables.keepSite(after, index));
      }
      numbers[index] = result;
    }
    const { author, used } = tables.store(store);
    if (author >= 0 && (tables.site(numbers[author] as number).used.nonce & used.nonce) === 0) {
      forgotten.key[0] = store;
      const result = forgotten.get();
      store = result < 0 ? forgotten.set(tables.keepStore(withoutNonce(tables.store(store).store))) : result;
    }
    store = rankAll(store);
    for (let index = 0; index < count; index += 1) {
      const { site } = tables.site(numbers[index] as number);
      const view = site.agent?.view ?? null;
      if (view === null || view === CURRENT || tables.viewOf(tables.store(store).store, index) !== view)
        continue;
      const { key } = renewed;
      [key[0], key[1]] = [numbers[index] as number, store];
      const result = renewed.get();
      numbers[index] = result < 0 ? renewed.set(tables.keepSite(withView(site, CURRENT), index)) : result;
    }
    return store;
  }

  function rankAll(storeNumber: number): number {
    const own = tables.store(storeNumber);
    let { lease, epoch, opened } = own.used;
    for (let index = 0; index < count; index += 1) {
      const { used } = tables.site(numbers[index] as number);
      lease |= used.lease;
      epoch |= used.epoch;
      opened |= used.opened;
    }
    const common = isDense(lease) && isDense(epoch) && isDense(opened);
    let storeNonce = own.used.nonce;
    const seals: number[] = [];
    let changes = !common;
    for (let index = 0; index < count; index += 1) {
      const number = numbers[index] as number;
      const { used } = tables.site(number);
      const seal = used.seal | (own.used.seals[index] as number);
      const nonce = used.nonce | (own.author === index ? own.used.nonce : 0);
      if (own.author === index) storeNonce = nonce;
      seals.push(seal);
      if (common && isDense(seal) && isDense(nonce)) continue;
      changes = true;
      const { key } = ranked;
      [key[0], key[1], key[2], key[3], key[4], key[5]] = [number, lease, epoch, opened, seal, nonce];
      let result = ranked.get();
      if (result < 0) {
        const site = rankedSite(tables.site(number).site, { lease, epoch, opened, seal, nonce });
        const view = site.agent?.view ?? null;
        const internedSite = view === null || view === CURRENT ? site : withView(site, tables.keepView(view));
        result = ranked.set(tables.keepSite(internedSite, index));
      }
      numbers[index] = result;
    }
    if (!changes) return storeNumber;
    const { key } = rankedStores;
    [key[0], key[1], key[2], key[3], key[4]] = [storeNumber, lease, epoch, opened, storeNonce];
    for (let index = 0; index < count; index += 1) key[5 + index] = seals[index] as number;
    let result = rankedStores.get();
    if (result < 0) {
      const used = { lease, epoch, opened, seal: 0, nonce: storeNonce };
      result = rankedStores.set(tables.keepStore(rankedStore(own.store, used, seals)));
    }
    return result;
  }

  /** Interns a plain world, whose revisions and nonces may have any value. */
  function keepFirst(world: World): number {
    const { store, sites: all } = compact({
      ...world,
      store: relativeStore(world.store),
      sites: world.sites.map((site, index) => {
        const view = site.agent?.view ?? null;
        return relativeSite(site, view && relativeView(view, index));
      }),
    });
    for (let index = 0; index < count; index += 1) {
      const site = all[index] as WorldSite;
      const view = site.agent?.view ?? null;
      numbers[index] = tables.keepSite(withView(site, view && tables.keepView(view)), index);
    }
    return tables.keepStore(store);
  }

  const writes = new Map<number, readonly Write[]>();
  function keepWrites(all: readonly Write[]): number {
    let code = 1;
    for (const { epoch, site, answered, acknowledged, overtaken } of all) {
      const stage = Number(answered) + Number(acknowledged);
      code = ((code * 16 + epoch) * count + site) * 6 + stage * 2 + Number(overtaken);
    }
    if (code > 0x7fffffff) throw new RangeError("too many writes to be packed");
    if (!writes.has(code)) writes.set(code, all);
    return code;
  }

  const budgets: FaultBudget[] = [];
  const budgetNumbers = new Map<number, number>();
  function keepBudget(left: FaultBudget): number {
    let code = 0;
    for (const what of FAULTS) code = code * (model.bounds[what] + 1) + left[what];
    const known = budgetNumbers.get(code);
    if (known !== undefined) return known;
    budgets.push(left);
    budgetNumbers.set(code, budgets.length - 1);
    return budgets.length - 1;
  }

  function pack(world: World, to: Int32Array, at: number): void {
    const { store, sites: all, writes: sent, left } = world;
    const known = tables.storeNumber(store);
    if (known !== undefined)
      for (let index = 0; index < count; index += 1)
        numbers[index] = tables.siteNumber(all[index] as WorldSite) as number;
    to[at] = settle(known ?? keepFirst(world));
    for (let index = 0; index < count; index += 1) to[at + 1 + index] = numbers[index] as number;
    to[at + count + 1] = keepWrites(sent);
    to[at + count + 2] = keepBudget(left);
  }

  function unpack(from: Int32Array, at: number): World {
    return {
      store: tables.store(from[at] as number).store,
      sites: Array.from({ length: count }, (_, index) => tables.site(from[at + 1 + index] as number).site),
      writes: writes.get(from[at + count + 1] as number) as readonly Write[],
      left: budgets[from[at + count + 2] as number] as FaultBudget,
    };
  }

  const words = new Int32Array(count + 3);
  return {
    words: words.length,
    pack,
    unpack,
    calm: {
      moves: (world) => enabledMoves(calmModel, calm.local, world),
      apply: (world, move) => {
        pack(applyMove(calmModel, calm.local, world, move).world, words, 0);
        return unpack(words, 0);
      },
    },
    moves: (world) => enabledMoves(model, local, world),
    apply: (world, move) => applyMove(model, local, world, move),
    interrupt: (applied, interruption) => interrupt(model, local, applied, interruption),
    allowsMore: (one, other) =>
      FAULTS.every((what) => (budgets[one] as FaultBudget)[what] >= (budgets[other] as FaultBudget)[what]),
    counts: () => ({ ...tables.counts(), remembered: remembered() }),
  };
}
