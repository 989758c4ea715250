// What each site counts for: its data, and its vote. Only what somebody who can know it says counts as yes: of a standby's stream
// its primary, of a vote the site's own agent. Whoever is silent is unknown.
import type { AgentStatus } from "../api/agent.ts";
import { awaitedBy } from "../domain/consistency-level.ts";
import { isCold, isEventual, isPromotable, oneSiteVotes, type Plan, siteOf } from "../domain/plan.ts";
import type { Believed } from "./believed.ts";
import { hasTheOthers } from "./exchange.ts";
import { type SiteAnswer, statusOf } from "./site-answer.ts";
import type { Rule, Standing } from "./survival.ts";
import type { Certain } from "./workload-status.ts";

const certain = (is: boolean): Certain => (is ? "yes" : "no");

export function ruleOf(plan: Plan, newest: Believed | null): Rule {
  const { strategy } = plan;
  if (strategy.kind === "distributed")
    return { kind: isEventual(plan) && awaitedBy(plan).copies === 1 ? "any" : "majority" };
  const { primary = null, standbys: voters = null, acknowledgements: now = null } = newest?.record ?? {};
  const { acknowledgements, whenReplicaLost } = strategy;
  const needed = whenReplicaLost === "continue" ? 0 : acknowledgements;
  const oneVotes = oneSiteVotes(plan);
  // It goes on without replicas: whoever streams again does not count until the store says so.
  if (acknowledgements > 0 && now === 0)
    return { kind: "replicated", primary, voters: [], acknowledgements, needed, oneVotes };
  return {
    kind: "replicated",
    primary,
    voters,
    acknowledgements: Math.min(acknowledgements, now ?? acknowledgements),
    needed,
    oneVotes,
  };
}

export function standingsOf(plan: Plan, answers: readonly SiteAnswer[], newest: Believed | null): Standing[] {
  return plan.sites.map(({ name: site, region, witness }) => {
    const status = statusOf(answers, site);
    const vote = plan.strategy.kind === "distributed" ? memberVote(status) : storeVote(status);
    if (witness === true) return { site, region, data: "no", vote };
    if (isEventual(plan)) {
      const data = vote === "yes" ? hasTheOthers(plan, answers, site) : vote;
      return { site, region, data, vote };
    }
    const data = plan.strategy.kind === "distributed" ? vote : dataOf(plan, answers, newest, site);
    return { site, region, data, vote };
  });
}

/** It answers, has nothing, and gets the newest backup when a person asks for a failover. */
export function isColdNow(plan: Plan, answers: readonly SiteAnswer[], site: string): boolean {
  if (!isCold(plan)) return false;
  const status = statusOf(answers, site);
  return status?.member.data === "empty" && status.recovery?.role === "down";
}

/** Of a consensus member: it is in contact with a majority, and no learner. */
function memberVote(status: AgentStatus | null): Certain {
  if (status === null) return "unknown";
  const { observed } = status.member;
  return certain(observed.kind === "known" && observed.value.quorum && observed.value.role !== "learner");
}

function storeVote(status: AgentStatus | null): Certain {
  const inContact = status?.recovery?.store.inContact;
  return inContact === undefined ? "unknown" : certain(inContact === true);
}

function dataOf(plan: Plan, answers: readonly SiteAnswer[], newest: Believed | null, site: string): Certain {
  const own = statusOf(answers, site)?.recovery;
  // It seals nothing and takes nothing over: its log helps nobody until a person looks.
  if (own !== undefined && own.distrust !== null) return "no";
  const primary = newest?.record.primary ?? null;
  const serving = statusOf(answers, primary)?.recovery;
  if (site === primary) return own === undefined ? "unknown" : certain(own.role === "primary");
  // It is neither promoted nor waited for, so it protects nothing.
  if (!isPromotable(siteOf(plan, site)) || own?.applyDelayMs !== undefined) return "no";
  if (isColdNow(plan, answers, site)) return "yes"; // whether there is a backup the repository says
  if (serving?.role !== "primary") {
    // Nobody can tell of its stream; its own word on its log is what there is.
    if (own === undefined || own.role === "primary" || newest?.record.phase !== "opened") return "unknown";
    return certain(own.role === "standby" && own.logEpoch === newest.record.epoch);
  }
  const standby = serving.standbys.find((each) => each.site === site && each.state === "streaming");
  if (standby === undefined) return "no";
  return plan.strategy.kind === "transaction-replication" && plan.strategy.acknowledgements === 0
    ? nearEnough(plan, serving, site)
    : "yes";
}

/** Asynchronous: a standby counts while it lacks no more than the plan allows to be lost. */
function nearEnough(plan: Plan, serving: NonNullable<AgentStatus["recovery"]>, site: string): Certain {
  const allowedMs = Math.min(...plan.objectives.map(({ recoveryPointMs }) => recoveryPointMs));
  const lag = serving.lags?.find((each) => each.site === site);
  if (!Number.isFinite(allowedMs)) return "yes";
  if (lag === undefined || lag.lagMs === null) return "unknown";
  return certain(lag.lagMs <= allowedMs);
}
