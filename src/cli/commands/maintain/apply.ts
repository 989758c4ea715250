// `outlast apply`: changes the plan of a running cluster; docs/how-to/install.md.
import type { Command } from "commander";
import { NO_APPLY_MESSAGE } from "../../../core/api/applied-plan.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { planRefusedError, proposePlan } from "../../../failover/client/apply-plan.ts";
import { analysePlan } from "../../../plan/analysis/analyse.ts";
import { linesOfFinding } from "../../../plan/analysis/output/text.ts";
import { loadPlan, parseAsInstalled, readRunningPlanText } from "../../../plan/load.ts";
import { readJoinToken } from "../../../platform/certificates/join-token.ts";
import { loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { type AgentCommandOptions, openAgentSession, workflowCommand } from "../../agent-requests.ts";
import { confirmChange } from "../../confirm.ts";
import { supportsApply } from "../../../strategies/supports-apply.ts";

interface Options extends AgentCommandOptions {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

async function apply(options: Options): Promise<void> {
  const signal = interruptSignal();
  const { file, certificates } = options;
  const text = await readRunningPlanText(file, (message) => {
    throw planRefusedError(message, file);
  });
  // A plan that is well formed, but whose sites cannot meet its objectives, is one that every site would reject.
  const source = await parseAsInstalled(text, file, false);
  const { document, parsed } = source;
  if (document !== null && "errors" in parsed)
    throw planRefusedError(parsed.errors.map(({ path, message }) => `${path}: ${message}`).join("; "), file);
  const plan = await loadPlan(file);
  rejectUnknownSites(plan, { "--via": options.via });
  if (!supportsApply(plan)) throw planRefusedError(NO_APPLY_MESSAGE, file);
  const { workload = plan.name } = (await readJoinToken(certificates, null)) ?? {};
  if (workload !== plan.name && plan.certificates !== "none")
    throw planRefusedError(
      `the plan belongs to the workload ${plan.name}, but this machine to ${workload}`,
      file,
    );
  await loadTlsIdentity(plan, options, null, clock);
  const { lines, isRunning, carryOut } = await proposePlan(
    await openAgentSession(plan, options, signal),
    plan,
    text,
  );
  for (const line of lines) printLine(line);
  if (carryOut === null) return printLine("Nothing needs to change.");
  const warnings = (await analysePlan(source, file)).findings.filter(({ severity }) => severity !== "note");
  for (const line of warnings.flatMap((finding) => linesOfFinding(file, finding))) printLine(line);
  if (options.dryRun === true) return;
  await confirmChange(options.yes === true || isRunning, "apply", signal);
  await carryOut();
  printLine("The plan is applied.");
}

export function build(): Command {
  return workflowCommand(
    "apply",
    "Change the plan of a running cluster: its objectives, strategy, sites and gateways",
  )
    .option("--dry-run", "only show the difference and its effect on clients")
    .option("--yes", "do not ask for confirmation")
    .action(apply);
}
