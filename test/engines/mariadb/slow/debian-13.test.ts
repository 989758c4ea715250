// Runs the MariaDB tests on Debian 13 with that release's own MariaDB 11.8, whose defaults differ from those of 10.11.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { type CloneOnDebian, cloneOnDebian } from "../../../support/clone-on-debian.ts";
import { runInDebianRoot } from "../../../support/debian-root.ts";

const REPOSITORY = fileURLToPath(new URL("../../../..", import.meta.url));
const FILE_TIMEOUT_MS = 900_000;
const FILES = [
  ...globSync("test/engines/mariadb/{.,backup}/*.test.ts", { cwd: REPOSITORY }).toSorted(),
  "test/engines/mariadb/backup/slow/statement-status.test.ts",
  "test/engines/mariadb/slow/administration.test.ts",
  "test/engines/mariadb/slow/clone-settings.test.ts",
  "test/engines/mariadb/slow/generated-comparison.test.ts",
  "test/engines/mariadb/slow/promotion.test.ts",
  "test/engines/mariadb/slow/unique-values.test.ts",
  "test/engines/mariadb/slow/unusual-binlog.test.ts",
  "test/engines/mariadb/slow/user-databases.test.ts",
  "test/strategies/transaction-replication/slow/mariadb-drill.test.ts",
  "test/strategies/transaction-replication/slow/mariadb-failover.test.ts",
];

describe("MariaDB 11.8 on Debian 13", { skip: process.getuid?.() !== 0 && "needs root" }, () => {
  let clone: CloneOnDebian;

  before(async () => {
    clone = await cloneOnDebian("13");
    assert.match((await runInDebianRoot(clone.root, ["mariadbd", "--version"])).stdout, / 11\.8\./);
  });

  for (const file of FILES)
    test(file, { timeout: FILE_TIMEOUT_MS }, async () => {
      const run = await clone.runNode(["--test", "--test-reporter=spec", file], FILE_TIMEOUT_MS);
      const output = `${run.stdout.slice(-20_000)}${run.stderr.slice(-2_000)}`;
      assert.equal(run.code, 0, output);
      assert.match(run.stdout, /^ℹ pass [1-9]/m, output);
      assert.match(run.stdout, /^ℹ skipped 0$/m, output);
    });
});
