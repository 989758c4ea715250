// Enumerates the moves that are enabled in a world, as data. apply.ts executes them.
import { mayGrant } from "../../../src/failover/state-machine/grants.ts";
import { type FaultBudget, type Model, siteName } from "./model.ts";
import type { LocalTransitions } from "./apply.ts";
import { flushedPositions } from "./bypass-step.ts";
import { wantedVoters, possibleVoterSets } from "./quorum-step.ts";
import { nextGrantRequest } from "./site-change.ts";
import { isRefused } from "./store.ts";
import {
  at,
  commonLength,
  CURRENT,
  isOpen,
  type LinkName,
  STORE_ID,
  type World,
  type WorldSite,
} from "./world.ts";

export type Move =
  /** The store applies or rejects a message. Every site that can reach it sees the write at once, except `missedBy`. */
  | {
      readonly kind: "deliver";
      readonly site: number;
      readonly link: LinkName;
      /** "unseen": no site sees the write by reading. */
      readonly how: "prompt" | "answer late" | "unseen";
      readonly missedBy: number | null;
    }
  | { readonly kind: "answer"; readonly site: number; readonly link: LinkName }
  | { readonly kind: "lose message"; readonly site: number; readonly link: LinkName }
  | { readonly kind: "thaw" | "lose site" | "end engine" | "return" | "cut" | "heal"; readonly site: number }
  | { readonly kind: "release"; readonly site: number; readonly to: number }
  | {
      readonly kind: "copy";
      readonly site: number;
      readonly source: number;
      readonly rewindTo: number | null;
    }
  | { readonly kind: "write" | "ask for grants" | "granted"; readonly site: number }
  /** A request for a grant reaches `peer`, even across a partition from the store. It may take any time, or be lost. */
  | { readonly kind: "grant"; readonly site: number; readonly peer: number }
  | { readonly kind: "want"; readonly site: number; readonly detail: number; readonly text: string }
  | { readonly kind: "quorum" | "see names" | "catch up" | "poll bypass"; readonly site: number }
  /** Time advances at all sites. One site may miss its read, or one clock may gain or lose a tick. */
  | {
      readonly kind: "tick";
      readonly missedBy: number | null;
      readonly drift: { readonly site: number; readonly by: number } | null;
    };

export const isAwake = ({ agent, frozen }: WorldSite): boolean => agent !== null && !frozen;
export const canReadStore = (site: WorldSite): boolean => isAwake(site) && !site.cut;

const LINKS: readonly LinkName[] = ["renewals", "swaps"];
const PROMPT = { how: "prompt", missedBy: null } as const;

export function enabledMoves(model: Model, local: LocalTransitions, world: World): Move[] {
  const { left, sites, store } = world;
  const moves: Move[] = [];
  for (let index = 0; index < sites.length; index += 1) {
    const site = at(sites, index);
    const awake = isAwake(site);
    if (!site.cut)
      for (const link of LINKS) {
        const carried = site[link];
        if (carried === null) continue;
        if (left.losses > 0) moves.push({ kind: "lose message", site: index, link });
        if (carried.reply !== null) {
          if (awake) moves.push({ kind: "answer", site: index, link });
          continue;
        }
        moves.push({ kind: "deliver", site: index, link, ...PROMPT });
        if (left.delays === 0) continue;
        const refused = isRefused(store, carried.message.swap);
        if (link === "renewals") {
          if (awake) moves.push({ kind: "deliver", site: index, link, how: "answer late", missedBy: null });
          if (!refused) moves.push({ kind: "deliver", site: index, link, how: "unseen", missedBy: null });
        } else if (!refused)
          for (let one = 0; one < sites.length; one += 1)
            if (canReadStore(at(sites, one)))
              moves.push({ kind: "deliver", site: index, link, how: "prompt", missedBy: one });
      }
    if (site.frozen) moves.push({ kind: "thaw", site: index });
    dataMoves(model, local, world, index, moves);
    grantMoves(model, world, index, moves);
    if (left.releases > 0 && awake && site.agent?.holder.kind === "holding")
      for (let to = 0; to < sites.length; to += 1)
        if (to !== index) moves.push({ kind: "release", site: index, to });
    if (site.up && left.crashes > 0) {
      moves.push({ kind: "lose site", site: index });
      if (site.member.role === "primary") moves.push({ kind: "end engine", site: index });
    }
    if (site.up && !site.cut && left.cuts > 0) moves.push({ kind: "cut", site: index });
    if (site.cut) moves.push({ kind: "heal", site: index });
    if (!site.up) moves.push({ kind: "return", site: index });
  }
  tickMoves(world, moves);
  return moves;
}

