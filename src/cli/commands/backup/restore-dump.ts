// `outlast restore BACKUP`: restores a dump that any program has written; docs/how-to/restore.md.
import { resolve } from "node:path";
import { problemsExitCode, withJsonProblems } from "../../../core/problem.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { driverEnvironment } from "../../../platform/runtime/directories.ts";
import { printJson, printLine, printProgress } from "../../../platform/runtime/print.ts";
import { persistentInterruptSignal } from "../../../platform/runtime/process.ts";
import { printProblems } from "../../../storage/backup/output/restore-messages.ts";
import { restoreDump } from "../../../verify/rehearsal/restore-dump.ts";
import { type BackupSourceOptions, rehearsalOfBackup } from "../../options/backup-source.ts";

export async function restoreFromDump(
  backup: string | undefined,
  options: BackupSourceOptions & { readonly to: string; readonly output: "text" | "json" },
): Promise<void> {
  const context = {
    ...driverEnvironment(),
    signal: persistentInterruptSignal(),
    clock,
    progress: printProgress,
  };
  const spec = rehearsalOfBackup(backup, options, "outlast restore");
  const restored = await restoreDump(spec, { ...context, directory: resolve(options.to) });
  process.exitCode = problemsExitCode(restored.problems);
  if (options.output === "json") return printJson(withJsonProblems(restored));
  printLine(`restored ${restored.backup} into ${restored.engine} ${restored.version}`);
  for (const addition of restored.additions) printLine(`added, because the backup lacks it: ${addition}`);
  printProblems(restored.problems);
  const state =
    process.exitCode === 0
      ? "the restore is complete and the server is stopped; start it"
      : "the backup is loaded; look into the problems above, and start the server";
  printProgress(`next: ${state} with: ${restored.start}`);
}
