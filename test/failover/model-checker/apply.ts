// Applies a move to a world (a global state of the model). Every site that receives an input handles it at once and
// independently of the others (site-input.ts), and one of them may freeze or crash partway through.
import type { ClusterView } from "../../../src/failover/state-machine/cluster-view.ts";
import { flushedPositions } from "./bypass-step.ts";
import type { FaultBudget, Model } from "./model.ts";
import { siteIndex, siteName } from "./model.ts";
import { describeMove, isAwake, isFlushed, lateMessages, type Move, canReadStore, spentBy } from "./moves.ts";
import {
  type InputResult,
  NO_INPUT,
  type InterruptionPoint,
  deliverInput,
  type AgentInput,
} from "./site-input.ts";
import { applySiteChange, type SiteChange } from "./site-change.ts";
import { replyTo, applySwap } from "./store.ts";
import {
  at,
  flushedBy,
  isOpen,
  type Link,
  type LinkName,
  replaced,
  type World,
  type WorldSite,
  type Write,
} from "./world.ts";

/** Transitions that involve only one site or only the store. The search memoises their results (state-space/packed.ts). */
export interface LocalTransitions {
  readonly deliver: (
    site: WorldSite,
    index: number,
    input: AgentInput,
    store: ClusterView,
    stop: InterruptionPoint | null,
  ) => InputResult;
  readonly changed: (
    site: WorldSite,
    index: number,
    change: SiteChange,
    detail: number,
    store: ClusterView,
  ) => WorldSite;
  /** Pins the view of a site that misses a store update to the store's previous state. */
  readonly outdated: (site: WorldSite, index: number, was: ClusterView) => WorldSite;
  /** Returns the same object if the store rejects the message. */
  readonly swapAt: (store: ClusterView, site: WorldSite, index: number, link: LinkName) => ClusterView;
  /** Leaves the reply pending on the link. */
  readonly answered: (
    site: WorldSite,
    index: number,
    link: LinkName,
    swapped: boolean,
    store: ClusterView,
  ) => WorldSite;
}

export const directTransitions = (model: Model): LocalTransitions => ({
  deliver: (site, index, input, store, stop) => deliverInput(model, site, index, input, store, stop),
  changed: (site, index, change, detail) => applySiteChange(model, site, index, change, detail),
  outdated: (site) => site,
  swapAt: (store, site, _index, link) => applySwap(store, (site[link] as Link).message.swap),
  answered: (site, index, link, swapped, store) => withReply(site, index, link, swapped, store),
});

/** The input that one site handled during a move. */
interface HandledInput {
  readonly index: number;
  readonly before: WorldSite;
  readonly input: AgentInput;
  readonly actions: number;
}

export interface AppliedMove {
  readonly world: World;
  readonly store: ClusterView;
  readonly handledInputs: readonly HandledInput[];
}

export interface Interruption extends InterruptionPoint {
  readonly site: number;
}

const spend = (left: FaultBudget, what: keyof FaultBudget | null, count = 1): FaultBudget =>
  what === null || count === 0 ? left : { ...left, [what]: left[what] - count };

export function applyMove(model: Model, local: LocalTransitions, world: World, move: Move): AppliedMove {
  const left = spend(world.left, spentBy(move));
  switch (move.kind) {
    case "deliver":
      return deliver(model, local, { ...world, left }, move);
    case "answer":
      return together(model, local, world, [[move.site, { ...NO_INPUT, answer: move.link }]]);
    case "lose message":
      return alone(
        model,
        local,
        { ...world, left },
        move.site,
        move.link === "renewals" ? "lose renewal" : "lose swap",
        0,
      );
    case "thaw": {
      const site = at(world.sites, move.site);
      const thawed = {
        ...world,
        sites: replaced(world.sites, move.site, local.changed(site, move.site, "thaw", 0, world.store)),
      };
      return together(model, local, thawed, [[move.site, NO_INPUT]]);
    }
    case "lose site":
    case "return":
    case "cut":
    case "heal":
    case "see names":
    case "catch up":
    case "ask for grants":
      return alone(model, local, { ...world, left }, move.site, move.kind, 0);
    case "end engine": {
      const site = local.changed(at(world.sites, move.site), move.site, "end engine", 0, world.store);
      const ended = { ...world, left, sites: replaced(world.sites, move.site, site) };
      return together(model, local, ended, isAwake(site) ? [[move.site, { ...NO_INPUT, report: true }]] : []);
    }
    case "want":
      return alone(model, local, { ...world, left }, move.site, "want", move.detail);
    case "quorum":
      return alone(model, local, world, move.site, "quorum", isFlushed(world, move.site) ? 1 : 0);
    case "poll bypass":
      return alone(model, local, world, move.site, move.kind, flushedPositions(world, move.site));
    case "release":
      return together(model, local, { ...world, left }, [[move.site, { ...NO_INPUT, releaseTo: move.to }]]);
    case "grant": {
      const grantFor = at(world.sites, move.site).grants?.epoch ?? 0;
      const received = alone(model, local, world, move.site, "receive grant", move.peer).world;
      return together(model, local, received, [[move.peer, { ...NO_INPUT, grantFor }]]);
    }
    case "granted":
      return together(model, local, world, [[move.site, { ...NO_INPUT, isGranted: true }]]);
    case "copy":
      return copy(model, local, world, move);
    case "write": {
      const { promotedEpoch } = at(world.sites, move.site).member;
      const write = {
        epoch: promotedEpoch ?? 0,
        site: move.site,
        answered: false,
        acknowledged: false,
        overtaken: false,
      };
      const written = { ...world, left, writes: [...world.writes, write] };
      return alone(model, local, written, move.site, "write", written.writes.length);
    }
    case "tick":
      return tick(model, local, { ...world, left: spend(left, "delays", lateMessages(world)) }, move);
  }
}

