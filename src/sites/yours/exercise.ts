// Whoever causes the fault tells of it: a key, another terminal, a command that Outlast runs, or nobody. The moments are taken
// where they are told, on this machine's monotonic clock.
import type { FailedCommand } from "../../domain/drill.ts";
import type { Clock } from "../../runtime/clock.ts";

export type Word = "fault" | "heal" | "end";

export interface Told {
  readonly word: Word;
  readonly atNs: bigint;
  /** "by key", "by command: …". */
  readonly by: string;
  /** Of a fault that Outlast itself has caused. */
  readonly caused?: { readonly scenario: string; readonly site: string };
}

export interface Exercise {
  /** In one line, for the person who watches: how to tell, and what ends it. */
  readonly words: string;
  /** Resolves when nothing more is to be watched. Whatever it began it has ended then, also when it rejects. */
  run(tell: (told: Told) => void, evidenceFolder: string, signal: AbortSignal): Promise<void>;
  /** The commands for the fault and the heal that did not exit with 0. */
  readonly failed?: () => readonly FailedCommand[];
  /** How long it lasts, without the time that its commands take; absent or null: it has no set end. */
  readonly plannedMs?: number | null;
}

/** Words from outside, heard until it is disposed of. Other terminals leave theirs in the evidence folder. */
export type Listen = (hear: (told: Told) => void, evidenceFolder: string) => Disposable;

export interface TimedCommand {
  readonly afterMs: number;
  readonly word: Exclude<Word, "end">;
  /** Resolves when the command has ended; what it says of itself is the caller's to show. */
  readonly run: (signal: AbortSignal) => Promise<void>;
}

/**
 * Listens until somebody says "end" or the duration is over. Commands are run one after the other, each so long after the
 * one before it; `undo` is run whatever happens, once the first of them has begun and no "heal" has been reached.
 */
export function exerciseOf(options: {
  readonly words: string;
  readonly listen: Listen;
  /** null: until somebody ends it. */
  readonly durationMs: number | null;
  readonly commands: readonly TimedCommand[];
  /** After the last command. */
  readonly afterMs: number;
  readonly clock: Clock;
}): Exercise {
  const { listen, durationMs, commands, afterMs, clock } = options;
  const commandsMs = commands.reduce((sum, command) => sum + command.afterMs, afterMs);
  return {
    words: options.words,
    plannedMs: commands.length === 0 ? durationMs : Math.min(durationMs ?? Infinity, commandsMs),
    async run(tell, evidenceFolder, signal) {
      const ended = new AbortController();
      const ending = AbortSignal.any([signal, ended.signal]);
      using _ = listen((told) => {
        if (told.word === "end") ended.abort();
        else tell(told);
      }, evidenceFolder);
      const over = clock.sleep(durationMs ?? 2 ** 31 - 1, ending).then(() => ended.abort());
      if (commands.length === 0) return await over;
      using _timer = { [Symbol.dispose]: () => ended.abort() };
      let unhealed = false;
      for (const { afterMs: pauseMs, word, run } of commands) {
        if (!ending.aborted) await clock.sleep(pauseMs, ending);
        // A fault is not begun any more once it is to end; a heal is never left out.
        if (ending.aborted && !(word === "heal" && unhealed)) continue;
        tell({ word, atNs: clock.nowNs(), by: "command" });
        unhealed = word === "fault";
        await run(word === "heal" ? AbortSignal.timeout(HEAL_MAX_MS) : signal);
      }
      await clock.sleep(afterMs, ending);
    },
  };
}

const HEAL_MAX_MS = 600_000;
