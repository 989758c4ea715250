import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { formatPlan } from "../format.ts";
import { parsePlan } from "../parse.ts";

const plan = readFileSync("examples/backup-restore.yaml", "utf8");
const written = (...lines: string[]): string =>
  plan.replace(
    "    every: 1d\n",
    `    every: 1d\n    with:\n${lines.map((line) => `      - ${line}\n`).join("")}`,
  );
const messages = (text: string): string => {
  const parsed = parsePlan(text, "p");
  return ("errors" in parsed ? parsed.errors : [])
    .map(({ path, message }) => `${path}: ${message}`)
    .join("\n");
};

test("related backup sources survive a round trip through the formatter", () => {
  const text = written(
    '{ name: uploads, source: "file:///srv/uploads", every: 15m, after: [shop] }',
    '{ name: keys, source: "etcd://backup@keys.example.test", after: [uploads, shop], queries: ["etcd: /"] }',
  );
  const parsed = parsePlan(text, "p");
  assert.ok("plan" in parsed, messages(text));
  const [uploads, keys] = parsed.plan.backup?.with ?? [];
  assert.equal(uploads?.recoveryPointMs, 900_000);
  assert.deepEqual(
    keys?.schedule,
    { kind: "every", ms: 86_400_000 },
    "the plan's own, so that all are copied at once",
  );
  const again = parsePlan(formatPlan(parsed.plan), "p");
  assert.ok("plan" in again, messages(formatPlan(parsed.plan)));
  assert.deepEqual(again.plan, parsed.plan);
});

test("backup sources need unique names and an acyclic restore order", () => {
  const files = 'source: "file:///srv/a"';
  const cases: [string[], RegExp][] = [
    [[`{ name: shop, ${files} }`], /with\[0\]\.name: the name shop is already in use/],
    [
      [`{ name: a, ${files}, after: [b] }`],
      /with\[0\]\.after\[0\]: unknown backup source b: use one of shop, a/,
    ],
    [
      [`{ name: a, ${files}, after: [b] }`, `{ name: b, ${files}, after: [a] }`],
      /with: the 'after' dependencies form a cycle/,
    ],
    [[`{ name: a, ${files}, rpo: 10s }`], /with\[0\]\.rpo: file has no log/],
    [[`{ name: a, source: "redis://x" }`], /with\[0\]\.source: backups of redis:\/\/ are not supported/],
    [[`{ name: "a b", ${files} }`], /with\[0\]\.name: expected a name such as "uploads"/],
  ];
  for (const [lines, pattern] of cases) assert.match(messages(written(...lines)), pattern);
});
