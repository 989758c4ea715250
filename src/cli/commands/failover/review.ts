// `outlast review`: records that an operator has reviewed a data loss beyond the RPO objective, and the sites' saved data.
import type { Command } from "commander";
import { AGENT_ROUTES } from "../../../core/api/agent-routes.ts";
import { lossReviewResponseSchema } from "../../../core/api/agent-workflows.ts";
import { definiteError } from "../../../core/outcome.ts";
import { submitToAnyAgent } from "../../../failover/client/call-agent.ts";
import { describeRemoval } from "../../../failover/state-machine/workflows/loss-review.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import {
  type AgentCommandOptions,
  loadOperatedPlan,
  openAgentSession,
  workflowCommand,
} from "../../agent-requests.ts";

async function review(options: AgentCommandOptions): Promise<void> {
  const { reason = "" } = options;
  if (reason.trim() === "")
    throw definiteError(
      "REASON_MISSING",
      2,
      "a review requires --reason",
      "outlast review",
      "add --reason with what was done about the lost writes, which is recorded in the history",
    );
  const signal = interruptSignal();
  const plan = await loadOperatedPlan(options);
  const { agents, token, excessRoundTripMs, requester, print } = await openAgentSession(
    plan,
    options,
    signal,
  );
  const request = { token, excessRoundTripMs, payload: { ...requester, reason } };
  const { epochs, removals, uncheckedSites } = lossReviewResponseSchema.parse(
    await submitToAnyAgent(agents, AGENT_ROUTES.reviewLoss.path, request, "WORKFLOW_REFUSED", signal),
  );
  print(
    epochs.length === 0
      ? "no data loss awaits a review"
      : `recorded the review of the data loss of epoch ${epochs.join(", ")}`,
  );
  for (const removal of removals) print(describeRemoval(removal));
  if (removals.length > 0) print("to keep any of these, move it elsewhere before then");
  for (const site of uncheckedSites)
    print(`${site} did not list its saved data, and keeps it until a later review`);
}

export function build(): Command {
  return workflowCommand(
    "review",
    "Record that you have reviewed a data loss beyond the RPO objective, so that the status no longer fails, and let the sites remove their saved divergent data after seven days; requires --reason",
  ).action(review);
}
