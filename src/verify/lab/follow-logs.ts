// Follows all event logs of a running lab from outside, which gives a global view that no component has.
import { closeSync, openSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path";
import type { OutlastEvent } from "../../core/event.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";

const POLL_MS = 100;
const READ_BYTES = 256 * 1024;

interface FollowedLog {
  readonly fd: number;
  offset: number;
  partialLine: string;
}

export interface LogFollower extends Disposable {
  /**
   * Resolves to true when the condition holds, or to false on timeout or abort. The condition is checked after each
   * poll.
   */
  until(condition: () => boolean, timeoutMs: number, signal: AbortSignal): Promise<boolean>;
  /** Reads everything written so far. */
  drain(): void;
}

export function followLabLogs(
  directory: string,
  onEvent: (event: OutlastEvent) => void,
  clock: Clock,
): LogFollower {
  const files = new Map<string, FollowedLog>();
  const buffer = Buffer.alloc(READ_BYTES);
  const waiters = new Set<() => void>();

  const readOne = (file: FollowedLog) => {
    for (;;) {
      const count = readSync(file.fd, buffer, 0, READ_BYTES, file.offset);
      if (count === 0) return;
      file.offset += count;
      const lines = (file.partialLine + buffer.toString("utf8", 0, count)).split("\n");
      file.partialLine = lines.pop() ?? "";
      for (const line of lines) {
        const event = parse(line);
        if (event !== null) onEvent(event);
      }
    }
  };
  const drain = () => {
    for (const name of readdirSync(directory)) {
      if (!name.endsWith(".jsonl")) continue;
      const followed = files.get(name);
      if (followed !== undefined) readOne(followed);
      else {
        const opened = { fd: openSync(join(directory, name), "r"), offset: 0, partialLine: "" };
        files.set(name, opened);
        readOne(opened);
      }
    }
    for (const check of waiters) check();
  };
  const timer = setInterval(drain, POLL_MS);
  drain();

  return {
    drain,
    async until(condition, timeoutMs, signal) {
      if (condition()) return true;
      const conditionMet = new AbortController();
      let met = false;
      const check = () => {
        met = condition();
        if (met) conditionMet.abort();
      };
      waiters.add(check);
      await clock.sleep(timeoutMs, AbortSignal.any([conditionMet.signal, signal]));
      waiters.delete(check);
      return met;
    },
    [Symbol.dispose]() {
      clearInterval(timer);
      for (const { fd } of files.values()) closeSync(fd);
    },
  };
}

/** Ignores lines that are not events. They are counted when the evidence is merged. */
function parse(line: string): OutlastEvent | null {
  const value = parseJsonOrNull(line) as OutlastEvent | null;
  return typeof value?.event === "string" && typeof value.at === "string" ? value : null;
}
