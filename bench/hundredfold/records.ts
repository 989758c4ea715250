// Times the commands that read a repository's catalogue or the proof records.
import { join } from "node:path";
import type { BackupRecord } from "../../src/core/backup.ts";
import { newBackupId } from "../../src/engines/backup/backup-id.ts";
import { defaultCacheDirectory } from "../../src/platform/runtime/directories.ts";
import { makeDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { forEachConcurrently } from "../../src/platform/runtime/for-each-concurrently.ts";
import { outlastCommand } from "../../src/platform/runtime/process.ts";
import { connectRepository } from "../../src/storage/backup/repository/connect.ts";
import { writeProof } from "../../src/storage/proof/store.ts";
import { EXAMPLE_BACKUP_RECORD } from "../../test/support/example-backup-record.ts";
import { DAY_MS, exampleProof, exampleSchedule } from "../../test/support/example-proofs.ts";
import { startDistantS3 } from "../backup-pgbackrest/distant-s3.ts";
import type { Timing, Trial } from "./trial.ts";

const range = (count: number): number[] => Array.from({ length: Math.ceil(count) }, (_, at) => at);
const daysAgo = (days: number): string => new Date(Date.now() - days * DAY_MS).toISOString();

/** Each day has a base backup, an archive batch and a restore test. Nothing has been pruned, so each has an index file too. */
async function storeDays({ repositoryDirectory, passwordFile, signal }: Trial, count: number): Promise<void> {
  const storage = { kind: "folder", path: repositoryDirectory } as const;
  const repository = await connectRepository({ storage, passwordFile }, signal);
  async function store(at: string, fields: Partial<BackupRecord>): Promise<BackupRecord> {
    const id = newBackupId(at);
    const data = fields.kind === "proof" ? {} : await repository.storeText(id, { id, file: "data" }, signal);
    const record = { ...EXAMPLE_BACKUP_RECORD, ...fields, ...data, id, at, since: at };
    await repository.storeRecord(record, signal);
    return record;
  }
  await forEachConcurrently(range(count), async (day) => {
    const [from, age] = [day * 100, Math.ceil(count) - 1 - day];
    const backup = await store(daysAgo(age + 0.5), { from, to: from + 10 });
    await store(daysAgo(age), { kind: "log", from, to: from + 110 });
    await store(daysAgo(age), { ...backup, kind: "proof", of: backup.id });
  });
}

/** The larger repository has a year of backups. A host with an empty cache has never seen it. */
export async function* timeCatalogue(trial: Trial): AsyncGenerator<Timing> {
  const { root, scale, turns, signal, run, time } = trial;
  await storeDays(trial, 3.65 * scale);
  await using s3 = await startDistantS3(root, signal);
  await s3.upload(trial.repositoryDirectory, "year");
  const places = { directory: {}, S3: s3.outlastEnvironment("year") };
  for (const turn of turns)
    for (const [place, env] of Object.entries(places))
      for (const command of [["list"], ["status", "--rpo", "1d"]]) {
        await removeTree(join(defaultCacheDirectory(), "restic"));
        for (const cache of ["empty", "filled"])
          yield await time(`backup ${command[0]}, ${place}, ${cache} cache`, turn, () =>
            run(outlastCommand("backup", ...command), env),
          );
      }
}

/** The larger location has four years of daily rehearsals of ten names. */
export async function* timeReport({
  root,
  scale,
  turns,
  signal,
  outlast,
  time,
}: Trial): AsyncGenerator<Timing> {
  const location = { kind: "folder", path: await makeDirectory(join(root, "records")) } as const;
  const days = range(14.6 * scale).map((day) => daysAgo(day + 1).slice(0, 10));
  const [to = "", from = ""] = [days[0], days.at(-1)];
  const daily = { timing: { kind: "cron", pattern: "0 3 * * *", timeZone: "UTC" }, graceMs: DAY_MS } as const;
  for (const name of range(10).map((at) => `shop-${at}`)) {
    await writeProof(location, exampleSchedule(from, daily, { scope: { name, subject: null } }), signal);
    for (const day of days) {
      const record = exampleProof(`${day}T03:00:01Z`);
      await writeProof(location, { ...record, scope: { ...record.scope, name } }, signal);
    }
  }
  const options = ["--records", location.path, "--from", from, "--to", to, "--out", join(root, "report")];
  for (const turn of turns) yield await time("report", turn, () => outlast("report", ...options));
}