function grantMoves({ rules, environment }: Model, world: World, index: number, moves: Move[]): void {
  const site = at(world.sites, index);
  if (world.left.grants > 0 && isAwake(site) && nextGrantRequest(site) !== undefined)
    moves.push({ kind: "ask for grants", site: index });
  const holder = site.agent?.holder;
  if (site.grants === undefined || holder?.kind !== "holding") return;
  const { nonce, epoch, givenBy } = site.grants;
  if (!holder.pendingAttempts.some((attempt) => attempt.nonce === nonce)) return;
  const missing = [...world.sites.entries()].filter(
    ([peer]) => peer !== index && (givenBy & (1 << peer)) === 0,
  );
  for (const [peer, { agent, frozen }] of missing) {
    if (agent === null || frozen) continue;
    const view = agent.view === CURRENT ? world.store : agent.view;
    if (mayGrant(rules, { ...agent, view }, { storeId: STORE_ID, epoch }))
      moves.push({ kind: "grant", site: index, peer });
  }
  if (isAwake(site) && (environment.needsAllGrants ? missing.length === 0 : givenBy !== 0))
    moves.push({ kind: "granted", site: index });
}

function dataMoves(model: Model, local: LocalTransitions, world: World, index: number, moves: Move[]): void {
  const site = at(world.sites, index);
  const { member } = site;
  if (!site.up) return;
  const { following, promotedEpoch } = member;
  if (following !== null && member.role === "standby") {
    const source = at(world.sites, following.site);
    const { role, promotedEpoch: branch, log } = source.member;
    if (source.up && role === "primary" && branch === following.epoch) {
      const common = commonLength(member.log, log);
      const rewindTo = common < member.log.length ? common : null;
      if (rewindTo !== null || common < log.length)
        moves.push({ kind: "copy", site: index, source: following.site, rewindTo });
      else if (member.incomplete === true && isAwake(site) && world.store.opened?.value.epoch === branch)
        moves.push({ kind: "catch up", site: index });
    }
  }
  if (member.role !== "primary" || promotedEpoch === null) return;
  if (world.left.writes > 0 && isOpen(site, promotedEpoch)) moves.push({ kind: "write", site: index });
  if (member.older.length > 0) moves.push({ kind: "see names", site: index });
  if (!isAwake(site)) return;
  const record = world.store.epoch?.value;
  const opened = world.store.opened?.value;
  const serves = record?.phase === "opened" && record.epoch === promotedEpoch;
  if (member.wanted !== null || (serves && opened !== undefined && wantedVoters(member, opened) !== null)) {
    const flushed = isFlushed(world, index) ? 1 : 0;
    if (local.changed(site, index, "quorum", flushed, world.store) !== site)
      moves.push({ kind: "quorum", site: index });
  }
  if (
    model.bypass !== null &&
    local.changed(site, index, "poll bypass", flushedPositions(world, index), world.store) !== site
  )
    moves.push({ kind: "poll bypass", site: index });
  if (world.left.changes > 0 && serves)
    for (const voterSet of possibleVoterSets(model, index))
      moves.push({ kind: "want", site: index, ...voterSet });
}

/**
 * Whether everything written before all backends saw the newest standby names is on the required number of those
 * standbys.
 */
export function isFlushed(world: World, index: number): boolean {
  const { member } = at(world.sites, index);
  const { seenAt, named } = member;
  if (seenAt === null) return false;
  const holders = world.sites.filter(
    (other, nth) =>
      named.standbys.includes(siteName(nth)) && commonLength(other.member.log, member.log) >= seenAt,
  );
  return holders.length >= named.acknowledgements;
}

/** Each deliverable message that is left pending, and each missed read, counts as a delay. */
function tickMoves(world: World, moves: Move[]): void {
  const { sites, left } = world;
  const late = lateMessages(world);
  if (late > left.delays) return;
  moves.push({ kind: "tick", missedBy: null, drift: null });
  for (let index = 0; index < sites.length; index += 1) {
    const site = at(sites, index);
    if (left.delays > late && canReadStore(site)) moves.push({ kind: "tick", missedBy: index, drift: null });
    if (left.drifts > 0)
      for (const by of [-1, 1])
        if (Math.abs(site.ahead + by) <= 1)
          moves.push({ kind: "tick", missedBy: null, drift: { site: index, by } });
  }
}

