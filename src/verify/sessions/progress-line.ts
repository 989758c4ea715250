// Formats one line of a drill's progress: a stamp and a coloured text.
import pc from "picocolors";
import type { EventTone } from "../evidence/text/events.ts";

const STAMP_WIDTH = 8;

const COLOURS = {
  fault: (text) => pc.bold(pc.red(text)),
  bad: pc.red,
  good: pc.green,
  change: pc.yellow,
  plain: pc.dim,
} as const satisfies Record<EventTone | "fault", (text: string) => string>;

/** `stamp` is the milliseconds since the fault, a time of day, or null for none. Without a tone, the text is unchanged. */
export function progressLine(
  stamp: number | string | null,
  text: string,
  tone?: EventTone | "fault",
): string {
  const label =
    typeof stamp === "number"
      ? `${stamp < 0 ? "−" : "+"}${(Math.abs(stamp) / 1000).toFixed(2)} s`
      : (stamp ?? "");
  return `${label.padStart(STAMP_WIDTH)}  ${tone === undefined ? text : COLOURS[tone](text)}`;
}
