// Helpers for working on a stopped member of a replicated engine. No server may run on its data while the engine's
// tools do.
import { done, type Outcome, OutlastError } from "../../core/outcome.ts";
import { asUnprivilegedUser } from "../../platform/linux/unprivileged-user.ts";
import { engineOwnedDirectory } from "../../platform/runtime/files/file-owner.ts";
import { type CommandResult, runCommand, type RunCommandOptions } from "../../platform/runtime/process.ts";
import type { MemberSpec } from "../contracts/engine.ts";
import { definiteFailure } from "./failures.ts";

/** Effectively no limit, because cloning a large database can take very long. The caller's signal is the timeout. */
const TOOL_MAX_MS = 7 * 24 * 3_600_000;
const STDERR_TAIL_LENGTH = 65_536;

export const describeMemberData = (member: Pick<MemberSpec, "name" | "memberDirectory">): string =>
  `site ${member.name}, ${member.memberDirectory}`;

/** `pid` is the process running on this data, or null if there is none. */
export const refuseIfRunning = (
  member: Pick<MemberSpec, "name" | "memberDirectory">,
  pid: number | null,
): Outcome =>
  pid === null
    ? done(undefined)
    : definiteFailure(
        "MEMBER_RUNNING",
        `process ${pid} is using this data directory`,
        describeMemberData(member),
        "stop the member first",
      );

/**
 * Runs one of the engine's tools to completion as an unprivileged user. A failure quotes its output. The tool inherits
 * the agent's lock, so that no second agent can start while the tool outlives the first.
 */
export async function runEngineTool(
  argv: readonly string[],
  member: Pick<MemberSpec, "name" | "memberDirectory" | "lockFd">,
  env: Readonly<Record<string, string>>,
  signal: AbortSignal,
  { onStderr, ...toolOptions }: Pick<RunCommandOptions, "input" | "onStderr" | "killsChildren"> = {},
): Promise<Outcome<CommandResult>> {
  try {
    const inherit = member.lockFd === undefined ? [] : [member.lockFd];
    // A day of progress reports exceeds the limit of the captured output, and the error comes last.
    let stderrTail = "";
    const keepTail = (text: string) => {
      stderrTail = (stderrTail + text).slice(-STDERR_TAIL_LENGTH);
      onStderr?.(text);
    };
    const options = { ...toolOptions, signal, env, timeoutMs: TOOL_MAX_MS, inherit, onStderr: keepTail };
    const finished = await runCommand(
      asUnprivilegedUser(argv, engineOwnedDirectory(member.memberDirectory)),
      options,
    );
    if (finished.code === 0)
      return done(onStderr === undefined ? finished : { ...finished, stderr: stderrTail });
    const output = (stderrTail.trim() || finished.stdout.trim()).split("\n").slice(-6).join("; ");
    // With a shell wrapper, the tool is not the first argument.
    const tool = argv.find((word) => /\/s?bin\/[^/]+$/.test(word)) ?? argv[0] ?? "";
    return definiteFailure(
      "TOOL_FAILED",
      `${tool.split("/").at(-1)} exited with ${finished.code ?? finished.signal}: ${output}`,
      describeMemberData(member),
      "fix the error that the tool reported, then try again",
    );
  } catch (cause) {
    if (cause instanceof OutlastError) return { kind: "failed", failure: cause.failure };
    throw cause;
  }
}
