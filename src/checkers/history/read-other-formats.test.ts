// Reads the same few operations in every supported format.
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import type { Operation } from "../../core/history.ts";
import { OutlastError } from "../../core/outcome.ts";
import { readRegisters } from "./columns/read-registers.ts";
import { readOperationsAt } from "./columns/scan-history.ts";
import { loadHistory } from "./read.ts";

const directory = await mkdtemp(join(tmpdir(), "outlast-formats-"));
after(() => rm(directory, { recursive: true }));

async function file(name: string, content: string | Uint8Array): Promise<string> {
  const path = join(directory, name);
  await writeFile(path, content);
  return path;
}

const EDN = `{:type :invoke, :f :write, :value 7, :process 0, :time 1000}
{:type :ok, :f :write, :value 7, :process 0, :time 2000}
{:type :invoke, :f :read, :value nil, :process 1, :time 3000}
{:type :ok, :f :read, :value 7, :process 1, :time 4000}
`;
const OWN = [
  '{"history":"outlast/v1","origin":"","uncertaintyNs":0,"meta":{"clock":"é"}}',
  '{"process":0,"op":"write","input":7,"invoked":1000,"outcome":"ok","completed":2000}',
  '{"process":1,"op":"read","invoked":3000,"outcome":"ok","output":7,"completed":4000}',
];
const AS_JSON = EDN.trim()
  .split("\n")
  .map((line) =>
    line
      .replaceAll(/:([a-z]+) /g, '"$1": ')
      .replaceAll(/: :([a-z]+)/g, ': "$1"')
      .replaceAll("nil", "null"),
  );
const EXPECTED: readonly Operation[] = [
  { process: 0, op: "write", input: 7, invoked: 1000, outcome: "ok", completed: 2000 },
  { process: 1, op: "read", invoked: 3000, outcome: "ok", output: 7, completed: 4000 },
];

const utf16 = (text: string, bigEndian: boolean): Buffer => {
  const bytes = Buffer.from(`\uFEFF${text}`, "utf16le");
  return bigEndian ? bytes.swap16() : bytes;
};

test("every format yields the same history, as operations and as columns", async () => {
  const own = `${OWN.join("\n")}\n`;
  const forms: Readonly<Record<string, string | Uint8Array>> = {
    "plain.edn": EDN,
    "UPPER.EDN": EDN,
    "packed.EDN.GZ": gzipSync(EDN),
    "without-an-ending": EDN,
    "vector.edn": `[${EDN}]`,
    "list.edn": `(${EDN})\n`,
    "records.edn": EDN.replaceAll("{", "#jepsen.history.Op{"),
    "mark.edn": `\uFEFF${EDN}`,
    "windows.edn": EDN.replaceAll("\n", "\r\n"),
    "array.json": `[${AS_JSON.join(",\n ")}]\n`,
    "one-line.json": `[${AS_JSON.join(",")}]`,
    "lines.json": `${AS_JSON.join("\n")}\n`,
    "own.jsonl": own,
    "mark.jsonl": `\uFEFF${own}`,
    "windows.jsonl": own.replaceAll("\n", "\r\n"),
    "old-mac.jsonl": own.replaceAll("\n", "\r"),
    "blank.jsonl": own.replaceAll("\n", "\n  \n"),
    "own-array.json": `[${OWN.join(",")}]`,
    "indented.json": OWN.map((line) => JSON.stringify(JSON.parse(line), null, 2)).join("\n"),
    "named-wrongly.edn": own,
  };
  for (const [name, content] of Object.entries(forms)) {
    const path = await file(name, content);
    assert.deepEqual((await loadHistory(path)).operations, EXPECTED, name);
    const columns = await readRegisters(path);
    assert.equal(columns.operationCount, 2, name);
    assert.deepEqual(await readOperationsAt(path, [...columns.lines]), EXPECTED, name);
  }
});

test("a file that is not a history, or is incomplete, is rejected with the cause and a remedy", async () => {
  const cases: readonly (readonly [string, string | Uint8Array, number, RegExp])[] = [
    [
      "a.edn",
      EDN.replaceAll(/, :process \d/g, ""),
      1,
      /has no :process.* add :process with the client's number/,
    ],
    ["b.edn", EDN.replace(/:f :read, /, ""), 3, /has no :f, so its function is unknown/],
    ["c.edn", EDN.replace(":type :ok, ", ""), 2, /has no :type/],
    ["history.txt", "0\t:invoke\t:read\tnil\n0\t:ok\t:read\t3\n", 1, /history\.txt.* use history\.edn/],
    ["results.edn", "{:valid? true, :count 3}\n", 1, /results file, not a history.* use history\.edn/],
    ["test.jepsen", Buffer.from([74, 69, 80, 83, 69, 78, 0, 255]), 1, /binary format.* use history\.edn/],
    ["print.edn", `${EDN.trim().replace(/7, :process 1/, "[1 2 ...], :process 1")}\n`, 4, /\*print-length\*/],
    ["swap.edn", EDN.replaceAll(":write", ":cas"), 2, /the input of a cas must be \[from, to\]/],
    ["steps.edn", EDN.replaceAll(":write", ":txn"), 2, /the input of a txn must be a list of steps/],
    [
      "left-out.edn",
      EDN.replaceAll(":write", ":txn")
        .replace(":value 7", ":value [[:w 1 2]]")
        .replace(":value 7", ":value nil"),
      2,
      /the output of a txn must be a list of steps/,
    ],
    ["cut.json", `[${AS_JSON.join(",\n")}`, 4, /"\]" is missing/],
    ["headless.json", `[${OWN.slice(1).join(",")}]`, 1, /expected the header/],
    ["utf16le.edn", utf16(EDN, false), 1, /UTF-16.*save the file as UTF-8/],
    ["utf16be.jsonl", utf16(OWN.join("\n"), true), 1, /UTF-16.*save the file as UTF-8/],
    ["latin1.edn", Buffer.from(`\n; Zürich\n${EDN}`, "latin1"), 2, /Latin-1.*save the file as UTF-8/],
  ];
  for (const [name, content, line, pattern] of cases) {
    const path = await file(name, content);
    await assert.rejects(loadHistory(path), (error: unknown) => {
      assert.ok(error instanceof OutlastError, String(error));
      const { code, what, where, next } = error.failure;
      assert.deepEqual([code, where, error.exitCode], ["HISTORY_INVALID", `${path}:${line}`, 2], name);
      assert.match(`${what} ${next}`, pattern);
      return true;
    });
  }
});
