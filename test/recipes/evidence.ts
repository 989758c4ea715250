// Reads a drill's evidence files as docs/reference/formats.md describes them, without Outlast's own readers.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";

interface HistoryLine {
  readonly origin?: string;
  readonly name?: string;
  readonly at?: number;
  readonly op?: string;
  readonly input?: unknown;
  readonly outcome?: string;
  readonly scheduled?: number;
  readonly region?: string;
  readonly profile?: string;
}

export interface RecordedWrites {
  /** The ids of the acknowledged appends. */
  readonly acknowledged: readonly string[];
  /** The ids of the appends that certainly had no effect, according to Outlast. */
  readonly refused: readonly string[];
  /** The ids that writes.csv lists as lost, sorted. */
  readonly listedAsLost: readonly string[];
  /** When the region's first and last requests after the warm-up were scheduled, in milliseconds on the wall clock. */
  readonly load: { readonly fromMs: number; readonly toMs: number };
  /** The longest time in which the compared clients had no write scheduled. It is longest during the ramp-up. */
  readonly idleMs: number;
}

export function readRecordedWrites(directory: string, region: string, profile: string): RecordedWrites {
  const plain = join(directory, "history.jsonl");
  const text = existsSync(plain) ? readFileSync(plain) : gunzipSync(readFileSync(`${plain}.gz`));
  const [header, ...lines] = text
    .toString()
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as HistoryLine);
  const appends = (wanted: string) =>
    lines.flatMap(({ op, outcome, input }) => (op === "append" && outcome === wanted ? [String(input)] : []));
  const originMs = Date.parse(header?.origin ?? "");
  const warmUpEndNs = lines.find(({ name }) => name === "end of the warm-up")?.at ?? 0;
  const measured = lines.filter(({ scheduled = 0 }) => scheduled >= warmUpEndNs);
  const times = measured.flatMap((line) =>
    line.region === region && line.scheduled !== undefined ? [originMs + line.scheduled / 1e6] : [],
  );
  const writesAtNs = measured
    .filter((line) => line.region === region && line.profile === profile)
    .flatMap(({ op, scheduled }) => (op === "append" || op === "write" ? (scheduled ?? []) : []))
    .sort((a, b) => a - b);
  const csv = join(directory, "writes.csv");
  const rows = existsSync(csv) ? readFileSync(csv, "utf8").split("\n") : [];
  return {
    acknowledged: appends("ok"),
    refused: appends("fail"),
    listedAsLost: rows.flatMap((row) => /^lost,([^,]+),/.exec(row)?.[1] ?? []).sort(),
    load: { fromMs: Math.min(...times), toMs: Math.max(...times) },
    idleMs: Math.max(0, ...writesAtNs.map((at, index) => at - (writesAtNs[index - 1] ?? at))) / 1e6,
  };
}
