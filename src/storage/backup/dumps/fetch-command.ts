// Gets a backup from the user's own command, or from standard input.
import { createWriteStream } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { formatRepositoryLocation } from "../../../core/backup.ts";
import { usageError } from "../../../core/outcome.ts";
import { maskPasswords } from "../../../core/text/mask-passwords.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { listDirectory, OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import type { DumpContext, DumpPlace, DumpSource } from "./contract.ts";
import { localStore } from "./local-store.ts";
import { fetchLocation } from "./location.ts";
import { namePattern, WHOLE_DIRECTORY } from "./pattern.ts";
import { newWorkDirectory, runTool, writingTo } from "./tools.ts";

const DIRECTORY_VARIABLE = "OUTLAST_FETCH_DIRECTORY";
const SHOWN_LINES = 10;

/** The writer has exited, so the files are final. */
const finishedPlace = (directory: string, name: string | null, context: DumpContext): DumpPlace => ({
  store: { ...localStore(directory, context), showsUnfinishedFiles: false },
  pattern: name === null ? WHOLE_DIRECTORY : namePattern(name),
});

export async function runFetchCommand(
  { command, directory: cwd }: NonNullable<DumpSource["fetch"]>,
  context: DumpContext,
): Promise<DumpPlace> {
  const [files, output] = [await newWorkDirectory(context), await newWorkDirectory(context)];
  // Any user can read a process's arguments, but not its environment. With bash, a failure anywhere in a pipeline counts.
  const shell = ["bash", "-e", "-o", "pipefail", "-c", 'eval "$OUTLAST_FETCH"'];
  const { code, stderr } = await runTool(writingTo(join(output, "output"), shell), context, {
    cwd,
    env: { OUTLAST_FETCH: command, [DIRECTORY_VARIABLE]: files },
    inheritsEnvironment: true,
  });
  if (code === 0)
    return (await listDirectory(files)).length > 0
      ? finishedPlace(files, null, context)
      : finishedPlace(output, "output", context);
  for (const line of stderr.split("\n").filter(Boolean).slice(-SHOWN_LINES))
    context.progress(`fetch: ${maskPasswords(line.replaceAll(/\p{Cc}/gu, ""), [command])}`);
  throw hostCannotTestError(
    `the fetch command exited with code ${code}; its messages are printed only to standard error, because they may contain a key`,
    formatRepositoryLocation(fetchLocation(command)),
    `run the command yourself; it must write the backup to standard output, or into the directory $${DIRECTORY_VARIABLE}`,
  );
}

export async function readStandardInput(context: DumpContext): Promise<DumpPlace> {
  if (process.stdin.isTTY)
    throw usageError(
      "standard input is a terminal",
      "-",
      "pipe a backup into the command, or give its location",
    );
  const directory = await newWorkDirectory(context);
  await pipeline(process.stdin, createWriteStream(join(directory, "stdin"), { mode: OWNER_ONLY }), {
    signal: context.signal,
  });
  return finishedPlace(directory, "stdin", context);
}
