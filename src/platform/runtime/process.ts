// The only module that starts processes. Every wait has a time limit and takes a signal, and captured output has a size
// limit.
import {
  type ChildProcess,
  type ChildProcessWithoutNullStreams,
  spawn,
  type StdioOptions,
} from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { access, constants, stat } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { OutlastError } from "../../core/outcome.ts";
import { toolEnvironment } from "./child-environment.ts";
import { IS_BUNDLED, packageFile } from "./package-file.ts";

const OUTPUT_MAX_BYTES = 4 * 1024 * 1024;

export interface CommandResult {
  /** null if the process was terminated by `signal`. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface EnvironmentOptions {
  /** Added to the variables that the process inherits. */
  readonly env?: Readonly<Record<string, string>>;
  /** For a user's own command, which also gets the variables that are withheld from tools (child-environment.ts). */
  readonly inheritsEnvironment?: boolean | undefined;
}

/** Outlast's own processes inherit everything: they may need a user's credentials, and they filter for their own children. */
const childEnvironment = (
  argv: readonly string[],
  { env, inheritsEnvironment }: EnvironmentOptions,
): NodeJS.ProcessEnv =>
  inheritsEnvironment === true || argv.includes(process.execPath)
    ? { ...process.env, ...env }
    : toolEnvironment(process.env, env);

export interface RunCommandOptions extends EnvironmentOptions {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
  readonly cwd?: string;
  readonly input?: string;
  /** The limit for each output stream, beyond which data is discarded (default: 4 MB). */
  readonly outputMaxBytes?: number;
  /** Called with standard error output as it arrives. */
  readonly onStderr?: (text: string) => void;
  readonly onSpawn?: (child: ChildProcess) => void;
  /** If set, the process is stopped with SIGINT and killed after this long. Otherwise it is killed immediately. */
  readonly graceMs?: number;
  /** Runs the process in a group of its own, which is killed when it exits. A surviving child would keep the output open. */
  readonly killsChildren?: boolean;
  /** File descriptors that the process inherits as 3, 4, …. Locks on them are held until it exits. */
  readonly inherit?: readonly number[];
}

/** Runs a command to completion. Throws only if it cannot be started (PROGRAM_NOT_STARTED), is aborted or times out. */
export function runCommand(argv: readonly string[], options: RunCommandOptions = {}): Promise<CommandResult> {
  const [program, ...args] = argv;
  if (program === undefined) throw new RangeError("run: empty argv");
  const timeoutMs = options.timeoutMs ?? 60_000;
  const outputMaxBytes = options.outputMaxBytes ?? OUTPUT_MAX_BYTES;
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      stdio: ["pipe", "pipe", "pipe", ...(options.inherit ?? [])],
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
      env: childEnvironment(argv, options),
      detached: options.killsChildren === true,
    }) as ChildProcessWithoutNullStreams; // the first three descriptors are pipes
    const { pid } = child;
    if (options.killsChildren === true && pid !== undefined)
      child.on("exit", () => signalProcess(-pid, "SIGKILL"));
    options.onSpawn?.(child);
    const chunks = { stdout: [] as Buffer[], stderr: [] as Buffer[] };
    const size = { stdout: 0, stderr: 0 };
    for (const stream of ["stdout", "stderr"] as const) {
      child[stream].on("data", (chunk: Buffer) => {
        size[stream] += chunk.length;
        if (size[stream] <= outputMaxBytes) chunks[stream].push(chunk);
        if (stream === "stderr") options.onStderr?.(chunk.toString());
      });
    }
    let stopped: "aborted" | "timed out" | null = null;
    let killing: NodeJS.Timeout | undefined;
    const stop = (reason: "aborted" | "timed out") => {
      stopped = reason;
      if (options.graceMs === undefined) return void child.kill("SIGKILL");
      child.kill("SIGINT");
      killing = setTimeout(() => child.kill("SIGKILL"), options.graceMs);
    };
    const onAbort = () => stop("aborted");
    if (options.signal?.aborted) onAbort();
    options.signal?.addEventListener("abort", onAbort, { once: true });
    const timer = setTimeout(() => stop("timed out"), timeoutMs);
    const settle = () => {
      clearTimeout(timer);
      clearTimeout(killing);
      options.signal?.removeEventListener("abort", onAbort);
    };
    child.on("error", (cause) => {
      settle();
      reject(notStarted(argv, cause, `install ${program}, or see 'outlast check --preflight'`));
    });
    child.on("close", (code, signal) => {
      settle();
      const stdout = Buffer.concat(chunks.stdout).toString();
      const stderr = Buffer.concat(chunks.stderr).toString();
      if (stopped === null) return resolve({ code, signal, stdout, stderr });
      reject(
        new OutlastError(
          {
            code: stopped === "aborted" ? "INTERRUPTED" : "PROGRAM_TIMED_OUT",
            definite: false,
            what: `${program} ${stopped === "aborted" ? "was aborted" : `timed out after ${timeoutMs} ms`}`,
            where: argv.join(" "),
            next:
              stopped === "aborted"
                ? "run the command again if needed"
                : `check its last output: ${stderr.slice(-300)}`,
          },
          stopped === "aborted" ? 130 : 3,
        ),
      );
    });
    child.stdin.on("error", () => undefined); // the process may exit before reading all of its input
    child.stdin.end(options.input ?? "");
  });
}

