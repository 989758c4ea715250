import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { listedTableEntries, recognisePostgresqlDump, tablesWithoutData } from "./dump-contents.ts";

test("any bytes after an archive's magic give a header", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120, size: "max" }), (bytes) => {
      assert.equal(recognisePostgresqlDump(Buffer.concat([Buffer.from("PGDMP"), bytes]))?.format, "archive");
    }),
    { numRuns: 300 },
  );
});

test("a script has the version of the server, and is recognised without its comments", () => {
  const recognise = (text: string) => recognisePostgresqlDump(Buffer.from(text));
  const versions = "-- Dumped from database version 15.8\n-- Dumped by pg_dump version 19.0\n";
  assert.equal(recognise(`--\n-- PostgreSQL database dump\n${versions}`)?.version, "15");
  assert.equal(
    recognise("\n\nSET statement_timeout = 0;\nSET client_encoding = 'UTF8';\n")?.format,
    "script",
  );
  assert.equal(
    recognise("-- MariaDB dump\nSET NAMES utf8;\nINSERT INTO t VALUES ('\nSET client_encoding = 1');"),
    null,
  );
});

test("a table whose rows an archive does not list is found, whatever its name", () => {
  const list = [
    "1; 1259 10 TABLE public orders app",
    "2; 1259 11 TABLE DATA my log app",
    "3; 0 0 TABLE ATTACH public part app",
    "4; 0 10 TABLE DATA public orders app",
  ].join("\n");
  const found = tablesWithoutData(listedTableEntries(list));
  assert.deepEqual(
    ["public orders", "DATA my log", "public part"].map((label) => found.has(label)),
    [false, true, false],
  );
});
