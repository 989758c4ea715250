// `outlast failover`: promotes a standby after the primary has failed; docs/how-to/failover.md.
import type { Command } from "commander";
import { definiteError, usageError } from "../../../core/outcome.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { hasSingleVoter } from "../../../core/plan/plan.ts";
import { agentClientError, agentsToContact } from "../../../failover/client/call-agent.ts";
import { declareSitesLost, requestStoreRebuild } from "../../../failover/client/declare-site-lost.ts";
import { loadPlan } from "../../../plan/load.ts";
import { loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import {
  type AgentCommandOptions,
  operatorName,
  readTokenFile,
  runWorkflowRequest,
  workflowCommand,
} from "../../agent-requests.ts";
import { confirmWorkloadName, requireWorkloadName } from "../../confirm.ts";

interface Options extends AgentCommandOptions {
  readonly to?: string;
  readonly allowDataLoss?: boolean;
  /** Site names, separated by commas. */
  readonly lost?: string;
  readonly workload?: string;
}

/** Returns true if the surviving site serves without a further failover. */
async function declareLost(lost: readonly string[], options: Options): Promise<boolean> {
  const signal = interruptSignal();
  const plan = await loadPlan(options.file);
  const { reason, to } = options;
  if (reason === undefined)
    throw agentClientError(
      "REASON_MISSING",
      "--lost requires --reason",
      "--lost",
      "add --reason with an explanation, which is recorded in the history",
      2,
    );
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
  const session = { token: await readTokenFile(options.tokenFile), signal, print: printLine };
  const requester = { by: operatorName(options.by), reason };
  if (hasSingleVoter(plan))
    return await declareSitesLost(session, survivor, { ...requester, lost: lost[0] ?? "" });

  const request = { ...requester, lost: [...lost] };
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
  if (options.workload === undefined) await confirmWorkloadName(plan.name, signal);
  return await declareSitesLost(session, survivor, { ...request, workload: plan.name });
}

export function build(): Command {
  return workflowCommand(
    "failover",
    "Promote a standby after the primary has failed; with --reason, even if the primary is still serving",
  )
    .option("--to <site>", "site whose agent coordinates the failover; the most advanced standby is promoted")
    .option("--allow-data-loss", "proceed even if data loss may exceed the RPO objective; requires --reason")
    .option(
      "--lost <sites>",
      "confirm that these sites, separated by commas, are shut down: one of two, or a majority; requires --reason",
    )
    .option(
      "--workload <name>",
      "with --lost and more than two sites: the workload name, to skip the confirmation prompt",
    )
    .action(async (allOptions: Options) => {
      const { allowDataLoss, reason, lost, workload: _workload, ...options } = allOptions;
      if (allowDataLoss === true && reason === undefined)
        throw definiteError(
          "REASON_MISSING",
          2,
          "--allow-data-loss requires --reason",
          "--allow-data-loss",
          "add --reason with an explanation, which is recorded in the history",
        );
      const { to } = options;
      const optionsWithReason = reason === undefined ? options : { ...options, reason };
      if (
        lost !== undefined &&
        (await declareLost(
          lost.split(",").map((name) => name.trim()),
          allOptions,
        ))
      )
        return;
      const request = {
        kind: "failover" as const,
        ...(to === undefined ? {} : { to }),
        ...(allowDataLoss === true ? { allowDataLoss } : {}),
      };
      await runWorkflowRequest(optionsWithReason, request, to);
    });
}
