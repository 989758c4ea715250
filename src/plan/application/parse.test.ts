import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { HttpApplication } from "../../core/plan/application.ts";
import { OutlastError } from "../../core/outcome.ts";
import { parseApplication } from "./parse.ts";

const LEAST =
  'write: { path: /orders, body: { reference: "{id}" } }\nlist: { path: /orders, ids: items.*.reference }\n';

function errorsOf(text: string): string[] {
  try {
    parseApplication(text, "a.yaml");
    return [];
  } catch (cause) {
    assert.ok(cause instanceof OutlastError && cause.exitCode === 2, String(cause));
    return cause.failure.what.split("\n").slice(1);
  }
}

test("a minimal application file is valid", () => {
  assert.deepEqual(parseApplication(LEAST, "a.yaml"), {
    write: {
      method: "POST",
      path: "/orders",
      headers: {},
      body: { kind: "json", value: { reference: "{id}" } },
      acknowledged: [200, 201, 204],
      refused: [],
      answer: null,
    },
    list: {
      method: "GET",
      path: "/orders",
      headers: {},
      body: null,
      ids: "items.*.reference",
      next: null,
      firstPage: null,
      total: null,
    },
    remove: null,
  } satisfies HttpApplication);
});

test("typos are reported at their position, with a suggestion", () => {
  const slips: [string, string, string][] = [
    ["write:", "wirte:", 'a.yaml:1:1 wirte: unknown key, did you mean "write"?'],
    ["path: /orders,", "path: orders,", "a.yaml:1:16 write.path: expected a path"],
    ["path: /orders,", "path: https://shop.example.com/orders,", "the host comes from the URL"],
    ['"{id}"', "{id}", 'a.yaml:1:44 write.body.reference: write "{id}" in quotes'],
    ['"{id}"', "x", "a.yaml:1:8 write: the request must contain"],
    ["ids: items.*.reference", "next: cursor", "list: specify where the ids are"],
    ["ids: items.*.reference", "ids: a.*, firstPage: 0", "list.firstPage: `firstPage` has no effect"],
    ["ids: items.*.reference", 'match: "("', "Unterminated group"],
    [
      "path: /orders, ids",
      'path: "/orders/{aftr}", ids',
      'unknown placeholder {aftr}, did you mean "after"?',
    ],
    ["ids: items.*.reference", "ids: *.reference", 'a.yaml:2:29 "*.reference" needs quotes'],
    ["path: /orders,", "path: /orders/{id},", "a.yaml:1:24 "],
    ["path: /orders,", "path: /orders/{id},", "must be quoted here"],
    ["path: /orders,", "acknowledged: 99, path: /orders,", "expected a status such as 201"],
    ["path: /orders,", "method: SEND, path: /orders,", "expected one of GET, POST"],
  ];
  for (const [from, to, expected] of slips) {
    const errors = errorsOf(LEAST.replace(from, to));
    assert.ok(
      errors.some((line) => line.includes(expected)),
      `${to}: ${errors.join("\n")}`,
    );
  }
});

test("line endings and non-breaking spaces are accepted", () => {
  const expected = parseApplication(LEAST, "a.yaml");
  for (const saved of [
    `\uFEFF${LEAST}`,
    LEAST.replaceAll("\n", "\r\n"),
    LEAST.replaceAll("\n", "\r"),
    LEAST.replaceAll(": ", ":\u00a0"),
    LEAST.replace("write: {", "write:\n\u00a0 {"),
  ])
    assert.deepEqual(parseApplication(saved, "a.yaml"), expected, JSON.stringify(saved));
});

test("any content is either parsed or reported with its position", () => {
  const fragment = fc.constantFrom(
    ...'write: |list: |remove: |headers: |path: |/orders|{|}|[|]|\n|  |, |: |"{id}"|{id}|ids: |next: |a.*.b|201|null|- |#|&a |*a|${X}|match: |(|\''.split(
      "|",
    ),
  );
  fc.assert(
    fc.property(fc.array(fragment, { maxLength: 30 }), (fragments) => {
      for (const line of errorsOf(fragments.join(""))) assert.match(line, /^a\.yaml:\d+:\d+ \S/);
    }),
    { seed: 20_261_220, numRuns: 500 },
  );
});
