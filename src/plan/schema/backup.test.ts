import assert from "node:assert/strict";
import { test } from "node:test";
import { backupSchema, backupRpoMs } from "./backup.ts";

const REPOSITORY = { repository: "/mnt/backups", passwordFile: "/etc/outlast/backup.password" };
const HOUR = 3_600_000;
const read = (written: object) => backupSchema.safeParse({ ...REPOSITORY, ...written });
const refused = (written: object): string[] =>
  read(written).error?.issues.map(({ path, message }) => `${path.join(".")}: ${message}`) ?? [];
const pointHours = (written: object): number => {
  const { data, error } = read(written);
  return data === undefined ? assert.fail(String(error)) : backupRpoMs(data) / HOUR;
};

test("the RPO of a database without a log is the interval between backups", () => {
  const source = "etcd://backup@db.example.test";
  assert.equal(pointHours({ source }), 24);
  assert.equal(pointHours({ source, schedule: { cron: "0 */6 * * *" } }), 6);
  assert.equal(pointHours({ source, every: "1h", rpo: "2h" }), 2);
  assert.equal(pointHours({ source: "postgres://backup@db.example.test/postgres" }), 1 / 60);
  assert.deepEqual(refused({ source, every: "1h", rpo: "1m" }), [
    "rpo: etcd has no log to archive between backups, so up to 1h of data can be lost: set rpo to at least that, or back up more often",
  ]);
});

test("an unsupported backup source is refused", () => {
  assert.match(
    refused({ source: "redis://db.example.test" }).join(),
    /^source: backups of redis:\/\/ are not supported/,
  );
});

test("a plan cannot send its backups to a pgBackRest stanza", () => {
  const written = { source: "postgres://backup@db.example.test/postgres", repository: "pgbackrest:shop" };
  assert.match(refused(written).join(), /^repository: Outlast cannot write/);
});
