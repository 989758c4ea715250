// `outlast route`: shows a running balancer's route and its reasons, and drains or enables a site.
import { Command } from "commander";
import { stringify } from "yaml";
import { usageError } from "../../../core/outcome.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { planBalancers, selectBalancers } from "../../../network/balancer/balancer-client.ts";
import * as drains from "../../../network/balancer/drains/request-drain.ts";
import * as explanation from "../../../network/balancer/explain/request-explanation.ts";
import { fetchBalancerStatus, formatBalancerStatus } from "../../../network/balancer/status-client.ts";
import { loadRoutingPlan } from "../../../plan/load.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { type CertificatesOption, loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { printJson, printLine, printLines, printProgress } from "../../../platform/runtime/print.ts";
import { operatorName, withRequesterOptions } from "../../agent-requests.ts";
import { certificatesOption, outputOption, planOption } from "../../options/shared.ts";

interface Options extends CertificatesOption, Partial<Pick<drains.DrainOrder, "by" | "reason" | "force">> {
  readonly file?: string;
  readonly from?: string;
  readonly output: "text" | "json" | "yaml";
}

/** `-f` is checked here, because Commander would require a mandatory option of `route` before its subcommands too. */
async function loadPlanAndIdentity(options: Options): Promise<RoutingPlan> {
  if (options.file === undefined)
    throw usageError("required option '-f, --file <plan>' not specified", "outlast route", "name the plan");
  const plan = await loadRoutingPlan(options.file);
  await loadTlsIdentity(plan, options, null, systemClock);
  return plan;
}

function print({ output }: Options, value: unknown, lines: readonly string[]): void {
  if (output === "text") printLines(lines);
  else if (output === "json") printJson(value);
  else printLine(stringify(value).trimEnd());
}

async function show(options: Options): Promise<void> {
  const plan = await loadPlanAndIdentity(options);
  const status = await fetchBalancerStatus(selectBalancers(plan, options.from));
  print(options, status, formatBalancerStatus(status, plan));
  if (status.planes.some(({ problem }) => problem != null)) process.exitCode = 1;
  else if (status.route === null) process.exitCode = 5;
}

async function explain(options: Options & explanation.ExplainOptions): Promise<void> {
  const explained = await explanation.requestExplanation(await loadPlanAndIdentity(options), options);
  print(options, explained, explanation.formatExplanation(explained));
}

const drainAction = (action: drains.DrainOrder["action"]) => async (site: string, options: Options) => {
  const plan = await loadPlanAndIdentity(options);
  const order = { action, site, by: operatorName(options.by), reason: options.reason, force: options.force };
  const record = await drains.requestDrain(plan, selectBalancers(plan, undefined), order);
  printProgress("The request is recorded. Waiting for the balancers to apply it.");
  const result = await drains.confirmDrain(record, planBalancers(plan), systemClock);
  print(options, drains.drainResultJson(result), drains.formatDrainResult(plan, result));
  drains.requireConfirmedDrain(result);
};

const routeCommand = (name: string, description: string): Command =>
  new Command(name)
    .description(description)
    .addOption(planOption("plan file with site addresses").makeOptionMandatory(name !== "route"))
    .addOption(certificatesOption())
    .addOption(outputOption(["text", "json", "yaml"]));

export function build(): Command {
  const drain = routeCommand(
    "drain",
    "Stop sending new clients to a site (exit code 0 once every balancer confirms it)",
  )
    .argument(
      "<site>",
      "site to drain; its connections stay open, and it remains the last resort if all others fail",
    )
    .option("--force", "drain the site although some clients have no other; requires --reason")
    .action(drainAction("drain"));
  const enable = routeCommand("enable", "Send clients to a drained site again")
    .argument("<site>", "site to enable")
    .action(drainAction("enable"));
  const explainCommand = routeCommand(
    "explain",
    "Show the DNS answer for a client, with the rules and facts behind it",
  )
    .requiredOption("--client <address>", "IP address of the client, or of the resolver that it uses")
    .option("--resolver <address>", "the client's resolver, if that sends an EDNS client subnet")
    .option("--name <hostname>", "name to look up (default: the plan's hostname)")
    .option("--from <site>", "query only this site's DNS server")
    .action(explain);
  return routeCommand(
    "route",
    "Show which sites each client region is routed to, and why (exit code 1 if the route cannot be applied; `status` checks health)",
  )
    .option("--from <balancer>", "query this balancer: SITE or gateway/REGION")
    .enablePositionalOptions()
    .addCommand(withRequesterOptions(drain))
    .addCommand(withRequesterOptions(enable))
    .addCommand(explainCommand)
    .action(show);
}
