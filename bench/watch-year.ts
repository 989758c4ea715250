// Runs a watcher for a year of simulated time, and counts its rows and its heap.
//
//   npm run -s bench -- watch-year [--days 365]
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { DAY_MS } from "../test/support/example-proofs.ts";
import { simulateWatch } from "../test/verify/watch/simulated-watch.ts";
import { type Bar, ratioBar, report, reported } from "./report.ts";

const { values } = parseArgs({ options: { days: { type: "string", default: "365" } } });

/** Each day has an outage that loses writes. */
async function simulated(): Promise<Bar[]> {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const { clock, database, lose, forgetRecords, watchDuring } = simulateWatch();
  const days: { readonly rows: number; readonly heapBytes: number }[] = [];
  await watchDuring(async () => {
    while (days.length < Number(values.days)) {
      let rows = 0;
      for (let hour = 0; hour < 24; hour += 1) {
        await clock.sleep(DAY_MS / 24 - (hour === 0 ? 30_000 : 0));
        rows = Math.max(
          rows,
          [...database.runs.values()].reduce((sum, { length }) => sum + length, 0),
        );
      }
      database.isUp = false;
      lose(3);
      await clock.sleep(30_000);
      database.isUp = true;
      forgetRecords();
      collect();
      days.push({ rows, heapBytes: process.memoryUsage().heapUsed });
    }
  });
  const tenth = Math.ceil(days.length / 10);
  const [first, last] = [days.slice(0, tenth), days.slice(-tenth)];
  return [
    reported(`most rows in ${days.length} days`, Math.max(...days.map(({ rows }) => rows)), "rows"),
    ratioBar(
      "heap, last tenth against first",
      last.map(({ heapBytes }) => heapBytes),
      first.map(({ heapBytes }) => heapBytes),
      1.1,
    ),
  ];
}

await report("watch-year", await simulated());
