// Verifies that the binaries which a promotion, a rewind or a restart will need are still installed and still run.
import { failing, type Problem } from "../../../core/problem.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { executableStamp } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";

/** A removed library changes nothing about the binary's file, so each binary is also run this often. */
const RUN_EVERY_MS = 300_000;

export interface RequiredBinary {
  readonly path: string;
  /** A command that exits with 0 if the binary works. If null, only the file's presence is checked. */
  readonly testCommand: readonly string[] | null;
}

const unusable = (path: string, reason: string): Problem =>
  failing("PROGRAM_UNUSABLE", `${path} ${reason}`, "reinstall the package that provides it");

/** Returns the check. Its result is null if time runs out, and the next run continues with the remaining binaries. */
export function newBinaryCheck(
  binaries: readonly RequiredBinary[],
  clock: Clock,
): (signal: AbortSignal) => Promise<Problem[] | null> {
  const lastPassed = new Map<string, { readonly stamp: string; readonly atMs: number }>();

  async function problemOf(
    { path, testCommand }: RequiredBinary,
    signal: AbortSignal,
  ): Promise<Problem | null> {
    const stamp = await executableStamp(path);
    if (stamp === null) return unusable(path, "is missing or not executable");
    const last = lastPassed.get(path);
    if (testCommand === null || (last?.stamp === stamp && clock.nowMs() - last.atMs < RUN_EVERY_MS))
      return null;
    const { code, stderr } = await runCommand(testCommand, { signal });
    if (code !== 0)
      return unusable(path, `does not run: ${stderr.trim().split("\n")[0] || `exit code ${code}`}`);
    lastPassed.set(path, { stamp, atMs: clock.nowMs() });
    return null;
  }

  return async (signal) => {
    const problems: (Problem | null)[] = [];
    try {
      for (const binary of binaries) problems.push(await problemOf(binary, signal));
    } catch (cause) {
      if (signal.aborted) return null;
      throw cause;
    }
    return problems.filter((problem) => problem !== null);
  };
}
