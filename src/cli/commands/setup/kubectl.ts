// `kubectl outlast`: shows and operates a plan with rights in its namespace alone; docs/how-to/kubernetes.md.
import { userInfo } from "node:os";
import { Command, Option } from "commander";
import { usageError } from "../../../core/outcome.ts";
import { hasSingleVoter, type Plan } from "../../../core/plan/plan.ts";
import {
  type KubectlOptions,
  kubectlWith,
  planNameFrom,
  readPlanResource,
} from "../../../deploy/kubernetes/teams/plugin/kubectl.ts";
import { planReport } from "../../../deploy/kubernetes/teams/plugin/plan-report.ts";
import { requestFailover } from "../../../deploy/kubernetes/teams/plugin/request-failover.ts";
import { submitRequest } from "../../../deploy/kubernetes/teams/plugin/submit-request.ts";
import type { RequestKind } from "../../../deploy/kubernetes/teams/requests/request-kinds.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { printJson, printLines } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { confirmChange, confirmWorkloadName, requireWorkloadName } from "../../confirm.ts";
import {
  type FailoverAcknowledgements,
  lostSitesOf,
  requireFailoverReason,
  withAcknowledgementOptions,
} from "../../options/failover.ts";
import { outputOption } from "../../options/shared.ts";
import { parseTimeOption } from "../../options/time.ts";

type Options = KubectlOptions & Readonly<Record<string, unknown>>;

const append = (text: string, previous: readonly string[] = []): readonly string[] => [...previous, text];

async function status(plan: string, options: Options): Promise<void> {
  const resource = await readPlanResource(kubectlWith(options, interruptSignal()), planNameFrom(plan));
  const { lines, exitCode } = planReport(resource, systemClock.wall());
  if (options["output"] === "json") printJson(resource["status"] ?? {});
  else printLines(lines);
  process.exitCode = exitCode;
}

/** The options that are not about kubectl have the names of the request's fields. */
function submit(
  kind: RequestKind,
  plan: string,
  options: Options,
  signal = interruptSignal(),
): Promise<void> {
  const { namespace: _namespace, context: _context, kubeconfig: _kubeconfig, wait, ...fields } = options;
  const request = { kind, spec: { plan: planNameFrom(plan), ...fields }, wait: wait === true };
  return submitRequest(kubectlWith(options, signal), request, signal);
}

async function failover(
  argument: string,
  options: KubectlOptions & FailoverAcknowledgements & { readonly to?: string },
): Promise<void> {
  const signal = interruptSignal();
  const plan = planNameFrom(argument);
  const { to, reason, allowDataLoss, deposePrimary, dryRun, workload } = options;
  const lost = lostSitesOf(options);
  requireFailoverReason(options);
  const kubectl = kubectlWith(options, signal);
  const { sites } = (await readPlanResource(kubectl, plan))["spec"] as Pick<Plan, "sites">;
  const isForced = lost !== undefined && !hasSingleVoter({ sites });
  if (isForced && allowDataLoss === true && dryRun !== true)
    requireWorkloadName(plan, workload, "kubectl failover");
  const submission = {
    spec: { plan, to, lost, reason, allowDataLoss, deposePrimary, dryRun },
    localUserName: () => userInfo().username,
    async agree() {
      if (isForced && workload === undefined) await confirmWorkloadName(plan, signal);
    },
  };
  await requestFailover(kubectl, submission, signal);
}

async function restore(plan: string, options: Options): Promise<void> {
  const signal = interruptSignal();
  const {
    query,
    rowsInto,
    user,
    passwordSecret,
    table,
    changedBy,
    assumeUpdated,
    triggers,
    dryRun,
    yes,
    ...others
  } = options;
  const hasRowOptions = [
    rowsInto,
    user,
    passwordSecret,
    table,
    changedBy,
    assumeUpdated,
    triggers,
    dryRun,
  ].some((each) => each !== undefined);
  if (hasRowOptions && [rowsInto, user, passwordSecret].includes(undefined))
    throw usageError(
      "the options for copying rows are incomplete",
      "kubectl outlast restore",
      "give --rows-into, --user and --password-secret",
    );
  if (hasRowOptions && dryRun !== true)
    await confirmChange(yes === true, "kubectl restore --rows-into", signal);
  const [name, key = "password"] = String(passwordSecret).split("/");
  const rows = {
    database: rowsInto,
    user,
    passwordSecret: { name, key },
    tables: table,
    changedBy,
    assumeUpdated,
    triggers,
    dryRun,
  };
  await submit(
    "RestoreRequest",
    plan,
    { ...others, queries: query, ...(hasRowOptions ? { rows } : {}) },
    signal,
  );
}

