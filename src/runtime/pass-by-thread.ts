// One program's output as another one's input, with a thread between them that makes something else of it. This thread sees no byte of it, so
// whatever else it does goes on, and what gives way to others (nice(1)) does so as a whole. Half an output is never taken for a whole one.
import {
  failed,
  heard,
  interrupted,
  nameOf,
  type PassedOn,
  type PassOnOptions,
  type PassOnProgram,
  senseless,
} from "./pass-on.ts";
import { openPipe, watchWritten, widenPipe } from "./pipe.ts";
import { type Child, start } from "./process.ts";
import type { Thread } from "./threads.ts";

/** To put in order what they have begun. */
const GRACE_MS = 10_000;

/**
 * What the thread is asked, with the numbers of the files that it reads and writes until the first has ended. While it answers with `more`, it is
 * asked again, and writes to another run of the second.
 */
export interface Between {
  readonly thread: Thread;
  readonly question: Readonly<Record<string, unknown>>;
}

export interface PassedByThread extends Pick<PassedOn, "said"> {
  /** Of each run of the second. */
  readonly stdouts: readonly string[];
  /** The last one. */
  readonly answer: unknown;
}

interface Sink extends AsyncDisposable {
  readonly child: Child;
  readonly input: number;
  /** Its input ends. Comes to what it wrote; throws when it does not end well, or `isLeft`. */
  end(isLeft: boolean): Promise<string>;
}

async function startSink(to: PassOnProgram): Promise<Sink> {
  const { argv, env = {} } = to;
  await using made = new AsyncDisposableStack();
  const pipe = made.use(await openPipe());
  await widenPipe(pipe);
  const child = made.use(await start(argv, { env, stdio: [pipe.output.fd, "pipe", "pipe"] }));
  const [complained, stdout] = [heard(child.process.stderr), heard(child.process.stdout)];
  await pipe.output.close(); // its own now
  const held = made.move();
  return {
    child,
    input: pipe.input.fd,
    async end(isLeft) {
      await pipe.input.close();
      const { code } = await child.ended();
      if (code !== 0 || isLeft) throw failed({ program: nameOf(to), code, words: complained() });
      return stdout();
    },
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}

/** Throws as passOn does. Runs of the second before the last two may have ended well then. */
export async function passByThread(
  from: PassOnProgram,
  to: PassOnProgram,
  { thread, question }: Between,
  { signal, progress = () => undefined }: Omit<PassOnOptions, "through">,
): Promise<PassedByThread> {
  await using before = await openPipe();
  await widenPipe(before);
  await using all = new AsyncDisposableStack();
  /** Each ends only when the next one has had its part, so that what they hold, such as a lock, is never let go of in between. */
  const sinks: Sink[] = [];
  await using source = await start(from.argv, {
    env: from.env ?? {},
    stdio: ["ignore", before.input.fd, "pipe"],
  });
  const said = heard(source.process.stderr);
  await before.input.close(); // its own now
  const stop = () =>
    Promise.all([source, ...sinks.map(({ child }) => child)].map((one) => one.stop(GRACE_MS, "SIGINT")));
  const onAbort = () => void stop();
  signal.addEventListener("abort", onAbort, { once: true });
  const over = new AbortController();
  const looking = watchWritten(source, progress, over.signal);
  const stdouts: string[] = [];
  async function endOldest(): Promise<void> {
    stdouts.push((await sinks[0]?.end(false)) ?? "");
    sinks.shift();
  }
  try {
    while (true) {
      const sink = all.use(await startSink(to));
      sinks.push(sink);
      signal.throwIfAborted();
      const { answer, cause } = await thread
        .ask({ ...question, input: before.output.fd, output: sink.input })
        .then((given) => ({ answer: given as { readonly more?: boolean }, cause: null }))
        .catch((thrown: unknown) => ({ answer: null, cause: thrown }));
      if (answer?.more === true) {
        if (sinks.length > 1) await endOldest();
        continue;
      }
      await before.output.close(); // who still writes learns that nobody reads
      const { code } = await source.ended();
      signal.throwIfAborted();
      // One that has gone by itself is why the thread could not go on.
      if ((cause as NodeJS.ErrnoException | null)?.code === "EPIPE") await sink.end(true);
      const program = nameOf(from);
      if (code !== 0) throw failed({ program, code, words: said() });
      if (cause !== null) throw senseless(program, cause);
      while (sinks.length > 0) await endOldest();
      return { said: said(), stdouts, answer };
    }
  } catch (cause) {
    await stop(); // their input must not look whole
    throw signal.aborted ? interrupted(from.argv) : cause;
  } finally {
    signal.removeEventListener("abort", onAbort);
    over.abort();
    await looking;
  }
}