/** Repeats the applied move, except that one of the sites freezes or crashes after some of its actions. */
export function interrupt(
  model: Model,
  local: LocalTransitions,
  applied: AppliedMove,
  { site, kind, after }: Interruption,
): World {
  const { world, store, handledInputs } = applied;
  const handled = handledInputs.find(({ index }) => index === site);
  if (handled === undefined) throw new RangeError("nobody was told there");
  const done = local.deliver(handled.before, site, handled.input, store, { kind, after });
  const left = spend(world.left, kind === "freeze" ? "thaws" : "crashes");
  return acknowledge(model, { ...world, left, sites: replaced(world.sites, site, done.site) });
}

/** Lists every possible interruption of the applied move. */
export function interruptions({ world, handledInputs }: AppliedMove): Interruption[] {
  const all: Interruption[] = [];
  if (world.left.thaws === 0 && world.left.crashes === 0) return all;
  for (const { index, actions } of handledInputs)
    for (let after = 0; after < actions; after += 1) {
      if (world.left.thaws > 0) all.push({ site: index, kind: "freeze", after });
      if (world.left.crashes > 0) all.push({ site: index, kind: "crash", after });
    }
  return all;
}

export function describeStep(world: World, move: Move, interruption: Interruption | null): string {
  if (interruption === null) return describeMove(world, move);
  const { site, kind, after } = interruption;
  const what = kind === "freeze" ? "freeze" : "kill agent of";
  return `${describeMove(world, move)}; ${what} ${siteName(site)} after ${after} of its actions`;
}

function alone(
  model: Model,
  local: LocalTransitions,
  world: World,
  index: number,
  change: SiteChange,
  detail: number,
): AppliedMove {
  const site = local.changed(at(world.sites, index), index, change, detail, world.store);
  const next = acknowledge(model, { ...world, sites: replaced(world.sites, index, site) });
  return { world: next, store: world.store, handledInputs: [] };
}

function together(
  model: Model,
  local: LocalTransitions,
  world: World,
  all: readonly (readonly [number, AgentInput])[],
): AppliedMove {
  const handledInputs: HandledInput[] = [];
  let { sites } = world;
  for (const [index, input] of all) {
    const before = at(world.sites, index);
    const { site, actions } = local.deliver(before, index, input, world.store, null);
    handledInputs.push({ index, before, input, actions });
    sites = replaced(sites, index, site);
  }
  return { world: acknowledge(model, { ...world, sites }), store: world.store, handledInputs };
}

/**
 * Delivers a message to the store. Normally a renewal completes its round trip within a tick and is seen by every site
 * that can read; anything later counts as a delay. Replies to renewals can be late. Replies to other swaps arrive at
 * once or never, because agents also learn the outcome by reading. Their writes are watched: a site that can reach the
 * store sees them now, or at the next tick at the cost of a delay.
 */
function deliver(
  model: Model,
  local: LocalTransitions,
  world: World,
  { site: index, link, how, missedBy }: Extract<Move, { kind: "deliver" }>,
): AppliedMove {
  const site = at(world.sites, index);
  const store = local.swapAt(world.store, site, index, link);
  const swapped = store !== world.store;
  const answered = isAwake(site) && how !== "answer late" && missedBy !== index;
  const all: [number, AgentInput][] = [];
  let { sites } = world;
  for (let one = 0; one < sites.length; one += 1) {
    const before = at(sites, one);
    const sees = swapped && how !== "unseen" && one !== missedBy && canReadStore(before);
    if (swapped && !sees) sites = replaced(sites, one, local.outdated(before, one, world.store));
    if (one === index && answered) all.push([one, { ...NO_INPUT, answer: link, swapped, reads: sees }]);
    else if (sees) all.push([one, { ...NO_INPUT, reads: true }]);
  }
  if (answered) return together(model, local, { ...world, store, sites }, all);
  // A late reply to a renewal stays on the link, even if the agent is frozen. Any other reply is dropped.
  const updatedSite =
    link === "renewals" && site.agent !== null
      ? local.answered(at(sites, index), index, link, swapped, store)
      : local.changed(at(sites, index), index, link === "renewals" ? "lose renewal" : "lose swap", 0, store);
  return together(model, local, { ...world, store, sites: replaced(sites, index, updatedSite) }, all);
}

