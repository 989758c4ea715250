// Pipes one process's output into another. This file starts the processes, stops them on failure or abort, and builds
// the errors. How the data moves is up to a `DataPath` (data-paths.ts).
import { OutlastError } from "../../../core/outcome.ts";
import { systemClock as clock } from "../clock.ts";
import { errorMessage } from "../error-message.ts";
import { readText } from "../files/files.ts";
import { type ManagedProcess, startProcess } from "../process.ts";
import { ifProcessHidden } from "../files/expected-errors.ts";

const TAIL_MAX = 64 * 1024;
const MESSAGE_MAX = 600;
/** The time that the processes get to clean up after SIGINT. */
const GRACE_MS = 10_000;
/** What a process writes after the last poll is not counted. */
const POLL_MS = 100;

export interface PipelineCommand {
  readonly argv: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The name used in errors (default: `argv[0]`). */
  readonly name?: string;
  readonly onSpawn?: (child: ManagedProcess["process"]) => void;
}

export interface PipelineOptions {
  readonly signal: AbortSignal;
  /** Called with the total number of bytes that the source has written. */
  readonly progress?: (bytes: number) => void;
}

/** A running source or sink. */
export interface PipelineStage extends Pick<ManagedProcess, "process" | "exited" | "ended" | "stop"> {
  /** The tail of its standard error. */
  stderr(): string;
  /** Sends SIGINT, and resolves when it has exited. */
  interrupt(): Promise<void>;
  /** The error to throw if this process is the cause of the failure. */
  failed(code: number | null): OutlastError;
  /** The error to throw if its output could not be transformed. */
  incomplete(cause: unknown): OutlastError;
}

/** What a data path works with. A process is connected by a file descriptor, or by a stream of this process ("pipe"). */
export interface Pipeline extends Required<PipelineOptions> {
  /** With a file descriptor, `progress` is called regularly. With "pipe", the data path has to call it. */
  startSource(stdout: number | "pipe"): Promise<PipelineStage>;
  startSink(stdin: number | "pipe"): Promise<PipelineStage & { stdout(): string }>;
  /** Holds a resource until all processes have exited, so that no sink sees a clean end of input after a failure. */
  use<T extends AsyncDisposable>(resource: T): T;
}

/** Starts the processes, moves the data and waits for their exit. If it throws, the remaining processes are stopped. */
export type DataPath<Result> = (pipeline: Pipeline) => Promise<Result>;

/** Throws PROGRAM_FAILED with the message of the process that failed first, INTERRUPTED, or PROGRAM_NOT_STARTED. */
export async function runPipeline<Result>(
  source: PipelineCommand,
  sink: PipelineCommand,
  dataPath: DataPath<Result>,
  { signal, progress = () => undefined }: PipelineOptions,
): Promise<Result> {
  await using resources = new AsyncDisposableStack();
  const stages: PipelineStage[] = [];
  const stop = () => Promise.all(stages.map((stage) => stage.interrupt()));
  const onAbort = () => void stop();

  async function start(command: PipelineCommand, stdin: number | "pipe" | "ignore", stdout: number | "pipe") {
    const child = await startProcess(command.argv, {
      env: command.env ?? {},
      stdio: [stdin, stdout, "pipe"],
    });
    const stage = pipelineStage(command.name ?? command.argv[0] ?? "", child);
    stages.push(stage);
    command.onSpawn?.(child.process);
    signal.throwIfAborted();
    return stage;
  }

  signal.addEventListener("abort", onAbort, { once: true });
  try {
    return await dataPath({
      signal,
      progress,
      use: (resource) => resources.use(resource),
      async startSource(stdout) {
        const stage = await start(source, "ignore", stdout);
        if (stdout !== "pipe") resources.use(watchBytesWritten(stage.process, progress));
        return stage;
      },
      async startSink(stdin) {
        const stage = await start(sink, stdin, "pipe");
        return { ...stage, stdout: captureTail(stage.process.stdout) };
      },
    });
  } catch (cause) {
    await stop();
    throw signal.aborted ? interrupted(source.argv) : cause;
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

function pipelineStage(name: string, child: ManagedProcess): PipelineStage {
  const stderr = captureTail(child.process.stderr);
  const error = (what: string, more: { readonly cause?: unknown } = {}) =>
    new OutlastError({
      code: "PROGRAM_FAILED",
      definite: false,
      what,
      where: name,
      next: "run the command manually for details",
      ...more,
    });
  return {
    ...child,
    stderr,
    interrupt: () => child.stop(GRACE_MS, "SIGINT"),
    failed: (code) =>
      error(`${name} exited with ${code === null ? "a signal" : `code ${code}`}: ${abbreviate(stderr())}`),
    incomplete(cause) {
      const reason = errorMessage(cause);
      return error(`the output of ${name} is incomplete: ${reason}`, { cause });
    },
  };
}

/**
 * Keeps the tail of a stream. Call it right after starting the process, because unread output is lost when it exits.
 */
export function captureTail(stream: NodeJS.ReadableStream | null | undefined): () => string {
  let text = "";
  stream?.on("data", (chunk: Buffer) => {
    text = (text + chunk.toString()).slice(-TAIL_MAX);
  });
  return () => text;
}

/** Keeps the first line as well as the tail, because the cause may precede a stack trace. */
function abbreviate(stderr: string): string {
  const all = stderr.trim();
  if (all.length <= MESSAGE_MAX) return all || "no error output";
  return `${all.split("\n", 1)[0]?.slice(0, MESSAGE_MAX)}\n${all.slice(-MESSAGE_MAX)}`;
}

/** Reports regularly how many bytes the process has written, if /proc provides that. */
export function watchBytesWritten(
  { pid }: ManagedProcess["process"],
  progress: (bytes: number) => void,
): AsyncDisposable {
  const stopped = new AbortController();
  async function poll(): Promise<void> {
    while (!stopped.signal.aborted) {
      await clock.sleep(POLL_MS, stopped.signal);
      const io = await readText(`/proc/${pid}/io`).catch(ifProcessHidden(null));
      const written = /^wchar: (\d+)$/m.exec(io ?? "")?.[1];
      if (written !== undefined && written !== "0") progress(Number(written));
    }
  }
  const polling = poll();
  return {
    async [Symbol.asyncDispose]() {
      stopped.abort();
      await polling;
    },
  };
}

const interrupted = (argv: readonly string[]): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: false,
      what: `${argv[0]} was aborted`,
      where: argv.join(" "),
      next: "run the command again if needed",
    },
    130,
  );
