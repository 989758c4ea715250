// Applies the effect of a fault, a repair, an operator or the engine to one site.
import { bypassStep, withoutBypassMemory } from "./bypass-step.ts";
import { type Model, namesIn } from "./model.ts";
import { quorumStep } from "./quorum-step.ts";
import { freshAgent, type LinkName, NO_STANDBYS, type WorldMember, type WorldSite } from "./world.ts";

export type SiteChange =
  | "kill agent"
  | "lose site"
  /** A primary's engine exits and restarts as a standby. */
  | "end engine"
  | "return"
  | "thaw"
  /** `detail`: ticks gained or lost relative to true time. */
  | "drift"
  | "cut"
  | "heal"
  | "lose renewal"
  | "lose swap"
  | "see names"
  /** `detail`: 1 if the required WAL has been flushed. */
  | "quorum"
  /** `detail`: see `flushedPositions`. */
  | "poll bypass"
  /** `detail`: the voters in bits 0 to 7, and the number of acknowledgements from bit 8. */
  | "want"
  /** `detail`: the next entry of the source's log. */
  | "copy"
  /** A restarted standby has seen that its log is as long as the serving primary's. */
  | "catch up"
  /** `detail`: the number of log entries to keep. */
  | "rewind"
  /** `detail`: the number of the write. */
  | "write"
  | "ask for grants"
  /** `detail`: the index of the site that has given a grant. */
  | "receive grant"
  /** `detail`: ticks that pass while the agent is not running. */
  | "sleep";

export function applySiteChange(
  model: Model,
  site: WorldSite,
  index: number,
  change: SiteChange,
  detail: number,
): WorldSite {
  const withMember = (to: Partial<WorldMember>): WorldSite => ({
    ...site,
    member: { ...site.member, ...to },
  });
  switch (change) {
    case "kill agent": {
      const dead: WorldSite = {
        ...site,
        member: withoutBypassMemory(site.member),
        agent: null,
        queue: [],
        frozen: false,
        renewals: withoutAnswer(site.renewals),
        swaps: withoutAnswer(site.swaps),
        barred: 0, // the next agent installs its rules from scratch
      };
      return { ...dead, agent: freshAgent(model, index, dead) };
    }
    case "lose site":
      return {
        ...site,
        up: false,
        frozen: false,
        agent: null,
        queue: [],
        tickets: [],
        fence: [],
        barred: 0,
        renewals: withoutAnswer(site.renewals),
        swaps: withoutAnswer(site.swaps),
        member: {
          ...afterRestart(model, withoutBypassMemory(site.member)),
          role: "down",
          promotedEpoch: null,
          following: null,
          named: NO_STANDBYS,
          older: [],
          seenAt: null,
          wanted: null,
        },
      };
    case "end engine":
      return {
        ...site,
        member: {
          ...withoutBypassMemory(site.member),
          role: "standby",
          promotedEpoch: null,
          following: site.member.configured,
          named: NO_STANDBYS,
          older: [],
          seenAt: null,
          wanted: null,
        },
      };
    case "return": {
      const member: WorldMember = { ...site.member, role: "standby", following: site.member.configured };
      const back: WorldSite = { ...site, up: true, member };
      return { ...back, agent: freshAgent(model, index, back) };
    }
    case "thaw":
      return { ...site, frozen: false };
    case "drift":
      return { ...site, ahead: site.ahead + detail };
    case "cut":
      return { ...site, cut: true };
    case "heal":
      return { ...site, cut: false };
    case "lose renewal":
      return { ...site, renewals: null };
    case "lose swap":
      return { ...site, swaps: null };
    case "see names":
      return withMember({ older: [], seenAt: site.member.log.length });
    case "quorum":
      return quorumStep(model, site, detail === 1);
    case "poll bypass":
      return bypassStep(model, site, detail);
    case "want": {
      const voters = namesIn(detail & 0xff, model.bounds.sites);
      return withMember({ wanted: { voters, acknowledgements: detail >> 8 } });
    }
    case "copy": {
      const { log, unapplied = 0 } = site.member;
      // The start of a branch counts only once it has been applied, after everything before it.
      const member =
        detail > 0 && model.discardsUnappliedLog
          ? { ...site.member, unapplied: unapplied + 1 }
          : appliedAll(site.member);
      return { ...site, member: { ...member, log: [...log, detail] } };
    }
    case "catch up": {
      const { incomplete: _resolved, ...member } = site.member;
      return { ...site, member };
    }
    case "write":
      return withMember({ log: [...site.member.log, detail] });
    case "rewind":
      return { ...site, member: { ...appliedAll(site.member), log: site.member.log.slice(0, detail) } };
    case "ask for grants":
      return { ...site, grants: nextGrantRequest(site) };
    case "receive grant":
      return {
        ...site,
        grants: site.grants && { ...site.grants, givenBy: site.grants.givenBy | (1 << detail) },
      };
    case "sleep":
      return advanceClock(site, detail);
  }
}

/** The request for the newest renewal, if that has a ticket and no request yet. */
export function nextGrantRequest({ agent, tickets, grants }: WorldSite): WorldSite["grants"] {
  if (agent?.holder.kind !== "holding") return undefined;
  const nonce = agent.holder.pendingAttempts.at(-1)?.nonce;
  const ticket = tickets.find((each) => each.nonce === nonce && nonce !== grants?.nonce);
  return ticket && { nonce: ticket.nonce, epoch: agent.holder.epoch, givenBy: 0 };
}

export const appliedAll = ({ unapplied: _applied, ...member }: WorldMember): WorldMember => member;

/** The worst case: the applier has done nothing. The agent cannot tell, so it doubts every member that had a source. */
function afterRestart(model: Model, member: WorldMember): WorldMember {
  if (!model.discardsUnappliedLog || member.configured === null) return member;
  const log = member.log.slice(0, member.log.length - (member.unapplied ?? 0));
  return { ...appliedAll(member), log, incomplete: true };
}

/** A request stays in flight, but a reply is dropped because its recipient is gone. */
const withoutAnswer = (link: WorldSite[LinkName]): WorldSite[LinkName] =>
  link?.reply === null ? link : null;

/** Advances the site's clock and removes expired tickets and fence entries. */
export function advanceClock(site: WorldSite, ticks: number): WorldSite {
  const clock = site.clock + ticks;
  return {
    ...site,
    clock,
    tickets: site.tickets.filter(({ until }) => until >= clock),
    fence: site.fence.filter(({ until }) => until > clock),
  };
}
