// Properties that the parsers of user-supplied files must satisfy for any input. parsers.test.ts checks them.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import fc from "fast-check";
import { type EdnSyntaxError, ednReader } from "../../../src/checkers/history/jepsen/edn.ts";
import { quoteInexactNumbers } from "../../../src/checkers/history/exact-numbers.ts";
import { writeEdn } from "../../../src/checkers/history/jepsen/export.ts";
import { OutlastError } from "../../../src/core/outcome.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { importJepsen } from "./import-jepsen.ts";

const isSyntaxError = (cause: unknown): cause is EdnSyntaxError =>
  typeof cause === "object" && cause !== null && "line" in cause && "what" in cause;

/** Returns all items with their line numbers, and the parse error that ended them. */
function itemsOf(chunks: readonly string[], json: boolean): unknown[] {
  const reader = ednReader({ json });
  const found: unknown[] = [];
  const takeAll = () => {
    for (let item = reader.next(); item !== null; item = reader.next()) found.push(item);
  };
  try {
    for (const chunk of chunks) {
      reader.add(chunk);
      takeAll();
    }
    reader.end();
    takeAll();
  } catch (cause) {
    if (!isSyntaxError(cause)) throw cause;
    found.push(cause);
  }
  return found;
}

/** Splits a text into chunks whose line counts cycle through `sizes`. */
function parseInChunks(text: string, sizes: readonly number[]): string[] {
  const lines = text.split("\n");
  const chunks: string[] = [];
  for (let from = 0, turn = 0; from < lines.length; turn += 1) {
    const size = sizes[turn % sizes.length] as number;
    chunks.push(lines.slice(from, from + size).join("\n"));
    from += size;
  }
  return chunks;
}

const sizes = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 3 });
const HISTORY = `;; {"history":"outlast/v1"}
[{:type :invoke, :f :txn, :value [[:append 5 1] [:r "a
b" nil]], :process 0, :time 10, :error #"\\d" ; why
}
#jepsen.history.Op{:type :ok, :f :txn, :value [[:append 5 1] [:r "a\\n" #{1 2}]], :process 0, :time 20}]
{:process :nemesis, :type :info, :f :start, :value {:n1 #{:n2}}, :time 1.5e3, #_ left :index 12N}`;
const PLANS = ["examples/etcd.yaml", "examples/postgresql-witness.yaml"].map((file) =>
  readFileSync(file, "utf8"),
);

/** Generates a text with a few insertions, deletions or duplications. */
const damaged = (texts: readonly string[], signs: readonly string[]) =>
  fc
    .tuple(
      fc.constantFrom(...texts),
      fc.array(
        fc.tuple(fc.double({ min: 0, max: 0.999, noNaN: true }), fc.nat(12), fc.constantFrom(...signs)),
        {
          maxLength: 4,
        },
      ),
    )
    .map(([text, changes]) =>
      changes.reduce((changed, [share, length, sign]) => {
        const at = Math.floor(share * changed.length);
        return changed.slice(0, at) + sign + changed.slice(length > 6 ? at + length : at);
      }, text),
    );

const EDN_TOKENS = [
  "",
  "{",
  "}",
  "[",
  "]",
  "(",
  ")",
  '"',
  "\\",
  "#",
  "#_",
  "^",
  "'",
  ":",
  ";",
  "\n",
  "nil",
  "-",
  "1e400",
  "\u00a0",
];
const YAML_TOKENS = [
  "",
  "{",
  "}",
  "[",
  "]",
  ":",
  "- ",
  "\n",
  "\t",
  "  ",
  '"',
  "'",
  "&a ",
  "*a ",
  "<<: *a",
  "---\n",
  "...\n",
  "|",
  "#",
  "!!x ",
  "\0",
  "null",
  "0",
];

export interface PropertyRuns {
  readonly seed: number;
  readonly numRuns: number;
}

export const PARSER_PROPERTIES: Readonly<Record<string, (runs: PropertyRuns) => void>> = {
  "JSON, however it is laid out, is read as JSON.parse reads it, but for numbers that are not exact"(runs) {
    fc.assert(
      fc.property(fc.array(fc.jsonValue()), fc.nat(2), sizes, (values, indent, cuts) => {
        const text = JSON.stringify(values, null, indent);
        const items = itemsOf(parseInChunks(text, cuts), true) as { readonly value: unknown }[];
        assert.deepEqual(
          items.map(({ value }) => value),
          JSON.parse(quoteInexactNumbers(text)),
        );
      }),
      runs,
    );
  },
  "EDN that we write is read back"(runs) {
    fc.assert(
      fc.property(fc.array(fc.jsonValue()), (values) => {
        const exact = JSON.parse(quoteInexactNumbers(JSON.stringify(values))) as unknown[];
        const items = itemsOf([writeEdn(exact)], false) as { readonly value: unknown }[];
        assert.deepEqual(
          items.map(({ value }) => value),
          exact,
        );
      }),
      runs,
    );
  },
  "where a text is cut into pieces changes nothing, neither of its items nor of its faults"(runs) {
    fc.assert(
      fc.property(damaged([HISTORY], EDN_TOKENS), sizes, fc.boolean(), (text, cuts, json) => {
        assert.deepEqual(itemsOf(parseInChunks(text, cuts), json), itemsOf([text], json));
      }),
      runs,
    );
  },
  "a damaged history is read, or refused with a line that it has"(runs) {
    fc.assert(
      fc.property(damaged([HISTORY], EDN_TOKENS), (text) => {
        try {
          importJepsen(text, "h.edn");
        } catch (error) {
          assert.ok(error instanceof OutlastError, String(error));
          const line = Number(/^h\.edn:(\d+)$/.exec(error.failure.where)?.[1]);
          assert.ok(line >= 1 && line <= text.split("\n").length, error.failure.where);
        }
      }),
      runs,
    );
  },
  "a damaged plan is a plan, or has errors with lines that it has"(runs) {
    fc.assert(
      fc.property(damaged(PLANS, YAML_TOKENS), (text) => {
        const parsed = parsePlan(text, "p.yaml");
        if ("plan" in parsed) return;
        assert.ok(parsed.errors.length > 0);
        for (const { line, message } of parsed.errors) {
          assert.ok(line >= 1 && line <= text.split(/\r\n?|\n/).length, `${line} ${message}`);
          assert.notEqual(message, "");
        }
      }),
      runs,
    );
  },
};