/** Like `run`, but a non-zero exit code throws PROGRAM_FAILED with the command's error output. */
export async function runCommandOk(
  argv: readonly string[],
  options: RunCommandOptions = {},
): Promise<CommandResult> {
  const finished = await runCommand(argv, options);
  if (finished.code === 0) return finished;
  throw new OutlastError({
    code: "PROGRAM_FAILED",
    definite: false,
    what: `${argv[0]} exited with ${finished.code === null ? finished.signal : `code ${finished.code}`}: ${(finished.stderr || finished.stdout).trim().slice(-600)}`,
    where: argv.join(" "),
    next: "run the same command manually for details",
  });
}

export interface ProcessExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** The maximum wait for output after an exit, because leftover child processes may keep the pipes open. */
const OUTPUT_DRAIN_MS = 1_000;

export interface ManagedProcess extends AsyncDisposable {
  readonly pid: number;
  readonly process: ChildProcess;
  /** Resolves when the process exits. Never rejects. */
  readonly exited: Promise<ProcessExit>;
  /** Like `exited`, but also waits for the remaining output. All of the process's pipes must be being read. */
  ended(): Promise<ProcessExit>;
  /** SIGTERM, then SIGKILL after `graceMs`; resolves when it is gone. */
  stop(graceMs?: number, signal?: "SIGTERM" | "SIGINT"): Promise<void>;
}

export interface StartProcessOptions extends EnvironmentOptions {
  readonly cwd?: string;
  readonly stdio?: StdioOptions;
  readonly detached?: boolean;
}

/**
 * Starts a long-lived process. Attach output readers before awaiting anything else, because Node.js drops unread output
 * on exit. Throws PROGRAM_NOT_STARTED.
 */
export async function startProcess(
  argv: readonly string[],
  options: StartProcessOptions = {},
): Promise<ManagedProcess> {
  const [program, ...args] = argv;
  if (program === undefined) throw new RangeError("start: empty argv");
  const child = spawn(program, args, {
    stdio: options.stdio ?? ["ignore", "inherit", "inherit"],
    detached: options.detached ?? false,
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    env: childEnvironment(argv, options),
  });
  const exited = new Promise<ProcessExit>((resolve) => {
    child.once("exit", (code, signal) => resolve({ code, signal }));
  });
  const closed = new Promise<void>((resolve) => {
    child.once("close", () => resolve());
  });
  await new Promise<void>((resolve, reject) => {
    child.once("spawn", resolve);
    child.once("error", (cause) => reject(notStarted(argv, cause, `install ${program}`)));
  });
  const stop = async (graceMs = 5_000, signal: "SIGTERM" | "SIGINT" = "SIGTERM") => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.kill(signal);
    const timer = setTimeout(() => child.kill("SIGKILL"), graceMs);
    await exited;
    clearTimeout(timer);
  };
  const ended = async () => {
    const exit = await exited;
    let timer: NodeJS.Timeout | undefined;
    const longEnough = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, OUTPUT_DRAIN_MS);
    });
    await Promise.race([closed, longEnough]);
    clearTimeout(timer);
    return exit;
  };
  return { pid: child.pid ?? -1, process: child, exited, ended, stop, [Symbol.asyncDispose]: () => stop() };
}

