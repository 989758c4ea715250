// `outlast adopt`: makes an existing PostgreSQL server a site's member, in place; docs/how-to/adopt.md.
import { Command } from "commander";
import { adoptServer, type AdoptServerOptions } from "../../../deploy/adoption/adopt.ts";
import { loadAddressedPlan } from "../../../plan/load.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { useStandardUmask } from "../../../platform/runtime/standard-environment.ts";
import { confirmChange } from "../../confirm.ts";
import { certificatesOption, joinOption, planOption } from "../../options/shared.ts";

export function build(): Command {
  return new Command("adopt")
    .description("Adopt an existing PostgreSQL server, leaving its data in place")
    .requiredOption("--data <directory>", "the server's data directory")
    .requiredOption("--site <site>", "this machine's site in the plan")
    .addOption(planOption("plan file with site addresses"))
    .option("--agent-data <directory>", "the agent's data directory (default: /var/lib/outlast/agent/PLAN)")
    .addOption(certificatesOption())
    .addOption(joinOption())
    .option("--dry-run", "show what would change, without changing anything")
    .option("--yes", "do not ask for confirmation")
    .action(async (options: AdoptServerOptions & { readonly yes?: boolean }) => {
      useStandardUmask();
      const signal = interruptSignal();
      const confirm = () => confirmChange(options.yes === true, "adopt", signal);
      await adoptServer(
        await loadAddressedPlan(options.file),
        options,
        { print: printLine, confirm },
        signal,
      );
    });
}
