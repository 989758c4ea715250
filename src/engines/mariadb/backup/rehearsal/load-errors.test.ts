import assert from "node:assert/strict";
import { test } from "node:test";
import { loadError } from "./load-errors.ts";

test("an error of the client itself blames the dump, unless the client is too old for the sandbox line", () => {
  const header = { format: "script", version: "10.11", database: null } as const;
  const part = { file: { path: "dump.sql", decompressor: null }, header, database: "shop" };
  for (const [log, code, text] of [
    ["ERROR at line 1: Unknown command '\\-'.", "HOST_CANNOT_TEST", /newer MariaDB client/],
    ["ERROR at line 40: Unknown command '\\''.", "BACKUP_NOT_LOADED", /at line 40/],
    ["", "HOST_CANNOT_TEST", /disk space/],
  ] as const) {
    const { failure } = loadError(log, part, { title: "MariaDB", series: "10.11" });
    assert.equal(failure.code, code, log);
    assert.match(JSON.stringify(failure), text);
  }
});
