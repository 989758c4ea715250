// `outlast demo`: demonstrates the paper's strongly consistent design and a network partition on this machine, in one
// minute.
import { Command, Option } from "commander";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { demonstrateSiteFailure } from "../../../verify/sessions/demo.ts";
import { objectiveExitCode } from "../../../verify/sessions/format-drills.ts";
import { evidenceOption, seedOption, verboseOption } from "../../options/shared.ts";

function activeActive(): Command {
  return new Command("active-active")
    .description("Partition two sites that both accept writes, and measure how far they diverge")
    .addOption(
      new Option("--conflicts <rule>", "how to resolve conflicting updates to an account")
        .choices(["newest-wins", "as-they-come"])
        .default("newest-wins"),
    )
    .action(async (_options: unknown, command: Command) => {
      const { demonstrateActiveActive } = await import("../../../verify/sessions/demo-active-active.ts");
      process.exitCode = objectiveExitCode(
        await demonstrateActiveActive(command.optsWithGlobals(), interruptSignal()),
      );
    });
}

export function build(): Command {
  return new Command("demo")
    .description("Run a one-minute site failure demo on this machine")
    .addOption(evidenceOption())
    .addOption(seedOption())
    .addOption(verboseOption())
    .action(
      async (options: { readonly evidence?: string; readonly seed?: number; readonly verbose?: boolean }) => {
        process.exitCode = objectiveExitCode(await demonstrateSiteFailure(options, interruptSignal()));
      },
    )
    .addCommand(activeActive());
}
