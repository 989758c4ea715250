// Runs the programs that fetch, decrypt and unpack a backup.
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { definiteError, orThrow, type OutlastError, usageError } from "../../../core/outcome.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { withParentDeathSignal } from "../../../platform/linux/parent-death-signal.ts";
import { provideSystemTools, type SystemToolName } from "../../../platform/provisioning/system-tools.ts";
import {
  type CommandResult,
  findExecutable,
  runCommand,
  type RunCommandOptions,
} from "../../../platform/runtime/process.ts";
import type { DumpContext } from "./contract.ts";

export const TRANSFER_WITHIN_MS = 7 * 86_400_000;
const NO_SPACE = /No space left on device|Disk quota exceeded|disk full/i;

export const newWorkDirectory = ({ workDirectory }: DumpContext): Promise<string> =>
  mkdtemp(join(workDirectory, "part-"));

/** Throws TOOLS_MISSING. */
export const provideTool = async (
  name: SystemToolName,
  { cacheDirectory, signal, progress }: DumpContext,
): Promise<string> =>
  orThrow(await provideSystemTools([name], cacheDirectory, signal, progress)).paths[name] ?? name;

/** For a program that does not work from an unpacked package. */
export async function requireInstalled(name: string, packageName: string, where: string): Promise<string> {
  const path = await findExecutable(name);
  if (path !== null) return path;
  throw definiteError(
    "TOOLS_MISSING",
    3,
    `${name} is not on PATH`,
    where,
    `install the package ${packageName}`,
  );
}

/** Pure. */
export const writingTo = (file: string, argv: readonly string[]): string[] => [
  "sh",
  "-c",
  'exec "$@" >"$0"',
  file,
  ...argv,
];

export const noSpaceError = ({ workDirectory }: DumpContext): OutlastError =>
  definiteError(
    "DISK_FULL",
    3,
    "the backup is larger than the free disk space when it is fetched and unpacked",
    workDirectory,
    "free disk space, or use another file system",
  );

export const ambiguousBackupError = (ambiguity: string, where: string, remedy: string): OutlastError =>
  usageError(`Outlast cannot tell which files are the newest backup: ${ambiguity}`, where, remedy);

/** Throws if the disk is full or the program was killed, because neither says anything about the backup. */
export async function runTool(
  argv: readonly string[],
  context: DumpContext,
  options: RunCommandOptions = {},
): Promise<CommandResult> {
  const result = await runCommand(withParentDeathSignal(argv, "KILL"), {
    signal: context.signal,
    timeoutMs: TRANSFER_WITHIN_MS,
    killsChildren: true,
    ...options,
  });
  if (result.code !== 0 && NO_SPACE.test(result.stderr)) throw noSpaceError(context);
  if (result.code !== null) return result;
  throw hostCannotTestError(
    `a program that was reading the backup was killed by ${result.signal}`,
    context.workDirectory,
    "check free memory, and repeat the command",
  );
}

/** The first line of a program's error output, without control characters. */
export const failureReason = ({ code, stderr }: CommandResult): string =>
  stderr
    .trim()
    .split("\n", 1)[0]
    ?.replaceAll(/\p{Cc}/gu, "")
    .slice(0, 300) || `exit code ${code}`;
