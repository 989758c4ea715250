// `outlast application-backups`: the controller and the Jobs that back up claims; docs/how-to/application-backups.md.
import { json } from "node:stream/consumers";
import { Command } from "commander";
import type { BackupControllerOptions } from "../../../deploy/kubernetes/application-backups/controller.ts";
import { runJobProcess } from "../../../deploy/kubernetes/application-backups/job/perform-task.ts";
import type { JobInput } from "../../../deploy/kubernetes/application-backups/job/tasks.ts";
import { interruptSignal, persistentInterruptSignal } from "../../../platform/runtime/process.ts";
import { withApiServerOptions, withApiServerUrl } from "../../options/api-server.ts";
import type { ApplicationDrill } from "../../../deploy/kubernetes/application-backups/drill/start.ts";

export function build(): Command {
  const controller = withApiServerOptions(
    new Command("controller").description("Run the controller of a cluster"),
  )
    .requiredOption("--image <image>", "the image of the Jobs")
    .option("--listen <address>", "serve Prometheus metrics on ADDRESS:PORT", "127.0.0.1:7441")
    .action(async (options: BackupControllerOptions) => {
      const { runBackupController } = await import(
        "../../../deploy/kubernetes/application-backups/controller.ts"
      );
      await runBackupController(withApiServerUrl(options), interruptSignal());
    });
  const job = new Command("job")
    .description("Perform one task in a Job's pod")
    .argument("<task>", "the task, as the controller encodes it")
    .action(async (task: string) => {
      process.exitCode = await runJobProcess(JSON.parse(task) as JobInput, interruptSignal());
    });
  const drill = new Command("drill")
    .description("Measure a drill from inside its lab's network")
    .action(async () => {
      const { measureApplicationDrill } = await import(
        "../../../deploy/kubernetes/application-backups/drill/measure.ts"
      );
      const { printDrills } = await import("../../print-drills.ts");
      const input = (await json(process.stdin)) as ApplicationDrill;
      printDrills([await measureApplicationDrill(input, persistentInterruptSignal())], input.options);
    });
  return new Command("application-backups").addCommand(drill).addCommand(controller).addCommand(job);
}
