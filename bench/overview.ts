// Times `outlast status --records` on a year of daily records of 200 names, and of ten times as many, in a directory and in S3 on loopback.
//
//   npm run -s bench -- overview [--names 200] [--larger-in directory,s3] [--runs 3]
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { systemClock as clock } from "../src/platform/runtime/clock.ts";
import { printProgress } from "../src/platform/runtime/print.ts";
import { interruptSignal, outlastCommand, runCommandOk } from "../src/platform/runtime/process.ts";
import { encodeProof, fileOf } from "../src/storage/proof/encoding.ts";
import { startMinio } from "../test/storage/backup/minio-server.ts";
import { freePort } from "../test/storage/volumes/free-port.ts";
import { DAY_MS, exampleProof, exampleSchedule } from "../test/support/example-proofs.ts";
import { type Bar, medianOfAll, ratioBar, report, reported, timeBar } from "./report.ts";
import { KEYS } from "./backup-pgbackrest/distant-s3.ts";
import { chosen } from "./options/chosen.ts";

const { values } = parseArgs({
  options: {
    "larger-in": { type: "string" },
    names: { type: "string", default: "200" },
    runs: { type: "string", default: "3" },
  },
});
const PLACES = ["directory", "s3"] as const;
const GROWTH = 10;
const WARM_MAX_MS = 2_000;
const DAILY = { timing: { kind: "cron", pattern: "0 3 * * *", timeZone: "UTC" }, graceMs: DAY_MS } as const;
const signal = interruptSignal();

function writeYears(directory: string, nameCount: number): void {
  const times = Array.from({ length: 365 }, (_, day) =>
    new Date(Date.now() - day * DAY_MS - 3_600_000).toISOString(),
  );
  const documents = [exampleSchedule(times.at(-1) ?? "", DAILY), ...times.map((time) => exampleProof(time))];
  for (let at = 0; at < nameCount; at += 1) {
    const name = `shop-${at}`;
    mkdirSync(join(directory, name), { recursive: true });
    for (const each of documents) {
      const document = { ...each, scope: { ...each.scope, name } } as typeof each;
      writeFileSync(join(directory, fileOf(document)), encodeProof(document));
    }
  }
}

const warm = new Map<string, number[]>();
const bars: Bar[] = [];
for (const nameCount of [Number(values.names), GROWTH * Number(values.names)]) {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-bench-"));
  const directory = join(root.path, "records");
  writeYears(directory, nameCount);
  for (const place of nameCount === Number(values.names) ? PLACES : chosen(values, "larger-in", PLACES)) {
    const address = `127.0.0.1:${await freePort()}`;
    await using minio = place === "s3" ? await startMinio(address, root.path, signal) : null;
    await minio?.mc("mb", "--region", "eu-west-1", "m/plain");
    // One call for all would exceed its time limit.
    for (const name of minio === null ? [] : readdirSync(directory))
      await minio?.mc("mirror", "--quiet", join(directory, name), `m/plain/all/${name}`);
    const location = minio === null ? directory : `s3:http://${address}/plain/all`;
    const env = { ...KEYS, OUTLAST_CACHE: join(root.path, "cache") };
    const timesMs: number[] = [];
    while (timesMs.length <= Number(values.runs)) {
      const startMs = clock.nowMs();
      const { stdout } = await runCommandOk(outlastCommand("status", "--records", location), {
        env,
        signal,
        timeoutMs: 1_800_000,
      });
      timesMs.push(clock.nowMs() - startMs);
      if (!stdout.includes(`${nameCount} healthy`))
        throw new Error(`names are missing: ${stdout.slice(-200)}`);
    }
    const [coldMs = 0, ...warmMs] = timesMs;
    printProgress(`${nameCount} names, ${place}: ${timesMs.map(Math.round).join(", ")} ms`);
    const smaller = warm.get(place);
    warm.set(place, warmMs);
    bars.push(
      reported(`${nameCount} names, ${place}, first reading`, Math.round(coldMs), "ms"),
      timeBar(
        `${nameCount} names, ${place}, warm`,
        warmMs,
        medianOfAll(warmMs),
        smaller === undefined ? WARM_MAX_MS : null,
      ),
      ...(smaller === undefined ? [] : [ratioBar(`${place}, growth`, warmMs, smaller, GROWTH)]),
    );
  }
}
await report("overview", bars);
