// Keeps a site's notifier running (`outlast site-notifier`). It is a separate process, so that no receiver, repository or file system that
// hangs can delay the agent. It reads the plan from its standard input, and prints its state as lines of JSON.
import { addAbortListener } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { serialize } from "node:v8";
import type { Plan } from "../../core/plan/plan.ts";
import { type Problem, warning } from "../../core/problem.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import type { ProblemBoard } from "../../failover/agent/readiness/problem-board.ts";
import { withParentDeathSignal } from "../../platform/linux/parent-death-signal.ts";
import type { Told } from "../../platform/notify/notifier.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { outlastCommand, startProcess } from "../../platform/runtime/process.ts";

export interface SiteNotifierState {
  readonly told: Told;
  readonly problems: readonly Problem[];
}

export interface SiteNotifier extends AsyncDisposable {
  /** Null unless the notifier is at work. */
  told(): Told | null;
}

interface SiteNotifierOptions {
  readonly plan: Plan;
  readonly site: string;
  readonly certificates: string;
  readonly stateFile: string;
  readonly problems: Pick<ProblemBoard, "report">;
  readonly clock: Clock;
  readonly log: Log;
}

/** The notifier prints its state at least this often, unless a delivery hangs. */
export const NOTIFIER_STATE_MS = 30_000;
const SILENT_MS = 5 * NOTIFIER_STATE_MS;
/** The next sender repeats a message that was cut off. */
const STOP_MS = 500;
const RESTART_MS = 10_000;

const linesOf = (input: Readable | null) => createInterface({ input: input as Readable });

export function startSiteNotifier({
  plan,
  site,
  certificates,
  stateFile,
  problems,
  clock,
  log,
}: SiteNotifierOptions): SiteNotifier {
  const stop = new AbortController();
  const argv = outlastCommand(
    "site-notifier",
    "--site",
    site,
    "--certificates",
    certificates,
    "--state",
    stateFile,
  );
  let latest: { readonly told: Told; readonly atMs: number } | null = null;

  /** Returns why it has ended. */
  async function run(): Promise<string> {
    await using child = await startProcess(withParentDeathSignal(argv, "KILL"), {
      stdio: "pipe",
      inheritsEnvironment: true,
    });
    const { stdin, stdout, stderr } = child.process;
    // A process that does not read its plan exits, which is reported.
    stdin?.on("error", () => undefined).end(serialize(plan));
    linesOf(stderr).on("line", (line) => log.warning(`notifier: ${line}`));
    linesOf(stdout).on("line", (line) => {
      const state = parseJsonOrNull(line) as SiteNotifierState | null;
      if (state === null || stop.signal.aborted) return;
      latest = { told: state.told, atMs: clock.nowMs() };
      problems.report("notifier", state.problems);
    });
    using _listener = addAbortListener(stop.signal, () => void child.stop(STOP_MS));
    const exit = await child.ended();
    return `it exited with ${exit.signal ?? `code ${exit.code}`}`;
  }

  const running = (async () => {
    for (; !stop.signal.aborted; await clock.sleep(RESTART_MS, stop.signal)) {
      const reason = await run().catch(errorMessage);
      latest = null;
      const stopped = warning(
        "NOTIFY_FAILED",
        `this site's notifier is not running: ${reason}`,
        "read the agent's log",
      );
      problems.report("notifier", stop.signal.aborted ? [] : [stopped]);
    }
  })();
  return {
    told: () => (latest !== null && clock.nowMs() - latest.atMs < SILENT_MS ? latest.told : null),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}
