// `outlast failover`: promotes a standby after the primary has failed; docs/how-to/outage.md.
import type { Command } from "commander";
import type { StoreRebuildRequest } from "../../../core/api/agent-workflows.ts";
import type { FailoverEstimate } from "../../../core/api/failover-estimate.ts";
import { usageError } from "../../../core/outcome.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { type FailoverStrategy, hasSingleVoter, type Plan } from "../../../core/plan/plan.ts";
import { agentClientError, agentsToContact } from "../../../failover/client/call-agent.ts";
import {
  awaitDatabase,
  declareSitesLost,
  type EpochGuard,
  requestStoreRebuild,
} from "../../../failover/client/declare-site-lost.ts";
import {
  failoverStateOf,
  lastOpenedEpoch,
  type LossPreview,
  previewFailover,
} from "../../../failover/client/estimate-failover.ts";
import { querySites } from "../../../failover/client/query-sites.ts";
import type { SiteResponse } from "../../../failover/status/site-response.ts";
import { loadPlan } from "../../../plan/load.ts";
import { loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printJson, printLine, printLines, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { aggregateStatus } from "../../../strategies/status.ts";
import { strategyOf } from "../../../strategies/table.ts";
import {
  type AgentCommandOptions,
  loadOperatedPlan,
  operatorName,
  readTokenFile,
  runWorkflowRequest,
  workflowCommand,
} from "../../agent-requests.ts";
import { confirmWorkloadName, requireWorkloadName } from "../../confirm.ts";
import {
  type FailoverAcknowledgements,
  lostSitesOf,
  requireFailoverReason,
  withAcknowledgementOptions,
} from "../../options/failover.ts";
import { outputOption } from "../../options/shared.ts";
import { linkTimeoutMs, planDelay } from "../../../core/failover/link-timings.ts";

interface Options extends AgentCommandOptions, FailoverAcknowledgements {
  readonly to?: string;
  readonly ifState?: string;
  readonly output: string;
}

const STATUS_TIMEOUT_MS = 3_000;

/** Returns what a declaration of lost sites is sent with, and to whom. Throws OutlastError (exit 2). */
async function prepareDeclaration(plan: Plan, lost: readonly string[], options: Options) {
  const { reason = "", to } = options;
  for (const lostSite of lost) rejectUnknownSites(plan, { "--lost": lostSite });
  rejectUnknownSites(plan, { "--to": to, "--via": options.via });
  if (!hasSingleVoter(plan) && to !== undefined && (options.via ?? to) !== to)
    throw usageError(
      "a recovery is forced by the agent of the site that it promotes",
      "--via",
      "remove --via",
    );
  await loadTlsIdentity(plan, options, null, clock);
  const survivor = agentsToContact(plan, options.via ?? to, undefined).find(([name]) => !lost.includes(name));
  if (survivor === undefined)
    throw agentClientError(
      "UNKNOWN_SITE",
      `every site to contact is declared lost: ${lost.join(", ")}`,
      "--lost",
      "give a surviving data site with --to; a witness has no data, so if only a witness is left, restore a backup",
      2,
    );
  const token = await readTokenFile(options.tokenFile);
  return {
    survivor,
    session: { token, signal: interruptSignal(), print: printLine },
    request: { by: operatorName(options.by), reason, lost: [...lost] },
  };
}

function requestFailover(options: Options, guard: EpochGuard): Promise<void> {
  const { to, allowDataLoss, deposePrimary } = options;
  const request = {
    kind: "failover" as const,
    ...guard,
    ...(to === undefined ? {} : { to }),
    ...(allowDataLoss === true ? { allowDataLoss } : {}),
    ...(deposePrimary === true ? { deposePrimary } : {}),
  };
  return runWorkflowRequest(options, request, to);
}

const hasReplicas = (plan: Plan): boolean =>
  plan.sites.some(({ name }) => strategyOf(plan).drillRules.replicaSites(name).length > 0);

/** With more sites, the agent refuses while its database starts. */
const waitsForDatabase = (plan: Plan): boolean => hasSingleVoter(plan) && hasReplicas(plan);

async function awaitSurvivingDatabase(lost: readonly string[], options: Options): Promise<void> {
  const plan = await loadPlan(options.file);
  if (!waitsForDatabase(plan)) return;
  const { survivor, session } = await prepareDeclaration(plan, lost, options);
  await awaitDatabase({ ...session, print: printProgress }, survivor);
}

async function declareLost(lost: readonly string[], options: Options, guard: EpochGuard): Promise<void> {
  const plan = await loadPlan(options.file);
  const { survivor, session, request } = await prepareDeclaration(plan, lost, options);
  async function failOver(next: EpochGuard): Promise<void> {
    if (hasSingleVoter(plan) || !hasReplicas(plan)) return await requestFailover(options, next);
    // The loss was accepted for the lost sites, and not for a failover from a primary of the new store.
    throw agentClientError(
      "SITE_NOT_BACK",
      `the consensus store has been rebuilt, but another site than ${survivor[0]} is its primary`,
      `site ${survivor[0]}`,
      `see 'outlast status'; to move the primary, run 'outlast switchover --to ${survivor[0]}'`,
      5,
    );
  }
  const declare = (fields: Partial<StoreRebuildRequest>) =>
    declareSitesLost(
      session,
      survivor,
      { ...request, ...guard, ...fields },
      { needsDatabase: waitsForDatabase(plan), run: failOver },
    );
  if (hasSingleVoter(plan))
    return await declare({ lost: lost[0] ?? "", allowDataLoss: options.allowDataLoss === true });

  const { what: possibleLoss } = await requestStoreRebuild(session, survivor, request);
  printLine(possibleLoss);
  if (options.allowDataLoss !== true)
    throw agentClientError(
      "STORE_NOT_FOUNDED",
      "a forced recovery may lose acknowledged writes; nothing was changed",
      `site ${survivor[0]}`,
      `make sure that ${lost.join(", ")} cannot serve clients, then add --allow-data-loss and --workload ${plan.name}`,
      4,
    );
  requireWorkloadName(plan.name, options.workload, "failover");
  if (options.workload === undefined) await confirmWorkloadName(plan.name, session.signal);
  await declare({ workload: plan.name });
}

/** Throws NO_AGENT_ANSWERS (exit 3) unless an agent that the request could go to responds. */
async function observeSites(options: Options) {
  const plan = (await loadOperatedPlan(options, { "--to": options.to })) as Plan<FailoverStrategy>;
  const signal = interruptSignal();
  const responses = await querySites(plan, {
    timeoutMs: linkTimeoutMs(STATUS_TIMEOUT_MS, "request", planDelay(plan)),
    clock,
    signal,
  });
  if (signal.aborted)
    throw agentClientError(
      "INTERRUPTED",
      "interrupted; nothing was changed",
      "outlast failover",
      "run the command again",
      130,
    );
  const asked = responses.filter(({ site }) => site === (options.via ?? options.to ?? site));
  if (asked.some(({ status }) => status.kind === "known")) return { plan, responses };
  throw agentClientError(
    "NO_AGENT_ANSWERS",
    "no agent responds; nothing was changed",
    asked.map(({ site }) => site).join(", "),
    "check that an agent is running and reachable",
    3,
  );
}

async function previewLoss(
  plan: Plan<FailoverStrategy>,
  responses: readonly SiteResponse[],
  options: Options,
): Promise<LossPreview> {
  const lost = lostSitesOf(options);
  if (lost === undefined)
    return previewFailover(
      plan,
      responses,
      aggregateStatus(plan, responses, { wall: clock.wall() }),
      options.deposePrimary,
    );
  const { survivor, session, request } = await prepareDeclaration(plan, lost, options);
  const { what, needsLossAccepted = true } = await requestStoreRebuild(session, survivor, request);
  return { expectedLoss: what, needsReason: true, needsLossAccepted };
}

async function printEstimate(options: Options): Promise<void> {
  const { plan, responses } = await observeSites(options);
  const preview = await previewLoss(plan, responses, options);
  if ("refused" in preview)
    throw agentClientError("WORKFLOW_REFUSED", preview.refused, "--dry-run", "see 'outlast status'", 4);
  const estimate: FailoverEstimate = { state: failoverStateOf(responses), ...preview };
  if (options.output === "json") return printJson(estimate);
  const needed = [
    ...(estimate.needsLossAccepted ? ["--allow-data-loss"] : []),
    ...(estimate.needsDeposePrimary === true ? ["--depose-primary"] : []),
    "--reason",
  ].join(" and ");
  printLines([
    `expected data loss: ${estimate.expectedLoss}`,
    ...(estimate.needsReason ? [`the failover requires ${needed}`] : []),
    `state: ${estimate.state}`,
  ]);
}

/** Returns the epoch that the failover may replace. The agent checks it again, atomically with the start. */
async function requireState(expectedState: string, options: Options): Promise<number> {
  const { responses } = await observeSites(options);
  const state = failoverStateOf(responses);
  if (state === expectedState) return lastOpenedEpoch(responses);
  throw agentClientError(
    "WORKFLOW_REFUSED",
    `the workload's state has changed from ${expectedState} to ${state} since the data loss was estimated; nothing was changed`,
    "--if-state",
    "check whether a failover is still needed, and if so, estimate the loss again",
    4,
  );
}

async function failover(options: Options): Promise<void> {
  const { ifState } = options;
  const lost = lostSitesOf(options);
  requireFailoverReason(options);
  if (lost !== undefined) await awaitSurvivingDatabase(lost, options);
  if (options.dryRun === true) return await printEstimate(options);
  const guard = ifState === undefined ? {} : { lastEpoch: await requireState(ifState, options) };
  await (lost === undefined ? requestFailover(options, guard) : declareLost(lost, options, guard));
}

export function build(): Command {
  const command = workflowCommand("failover", "Promote a standby after the primary has failed").option(
    "--to <site>",
    "site whose agent coordinates the failover; the most advanced standby is promoted",
  );
  const output = outputOption();
  output.description = "output format of --dry-run";
  return withAcknowledgementOptions(command)
    .option("--if-state <state>", "refuse unless the workload is still in the state that --dry-run printed")
    .addOption(output)
    .action(failover);
}