export function build(): Command {
  const plugin = new Command("kubectl").description(
    "Show or operate a plan in a Kubernetes cluster; also runs as 'kubectl outlast'",
  );
  const add = (name: string, description: string): Command =>
    plugin
      .command(name)
      .description(description)
      .argument("<plan>", "name of the RecoveryPlan")
      .option("-n, --namespace <namespace>", "the plan's namespace (default: that of the context)")
      .option("--context <context>", "kubeconfig context")
      .option("--kubeconfig <path>", "kubeconfig file");
  const request = (name: string, description: string): Command =>
    add(name, description).option("--no-wait", "print the request's name instead of waiting for its result");
  add("status", "Show a plan's conditions (exit code 1 if it is unhealthy, 5 if that is unknown)")
    .addOption(outputOption())
    .action(status);
  request("switchover", "Move the primary to another site without data loss")
    .option("--to <site>", "the new primary (default: the eligible standby with the least lag)")
    .option("--reason <text>", "reason to record in the history")
    .action((plan: string, options: Options) => submit("SwitchoverRequest", plan, options));
  withAcknowledgementOptions(
    add("failover", "Promote a standby after the primary has failed; run it in a surviving cluster")
      .option("--to <site>", "refuse unless this is the cluster's site")
      .option("--reason <text>", "reason to record in the history"),
  ).action(failover);
  request("backup", "Take a full backup now")
    .option("--name <name>", "label for this backup, such as before-migration")
    .action((plan: string, options: Options) => submit("BackupRequest", plan, options));
  request(
    "restore",
    "Restore a backup into a new claim, and optionally copy lost rows into the live database",
  )
    .option("--target-time <time>", "restore to this time (default: the latest)", parseTimeOption)
    .option("--target-query <database: query>", "restore to the last point at which this query returned true")
    .option("--exhaustive", "make --target-query check every commit or backup instead of a sample")
    .option("--backup <name>", "restore this base backup (id or name); with a target, start from it")
    .option("--timeline <timeline>", "follow this timeline (default: the one that was primary at the target)")
    .option(
      "--query <database: query>",
      "run this validation query on the restored database (repeatable)",
      append,
    )
    .option("--storage <size>", "size of the claim (default: that of the site's volume)")
    .option("--rows-into <database>", "copy the rows that this live database lacks from the restored one")
    .option("--user <user>", "database user who writes the rows")
    .option("--password-secret <name[/key]>", "Secret with that user's password (default key: password)")
    .option(
      "--table <table>",
      "copy only this table's rows, optionally with a condition (repeatable)",
      append,
    )
    .option(
      "--changed-by <transaction>",
      "also revert the rows that this transaction modified, or 'all' (repeatable)",
      append,
    )
    .option(
      "--assume-updated <table>",
      "treat this table's changed rows as updated, not replaced (repeatable)",
      append,
    )
    .addOption(
      new Option("--triggers <mode>", "whether to fire user-defined triggers").choices(["run", "off"]),
    )
    .option("--dry-run", "restore, but only list the rows that would be copied")
    .option("--yes", "copy the rows without asking for confirmation")
    .action(restore);
  request("restart", "Replace this cluster's pod of the plan, to apply a changed plan or image")
    .option("--force", "do not wait until the workload is healthy")
    .action((plan: string, options: Options) => submit("RestartRequest", plan, options));
  request("review", "Record that you have reviewed a data loss beyond the RPO objective")
    .requiredOption("--reason <text>", "what was done about the lost writes, to record in the history")
    .action((plan: string, options: Options) => submit("ReviewRequest", plan, options));
  request(
    "secure",
    "Move a running workload of release 0.1.0 to TLS, and replace the exposed secrets",
  ).action((plan: string, options: Options) => submit("SecureRequest", plan, options));
  return plugin;
}
