// `outlast application-backups`: the controller and the Jobs that back up claims; docs/how-to/application-backups.md.
import { Command } from "commander";
import {
  type BackupControllerOptions,
  runBackupController,
} from "../../../deploy/kubernetes/application-backups/controller.ts";
import { runJobProcess } from "../../../deploy/kubernetes/application-backups/job/perform-task.ts";
import type { JobInput } from "../../../deploy/kubernetes/application-backups/job/tasks.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { withApiServerOptions, withApiServerUrl } from "../../options/api-server.ts";

export function build(): Command {
  const controller = withApiServerOptions(
    new Command("controller").description("Run the controller of a cluster"),
  )
    .requiredOption("--image <image>", "the image of the Jobs")
    .option("--listen <address>", "serve Prometheus metrics on ADDRESS:PORT", "127.0.0.1:7441")
    .action((options: BackupControllerOptions) =>
      runBackupController(withApiServerUrl(options), interruptSignal()),
    );
  const job = new Command("job")
    .description("Perform one task in a Job's pod")
    .argument("<task>", "the task, as the controller encodes it")
    .action(async (task: string) => {
      process.exitCode = await runJobProcess(JSON.parse(task) as JobInput, interruptSignal());
    });
  return new Command("application-backups").addCommand(controller).addCommand(job);
}
