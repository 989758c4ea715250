import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { formatPlan } from "../format.ts";
import { parsePlan } from "../parse.ts";
import { strategyOf } from "../../strategies/table.ts";

const volume = readFileSync("examples/volume.yaml", "utf8");

const copied = readFileSync("examples/volume-asynchronous.yaml", "utf8");

type Changes = readonly (readonly [string, string])[];
const found = (...changes: Changes): string => foundIn(volume, changes);
const foundIn = (written: string, changes: Changes): string => {
  let changed = written;
  for (const [from, to] of changes) {
    assert.ok(changed.includes(from), from);
    changed = changed.replace(from, to);
  }
  return parsePlan(changed, "p")
    .findings.map(({ level, path, message }) => `${level} ${path}: ${message}`)
    .join("\n");
};

for (const [text, expected] of [
  [volume, { bytes: 512 * 2 ** 20 }],
  [copied, { bytes: 2 ** 30, everyMs: 2_000 }],
] as const)
  test(`the example with ${JSON.stringify(expected)} is valid and survives a round trip`, () => {
    const parsed = parsePlan(text, "p");
    assert.ok("plan" in parsed && parsed.plan.strategy.kind === "volume-replication");
    assert.deepEqual(parsed.findings, []);
    assert.deepEqual(parsed.plan.strategy.volume, expected);
    const again = parsePlan(formatPlan(parsed.plan), "p");
    assert.deepEqual("plan" in again ? again.plan : null, parsed.plan);
  });

test("the snapshot interval must fit the RPO, which cannot be zero", () => {
  const wrong = (...changes: Changes) => foundIn(copied, changes);
  assert.match(
    wrong(["interval: 2s", "interval: 10s"]),
    /^error spec\.strategy\.interval: a snapshot is replicated every 10s, so a site failure can lose more data than the RPO of 10s/,
  );
  assert.match(wrong(["interval: 2s", "interval: 9s"]), /^warning .*a failover waits for an operator$/);
  assert.match(wrong(["rpo: 10s", "rpo: 0s"]), /error .*rpo: asynchronous replication cannot guarantee/);
  assert.match(wrong(["interval: 2s", "interval: 0s"]), /strategy\.interval/);
  const whenBehind = (what: string, interval: string) =>
    wrong(["interval: 2s", `interval: ${interval}\n    whenBehind: ${what}`]);
  assert.match(whenBehind("throttle", "2s"), /whenBehind: commits cannot be throttled/);
  assert.match(whenBehind("block", "9s"), /^error .*interval: .* blocked repeatedly/);
  assert.equal(whenBehind("block", "2s"), "");
  assert.match(wrong(["size: 1GiB", "size: 100MiB"]), /size: an asynchronous volume must be at least 256MiB/);
  assert.match(
    found(["size: 512MiB", "size: 512MiB\n    interval: 2s"]),
    /interval: a synchronous volume replicates every flush/,
  );
});

test("the predicted data loss grows with the snapshot interval and the round trip, and is 0 without snapshots", () => {
  const bound = (text: string, from = "", to = "") => {
    const parsed = parsePlan(text.replace(from, to), "p");
    assert.ok("plan" in parsed);
    return strategyOf(parsed.plan).worstCaseLossMs;
  };
  assert.equal(bound(copied, "interval: 2s", "interval: 5s") - bound(copied), 3_000);
  assert.ok(bound(copied, "roundTrip: 40ms", "roundTrip: 90ms") > bound(copied));
  assert.equal(bound(volume), 0);
});

test("a synchronous volume needs two data sites, and accepts user databases except on etcd", () => {
  assert.match(
    found([", witness: true", ""], ["replicas: 2", "replicas: 3"], ["candidates: [paris, frankfurt]", ""]),
    /sites: a synchronous volume needs exactly two data sites, but the plan has 3: make the others witnesses/,
  );
  const withUserData = (engine: string) =>
    found(
      ["engine: postgresql", `engine: ${engine}\n    databases: yours`],
      ["http: { path: /health/ready }, ", ""],
    );
  for (const engine of ["postgresql", "mariadb"]) assert.equal(withUserData(engine), found());
  assert.match(withUserData("etcd"), /etcd supports only the sample ledger/);
  assert.match(found(["size: 512MiB", "size: 0GiB"]), /strategy\.size: expected a size such as "20GiB"/);
  assert.match(found(["[paris, frankfurt] #", "[paris, london] #"]), /london is a witness/);
});
