// Runs bench/NAME.ts, or lists the benches. A bench prints a table, writes bench/results/NAME.json and ends with 0 when
// all its bars are met, 1 when one is missed, 5 when it could not tell. One that measures time does not start on a busy machine (3).
import { globSync } from "node:fs";
import { basename } from "node:path";
import { BUSY_CORES_MAX, busyCores } from "../bench/machine/busy.ts";

/** These only count violations, which load cannot hide. */
const UNTIMED = [
  "backup-histories",
  "backup-histories-mariadb",
  "explore",
  "safety",
  "volume-cuts",
  "volume-kills",
];

const names = globSync("bench/*.ts")
  .map((file) => basename(file, ".ts"))
  .filter((name) => name !== "report" && !name.endsWith("-server"))
  .sort();
const name = process.argv[2];
if (name === undefined || !names.includes(name)) {
  process.stderr.write(
    `outlast: NO_SUCH_BENCH ${name === undefined ? "no bench named" : `no bench ${name}`}\nat: bench/\ndo: name one of ${names.join(", ")}\n`,
  );
  process.exitCode = 2;
} else {
  const busy = UNTIMED.includes(name) ? 0 : await busyCores();
  if (busy > BUSY_CORES_MAX) {
    process.stderr.write(
      `outlast: MACHINE_BUSY other work uses ${busy.toFixed(2)} cores, and a benchmark tolerates ${BUSY_CORES_MAX}\nat: bench/${name}.ts\ndo: stop the other work, and start nothing else until the benchmark has ended\n`,
    );
    process.exitCode = 3;
  } else {
    process.argv.splice(2, 1);
    await import(`../bench/${name}.ts`);
  }
}
