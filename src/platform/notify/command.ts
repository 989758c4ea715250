// Runs a user's command for a hook or a notification, without a shell and in a process group of its own.
import type { Socket } from "node:net";
import { whenAborted } from "../runtime/aborted.ts";
import { errorMessage } from "../runtime/error-message.ts";
import { signalProcess, startProcess } from "../runtime/process.ts";
import { withTimeout } from "../runtime/with-timeout.ts";

export interface UserCommand {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly input: string;
  readonly timeoutMs: number;
  /** Receives the end of the error output of a command that has failed. */
  readonly onStderr: (text: string) => void;
}

const STDERR_KEPT_CHARACTERS = 1_000;

async function run(
  { argv, env, input, timeoutMs, onStderr }: UserCommand,
  signal: AbortSignal,
): Promise<string | null> {
  const child = await startProcess(argv, {
    env,
    inheritsEnvironment: true,
    stdio: ["pipe", "ignore", "pipe"],
    detached: true,
  });
  // A command need not read its input, and its exit code says whether it has worked.
  child.process.stdin?.on("error", () => undefined).end(input);
  let stderr = "";
  const pipe = child.process.stderr as Socket;
  pipe.setEncoding("utf8").on("data", (text: string) => {
    stderr = (stderr + text).slice(-STDERR_KEPT_CHARACTERS);
  });
  // A background process that the command leaves behind may keep the pipe open.
  pipe.unref();
  const exit = await withTimeout(timeoutMs, signal, (bounded) =>
    Promise.race([child.exited, whenAborted(bounded).then(() => null)]),
  );
  if (exit?.code === 0) return null;
  if (exit === null) signalProcess(-child.pid, "SIGKILL");
  // A process in uninterruptible sleep outlives SIGKILL, and must not hold up the next command.
  await withTimeout(1_000, signal, (bounded) => Promise.race([child.ended(), whenAborted(bounded)]));
  if (stderr.trim() !== "") onStderr(stderr.trim());
  if (exit === null) return `${argv[0]} did not finish within ${timeoutMs} ms and was killed`;
  return exit.code === null
    ? `${argv[0]} was killed by ${exit.signal}`
    : `${argv[0]} exited with code ${exit.code}`;
}

/** Resolves to the reason of the failure, or to null. It names only the program, because its arguments and output may contain credentials. */
export const runUserCommand = (command: UserCommand, signal: AbortSignal): Promise<string | null> =>
  run(command, signal).catch((cause: unknown) => errorMessage(cause));
