// Receives the markers of a running measurement: key presses in its terminal, and lines that `outlast measure mark`
// appends to a file in the evidence directory. Each marker carries the time at which it was made.
import { appendFile } from "node:fs/promises";
import { closeSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { ListenForMarkers, ExerciseMarker, MarkerKind } from "../sites/external/exercise.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";

const FILE = "told.jsonl";
const POLL_MS = 100;
const LINE = z.object({ word: z.enum(["fault", "heal", "end"]), atNs: z.string().regex(/^\d{1,20}$/) });

/** Appends one line atomically, even with concurrent writers. */
export const appendMarker = (directory: string, kind: MarkerKind, clock: Clock): Promise<void> =>
  appendFile(join(directory, FILE), `${JSON.stringify({ word: kind, atNs: clock.nowNs().toString() })}\n`);

const KEYS: Readonly<Record<string, MarkerKind>> = { f: "fault", h: "heal", q: "end" };

/** Parses one line, and ignores it if it is not a valid marker. */
function parseMarker(line: string): ExerciseMarker[] {
  const value = parseJsonOrNull(line);
  const parsed = LINE.safeParse(value);
  return parsed.success
    ? [{ kind: parsed.data.word, atNs: BigInt(parsed.data.atNs), source: "outlast measure mark" }]
    : [];
}

function followMarkers(directory: string, onMarker: (marker: ExerciseMarker) => void): Disposable {
  const file = openSync(join(directory, FILE), "a+");
  const buffer = Buffer.alloc(4_096);
  let offset = 0;
  let partialLine = "";
  const poll = () => {
    for (;;) {
      const size = readSync(file, buffer, 0, buffer.length, offset);
      if (size === 0) return;
      offset += size;
      const lines = (partialLine + buffer.toString("utf8", 0, size)).split("\n");
      partialLine = lines.pop() ?? "";
      for (const marker of lines.flatMap(parseMarker)) onMarker(marker);
    }
  };
  const timer = setInterval(poll, POLL_MS);
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer);
      closeSync(file);
    },
  };
}

/**
 * The first Ctrl-C or SIGTERM ends only the observation. A second one, or one outside the observation, aborts
 * everything.
 */
export interface Interruptions {
  readonly signal: AbortSignal;
  readonly listen: ListenForMarkers;
}

export function startInterruptions(clock: Clock): Interruptions {
  const controller = new AbortController();
  let listener: ((marker: ExerciseMarker) => void) | null = null;
  const interrupted = (name: string) => {
    const onMarker = listener;
    listener = null;
    if (onMarker === null) controller.abort(name);
    else onMarker({ kind: "end", atNs: clock.nowNs(), source: name });
  };
  for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => interrupted(name));
  const listen: ListenForMarkers = (onMarker, directory) => {
    listener = onMarker;
    const fileFollower = followMarkers(directory, onMarker);
    const { stdin } = process;
    const onKeys = (keys: Buffer) => {
      for (const key of keys.toString()) {
        const kind = KEYS[key.toLowerCase()];
        if (key === "\u0003")
          interrupted("SIGINT"); // In raw mode, Ctrl-C arrives as a key press.
        else if (kind !== undefined) onMarker({ kind, atNs: clock.nowNs(), source: "key" });
      }
    };
    if (stdin.isTTY) {
      stdin.setRawMode(true);
      stdin.on("data", onKeys).resume();
    }
    return {
      [Symbol.dispose]: () => {
        listener = null;
        fileFollower[Symbol.dispose]();
        if (!stdin.isTTY) return;
        stdin.setRawMode(false);
        stdin.off("data", onKeys).pause();
      },
    };
  };
  return { signal: controller.signal, listen };
}

/** Combines the markers from this machine and from joined ones. */
export const combineMarkerSources =
  (local: ListenForMarkers, remote: ListenForMarkers): ListenForMarkers =>
  (onMarker, directory) => {
    const stack = new DisposableStack();
    stack.use(local(onMarker, directory));
    stack.use(remote(onMarker, directory));
    return stack;
  };
