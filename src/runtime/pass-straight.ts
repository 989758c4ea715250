// One program's output as another one's input, through the kernel alone, which takes a third less of the processor than through this process.
// The second learns that the input has ended whether or not the first has ended well: so only for work that counts when both have.
import {
  type Ended,
  failed,
  heard,
  interrupted,
  nameOf,
  type PassOnOptions,
  type PassOnProgram,
} from "./pass-on.ts";
import { openPipe, watchWritten } from "./pipe.ts";
import { start } from "./process.ts";

/** To put in order what they have begun. */
const GRACE_MS = 10_000;

/** Throws as passOn does. `progress`: how much the first has written, every second. */
export async function passStraight(
  from: PassOnProgram,
  to: PassOnProgram,
  { signal, progress = () => undefined }: Omit<PassOnOptions, "through">,
): Promise<void> {
  await using pipe = await openPipe();
  const begin = ({ argv, env = {} }: PassOnProgram, stdin: number | "ignore", stdout: number | "ignore") =>
    start(argv, { env, stdio: [stdin, stdout, "pipe"] });
  await using sink = await begin(to, pipe.output.fd, "ignore");
  const complained = heard(sink.process.stderr);
  await using source = await begin(from, "ignore", pipe.input.fd);
  const said = heard(source.process.stderr);
  await Promise.all([pipe.input.close(), pipe.output.close()]); // theirs alone now
  const onAbort = () => void Promise.all([source, sink].map((one) => one.stop(GRACE_MS, "SIGINT")));
  signal.addEventListener("abort", onAbort, { once: true });
  if (signal.aborted) onAbort();
  const over = new AbortController();
  const looking = watchWritten(source, progress, over.signal);
  try {
    const [first, second] = await Promise.all([source.ended(), sink.ended()]);
    if (signal.aborted) throw interrupted(from.argv);
    // Who writes to somebody that has gone is not to blame. 141: a shell's word for it.
    const isLeft = first.signal === "SIGPIPE" || first.code === 141 || /broken pipe/i.test(said());
    const ended = (program: PassOnProgram, code: number | null, words: string): Ended => ({
      program: nameOf(program),
      code,
      words,
    });
    if (first.code !== 0 && !isLeft) throw failed(ended(from, first.code, said()));
    if (second.code !== 0) throw failed(ended(to, second.code, complained()));
  } finally {
    signal.removeEventListener("abort", onAbort);
    over.abort();
    await looking;
  }
}
