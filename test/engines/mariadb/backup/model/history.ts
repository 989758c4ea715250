// Drives a real MariaDB through a seeded random history, records its contents after each step, and checks the backups against that record:
// a point is offered exactly if it lies between a retained base backup and the end of the archive, and it restores to the recorded contents.
// Even seeds take base backups with mariadb-backup, odd seeds as dumps.
import assert from "node:assert/strict";
import { join } from "node:path";
import { chooseBackup } from "../../../../../src/storage/backup/catalogue/catalogue.ts";
import { outdatedRecords } from "../../../../../src/storage/backup/catalogue/retention.ts";
import type { BackupRecord } from "../../../../../src/core/backup.ts";
import { OutlastError } from "../../../../../src/core/outcome.ts";
import { systemClock as clock } from "../../../../../src/platform/runtime/clock.ts";
import { seededRandom } from "../../../../../src/platform/runtime/random.ts";
import {
  type MysqlServer,
  SMALL_SERVER_OPTIONS,
  startMysqlServer,
} from "../../../targets/servers/mysql-server.ts";
import { CHANGES, SCHEMA } from "./changes.ts";
import { LENIENT } from "./column-types.ts";
import {
  allowPhysical,
  BACKUP_ACCOUNT,
  BINLOG,
  liveContents,
  openMariadbBackupRig,
  type MariadbBackupRig,
} from "./rig.ts";

const OPERATIONS = [
  "baseBackup",
  "baseBackup",
  "killArchiver",
  "restoreOver",
  "retention",
  "leavePrepared",
] as const;
type StepKind = keyof typeof CHANGES | (typeof OPERATIONS)[number];
const STEPS = 12;
const WORKLOAD = "model";
/** Two of the archiver's samples. */
const OBSERVED_MS = 450;

export interface HistoryOptions {
  readonly seed: number;
  readonly host: string;
  readonly port: number;
  /** How many of the offered points are restored. Absent: all. */
  readonly restoresMax?: number;
}

export interface HistoryResult {
  readonly seed: number;
  readonly steps: readonly StepKind[];
  readonly restores: number;
  readonly refusals: number;
  readonly ambiguous: number;
  readonly violations: readonly string[];
}

interface Point {
  readonly step: number;
  readonly at: string;
  readonly cluster: string;
  readonly state: Awaited<ReturnType<typeof liveContents>>;
}

interface Recorded {
  readonly points: readonly Point[];
  /** Steps that set a timestamp while no archiver was observing, or whose observation was lost with it. */
  readonly unobserved: ReadonlySet<number>;
}

export async function runHistory(options: HistoryOptions): Promise<HistoryResult> {
  const { seed, restoresMax = Number.POSITIVE_INFINITY } = options;
  const random = seededRandom(seed);
  const changes = Object.keys(CHANGES) as (keyof typeof CHANGES)[];
  const steps = Array.from({ length: STEPS }, () =>
    random.pick<StepKind>(random.below(3) === 0 ? OPERATIONS : changes),
  );
  await using rig = await openMariadbBackupRig(AbortSignal.timeout(1_800_000));
  const { points, unobserved } = await play(rig, steps, options);
  const records = await rig.records(WORKLOAD);
  const result = { seed, steps, restores: 0, refusals: 0, ambiguous: 0, violations: [] as string[] };
  const shuffled = points.map((point) => ({ point, order: random.next() })).sort((a, b) => a.order - b.order);
  for (const { point } of shuffled) {
    const choice = choiceOf(records, point);
    try {
      assert.equal("backup" in choice, isCovered(records, point), `offered: ${JSON.stringify(choice)}`);
      if (!("backup" in choice)) result.refusals += 1;
      else if (result.restores < restoresMax) {
        assert.deepEqual(await rig.restoredContents(choice), point.state);
        result.restores += 1;
      }
    } catch (cause) {
      const isAmbiguous = cause instanceof OutlastError && cause.failure.code === "BINLOG_TIME_AMBIGUOUS";
      if (isAmbiguous && isNear(unobserved, point, points)) result.ambiguous += 1;
      else
        result.violations.push(
          `after step ${point.step} (${steps[point.step] ?? "setup"}): ${String(cause)}`,
        );
    }
  }
  return result;
}

const choiceOf = (records: readonly BackupRecord[], { cluster, at }: Point) =>
  chooseBackup(
    records.filter((record) => record.cluster === cluster),
    { kind: "moment", at },
  );

function isCovered(records: readonly BackupRecord[], { cluster, at }: Point): boolean {
  const own = records.filter((record) => record.cluster === cluster);
  return (
    own.some(({ kind, since }) => kind === "whole" && since <= at) &&
    own.some((record) => record.kind === "log" && record.at >= at)
  );
}

/** No transaction with a usable timestamp lies between the point and one of those steps. */
const isNear = (unobserved: ReadonlySet<number>, point: Point, points: readonly Point[]): boolean =>
  points.some(
    ({ step, state }) =>
      state.gtid === point.state.gtid && (unobserved.has(step) || unobserved.has(step + 1)),
  );

