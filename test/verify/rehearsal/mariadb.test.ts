// Rehearses MariaDB from Outlast's repository and from a dump.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import {
  MYSQL_PASSWORD,
  type MysqlServer,
  provisionTestMariadb,
  startMysqlServer,
} from "../../engines/targets/servers/mysql-server.ts";
import { NET } from "../../support/loopback.ts";
import { checkOutcomes, createRehearsalRig, type RehearsalRig } from "./rig.ts";

let rig: RehearsalRig;
let live: MysqlServer;
let programs: Readonly<Record<string, string>>;

const client = (password: string, statement: string) => [
  programs["mariadb"] ?? "",
  "--no-defaults",
  "--host=db.example.com",
  "--user=clerk",
  `--password=${password}`,
  "--skip-ssl-verify-server-cert",
  "shop",
  "-e",
  statement,
];
const dump = (options: string, filter: string) =>
  runCommandOk([
    "sh",
    "-c",
    `"$0" --no-defaults -S "$1" -u root ${options} | ${filter} >"$2"`,
    programs["mariadb-dump"] ?? "",
    live.socketFile,
    join(rig.root, "dump"),
  ]);

before(async () => {
  rig = await createRehearsalRig();
  ({ programs } = await provisionTestMariadb());
  live = await startMysqlServer(`127.${NET}.0.1`);
  await live.sql(
    "CREATE USER clerk@'10.20.%' IDENTIFIED BY 'secret'",
    "GRANT ALL ON shop.* TO clerk@'10.20.%'",
    "CREATE USER backup@'%' IDENTIFIED BY 'secret'",
    "GRANT ALL ON *.* TO backup@'%'",
    "CREATE TABLE shop.items (id int) ENGINE=InnoDB AS SELECT seq AS id FROM shop.seq_1_to_100",
    "CREATE DEFINER=clerk@'10.20.%' VIEW shop.listing AS SELECT * FROM shop.items",
    "CREATE EVENT shop.nightly ON SCHEDULE EVERY 1 DAY DO SELECT 1",
  );
});
after(async () => {
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

test("a backup keeps its accounts and passwords, at production's address", async () => {
  await rig.backUp(`mysql://backup:secret@${live.host}:${live.port}/`, "shop");
  const { all, status } = await rig.rehearse({
    databases: [{ name: "shop", from: rig.repository, hosts: ["db.example.com", "10.20.0.5"] }],
    checks: [
      { name: "login", command: client("secret", "DELETE FROM listing WHERE id > 40") },
      { name: "wrong password", command: client(MYSQL_PASSWORD, "SELECT 1") },
      { name: "rows", sql: "shop: select count(*) = 40 from items" },
      { name: "slow", sql: "shop: select sleep(100) + 1", timeout: "300ms" },
    ],
  });
  assert.deepEqual(
    checkOutcomes(status),
    {
      "every table of shop is readable": true,
      login: true,
      "wrong password": "the command exited with code 1",
      rows: true,
      slow: "there was no result within 0.3 s",
    },
    all,
  );
});

test("a dump has no accounts, so the application's is accepted", async () => {
  await dump("--events shop", "gzip");
  const { code, all, status } = await rig.rehearse({
    databases: [{ name: "orders", from: "dump", hosts: ["db.example.com"] }],
    checks: [{ name: "login", command: client("secret", "SELECT * FROM listing") }],
  });
  assert.equal(code, 0, all);
  assert.match(status.checks[1]?.output ?? "", /^10\d rows in 2 tables$/);
});

test("a dump of all databases without comments loads, and one that ends between two statements fails", async () => {
  await dump("--all-databases --skip-comments", "cat");
  const complete = await rig.run(["dump"]);
  assert.equal(complete.code, 0, complete.all);
  await dump("shop", "sed '/^UNLOCK TABLES/q'");
  const truncated = await rig.run(["dump"]);
  assert.equal(truncated.code, 1, truncated.all);
  assert.match(truncated.status.problems[0]?.cause ?? "", /truncated/);
});