export function lateMessages({ sites }: World): number {
  let late = 0;
  for (const site of sites)
    if (!site.cut)
      for (const link of LINKS) {
        const carried = site[link];
        if (carried !== null && (carried.reply === null || isAwake(site))) late += 1;
      }
  return late;
}

/** Returns the fault budget that a move consumes, or null. A tick's late messages are counted separately. */
export function spentBy(move: Move): keyof FaultBudget | null {
  switch (move.kind) {
    case "deliver":
      return move.how === "prompt" && move.missedBy === null ? null : "delays";
    case "tick":
      return move.drift !== null ? "drifts" : move.missedBy !== null ? "delays" : null;
    case "lose message":
      return "losses";
    case "lose site":
    case "end engine":
      return "crashes";
    case "cut":
      return "cuts";
    case "release":
      return "releases";
    case "write":
      return "writes";
    case "want":
      return "changes";
    case "ask for grants":
      return "grants";
    case "grant":
    case "granted":
    case "answer":
    case "thaw":
    case "return":
    case "heal":
    case "copy":
    case "quorum":
    case "see names":
    case "catch up":
    case "poll bypass":
      return null;
  }
}

/** Describes a move for a trace. */
export function describeMove(world: World, move: Move): string {
  const name = (index: number) => siteName(index);
  const message = (site: number, link: LinkName) => {
    const carried = at(world.sites, site)[link]?.message;
    if (carried === undefined) return "nothing";
    if (carried.kind === "swap") return `swap "${carried.swap.purpose}"`;
    return carried.kind === "quorum" ? "change of the synchronous set" : "renewal";
  };
  switch (move.kind) {
    case "deliver": {
      const { site, link, how, missedBy } = move;
      const swap = at(world.sites, site)[link]?.message.swap;
      const refused = swap !== undefined && isRefused(world.store, swap);
      const aside =
        missedBy !== null
          ? `, ${name(missedBy)} does not see it`
          : { prompt: "", "answer late": ", the answer is late", unseen: ", nobody sees it" }[how];
      return `store ${refused ? "refuses" : "carries out"} ${name(site)}'s ${message(site, link)}${aside}`;
    }
    case "answer":
      return `${name(move.site)} gets the answer to its ${message(move.site, move.link)}`;
    case "lose message":
      return `${name(move.site)}'s ${message(move.site, move.link)} is lost`;
    case "thaw":
      return `thaw ${name(move.site)}`;
    case "lose site":
      return `lose site ${name(move.site)}`;
    case "end engine":
      return `${name(move.site)}'s engine ends and starts again`;
    case "return":
      return `site ${name(move.site)} returns`;
    case "cut":
      return `cut ${name(move.site)} from the store`;
    case "heal":
      return `heal ${name(move.site)}`;
    case "release":
      return `${name(move.site)} is asked to release to ${name(move.to)}`;
    case "copy": {
      const { site, source, rewindTo } = move;
      const entry = at(world.sites, source).member.log[at(world.sites, site).member.log.length] ?? 0;
      const what = entry < 0 ? `the start of epoch ${-entry}` : `write ${entry}`;
      return `${name(site)} ${rewindTo === null ? `copies ${what}` : "rewinds"} from ${name(source)}`;
    }
    case "write":
      return `write ${world.writes.length + 1} at ${name(move.site)}`;
    case "ask for grants":
      return `${name(move.site)} asks for grants`;
    case "grant":
      return `${name(move.peer)} gives ${name(move.site)} a grant`;
    case "granted":
      return `${name(move.site)} confirms on its grants`;
    case "want":
      return `${name(move.site)} is asked for ${move.text}`;
    case "quorum":
      return `${name(move.site)} takes a step towards its new voters`;
    case "see names":
      return `all backends of ${name(move.site)} have seen its names`;
    case "catch up":
      return `${name(move.site)} sees that it has caught up`;
    case "poll bypass":
      return `${name(move.site)} polls for commits that bypassed its standbys`;
    case "tick":
      if (move.drift !== null)
        return `tick, ${name(move.drift.site)}'s clock ${move.drift.by > 0 ? "gains" : "loses"} one`;
      return move.missedBy === null ? "tick" : `tick, ${name(move.missedBy)} does not read`;
  }
}
