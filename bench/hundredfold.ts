// Times the commands around backups on a small input and on one that is 100 times larger, beside the engine's own tool if it has one.
// It needs root.
//
//   npm run -s bench -- hundredfold [--parts catalogue,report,restore-rows,clone,mariadb] [--runs 3]
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { printProgress } from "../src/platform/runtime/print.ts";
import { interruptSignal } from "../src/platform/runtime/process.ts";
import { timeCatalogue, timeReport } from "./hundredfold/records.ts";
import { timeClone, timeMariadb, timeRestoreRows } from "./hundredfold/databases.ts";
import { openTrial, type Timing } from "./hundredfold/trial.ts";
import { chosen } from "./options/chosen.ts";
import { type Bar, medianOfAll, ratioBar, report, reported } from "./report.ts";

const PARTS = {
  catalogue: timeCatalogue,
  report: timeReport,
  "restore-rows": timeRestoreRows,
  clone: timeClone,
  mariadb: timeMariadb,
};
const GROWTH = 100;

const { values } = parseArgs({
  options: { parts: { type: "string" }, runs: { type: "string", default: "3" } },
});
const signal = interruptSignal();
const timings: (Timing & { readonly scale: number })[] = [];
for (const part of chosen(values, "parts", Object.keys(PARTS) as (keyof typeof PARTS)[]))
  for (const scale of [1, GROWTH]) {
    await using root = await mkdtempDisposable(join(tmpdir(), "outlast-bench-"));
    for await (const timing of PARTS[part](await openTrial(root.path, scale, Number(values.runs), signal))) {
      timings.push({ ...timing, scale });
      printProgress(JSON.stringify(timings.at(-1)));
    }
  }

function barsOf(name: string, all: typeof timings): Bar[] {
  const at = (scale: number) => all.filter((each) => each.scale === scale);
  const [small = [], large = []] = [1, GROWTH].map((scale) => at(scale).map(({ ms }) => ms));
  const peer = at(GROWTH).flatMap(({ peerMs }) => peerMs ?? []);
  const peakMB = Math.max(...at(GROWTH).map(({ outlastMB }) => outlastMB));
  return [
    reported(`${name}, small`, medianOfAll(small), "ms", at(1)),
    reported(`${name}, large (${peakMB} MB)`, medianOfAll(large), "ms", at(GROWTH)),
    ratioBar(`${name}, growth`, large, small, GROWTH),
    ...(peer.length === 0
      ? []
      : [reported(`${name}, large, the engine's own tool`, medianOfAll(peer), "ms")]),
  ];
}

await report(
  "hundredfold",
  [...Map.groupBy(timings, ({ name }) => name)].flatMap(([name, all]) => barsOf(name, all)),
);
