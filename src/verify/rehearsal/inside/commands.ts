// Starts the user's commands in the environment, and reads the ends of their logs.
import { open, stat } from "node:fs/promises";
import { join } from "node:path";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { ifMissing } from "../../../platform/runtime/files/expected-errors.ts";
import { makeDirectory } from "../../../platform/runtime/files/files.ts";
import { type ManagedProcess, type ProcessExit, startProcess } from "../../../platform/runtime/process.ts";
import type { CommandSpec } from "../spec.ts";
import { LOG_DIRECTORY } from "./protocol.ts";

const TAIL_BYTES = 8_192;
const TAIL_LINES = 20;
const ADD_PATH =
  "the environment has only the system's directories, the restored ones and those in spec.paths: add what is missing";

export const logDirectoryOf = (name: string): Promise<string> => makeDirectory(join(LOG_DIRECTORY, name));

export async function logTail(name: string): Promise<string> {
  await using file = await open(join(LOG_DIRECTORY, name, "log"), "r").catch(ifMissing(null));
  if (file === null) return "";
  const from = Math.max(0, (await file.stat()).size - TAIL_BYTES);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(TAIL_BYTES), 0, TAIL_BYTES, from);
  // The first line may be partial, and so hold a part of a secret that would not be masked.
  const lines = buffer
    .toString("utf8", 0, bytesRead)
    .trimEnd()
    .split("\n")
    .slice(from > 0 ? 1 : 0);
  return lines.slice(-TAIL_LINES).join("\n");
}

export const describeExit = ({ code, signal }: ProcessExit): string =>
  code === null ? `was killed by ${signal}` : `exited with code ${code}`;

/** The command leads a process group of its own, and replaces the log of `logName`. Throws PROGRAM_NOT_STARTED. */
export async function startCommand(
  { argv, directory, env }: CommandSpec,
  logName: string,
): Promise<ManagedProcess> {
  if (!(await stat(directory).catch(ifMissing(null)))?.isDirectory())
    throw definiteError(
      "PROGRAM_NOT_STARTED",
      3,
      `the working directory ${directory} does not exist`,
      directory,
      ADD_PATH,
    );
  await using log = await open(join(await logDirectoryOf(logName), "log"), "w");
  return await startProcess(argv, {
    stdio: ["ignore", log.fd, log.fd],
    cwd: directory,
    env,
    inheritsEnvironment: true,
    detached: true,
  }).catch((cause: unknown) => {
    throw cause instanceof OutlastError ? new OutlastError({ ...cause.failure, next: ADD_PATH }) : cause;
  });
}
