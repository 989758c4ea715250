// `outlast config`: sets, unsets and shows PostgreSQL settings on all sites; docs/how-to/operate.md.
import { sharedAgentToken } from "../../../platform/certificates/join-token.ts";
import { Command } from "commander";
import { settingName, settingValue } from "../../../core/api/operations.ts";
import type { SettingChanges } from "../../../core/failover/setting-changes.ts";
import { agentClientError, agentsToContact } from "../../../failover/client/call-agent.ts";
import { formatSiteSettings, querySettings } from "../../../failover/client/settings.ts";
import { printJson, printLines } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import {
  agentCommand,
  type AgentCommandOptions,
  loadOperatedPlan,
  readTokenFile,
  runOperationRequest,
  workflowCommand,
} from "../../agent-requests.ts";
import { outputOption } from "../../options/shared.ts";

const usage = (message: string) =>
  agentClientError("USAGE", message, "outlast config", "see 'outlast config --help'", 2);

function nameFrom(text: string): string {
  const name = text.trim().toLowerCase();
  if (!settingName.safeParse(name).success) throw usage(`"${text}" is not the name of a setting`);
  return name;
}

/** Everything after the first "=" is the value, exactly as typed. */
function assignmentsFrom(args: readonly string[]): SettingChanges {
  const changes = new Map<string, string>();
  for (const arg of args) {
    const at = arg.indexOf("=");
    if (at < 0) throw usage(`expected NAME=VALUE, but got "${arg}"`);
    const name = nameFrom(arg.slice(0, at));
    const value = settingValue.safeParse(arg.slice(at + 1));
    if (!value.success) throw usage(`${name}: ${value.error.issues[0]?.message}`);
    if (changes.has(name)) throw usage(`${name} is given twice`);
    changes.set(name, value.data);
  }
  return Object.fromEntries(changes);
}

async function show(args: readonly string[], options: AgentCommandOptions & { readonly output: string }) {
  const names = args.map(nameFrom);
  const signal = interruptSignal();
  const plan = await loadOperatedPlan(options);
  const token = options.tokenFile === undefined ? sharedAgentToken() : await readTokenFile(options.tokenFile);
  const sites = await querySettings(agentsToContact(plan, options.via, undefined), names, token, signal);
  const responses = sites.filter((site) => "settings" in site);
  if (options.output === "json") printJson({ sites });
  else printLines(formatSiteSettings(responses));
  const errors = sites.flatMap((each) => ("error" in each ? [`${each.site}: ${each.error}`] : []));
  if (errors.length > 0)
    throw agentClientError(
      "SETTINGS_NOT_READ",
      errors.join("; "),
      `plan ${plan.name}`,
      "see 'outlast status'",
      3,
    );
  const isDefined = (name: string) =>
    responses.some(({ settings }) => settings.some((each) => each.name === name && each.value !== null));
  const unknown = names.find((name) => !isDefined(name));
  if (unknown !== undefined) throw usage(`no site has a setting "${unknown}"`);
}

export function build(): Command {
  return new Command("config")
    .description("Change or show PostgreSQL settings on all sites")
    .addCommand(
      workflowCommand("set", "Check settings on every site, then apply them to all sites")
        .argument("<NAME=VALUE...>", "a value as in postgresql.conf, without the quotes around it")
        .action((args: string[], options: AgentCommandOptions) =>
          runOperationRequest(options, { kind: "config", changes: assignmentsFrom(args) }),
        ),
    )
    .addCommand(
      workflowCommand(
        "unset",
        "Return settings to the value in postgresql.conf, or to the default, on all sites",
      )
        .argument("<NAME...>", "the settings to reset")
        .action((args: string[], options: AgentCommandOptions) =>
          runOperationRequest(options, {
            kind: "config",
            changes: Object.fromEntries(args.map((arg) => [nameFrom(arg), null])),
          }),
        ),
    )
    .addCommand(
      agentCommand(
        "show",
        "Show each site's value of the named settings, or of all that 'config set' has set",
      )
        .argument("[NAME...]", "the settings to show")
        .addOption(outputOption())
        .action(show),
    );
}
