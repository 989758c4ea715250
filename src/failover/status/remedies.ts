// Turns the state that an agent reports, or its silence, into problems with a remedy. Pure.
import { type AgentStatus, reportedEpochOf } from "../../core/api/agent.ts";
import { PORTS } from "../../core/plan/plan.ts";
import { failing, type Problem, unverified, warning } from "../../core/problem.ts";
import { reseedRefusal } from "../state-machine/workflows/reseed-rules.ts";
import type { ReportedEpoch } from "./current-epoch.ts";
import type { SiteResponse } from "./site-response.ts";
import { storeMemberProblem } from "./store-contact.ts";
import type { SiteStatus } from "./workload-status.ts";

const silentAgent = (reason: string): Problem =>
  warning(
    "AGENT_SILENT",
    `the agent does not answer (${reason})`,
    /certificate/i.test(reason)
      ? "run 'outlast certificates renew', copy the site's files to it, and restart its agent"
      : `start or resume 'outlast agent' on that server (its log shows why it stopped), and open port ${PORTS.agent}`,
  );

/** Settings with which a standby could not be promoted, or a server not started again. */
function settingProblems({ member: { observed } }: AgentStatus): Problem[] {
  if (observed.kind === "unknown") return [];
  const { alarms, settings } = observed.value;
  const overridden = alarms.flatMap((alarm) => /^SETTING_OVERRIDDEN (\w+)$/.exec(alarm)?.[1] ?? []);
  const problems = overridden.map((name) =>
    failing(
      "SETTING_OVERRIDDEN",
      `ALTER SYSTEM has set ${name}, which Outlast changes during a failover`,
      `run ALTER SYSTEM RESET ${name} and SELECT pg_reload_conf() there`,
    ),
  );
  if (settings?.broken != null)
    problems.push(
      failing(
        "CONFIGURATION_INVALID",
        `PostgreSQL rejects its configuration and would not start again (${settings.broken})`,
        "correct that line",
      ),
    );
  return problems;
}

/** The site may still be the best one to promote, so this blocks nothing. */
function corruptPageProblems({ site, member: { observed }, recovery }: AgentStatus): Problem[] {
  const { damaged = [] } = observed.kind === "known" ? observed.value : {};
  if (damaged.length === 0) return [];
  const moveFirst = recovery?.role === "primary" ? "'outlast switchover', then " : "";
  const remedy = `run ${moveFirst}'outlast reinitialise ${site} --reason TEXT'`;
  return [unverified("PAGE_CORRUPT", `corrupt page on disk in ${damaged.join(", ")}`, remedy)];
}

const isLoss = ({ code }: Problem): boolean => code === "FILES_LOST";
const isDamage = (problem: Problem): boolean => problem.code === "STORAGE_DAMAGED" || isLoss(problem);

/**
 * Names only commands that would be accepted now, no reseed that would copy the damage, and no switchover after which commits
 * would wait for the damaged site. `standbysNeeded` is the number of standbys without which a primary cannot commit.
 */
export function withStorageRemedies(
  sites: readonly SiteStatus[],
  epoch: ReportedEpoch | null,
  standbysNeeded: number,
): SiteStatus[] {
  const primary = epoch?.primary ?? null;
  const hasSoundPrimary = sites.some(({ site, problems }) => site === primary && !problems.some(isDamage));
  const hasSuccessor = sites.some(({ canTakeOver }) => canTakeOver === "yes");
  const spareStandbyCount = sites.filter(({ role }) => role === "standby").length - 1;
  const whenReplicaLost = standbysNeeded === 0 ? "continue" : "block";
  function remedyAt({ site, problems }: SiteStatus, repair: string): string {
    const reseed = `run 'outlast reinitialise ${site} --reason TEXT'`;
    const isLost = problems.some(isLoss);
    const asStandby = isLost ? reseed : `${repair}, or ${reseed}`;
    if (site === primary) {
      if (!hasSuccessor)
        return `no standby can take over now: ${repair}; if every site has lost them, drop the database or restore a backup (docs/how-to/restore.md)`;
      if (spareStandbyCount < standbysNeeded)
        return `${repair}; a new primary could not commit without this site, so a switchover needs another standby or whenReplicaLost: continue`;
      return `run 'outlast switchover', then ${asStandby}`;
    }
    if (!hasSoundPrimary || epoch === null || primary === null)
      return isLost ? "reseed this site once a site with sound files is the primary" : repair;
    if (reseedRefusal(site, primary, { ...epoch, primary }, whenReplicaLost) === null) return asStandby;
    return isLost
      ? `commits need this standby: bring back another one, or set strategy.whenReplicaLost: continue with 'outlast apply -f PLAN' until the reseed has ended; then ${reseed}`
      : repair;
  }
  return sites.map((site) => ({
    ...site,
    problems: site.problems.map((each) =>
      isDamage(each) ? { ...each, next: remedyAt(site, each.next) } : each,
    ),
  }));
}

/** A primary that answers too slowly may still renew its lease, and a failover without --depose-primary is then refused. */
const lastResort = (site: string, isPrimary: boolean): string =>
  `run 'outlast ${isPrimary ? "failover --depose-primary" : `reinitialise ${site}`} --reason TEXT'`;

/** These are warnings because the conditions already count the site as missing. */
function absenceProblems({ site, member, recovery }: AgentStatus): Problem[] {
  if (recovery === undefined) return [];
  const problems: Problem[] = [];
  if (recovery.store.inContact !== true)
    problems.push(storeMemberProblem(recovery.store.inContact === false));
  if (recovery.distrust?.includes("consensus store") === true)
    problems.push(
      warning(
        "AGENTS_DISAGREE",
        `the agent does not trust the consensus store: ${recovery.distrust}`,
        `on this site, run 'outlast unfence --site ${site} --reason TEXT'; if a host was restored from a snapshot, first see "After restoring the consensus store" in docs/how-to/failover.md`,
      ),
    );
  if (member.data === "empty" || recovery.role === "witness" || recovery.doing !== null) return problems;
  if (member.observed.kind === "unknown")
    problems.push(
      warning(
        "DATABASE_DOWN",
        `the database does not answer (${member.observed.reason})`,
        `correct what member.log in the agent's directory reports; if it cannot be repaired, ${lastResort(site, reportedEpochOf({ recovery })?.primary === site)}`,
      ),
    );
  return problems;
}

/**
 * If `isExplained`, the agent has already reported a blocking problem that is more specific than "the database is down".
 */
export function stateProblems(
  responses: readonly SiteResponse[],
  site: string,
  isExplained: boolean,
): Problem[] {
  const status = responses.find((response) => response.site === site)?.status;
  if (status === undefined) return [];
  if (status.kind === "unknown") return [silentAgent(status.reason)];
  return [
    ...settingProblems(status.value),
    ...corruptPageProblems(status.value),
    ...(isExplained ? [] : absenceProblems(status.value)),
  ];
}
