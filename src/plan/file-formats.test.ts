// Tests the example plan in the formats and encodings that users' files come in. Each yields the same plan or one clear
// error.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import fc from "fast-check";
import { parse } from "yaml";
import type { Plan } from "../core/plan/plan.ts";
import { OutlastError } from "../core/outcome.ts";
import { readApplicationFile } from "./application/read-file.ts";
import { loadPlan } from "./load.ts";
import { formatDurationMs, parseBandwidth, parseDurationMs, parseRatio } from "../core/text/units.ts";

const example = readFileSync("examples/etcd.yaml", "utf8");
let directory = "";
let expected: Plan;
before(async () => {
  directory = await mkdtemp(join(tmpdir(), "outlast-plans-"));
  expected = await loadPlan("examples/etcd.yaml");
});
after(() => rm(directory, { recursive: true }));

async function load(name: string, content: string | Uint8Array): Promise<Plan> {
  const path = join(directory, name);
  await writeFile(path, content);
  return loadPlan(path);
}

const asStored = (() => {
  const plan = parse(example) as { metadata: object };
  return {
    ...plan,
    metadata: {
      ...plan.metadata,
      namespace: "default",
      creationTimestamp: "2026-01-01T00:00:00Z",
      generation: 1,
      resourceVersion: "12",
      uid: "6f1c",
      managedFields: [{ manager: "kubectl" }],
      annotations: { "kubectl.kubernetes.io/last-applied-configuration": "{}\n" },
    },
    status: { phase: "Ready" },
  };
})();
const listed = (...items: unknown[]) =>
  JSON.stringify({ apiVersion: "v1", kind: "List", items, metadata: { resourceVersion: "" } }, null, 4);

test("every supported file format gives the same plan", async () => {
  const [first, second] = [
    "{ between: [paris, frankfurt], roundTrip: 10ms }",
    "{ between: [paris, london], roundTrip: 10ms }",
  ];
  assert.ok(example.includes(first) && example.includes(second));
  const forms: Readonly<Record<string, string | Uint8Array>> = {
    mark: `\uFEFF${example}`,
    windows: example.replaceAll("\n", "\r\n"),
    "--- at the end": `${example}---\n`,
    "... at the end": `${example}...\n`,
    "both ends": `---\n${example}...\n---\n# nothing more\n`,
    "merge keys": example
      .replace(first, `&link ${first}`)
      .replace(second, "{ <<: *link, between: [paris, london] }"),
    "units apart": example.replaceAll("10ms", "10 ms"),
    "kubectl get -o json": JSON.stringify(asStored, null, 4),
    "jq --tab": JSON.stringify(asStored, null, "\t"),
    "kubectl get, a list of one": listed(asStored),
  };
  for (const [name, content] of Object.entries(forms))
    assert.deepEqual(await load(`${name}.yaml`, content), expected, name);
});

test("a plan or an application in another encoding is rejected with the cause", async () => {
  const utf16 = Buffer.from(`\uFEFF${example}`, "utf16le");
  const latin1 = Buffer.from(example.replace("name: frankfurt", "name: m\u00fcnchen"), "latin1");
  for (const content of [utf16, Buffer.from(utf16).swap16(), latin1]) {
    await assert.rejects(load("encoded.yaml", content), {
      message: /^PLAN_INVALID .*UTF-16 or Latin-1.*save the file as UTF-8/,
      exitCode: 2,
    });
    await assert.rejects(readApplicationFile(join(directory, "encoded.yaml")), /save the file as UTF-8/);
  }
});

test("an unreadable file or another kind of object gives one error with its cause", async () => {
  const cases: readonly (readonly [string, string | Uint8Array, RegExp])[] = [
    [
      "tab",
      example.replace("    - { name: frankfurt", "\t- { name: frankfurt"),
      /:9:1 .* indented with a tab/,
    ],
    ["utf-16 without a mark", Buffer.from(example, "utf16le"), /:1:1 .* save it as UTF-8/],
    ["two plans", `${example}---\n${example}`, /:\d+:1 a second YAML document begins here/],
    [
      "another kind",
      "apiVersion: v1\nkind: ConfigMap\ndata: {}\n",
      /:1:1 this is a ConfigMap \(v1\), not a plan/,
    ],
    ["a list of two", listed(asStored, asStored), /:1:1 the file is a list that contains 2 plans/],
    ["a list of none", listed(), /:1:1 the file is a list that contains no plan/],
    ["nothing", "# later\n", /:1:1 the file is empty/],
    ["from a page", `\`\`\`yaml\n${example}\`\`\`\n`, /:1:1 ``` is a Markdown code fence/],
    [
      "a wrong value in a list",
      listed({ ...asStored, kind: "RecoveryPlan", status: 1, spec: 3 }),
      /spec: expected/,
    ],
  ];
  for (const [name, content, pattern] of cases)
    await assert.rejects(load(`${name}.yaml`, content), (error: unknown) => {
      assert.ok(error instanceof OutlastError, String(error));
      assert.equal(error.failure.code, "PLAN_INVALID");
      assert.match(error.failure.what, /^the plan has an error:\n[^\n]+$/, name);
      assert.match(error.failure.what, pattern, name);
      return true;
    });
});

test("common spellings of durations are parsed unambiguously", () => {
  const cases: Readonly<Record<string, number | null>> = {
    "1m30s": 90_000,
    "1h 5min": 3_900_000,
    "10 ms": 10,
    "1min": 60_000,
    "90 seconds": 90_000,
    "1.5 h": 5_400_000,
    "250µs": 0.25,
    "1s500ms": 1_500,
    "30s1m": null,
    "1m30": null,
    "1m 1m": null,
    "10": null,
    "1:30": null,
    "10 M": null,
    "": null,
    " ": null,
  };
  for (const [text, ms] of Object.entries(cases)) assert.equal(parseDurationMs(text), ms, text);
  assert.equal(parseRatio("0.1 %"), 0.001);
  assert.equal(parseBandwidth("100 Mbit/s"), 100e6);
  assert.equal(parseBandwidth("100 Mbps"), null); // Ambiguous: usually bits, but bytes to `tc`.
});

test("a duration is the sum of its parts, and a formatted duration parses to the same value", () => {
  const part = fc.nat(999);
  fc.assert(
    fc.property(part, part, part, part, fc.constantFrom("", " "), (h, m, s, ms, blank) => {
      const total = ((h * 60 + m) * 60 + s) * 1_000 + ms;
      assert.equal(parseDurationMs([`${h}h`, `${m}m`, `${s}s`, `${ms}ms`].join(blank)), total);
      assert.equal(parseDurationMs(formatDurationMs(total)), total);
    }),
    { seed: 20_261_221, numRuns: 500 },
  );
});
