// Wishes that are carried out one at a time: the newest counts, what is under way is not asked for again, and what did not come to
// its end waits a little longer each time.
import { OutlastError } from "../../domain/outcome.ts";
import type { Clock } from "../../runtime/clock.ts";
import { diskFailure } from "../../runtime/disk-failure.ts";
import type { Log } from "../../runtime/log.ts";

export interface WishesOptions<Wish> {
  /** Wishes with the same words are one and the same. */
  readonly wordsOf: (wish: Wish) => string;
  /** Comes to what was done, in words; an OutlastError or a disk error says why it was not. */
  readonly carryOut: (wish: Wish) => Promise<string>;
  readonly onDone: () => Promise<void>;
  readonly site: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface Wishes<Wish> {
  offer(wish: Wish): void;
  /** The one that begins when what is under way has ended; null: none does. */
  next(): Wish | null;
  /** What is under way, in the words of `wordsOf`. */
  doing(): string | null;
  /** Why the last one did not come to its end; null: it did. */
  complaint(): string | null;
  /** Nothing more begins, and what is under way has ended. */
  idle(): Promise<void>;
}

const AGAIN_MS = 20;
const AGAIN_MAX_MS = 2_000;

export function startWishes<Wish extends { readonly do: string }>(
  options: WishesOptions<Wish>,
): Wishes<Wish> {
  const { wordsOf, carryOut, onDone, site, clock, log, signal } = options;
  let running: Promise<void> | null = null;
  let next: Wish | null = null;
  let doing: string | null = null;
  let complaint: string | null = null;
  /** Of the last one, when it did not come to its end: asked again, it waits. */
  let failed: { readonly words: string; readonly times: number; readonly untilMs: number } | null = null;

  async function turn(wish: Wish): Promise<void> {
    const fromMs = clock.nowMs();
    const words = wordsOf(wish);
    doing = words;
    try {
      const what = await carryOut(wish);
      complaint = null;
      failed = null;
      const tookMs = Math.round(clock.nowMs() - fromMs);
      log.emit({ event: "member-moved", member: site, action: wish.do, what, tookMs });
    } catch (cause) {
      const { code, what } = cause instanceof OutlastError ? cause.failure : diskFailure(cause);
      if (complaint !== what) log.info(`${wish.do}: ${code}: ${what}`);
      complaint = what;
      const times = failed?.words === words ? failed.times + 1 : 0;
      failed = { words, times, untilMs: clock.nowMs() + Math.min(AGAIN_MAX_MS, AGAIN_MS * 2 ** times) };
    }
    await onDone();
  }

  function begin(): void {
    const wish = next;
    next = null;
    if (wish === null) return;
    running = turn(wish).finally(() => {
      doing = null;
      running = null;
      begin();
    });
  }

  return {
    offer(wish) {
      const asked = wordsOf(wish);
      if (signal.aborted || doing === asked || (failed?.words === asked && clock.nowMs() < failed.untilMs))
        return;
      next = wish;
      if (running === null) begin();
    },
    next: () => next,
    doing: () => doing,
    complaint: () => complaint,
    async idle() {
      next = null;
      await running;
    },
  };
}
