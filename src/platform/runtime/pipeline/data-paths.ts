// The ways in which `runPipeline` can move data from the source to the sink.
//
//                 the data passes through   if the source fails, the sink   use it for
//    copyPath     the main thread           is stopped before end of input  most streams
//    threadPath   a worker thread           is stopped before end of input  CPU-heavy transformations
//    directPath   the kernel only           sees the end of its input       restores, whose result is discarded on failure
import type { Thread } from "../threads.ts";
import { openPipe, type Pipe, widenPipe } from "./pipe.ts";
import type { DataPath, Pipeline, PipelineStage } from "./pipeline.ts";
import { releaseBuffers } from "./release-buffers.ts";

export type StreamTransform = (chunks: AsyncIterable<Buffer>) => AsyncIterable<Uint8Array>;

export interface PipelineResult {
  readonly bytes: number;
  /** The source's standard error. */
  readonly stderr: string;
  /** The sink's standard output. */
  readonly stdout: string;
}

/** Copies the data through this process, optionally transforming it. */
export const copyPath =
  (transform: StreamTransform = (chunks) => chunks): DataPath<PipelineResult> =>
  async (pipeline) => {
    const sink = await pipeline.startSink("pipe");
    const source = await pipeline.startSource("pipe");
    const { stdout: output } = source.process;
    const { stdin: input } = sink.process;
    if (output === null || input === null) throw new RangeError("the process was started without pipes");
    input.on("error", () => undefined); // the sink's exit status is more informative
    /** Set if the sink exits before the source. It may succeed if it has all it needs, as tar does after its last file. */
    let earlySinkExit = null as { readonly code: number | null } | null;
    void sink.exited.then(async (exit) => {
      earlySinkExit = exit;
      if (exit.code !== 0) await source.stop(1_000);
    });
    let bytes = 0;
    let isFull = false;
    async function* counted() {
      for await (const chunk of output as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        pipeline.progress(bytes);
        releaseBuffers(chunk.length);
        yield chunk;
      }
    }
    /** Set if `transform` throws. If the source has failed by itself, that failure is the cause. */
    let transformError: { readonly cause: unknown; readonly isFirst: boolean } | null = null;
    try {
      for await (const chunk of transform(counted())) {
        // The callback also fires if the sink is gone.
        const taken = new Promise<void>((resolve) => (isFull = !input.write(chunk, () => resolve())));
        if (isFull) await taken;
        if (output.readableEnded && input.destroyed && ((await sink.exited).code ?? 1) !== 0) break; // the sink has failed, so discard the rest
      }
    } catch (cause) {
      transformError = { cause, isFirst: !output.readableEnded && earlySinkExit === null };
      await (transformError.isFirst ? source.interrupt() : source.exited);
    }
    const sourceExit = await source.ended();
    const sinkExit = earlySinkExit;
    pipeline.signal.throwIfAborted();
    if (transformError !== null && (transformError.isFirst || (sourceExit.code === 0 && sinkExit === null)))
      throw source.incomplete(transformError.cause);
    if (sinkExit !== null && sinkExit.code !== 0) {
      await sink.ended();
      throw sink.stderr() === "" ? source.failed(sourceExit.code) : sink.failed(sinkExit.code);
    }
    if (sourceExit.code !== 0 || transformError !== null) throw source.failed(sourceExit.code);
    input.end();
    const { code } = await sink.ended();
    if (code !== 0) throw sink.failed(code);
    return { bytes, stderr: source.stderr(), stdout: sink.stdout() };
  };

/**
 * Connects the processes with one pipe, which uses a third less CPU than `copyPath`. The sink's result is valid only if
 * the pipeline succeeds.
 */
export const directPath: DataPath<void> = async (pipeline) => {
  const pipe = pipeline.use(await openPipe());
  const sink = await pipeline.startSink(pipe.output.fd);
  const source = await pipeline.startSource(pipe.input.fd);
  await pipe[Symbol.asyncDispose](); // only the children hold the pipe now
  const [first, second] = await Promise.all([source.ended(), sink.ended()]);
  pipeline.signal.throwIfAborted();
  // A source that hit a broken pipe is not the cause of the failure. A shell reports SIGPIPE as 141.
  // The message must name standard output, because a lost connection to the repository is a "broken pipe" too.
  const isBrokenPipe =
    first.signal === "SIGPIPE" ||
    first.code === 141 ||
    /(?:stdout|standard output): broken pipe/i.test(source.stderr());
  if (first.code !== 0 && !isBrokenPipe) throw source.failed(first.code);
  if (second.code !== 0) throw sink.failed(second.code);
};

export interface ThreadPipelineResult extends Pick<PipelineResult, "stderr"> {
  /** The standard output of each sink process. */
  readonly stdouts: readonly string[];
  /** The thread's last response. */
  readonly answer: unknown;
}

/**
 * Lets a worker thread read the source and write to the sink. The main thread handles none of the data, so it stays
 * responsive, and the whole pipeline can run at low priority (nice(1)).
 *
 * The thread receives `request` with the file descriptors `input` and `output` added. While it responds with `more`, the
 * request is repeated with a new sink process. After a failure, sinks before the last two may have completed.
 */
export const threadPath =
  (thread: Thread, request: Readonly<Record<string, unknown>>): DataPath<ThreadPipelineResult> =>
  async (pipeline) => {
    const fromSource = await openWidePipe(pipeline);
    const source = await pipeline.startSource(fromSource.input.fd);
    await fromSource.input.close(); // only the child holds this end now
    /**
     * Each sink ends only after the next has received its data, so that what they hold, such as a lock, is never
     * released in between.
     */
    const sinks: { readonly sink: PipelineStage & { stdout(): string }; readonly pipe: Pipe }[] = [];
    const stdouts: string[] = [];
    async function endSinks(keep: number): Promise<void> {
      for (const { sink, pipe } of sinks.splice(0, sinks.length - keep)) {
        await pipe.input.close();
        const { code } = await sink.ended();
        if (code !== 0) throw sink.failed(code);
        stdouts.push(sink.stdout());
      }
    }
    while (true) {
      const pipe = await openWidePipe(pipeline);
      const sink = await pipeline.startSink(pipe.output.fd);
      await pipe.output.close(); // only the child holds this end now
      sinks.push({ sink, pipe });
      const { answer, cause } = await thread
        .request({ ...request, input: fromSource.output.fd, output: pipe.input.fd })
        .then((response) => ({ answer: response as { readonly more?: boolean }, cause: null }))
        .catch((thrown: unknown) => ({ answer: null, cause: thrown }));
      if (answer?.more === true) {
        await endSinks(1);
        continue;
      }
      await fromSource.output.close(); // a source that is still writing gets EPIPE
      const { code, signal } = await source.ended();
      pipeline.signal.throwIfAborted();
      // EPIPE means that the sink exited early, so report the sink's failure.
      if ((cause as NodeJS.ErrnoException | null)?.code === "EPIPE")
        throw sink.failed((await sink.ended()).code);
      // If the thread failed first, closing the pipe is what killed the source.
      if (code !== 0 && (cause === null || signal !== "SIGPIPE")) throw source.failed(code);
      if (cause !== null) throw source.incomplete(cause);
      await endSinks(0);
      return { stderr: source.stderr(), stdouts, answer };
    }
  };

async function openWidePipe(pipeline: Pipeline): Promise<Pipe> {
  const pipe = pipeline.use(await openPipe());
  await widenPipe(pipe);
  return pipe;
}
