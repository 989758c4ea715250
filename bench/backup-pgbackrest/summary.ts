// Turns the stored timings into the cells of the matrix. Pure.
import { median } from "../../src/verify/evidence/summary.ts";
import { type Bar, reported } from "../report.ts";
import type { DataSetName } from "./data-sets.ts";
import { JOBS, type Timing } from "./jobs.ts";

export const SCALES = { small: 1, large: 10 } as const;

export interface StoredTiming extends Timing {
  readonly data: DataSetName;
  readonly size: keyof typeof SCALES;
  readonly databaseMB: number;
  readonly commit: string;
}

const SLOWER_MAX_MS = 1_000;
/** 190 MB, and a tenth for the garbage collectors' timing. */
const MEMORY_MAX_MB = 210;

const atMost = (name: string, figure: number, unit: string, max: number): Bar => ({
  ...reported(name, Number(figure.toFixed(2)), unit),
  bar: `<= ${max}`,
  met: figure <= max,
});

function barOf(name: string, timings: readonly StoredTiming[]): Bar[] {
  const medianOf = (wanted: Timing["tool"], field: "ms" | "storedMB") =>
    median(timings.filter(({ tool }) => tool === wanted).map((each) => each[field]));
  const [ours, theirs, [first]] = [medianOf("outlast", "ms"), medianOf("pgbackrest", "ms"), timings];
  if (ours === null || theirs === null || first === undefined) return [];
  const stored =
    first.job === "nightly-backup"
      ? `, ${medianOf("outlast", "storedMB")} and ${medianOf("pgbackrest", "storedMB")} MB`
      : "";
  const bareMs = medianOf("bare", "ms");
  const bare = bareMs === null ? "" : `, bare tools ${(bareMs / 1_000).toFixed(1)} s`;
  const label = `${name} (${(ours / 1_000).toFixed(1)} and ${(theirs / 1_000).toFixed(1)} s${stored}${bare})`;
  if (first.size === "small") return [atMost(label, ours - theirs, "ms slower", SLOWER_MAX_MS)];
  const isDistantRestore = first.place === "s3" && (first.job === "restore" || first.job === "replay");
  return [atMost(label, ours / theirs, "times", isDistantRestore ? 0.5 : 1)];
}

export function barsOf(timings: readonly StoredTiming[]): Bar[] {
  const ordered = timings.toSorted((a, b) => JOBS.indexOf(a.job) - JOBS.indexOf(b.job));
  const cells = Map.groupBy(ordered, ({ job, data, size, place }) => [job, data, size, place].join(", "));
  const memory = Map.groupBy(
    timings.filter(({ tool }) => tool === "outlast"),
    ({ size }) => size,
  );
  return [
    ...[...cells].flatMap(([name, cell]) => barOf(name, cell)),
    ...[...memory].map(([size, each]) =>
      atMost(
        `peak memory of Node.js, ${size}`,
        Math.max(...each.map(({ outlastMB }) => outlastMB)),
        "MB",
        MEMORY_MAX_MB,
      ),
    ),
  ];
}