/** Returns false if the process has already exited. Throws if signalling it is not permitted. */
export function signalProcess(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ESRCH") return false;
    throw cause;
  }
}

/** System directories that are often missing from an ordinary user's PATH. */
const SYSTEM_DIRECTORIES = ["/usr/local/sbin", "/usr/sbin", "/sbin", "/usr/bin", "/bin"];

/** The absolute directories on PATH, followed by the system directories. */
export const executableDirectories = (): string[] =>
  [...(process.env["PATH"] ?? "").split(delimiter), ...SYSTEM_DIRECTORIES].filter((directory) =>
    directory.startsWith("/"),
  );

export const isExecutableFile = (path: string): Promise<boolean> =>
  access(path, constants.X_OK)
    .then(() => stat(path))
    .then(
      (stats) => stats.isFile(),
      // oxlint-disable-next-line outlast/no-discarded-error -- Like a shell, a search passes over a directory that cannot be read.
      () => false,
    );

/** The absolute path of an executable in the first of the directories that has it; null if there is none. */
export async function findExecutable(
  name: string,
  directories: readonly string[] = executableDirectories(),
): Promise<string | null> {
  for (const directory of directories)
    if (await isExecutableFile(join(directory, name))) return join(directory, name);
  return null;
}

const SMALL_HEAP = ["--max-semi-space-size=2", "--v8-pool-size=1"];
const MOSTLY_IDLE = ["--max-semi-space-size=1", "--v8-pool-size=1", "--no-turbofan", "--no-maglev"];

/**
 * V8 options that reduce memory use, as in bin/outlast. An agent is nearly always idle, so it gets a small young
 * generation, one helper thread and no optimising compilers. The Kubernetes operator needs more, because it scans
 * thousands of objects after a change. The balancer and the lab's instruments keep the compilers, because they may have
 * to handle high request rates.
 */
export const LOW_MEMORY_FLAGS: Readonly<Record<string, readonly string[]>> = {
  agent: MOSTLY_IDLE,
  member: MOSTLY_IDLE,
  eastwest: MOSTLY_IDLE,
  keeper: MOSTLY_IDLE,
  "site-notifier": MOSTLY_IDLE,
  balancer: SMALL_HEAP,
  "application-backups": SMALL_HEAP,
  ledger: SMALL_HEAP,
  load: SMALL_HEAP,
  relay: SMALL_HEAP,
  operator: ["--max-semi-space-size=4", "--v8-pool-size=1"],
};

/** The command line for `outlast VERB …`, using the current Node.js binary and installation. */
export function outlastCommand(...args: readonly string[]): string[] {
  const memoryFlags = LOW_MEMORY_FLAGS[args[0] ?? ""] ?? [];
  return [
    process.execPath,
    "--disable-warning=ExperimentalWarning",
    ...memoryFlags,
    entryPointFile(),
    ...args,
  ];
}

let entryPoint: string | null = null;

/**
 * The entry point. In a clone, the bundle is used only if it is newer than every source, as in bin/outlast
 * (docs/adr/0006).
 */
export function entryPointFile(): string {
  const bundle = packageFile("dist/cli/main.js");
  entryPoint ??=
    IS_BUNDLED || isNewest(bundle, packageFile("src"), packageFile("package-lock.json"))
      ? bundle
      : packageFile("src/cli/main.ts");
  return entryPoint;
}

function isNewest(file: string, directory: string, other: string): boolean {
  const changedMs = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const bundledMs = changedMs(file);
  const within = readdirSync(directory, { recursive: true }).map((path) => join(directory, String(path)));
  return [other, ...within].every((path) => changedMs(path) <= bundledMs);
}

/** Returns a signal that aborts on SIGINT or SIGTERM. Every command passes it to its waits. */
export function interruptSignal(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => controller.abort(name));
  return controller.signal;
}

/** For a command that must finish its clean-up: a closed terminal aborts it too, and a second signal does not end the process. */
export function persistentInterruptSignal(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, () => controller.abort(name));
  return controller.signal;
}

const notStarted = (argv: readonly string[], cause: Error, next: string): OutlastError =>
  new OutlastError({
    code: "PROGRAM_NOT_STARTED",
    definite: true,
    what: `${argv[0]} could not be started: ${cause.message}`,
    where: argv.join(" "),
    next,
    cause,
  });
