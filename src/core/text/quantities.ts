// Formats numbers and durations for display. null is shown as "unknown", never as 0.

/** At most one decimal, for sentences: "45 ms", "0.9 s", "12.4 s", "2 min 5 s". */
export function formatShortDuration(ms: number | null): string {
  if (ms === null) return "unknown";
  if (ms < 0) return `-${formatShortDuration(-ms)}`;
  if (ms < 99.5) return `${Math.round(ms)} ms`;
  if (ms < 59_950) return `${(ms / 1000).toFixed(1)} s`;
  const seconds = Math.round(ms / 1000);
  return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
}

/** The two largest units, for spans of any length: "0.9 s", "2 min 5 s", "1 h 59 min", "30 days". */
export function formatLongDuration(ms: number | null): string {
  if (ms === null || ms < 59_950) return formatShortDuration(ms);
  const seconds = Math.round(ms / 1000);
  const parts = [
    formatPlural(Math.floor(seconds / 86_400), "day"),
    `${Math.floor(seconds / 3_600) % 24} h`,
    `${Math.floor(seconds / 60) % 60} min`,
    `${seconds % 60} s`,
  ];
  const isZero = (part: string) => part.startsWith("0 ");
  const first = parts.findIndex((part) => !isZero(part));
  return parts
    .slice(first, first + 2)
    .filter((part) => !isZero(part))
    .join(" ");
}

/** About three significant digits, for tables: "0.42 ms", "4.2 ms", "912 ms", "1.24 s", "12.4 s", "125 s". */
export function formatDuration(ms: number | null): string {
  if (ms === null) return "unknown";
  if (ms < 0) return `-${formatDuration(-ms)}`;
  if (ms === 0) return "0 ms";
  if (ms < 0.995) return `${ms.toFixed(2)} ms`;
  if (ms < 9.95) return `${ms.toFixed(1)} ms`;
  if (ms < 999.5) return `${Math.round(ms)} ms`;
  if (ms < 9_995) return `${(ms / 1000).toFixed(2)} s`;
  if (ms < 99_950) return `${(ms / 1000).toFixed(1)} s`;
  return `${Math.round(ms / 1000)} s`;
}

/** "4 812" */
export function formatCount(value: number | null): string {
  if (value === null) return "unknown";
  return String(value).replaceAll(/\B(?=(\d{3})+(?!\d))/g, " ");
}

/** A point on the drill's time axis: "12.345 s". */
export const formatTimeOffset = (atMs: number): string => `${(atMs / 1000).toFixed(3)} s`;

/** "1 write", "4 812 writes" */
export const formatPlural = (value: number, noun: string): string =>
  `${formatCount(value)} ${noun}${value === 1 ? "" : "s"}`;

/** RTO, RPO and write gap are always given in seconds: "0 s", "0.04 s", "4.6 s", "125 s". */
export function formatSeconds(ms: number): string {
  if (ms === 0) return "0 s";
  if (ms < 95) return `${Math.max(0.01, ms / 1000).toFixed(2)} s`;
  return `${(ms / 1000).toFixed(ms < 99_950 ? 1 : 0)} s`;
}

/** A single lost write spans no time, but its RPO is not zero. */
export const formatRpo = (ms: number, lostWrites: number): string =>
  lostWrites > 0 && ms < 10 ? "under 0.01 s" : formatSeconds(ms);

/** Rounds the times in a checker's message: "4012.345678 ms" → "4.012 s". */
export const roundTimesInText = (text: string): string =>
  text.replaceAll(/\b\d+(\.\d+)? ms\b/g, (match) => {
    const ms = Number.parseFloat(match);
    return ms < 1_000 ? formatDuration(ms) : formatTimeOffset(ms);
  });

/** Rounds down, so that an outage never looks like 100 %. */
export const formatAvailability = (share: number): string => `${Math.floor(share * 1e5) / 1e3} %`;
