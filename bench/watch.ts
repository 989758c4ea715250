// Measures what a watcher costs: its CPU time and memory on a real PostgreSQL, and its rows and heap over a year of simulated time.
//
//   npm run -s bench -- watch [--seconds 120] [--days 365]
import { mkdir, mkdtempDisposable, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { systemClock } from "../src/platform/runtime/clock.ts";
import { outlastCommand, startProcess } from "../src/platform/runtime/process.ts";
import { startPostgresqlServer } from "../test/engines/targets/servers/postgresql-server.ts";
import { DAY_MS } from "../test/support/example-proofs.ts";
import { NET } from "../test/support/loopback.ts";
import { simulateWatch } from "../test/verify/watch/simulated-watch.ts";
import { type Bar, ratioBar, report, reported } from "./report.ts";

const { values } = parseArgs({
  options: { seconds: { type: "string", default: "120" }, days: { type: "string", default: "365" } },
});
const WARM_UP_MS = 20_000;
const TICK_MS = 10;

async function onPostgresql(): Promise<Bar[]> {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-bench-"));
  await using server = await startPostgresqlServer(`127.${NET}.96.4`);
  const records = join(root.path, "records");
  await mkdir(records);
  const argv = outlastCommand(
    "watch",
    server.url(server.host, server.port),
    "--name",
    "shop",
    "--records",
    records,
  );
  await using watcher = await startProcess(argv, { env: { OUTLAST_STATE: root.path } });
  async function cpuMs(): Promise<number> {
    const fields = (await readFile(`/proc/${watcher.pid}/stat`, "utf8")).split(") ").at(-1)?.split(" ") ?? [];
    return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
  }
  await systemClock.sleep(WARM_UP_MS);
  const beforeMs = await cpuMs();
  await systemClock.sleep(Number(values.seconds) * 1_000);
  const percent = ((await cpuMs()) - beforeMs) / Number(values.seconds) / 10;
  const kilobytes = Number(
    /^VmHWM:\s+(\d+)/m.exec(await readFile(`/proc/${watcher.pid}/status`, "utf8"))?.[1],
  );
  return [
    { ...reported("CPU time", Number(percent.toFixed(2)), "% of a core"), bar: "<= 2", met: percent <= 2 },
    reported("peak memory", Math.round(kilobytes / 1_000), "MB"),
  ];
}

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

await report("watch", [...(await onPostgresql()), ...(await simulated())]);
