// The process of a backup or restore Job.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parseRepositoryLocation } from "../../../../core/backup.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { fileSize } from "../../../../platform/runtime/files/files.ts";
import { printProgress } from "../../../../platform/runtime/print.ts";
import { connectRepository } from "../../../../storage/backup/repository/connect.ts";
import { POD_DIRECTORIES } from "../../site/pod-files.ts";
import { ConditionError, problemOf } from "../condition-error.ts";
import { type CatalogueContext, commitBackup, inspectHistory, commitRestore } from "./catalogue.ts";
import { copyClaim, installStaged, removeStaged, requireEmptyClaim, stageClaim } from "./claim-files.ts";
import { CLAIMS_DIRECTORY, encodeJobMessage, type JobInput, type JobResult, type JobTask } from "./tasks.ts";

/** Each claim is mounted under its name in `claimsDirectory`. */
export async function performTask(
  context: CatalogueContext,
  task: JobTask,
  claimsDirectory: string,
): Promise<object> {
  const { repository, signal } = context;
  const directoryOf = (claim: string): string => join(claimsDirectory, claim);
  switch (task.kind) {
    case "inspect":
      return await inspectHistory(context, task);
    case "commit":
      return await commitBackup(context, task);
    case "record":
      await commitRestore(context, task);
      return {};
    case "copy": {
      const contents: JobResult<"copy"> = {};
      for (const claim of task.claims)
        contents[claim] = await copyClaim(repository, directoryOf(claim), task.id, signal);
      return contents;
    }
    case "stage":
      for (const claim of task.mustBeEmpty) await requireEmptyClaim(directoryOf(claim));
      try {
        for (const [claim, snapshot] of Object.entries(task.snapshots))
          await stageClaim(repository, directoryOf(claim), snapshot, signal);
      } catch (cause) {
        for (const claim of Object.keys(task.snapshots)) await removeStaged(directoryOf(claim));
        throw cause;
      }
      return {};
    case "install":
      for (const claim of task.claims) await installStaged(directoryOf(claim), signal);
      return {};
    default:
      return task satisfies never;
  }
}

async function performInPod(
  { application, repository: location, task }: JobInput,
  signal: AbortSignal,
): Promise<object> {
  const passwordFile = join(POD_DIRECTORIES.backup, "password");
  if ((await fileSize(passwordFile)) === null)
    throw new ConditionError(
      "BackupPasswordMissing",
      "the Secret of spec.secretName does not exist, or lacks the key password: create it, and keep the password outside the cluster",
    );
  const credentialsFile = join(POD_DIRECTORIES.backup, "credentials");
  const storage = parseRepositoryLocation(
    location,
    (await fileSize(credentialsFile)) === null ? null : credentialsFile,
  );
  if (storage === null) throw new RangeError(`not a repository: ${location}`);
  const repository = await connectRepository({ storage, passwordFile }, signal);
  return await performTask(
    { repository, application, clock, signal, progress: printProgress },
    task,
    CLAIMS_DIRECTORY,
  );
}

/** Returns the exit code. */
export async function runJobProcess(input: JobInput, signal: AbortSignal): Promise<number> {
  const message = await performInPod(input, signal).then(
    (result) => ({ result }),
    (cause: unknown) => ({
      failure: problemOf(signal.aborted ? `the pod of the ${input.task.kind} Job was stopped` : cause),
    }),
  );
  printProgress(JSON.stringify(message));
  await writeFile("/dev/termination-log", encodeJobMessage(message));
  return "result" in message ? 0 : 3;
}