export function withReply(
  site: WorldSite,
  index: number,
  link: LinkName,
  swapped: boolean,
  store: ClusterView,
): WorldSite {
  const { message } = site[link] as Link;
  return { ...site, [link]: { message, reply: replyTo(store, swapped, index) } };
}

function copy(
  model: Model,
  local: LocalTransitions,
  world: World,
  { site: index, source, rewindTo }: Extract<Move, { kind: "copy" }>,
): AppliedMove {
  const site = at(world.sites, index);
  const entry = at(world.sites, source).member.log[site.member.log.length] ?? 0;
  const copied =
    rewindTo === null
      ? local.changed(site, index, "copy", entry, world.store)
      : local.changed(site, index, "rewind", rewindTo, world.store);
  const next: World = { ...world, sites: replaced(world.sites, index, copied) };
  // The primary notices a new follower only if its agent is running.
  if (!isAwake(at(next.sites, source)) || (rewindTo === null && entry > 0))
    return { world: acknowledge(model, next), store: world.store, handledInputs: [] };
  return together(model, local, next, [
    [source, { ...NO_INPUT, report: true, flushed: flushedBy(next.sites, source) }],
  ]);
}

function tick(
  model: Model,
  local: LocalTransitions,
  world: World,
  { missedBy, drift }: Extract<Move, { kind: "tick" }>,
): AppliedMove {
  const all: [number, AgentInput][] = [];
  let { sites } = world;
  for (let index = 0; index < sites.length; index += 1) {
    const site = at(world.sites, index);
    const by = drift?.site === index ? drift.by : 0;
    const drifted = by === 0 ? site : local.changed(site, index, "drift", by, world.store);
    if (isAwake(site)) {
      sites = replaced(sites, index, drifted);
      const input = { ...NO_INPUT, report: true, flushed: flushedBy(world.sites, index), ticks: 1 + by };
      all.push([index, { ...input, reads: !site.cut && missedBy !== index }]);
    } else sites = replaced(sites, index, local.changed(drifted, index, "sleep", 1 + by, world.store));
  }
  return together(model, local, { ...world, sites }, all);
}

/** Answers and acknowledges each write as early as possible, which is the hardest case for a failover. */
function acknowledge(model: Model, world: World): World {
  let { writes } = world;
  for (let index = 0; index < writes.length; index += 1) {
    const write = at(writes, index);
    if (write.acknowledged) continue;
    const site = at(world.sites, write.site);
    const answered = write.answered || canAnswer(model, world, index + 1, write);
    const acknowledged = answered && answerLeaves(model, site, write.epoch);
    const overtaken = write.overtaken || world.sites.some((each) => servesAfter(each, write.epoch));
    if (answered !== write.answered || acknowledged || overtaken !== write.overtaken)
      writes = replaced(writes, index, { ...write, answered, acknowledged, overtaken });
  }
  return writes === world.writes ? world : { ...world, writes };
}

const servesAfter = (site: WorldSite, epoch: number): boolean =>
  site.fence.some((each) => each.epoch > epoch && isOpen(site, each.epoch));

function answerLeaves({ environment }: Model, site: WorldSite, epoch: number): boolean {
  if (isOpen(site, epoch)) return true;
  if (!environment.resumesOwnEpochOnly && servesAfter(site, epoch)) return true;
  // Queued packets have already passed the rules, so they leave when the queue is removed.
  return !environment.lapseDrops && site.barred >= epoch;
}

function canAnswer(model: Model, world: World, number: number, { site, epoch }: Write): boolean {
  const { member } = at(world.sites, site);
  if (member.role !== "primary" || epoch !== member.promotedEpoch || !member.log.includes(number))
    return false;
  if (!model.environment.waitsForStandbys) return true;
  if (member.log.indexOf(number) < (member.bypassRecordedAt ?? 0)) return true;
  // Each backend waits for the synchronous standbys that it saw last.
  return [member.named, ...member.older].some(({ standbys, acknowledgements }) => {
    const holders = standbys.filter((name) => at(world.sites, siteIndex(name)).member.log.includes(number));
    return holders.length >= acknowledgements;
  });
}
