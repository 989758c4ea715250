// Summarises the stored rows as targets and as a Markdown table. A figure is unknown until all its runs are stored. Pure.
import { type Bar, medianOfAll, noneBar, reported, timeBar } from "../report.ts";
import { SYSTEM_NAMES, type SystemName } from "./clusters.ts";
import type { RowResult } from "./measure.ts";
import { ROWS, type RowName } from "./rows.ts";

export type StoredRow = {
  readonly system: SystemName;
  /** From 0. */
  readonly run: number;
  readonly commit: string;
  readonly durationMs: number;
  /** The average use of the machine during the row, by everything and by other work than the benchmark. */
  readonly machineCores: number;
  readonly otherCores: number;
} & ({ readonly row: "idle"; readonly cpuPercent: number } | ({ readonly row: RowName } & RowResult));

const DISTURBANCES = Object.keys(ROWS) as RowName[];
export const ALL_ROWS = ["idle", ...DISTURBANCES] as const;

type Figure = "cpuPercent" | "writeGapMs" | "resets" | "failovers" | "promotions" | "lost";
type Runs = readonly (number | null)[];

/** Returns a function that gives a figure's value in each run, with null for a missing run. */
function columnsOf(stored: readonly StoredRow[], runCount: number) {
  return (row: StoredRow["row"], system: SystemName, figure: Figure): Runs => {
    const found = stored.filter((each) => each.row === row && each.system === system);
    const length = Math.max(runCount, ...found.map(({ run }) => run + 1));
    return Array.from({ length }, (_, run) => {
      const figures: (StoredRow & Partial<Record<Figure, number>>) | undefined = found.find(
        (each) => each.run === run,
      );
      return figures?.[figure] ?? null;
    });
  };
}

const totalOf = (runs: Runs): number | null =>
  runs.reduce((sum, count) => (sum === null || count === null ? null : sum + count), 0);

/** Outlast's longest allowed write gap. "Not noticeably longer" is a tenth and half a second. */
const gapLimitMs = (row: RowName, patroniMs: number): number =>
  Math.round(row === "lost-site" ? patroniMs / 2 : 1.1 * patroniMs + 500);

export function barsOf(stored: readonly StoredRow[], runCount: number): Bar[] {
  const column = columnsOf(stored, runCount);
  function disturbanceBars(row: RowName, system: SystemName): Bar[] {
    const label = (what: string) => `${row}, ${system}: ${what}`;
    const total = (what: string, figure: Figure, mustBeZero: boolean) => {
      const counts = column(row, system, figure);
      return mustBeZero ? noneBar(label(what), counts) : reported(label(what), totalOf(counts), "", counts);
    };
    const isOutlast = system === "Outlast";
    const gapsMs = column(row, system, "writeGapMs");
    const [gapMs, patroniMs] = [medianOfAll(gapsMs), medianOfAll(column(row, "Patroni", "writeGapMs"))];
    const limitMs = isOutlast && gapMs !== null && patroniMs !== null ? gapLimitMs(row, patroniMs) : null;
    return [
      timeBar(label("write gap, median"), gapsMs, gapMs, limitMs),
      total("reset connections", "resets", false),
      total("failovers", "failovers", false),
      total("promotions, also at the same site", "promotions", isOutlast && !ROWS[row].endsPrimary),
      total("lost writes", "lost", isOutlast),
    ];
  }
  const idleBar = (system: SystemName): Bar => {
    const shares = column("idle", system, "cpuPercent");
    return reported(
      `idle, ${system}: CPU time of a site, median`,
      medianOfAll(shares),
      "% of a core",
      shares,
    );
  };
  const missingCount = ALL_ROWS.flatMap((row) =>
    SYSTEM_NAMES.flatMap((system) => column(row, system, row === "idle" ? "cpuPercent" : "writeGapMs")),
  ).filter((value) => value === null).length;
  return [
    ...SYSTEM_NAMES.map(idleBar),
    ...DISTURBANCES.flatMap((row) => SYSTEM_NAMES.flatMap((system) => disturbanceBars(row, system))),
    {
      ...reported("missing measurements, which --resume adds", missingCount, ""),
      bar: "= 0",
      met: missingCount === 0 ? true : null,
    },
  ];
}

export function markdownTable(stored: readonly StoredRow[], runCount: number): string {
  const column = columnsOf(stored, runCount);
  const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
  function gap(row: RowName, system: SystemName): string {
    const gapsMs = column(row, system, "writeGapMs");
    const medianMs = medianOfAll(gapsMs);
    return medianMs === null ? "-" : `${seconds(medianMs)} (${seconds(Math.max(...gapsMs.map(Number)))})`;
  }
  const totals = (row: RowName, figure: Figure) =>
    SYSTEM_NAMES.map((system) => totalOf(column(row, system, figure)) ?? "-").join(" / ");
  const idle = (system: SystemName) => {
    const percent = medianOfAll(column("idle", system, "cpuPercent"));
    return percent === null ? "-" : `${percent.toFixed(1)} % of a core`;
  };
  const header = ["Disturbance", ...SYSTEM_NAMES, "Reset connections", "Failovers", "Lost writes"];
  const body = [
    ...DISTURBANCES.map((row) => [
      ROWS[row].title,
      ...SYSTEM_NAMES.map((system) => gap(row, system)),
      ...(["resets", "failovers", "lost"] as const).map((figure) => totals(row, figure)),
    ]),
    ["None: CPU time of an idle site", ...SYSTEM_NAMES.map(idle), "", "", ""],
  ];
  const line = (cells: readonly string[]) => `| ${cells.join(" | ")} |\n`.replaceAll("  ", " ");
  return [line(header), `|${"---|".repeat(header.length)}\n`, ...body.map(line)].join("");
}
