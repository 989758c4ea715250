import assert from "node:assert/strict";
import { test } from "node:test";
import { reportableLoadError } from "./dump-file.ts";

test("a loader's error is reported only if it cannot quote a row", () => {
  for (const [log, expected] of [
    ['ERROR:  extension "postgis" is not available', 'extension "postgis" is not available'],
    [
      'pg_restore: error: could not execute query: ERROR:  role "a" does not exist',
      'role "a" does not exist',
    ],
    [
      "pg_restore: error: could not read from input file: end of file",
      "could not read from input file: end of file",
    ],
    ['ERROR:  invalid input syntax for type integer: "role a does not exist"', null],
  ] as const)
    assert.equal(reportableLoadError(log), expected, log);
});
