// `outlast release`: turns a site's PostgreSQL, whether adopted or created by Outlast, into a standalone server;
// docs/how-to/adopt.md.
import { Command } from "commander";
import { releaseServer, type ReleaseServerOptions } from "../../../deploy/adoption/release.ts";
import { loadPlan } from "../../../plan/load.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { useStandardUmask } from "../../../platform/runtime/standard-environment.ts";
import { confirmChange } from "../../confirm.ts";
import { planOption } from "../../options/shared.ts";

export function build(): Command {
  return new Command("release")
    .description("Turn a site's PostgreSQL into a standalone server that runs without Outlast")
    .requiredOption("--site <site>", "this machine's site in the plan")
    .addOption(planOption("plan file with site addresses"))
    .option("--agent-data <directory>", "the agent's data directory (default: /var/lib/outlast/agent/PLAN)")
    .option("--follow <connection>", "for a standby: connection string of the released primary")
    .option("--to <directory>", "for a server that Outlast initialised or cloned: its new data directory")
    .option("--reason <text>", "release the server even though other sites depend on it as their primary")
    .option("--dry-run", "show what would change, without changing anything")
    .option("--yes", "do not ask for confirmation")
    .action(async (options: ReleaseServerOptions & { readonly file: string; readonly yes?: boolean }) => {
      useStandardUmask();
      const signal = interruptSignal();
      const confirm = () => confirmChange(options.yes === true, "release", signal);
      await releaseServer(await loadPlan(options.file), options, { print: printLine, confirm }, signal);
    });
}
