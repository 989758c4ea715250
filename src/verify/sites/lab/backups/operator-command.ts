// Runs a command to completion on a lab machine, as an operator would. Its output is saved in the evidence as the
// process's log.
import { OutlastError } from "../../../../core/outcome.ts";
import { hasSingleVoter, type Plan } from "../../../../core/plan/plan.ts";
import { LAB_PLAN_FILE } from "../../../lab/supervisor/supervisor.ts";
import { logNameOf } from "../../../lab/supervisor/host.ts";
import { LAB_TOKEN_FILE } from "../../../lab/lab-config.ts";
import { parseErrorReport } from "../../../lab/start-lab.ts";
import { startDrillProcess } from "../drill-process.ts";
import type { LabDrillContext } from "../request.ts";

interface OperatorCommandResult {
  readonly code: number | null;
  readonly output: string;
}

/** Redirects standard output to standard error, because the lab expects only events on standard output. */
const STDOUT_TO_STDERR = ["sh", "-c", 'exec "$@" >&2', "sh"] as const;

/** Like `runOperatorCommand`, but the command must succeed. Otherwise it throws the command's own error. */
export async function runOperatorCommandOk(
  ...command: Parameters<typeof runOperatorCommand>
): Promise<string> {
  const { code, output } = await runOperatorCommand(...command);
  if (code === 0) return output;
  const [host, name] = command;
  throw new OutlastError(
    parseErrorReport(output) ?? {
      code: "COMMAND_FAILED",
      definite: true,
      what: `'outlast ${name}' ${code === null ? "was terminated by a signal" : `failed with exit code ${code}`}`,
      where: host,
      next: `check its output, ${logNameOf(host, name)}.log, in the drill's evidence directory`,
    },
  );
}

/** Builds the first three arguments of `runOperatorCommand` for a command that contacts the agents from a client region. */
export function fromClientRegion(
  verb: string,
  args: readonly string[],
  { plan, outlast }: Pick<LabDrillContext, "plan" | "outlast">,
): [host: string, name: string, argv: readonly string[]] {
  const identityArguments = ["--token-file", LAB_TOKEN_FILE, "--by", "drill"];
  return [
    `clients/${plan.regions[0]?.name}`,
    verb,
    outlast(verb, "-f", LAB_PLAN_FILE, ...args, ...identityArguments),
  ];
}

/** The options of `outlast failover` after a site failure. Two sites have no majority, so the site is declared lost. */
export const failoverOptions = (plan: Plan, fault: string, lostSite: string, to: string): string[] => [
  "--to",
  to,
  "--reason",
  `drill ${fault}: ${lostSite} is lost`,
  ...(hasSingleVoter(plan) ? ["--lost", lostSite, "--allow-data-loss"] : []),
];

/** The options of `outlast failover` after the loss of all sites but `to`. */
export function forcedRecoveryOptions(plan: Plan, fault: string, to: string): string[] {
  const lost = plan.sites.flatMap(({ name }) => (name === to ? [] : [name])).join(",");
  return [
    "--to",
    to,
    "--lost",
    lost,
    "--reason",
    `drill ${fault}`,
    "--allow-data-loss",
    "--workload",
    plan.name,
  ];
}

/** `name` is the process name, which must be unique in the lab. Throws after `withinMs`. */
export async function runOperatorCommand(
  host: string,
  name: string,
  argv: readonly string[],
  withinMs: number,
  context: Pick<LabDrillContext, "lab" | "signal">,
): Promise<OperatorCommandResult> {
  const command = await startDrillProcess({ host, name }, [...STDOUT_TO_STDERR, ...argv], context);
  const { code } = await command.exited(withinMs);
  return { code, output: (await command.output("log")).trim() };
}
