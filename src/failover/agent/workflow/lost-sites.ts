// Notices that a workflow waits for sites that are lost or stuck. Only one workflow runs at a time, so it would block the
// operator's next one, such as the failover that accepts their loss.
import type { Reading } from "../../../core/outcome.ts";
import { formatPlural } from "../../../core/text/quantities.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { LossAssessment } from "../../state-machine/data-loss/loss-budget.ts";
import { eligibleVoters } from "../../state-machine/regions.ts";
import { type FailoverState, whenReplicaLostNow } from "../../state-machine/site-state.ts";
import { currentWorkflowStep, type WorkflowRecord } from "../../state-machine/workflows/advance.ts";
import { isHandover, siteOfStep } from "../../state-machine/workflows/steps.ts";
import { isWithoutPrimary } from "../lease/loss-decision.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { DataMember } from "../member/data-member.ts";

export interface LostSitesContext {
  readonly decisions: Pick<DecisionLoop, "state">;
  /** The data sites whose agents respond, including this one. */
  readonly respondingSites: () => Promise<readonly string[]>;
  /** The sites that are fenced, whose database is unresponsive, or that report a problem that rules out their promotion. The store's flags are not updated during a failover. */
  readonly brokenSites: () => Promise<readonly string[]>;
  /** The last observation of this site's database. */
  readonly observed: () => Reading<unknown>;
  readonly member: Pick<DataMember, "process">;
  /** Whether some site has a backlog to replay before it can seal, and is making progress. */
  readonly isAnySiteReplaying: () => Promise<boolean>;
  /** Returns null if no estimate is possible now. */
  readonly assessLoss: () => Promise<LossAssessment | null>;
  readonly clock: Clock;
}

/** An agent that restarts misses a probe, so a finding must be repeated after this long. */
const CONFIRM_MS = 10_000;
/**
 * The time that an old primary has to shut down and seal while its agent responds. The switchover holds back an automatic
 * failover meanwhile, which would lose what only that site has.
 */
const OLD_PRIMARY_WAIT_MS = 600_000;
/** The time that a promoted site has to begin serving while no site replays a backlog. A volume may be checked before it is mounted. */
const PROMOTION_WAIT_MS = 600_000;
/** The time that a running database has to accept connections while no site replays a backlog. Crash recovery shows no progress. */
const DATABASE_START_WAIT_MS = 600_000;

interface Finding {
  readonly reason: string;
  /** How long the finding must persist before the workflow ends. */
  readonly waitMs: number;
}

/** Why a step cannot finish although the epoch has opened: the primary has failed since, or this site cannot become its standby. Pure. */
function findInOpenedEpoch(
  workflow: WorkflowRecord,
  state: FailoverState,
  database: "silent" | "starting" | null,
  nowMs: number,
): Finding | null {
  const { site, view, distrustReason } = state;
  const primary = view?.epoch?.value.primary;
  // The lease has already been silent for as long as a failover requires.
  if (isWithoutPrimary(state, 0, nowMs))
    return {
      reason: `the primary ${primary} has stopped renewing its lease: see 'outlast status', and run 'outlast failover' if no site takes over`,
      waitMs: 0,
    };
  const step = currentWorkflowStep(workflow);
  if (primary === site || step === null || siteOfStep(step) !== site) return null;
  if (distrustReason === null && database === null) return null;
  const cause =
    distrustReason === null
      ? "its database does not answer"
      : `its agent has suspended all cluster actions (${distrustReason})`;
  return {
    reason: `${primary} is the primary, but ${site} cannot become its standby, because ${cause}. Fix the cause that 'outlast status' shows, and ${site} rejoins by itself`,
    waitMs: distrustReason === null && database === "starting" ? DATABASE_START_WAIT_MS : CONFIRM_MS,
  };
}

/** The result is called periodically for a slow step, and returns why the workflow must end, or null. */
export function lostSitesCheck(
  context: LostSitesContext,
): (workflow: WorkflowRecord) => Promise<string | null> {
  const { decisions, clock } = context;
  let first: { readonly key: string; readonly atMs: number } | null = null;

  async function find(workflow: WorkflowRecord): Promise<Finding | null> {
    const { request } = workflow;
    const state = decisions.state();
    const { phase, primary = null } = state.view?.epoch?.value ?? {};
    if (phase === "opened") {
      const observed = context.observed();
      // A database that is stopped for a rewind or a clone has no process.
      const isStarting =
        observed.kind === "unknown" &&
        context.member.process() !== null &&
        !(await context.isAnySiteReplaying());
      const database = isUnresponsive(observed) ? "silent" : isStarting ? "starting" : null;
      return findInOpenedEpoch(workflow, decisions.state(), database, clock.nowMs());
    }
    if (phase === "named" && primary !== null) {
      const { acknowledgements, candidateSites, regions } = state.settings;
      const responding = (await context.respondingSites()).filter((name) => candidateSites.includes(name));
      const standbys = eligibleVoters(regions, primary, responding);
      if (whenReplicaLostNow(state) === "block" && standbys.length < acknowledgements)
        return {
          reason: `${primary} was promoted, but refuses clients until ${formatPlural(acknowledgements, "synchronous standby")} can replicate from it, and too few of the possible ones respond. Restore one, and ${primary} starts serving by itself; if the others are lost for good, see 'outlast failover --lost'`,
          waitMs: CONFIRM_MS,
        };
      if (await context.isAnySiteReplaying()) return null;
      const broken = await context.brokenSites();
      if (
        whenReplicaLostNow(state) === "block" &&
        standbys.filter((name) => !broken.includes(name)).length < acknowledgements
      )
        return {
          reason: `${primary} was promoted, but refuses clients until ${formatPlural(acknowledgements, "synchronous standby")} can replicate from it. 'outlast status' shows whether one is still recovering or needs repair, such as 'outlast reinitialise', and ${primary} then starts serving by itself`,
          waitMs: CONFIRM_MS,
        };
      const isPrimaryBroken = broken.includes(primary);
      const symptom = isPrimaryBroken
        ? "its database does not answer or cannot be promoted"
        : `has not begun to serve for ${PROMOTION_WAIT_MS / 60_000} minutes`;
      return {
        reason: `${primary} was chosen as the primary, but ${symptom}. Fix the cause that 'outlast status' shows, and ${primary} starts serving by itself; or run 'outlast fence --site ${primary}' to promote another site`,
        waitMs: isPrimaryBroken ? CONFIRM_MS : PROMOTION_WAIT_MS,
      };
    }
    if (phase !== "sealing" || (await context.isAnySiteReplaying())) return null;
    if ((await context.assessLoss())?.complete !== false) return null;
    const maySeal = isHandover(request.kind) && (await context.respondingSites()).includes(request.from);
    return {
      reason:
        "no site is the primary, and the sites that have sealed may lack acknowledged writes: restore the others, or run 'outlast failover'",
      waitMs: maySeal ? OLD_PRIMARY_WAIT_MS : CONFIRM_MS,
    };
  }

  return async (workflow) => {
    const finding = await find(workflow);
    if (finding === null) {
      first = null;
      return null;
    }
    const key = `${workflow.id} ${workflow.at} ${finding.waitMs} ${finding.reason}`;
    if (first?.key !== key) first = { key, atMs: clock.nowMs() };
    return clock.nowMs() - first.atMs >= finding.waitMs ? finding.reason : null;
  };
}

/** Whether a database runs, but does not answer at all. One that is starting, or is stopped for a clone or a rewind, is making progress. */
export const isUnresponsive = (observed: Reading<unknown>): boolean =>
  observed.kind === "unknown" && observed.isSilent === true;
