import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { formatPlan } from "../format.ts";
import { parsePlan } from "../parse.ts";

const TEXT = readFileSync("examples/active-active.yaml", "utf8");
/** Returns the errors and warnings without their positions. */
function findingsText(from = "", to = ""): string {
  assert.ok(TEXT.includes(from));
  return parsePlan(TEXT.replace(from, to), "plan.yaml")
    .findings.map(({ level, message }) => `${level} ${message}`)
    .join("\n");
}

test("an active/active plan is valid and survives a round trip", () => {
  const parsed = parsePlan(TEXT, "plan.yaml");
  assert.ok("plan" in parsed);
  assert.deepEqual(parsed.findings, []);
  const again = parsePlan(formatPlan(parsed.plan), "plan.yaml");
  assert.ok("plan" in again);
  assert.deepEqual(again.plan, parsed.plan);
});

test("active/active plans refuse impossible objectives, and warn of unresolved conflicts", () => {
  assert.match(
    findingsText(", conflicts: newest-wins"),
    /^warning without conflict resolution, a row that both sites change/,
  );
  assert.match(findingsText("rpo: 5s", "rpo: 0s"), /^error a write is acknowledged before/);
  assert.match(
    findingsText("engine: postgresql-pair", "engine: etcd"),
    /^error etcd commits through a quorum/m,
  );
  assert.match(
    findingsText("engine: postgresql-pair", "engine: postgresql"),
    /two servers that both accept writes, use the engine postgresql-pair/,
  );
  assert.match(
    findingsText("consistency: eventual", "consistency: strong"),
    /^error postgresql-pair replicates asynchronously/m,
  );
  assert.match(
    findingsText("postgresql-pair }", 'postgresql-pair, version: "16" }'),
    /older versions cannot filter changes/,
  );
  assert.match(
    findingsText("postgresql-pair }", "postgresql-pair, databases: yours }"),
    /^error active\/active replication supports only the sample ledger/,
  );
  assert.match(
    findingsText("postgresql-pair }", "postgresql-pair, heartbeat: 100ms }"),
    /^error postgresql-pair holds no leader elections/,
  );
  assert.match(
    findingsText(
      "eu-central }\n  links:",
      "eu-central }\n    - { name: london, region: eu-north }\n  links:",
    ),
    /needs 2 sites, but the plan has 3/,
  );
});

test("an engine without TLS requires the tunnel or clear text", () => {
  assert.match(
    findingsText("certificates: none", "certificates: required"),
    /^error postgresql-pair cannot use TLS between its members: add the tunnel/,
  );
  assert.equal(
    findingsText("certificates: none", "certificates: required\n  eastWest: { tunnel: wireguard }"),
    "",
  );
});

test("QUORUM needs a surviving majority, and only engines with consistency levels accept one", () => {
  const text = readFileSync("examples/cassandra.yaml", "utf8");
  const findings = (plan: string) =>
    parsePlan(plan, "plan.yaml")
      .findings.map(({ level, message }) => `${level} ${message}`)
      .join("\n");
  assert.equal(findings(text), "");
  const majority = text.replace("level: LOCAL_ONE }", "level: QUORUM }");
  assert.equal(findings(majority.replace("rpo: 5s", "rpo: 0s")), "");
  assert.match(
    findings(majority.replaceAll(/^.*london.*\n/gm, "")),
    /^error QUORUM needs 2 of 2 replicas, but after the loss of one site 1 is left/,
  );
  assert.match(findings(text.replace("level: LOCAL_ONE }", "level: SOME }")), /expected one of "LOCAL_ONE"/);
  assert.match(findings(text.replace("consistency: eventual", "consistency: strong")), /level: QUORUM/);
  assert.match(
    findingsText("conflicts: newest-wins", "level: QUORUM"),
    /postgresql-pair has no consistency levels/,
  );
});