async function play(
  rig: MariadbBackupRig,
  steps: readonly StepKind[],
  { seed, host, port }: HistoryOptions,
): Promise<Recorded> {
  const random = seededRandom(~seed);
  // The binlog is outside the data directory, so it survives a restore over the server.
  const binlog = `log-bin=${join(await rig.newDirectory(), "binlog")}`;
  const settings = [
    `lower-case-table-names=${random.below(2)}`,
    `collation-server=${random.pick(["latin1_swedish_ci", "latin1_bin"])}`,
    `default-time-zone=${random.pick(["SYSTEM", "+05:30"])}`,
  ];
  await using running = new AsyncDisposableStack();
  let server: Pick<MysqlServer, "host" | "port" | "sql" | "socketFile"> & AsyncDisposable = running.use(
    await startMysqlServer(host, [...BINLOG, binlog, ...settings], port),
  );
  await server.sql(...BACKUP_ACCOUNT, LENIENT, ...SCHEMA);
  if (seed % 2 === 0) await allowPhysical(server);
  const points: Point[] = [];
  const unobserved = new Set<number>();
  let unshipped: number[] = [];
  let prepared: string | null = null;
  let archiver: Awaited<ReturnType<MariadbBackupRig["follow"]>> | null = running.use(
    await rig.follow(server, WORKLOAD),
  );
  let { cluster } = archiver;

  const ship = async () => {
    archiver ??= running.use(await rig.follow(server, WORKLOAD));
    assert.equal(archiver.cluster, cluster, "a restarted archiver continues the cluster");
    assert.notEqual(await archiver.archiveBatch(), "not-contiguous");
    unshipped = [];
  };
  const kill = async () => {
    await archiver?.[Symbol.asyncDispose]();
    archiver = null;
    for (const step of unshipped) unobserved.add(step);
  };
  const commitPrepared = async () => {
    if (prepared !== null) await server.sql(`XA COMMIT '${prepared}'`);
    prepared = null;
  };
  const record = async (step: number) => {
    const state = await liveContents(server);
    points.push({ step, at: clock.wall(), cluster, state });
    // Without an archiver, only the second of a transaction is known.
    await clock.sleep(Math.max(OBSERVED_MS, 1_010 - (Date.parse(clock.wall()) % 1_000)));
  };
  const restoreOver = async () => {
    const records = await rig.records(WORKLOAD);
    const targets = points.filter(
      (point) =>
        isCovered(records, point) &&
        !isNear(unobserved, point, points) &&
        steps[point.step] !== "leavePrepared",
    );
    if (targets.length === 0) return;
    const choice = choiceOf(records, random.pick(targets));
    assert.ok("backup" in choice, JSON.stringify(choice));
    const restored = await rig.restore(choice, { role: "replacement", settings: {} });
    await kill();
    await server[Symbol.asyncDispose]();
    server = running.use({
      host,
      port,
      ...(await restored.run([binlog, ...SMALL_SERVER_OPTIONS].map((option) => `--${option}`))),
    });
    archiver = running.use(await rig.follow(server, WORKLOAD));
    assert.ok(
      !records.some((each) => each.cluster === archiver?.cluster),
      "a restored server starts a new cluster",
    );
    ({ cluster } = archiver);
    await server.sql("INSERT INTO shop.orders SELECT MAX(id) + 1 FROM shop.orders");
    await rig.take(server, WORKLOAD);
  };

  await record(-2);
  assert.equal((await rig.take(server, WORKLOAD)).file, seed % 2 === 0 ? "copy.xbstream.zst" : "copy.sql");
  await record(-1);
  for (const [step, kind] of steps.entries()) {
    await commitPrepared();
    if (kind === "baseBackup") assert.equal((await rig.take(server, WORKLOAD)).cluster, cluster);
    else if (kind === "killArchiver") await kill();
    else if (kind === "restoreOver") await restoreOver();
    else if (kind === "retention") {
      const expired = outdatedRecords(
        await rig.records(WORKLOAD),
        { last: 2, days: 0 },
        Date.parse(clock.wall()),
      );
      await rig.repository.drop(
        expired.map(({ id }) => id),
        false,
        AbortSignal.timeout(120_000),
      );
    } else if (kind === "leavePrepared") {
      await server.sql(...CHANGES.xa(step, random).slice(0, -1));
      prepared = `x${step}`;
    } else await server.sql(LENIENT, ...CHANGES[kind](step, random));
    if (kind === "setTimestamp" && archiver === null) unobserved.add(step);
    else if (kind === "setTimestamp") unshipped.push(step);
    await record(step);
    if (kind !== "killArchiver" && random.below(2) === 0) await ship();
  }
  await ship();
  await commitPrepared();
  await record(steps.length); // after the end of the archive
  return { points, unobserved };
}
