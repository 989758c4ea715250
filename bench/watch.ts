// Measures what a watcher costs: its CPU time and memory on a real PostgreSQL.
//
//   npm run -s bench -- watch [--seconds 120]
import { mkdir, mkdtempDisposable, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { systemClock } from "../src/platform/runtime/clock.ts";
import { outlastCommand, startProcess } from "../src/platform/runtime/process.ts";
import { startPostgresqlServer } from "../test/engines/targets/servers/postgresql-server.ts";
import { NET } from "../test/support/loopback.ts";
import { type Bar, report, reported } from "./report.ts";

const { values } = parseArgs({
  options: { seconds: { type: "string", default: "120" } },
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

await report("watch", await onPostgresql());
