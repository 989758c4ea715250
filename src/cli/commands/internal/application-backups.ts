// `outlast application-backups`: the controller and the Jobs that back up claims; docs/how-to/application-backups.md.
import { json } from "node:stream/consumers";
import { Command } from "commander";
import type { BackupControllerOptions } from "../../../deploy/kubernetes/application-backups/controller.ts";
import { runJobProcess } from "../../../deploy/kubernetes/application-backups/job/perform-task.ts";
import type { JobInput } from "../../../deploy/kubernetes/application-backups/job/tasks.ts";
import { interruptSignal, persistentInterruptSignal } from "../../../platform/runtime/process.ts";
import { withApiServerOptions, withApiServerUrl } from "../../options/api-server.ts";
import type { ApplicationDrill } from "../../../deploy/kubernetes/application-backups/drill/start.ts";
import type { Notifier } from "../../../platform/notify/notifier.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { printProgress } from "../../../platform/runtime/print.ts";

const NOTIFY_POLL_MS = 5_000;

/** The file is a key of an optional Secret, which may be created, changed or deleted at any time. */
const notifyAsIn =
  (file: string): NonNullable<BackupControllerOptions["notify"]> =>
  async (observe, signal) => {
    const { notifierOf } = await import("../../options/notify.ts");
    const { CONTINUOUS } = await import("../../../platform/notify/notifier.ts");
    let [text, notifier]: [string | null, Notifier | null] = [null, null];
    for (; !signal.aborted; await clock.sleep(NOTIFY_POLL_MS, signal)) {
      try {
        const current = await readText(file);
        if (current !== text) {
          [text, notifier] = [current, null];
          if (current !== null)
            notifier = await notifierOf(file, {
              name: "application backups",
              of: "cluster",
              timing: CONTINUOUS,
            });
        }
      } catch (cause) {
        printProgress(`warning: NOTIFY_FAILED ${errorMessage(cause)}`);
      }
      await notifier?.step(observe(), signal);
    }
  };

export function build(): Command {
  const controller = withApiServerOptions(
    new Command("controller").description("Run the controller of a cluster"),
  )
    .requiredOption("--image <image>", "the image of the Jobs")
    .option("--listen <address>", "serve Prometheus metrics on ADDRESS:PORT", "127.0.0.1:7441")
    .option("--notify <file>", "send notifications as this file says, once it exists")
    .action(
      async ({
        notify: file,
        ...options
      }: Omit<BackupControllerOptions, "notify"> & { readonly notify?: string }) => {
        const { runBackupController } = await import(
          "../../../deploy/kubernetes/application-backups/controller.ts"
        );
        await runBackupController(
          { ...withApiServerUrl(options), ...(file === undefined ? {} : { notify: notifyAsIn(file) }) },
          interruptSignal(),
        );
      },
    );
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
