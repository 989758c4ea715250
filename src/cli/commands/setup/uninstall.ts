// `outlast uninstall`: removes what `outlast install` created on this machine, and nothing else;
// docs/how-to/install.md.
import { Command, Option } from "commander";
import { uninstallFromThisMachine, type UninstallOptions } from "../../../deploy/systemd/uninstall.ts";
import { printLine } from "../../../platform/runtime/print.ts";

export function build(): Command {
  return new Command("uninstall")
    .description("Remove what 'outlast install' created on this machine, keeping the data")
    .option("--with-data <workload>", "also delete the data; give the workload name as confirmation")
    .addOption(
      new Option(
        "--schedule <name>",
        "remove only the timers of the plan or rehearsal with this name",
      ).conflicts("withData"),
    )
    .addOption(
      new Option("--watch <name>", "remove only this watcher, and its data in the database").conflicts([
        "withData",
        "schedule",
      ]),
    )
    .option("--dry-run", "show what would change, without changing anything")
    .action((options: UninstallOptions) => uninstallFromThisMachine(options, printLine));
}
