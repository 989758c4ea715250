import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseDocument } from "yaml";
import { probeSubjects } from "../../network/balancer/health/probe-subject.ts";
import { settingDigests } from "../../network/balancer/status/settings.ts";
import { parsePlan } from "../parse.ts";
import { analyseBalancerOnlyPlan, balancerExplanationLines } from "./analyse.ts";
import { parseBalancerOnlyPlan } from "./parse.ts";

const EXAMPLE = "examples/balancer/commit-check.yaml";
const SECRET = "s3cr3tXq";

/** Keys are paths below `spec.balancer.health`, and undefined removes one. */
function edited(edits: Readonly<Record<string, unknown>>, file = EXAMPLE): string {
  const document = parseDocument(readFileSync(file, "utf8"));
  for (const [key, value] of Object.entries(edits)) {
    const path = ["spec", "balancer", "health", ...key.split(".")];
    if (value === undefined) document.deleteIn(path);
    else document.setIn(path, document.createNode(value));
  }
  return document.toString();
}
const parsed = (edits: Readonly<Record<string, unknown>>) => parseBalancerOnlyPlan(edited(edits), EXAMPLE);
const PARIS = "commit.urls.paris";

test("the example's explanation names each site's database", () => {
  const { plan, explanation, findings } = analyseBalancerOnlyPlan(parsed({}), EXAMPLE);
  assert.deepEqual(
    findings.map(({ rule }) => rule),
    [],
  );
  assert.ok(plan !== null && explanation !== null);
  assert.match(
    balancerExplanationLines(plan, explanation).join("\n"),
    /london must also commit a write at postgres:\/\/health@203\.0\.113\.20\/shop/,
  );
});

test("a changed URL changes what that site's results are about, and the plan's digest", () => {
  const [before, after] = [parsed({}).plan, parsed({ [PARIS]: "postgres://192.0.2.21/shop" }).plan];
  assert.ok(before !== null && after !== null);
  assert.notDeepEqual(probeSubjects(before).get("paris"), probeSubjects(after).get("paris"));
  assert.deepEqual(probeSubjects(before).get("london"), probeSubjects(after).get("london"));
  assert.notDeepEqual(settingDigests(before), settingDigests(after));
});

test("each supported product's URL is accepted", () => {
  for (const url of [
    "etcds://health@db.example.test:2379?cacert=/etc/outlast/ca.pem",
    "mysql://health@192.0.2.20/shop",
    "mongodb://health@[2001:db8::1]/shop?replicaSet=rs0",
    "valkey://health@192.0.2.20?wait=0",
  ])
    assert.deepEqual(parsed({ [PARIS]: url }).errors, [], url);
});

test("a plan with a workload has no commit check", () => {
  assert.ok("errors" in parsePlan(edited({ commit: { urls: {} } }, "examples/etcd.yaml"), ""));
});

const withUrl = (url: string, message: RegExp) => [{ [PARIS]: url }, PARIS, message] as const;
const INVALID: readonly (readonly [edits: Record<string, unknown>, path: string, message: RegExp])[] = [
  [{ https: undefined }, "", /add http, https or tcp/],
  [{ [PARIS]: undefined }, "commit.urls", /add paris/],
  [{ "commit.urls.rome": "etcd://192.0.2.1" }, "commit.urls.rome", /not a site/],
  [{ commit: `postgres://a:${SECRET}@b` }, "commit", /expected a map/],
  [{ "commit.urls": `postgres://a:${SECRET}@b` }, "commit.urls", /expected a map/],
  [{ "commit.passwordFile": SECRET }, "commit.passwordFile", /absolute path/],
  [{ "commit.password": SECRET }, "commit.password", /unknown key/],
  [{ [PARIS]: `redis://${SECRET}@a?wait=1`, "commit.passwordFile": undefined }, PARIS, /needs passwordFile/],
  withUrl(`postgres://health:${SECRET}@a/shop`, /must not contain a secret/),
  withUrl(`redis://a?wait=1&password=${SECRET}`, /must not contain a secret/),
  withUrl(`postgres://a/shop?sslpassword=${SECRET}`, /must not contain a secret/),
  withUrl(SECRET, /./),
  withUrl("postgres://a,b/shop", /exactly one host/),
  withUrl("postgres://a/shop?host=a,b", /exactly one host/),
  withUrl("postgres:///shop", /exactly one host/),
  withUrl("postgres://localhost/shop", /other sites can reach/),
  withUrl("etcd://127.0.0.1", /other sites can reach/),
  withUrl("mysql://a/shop?socketPath=/run/mysqld.sock", /exactly one host/),
  withUrl("mysql://a", /must name the database/),
  withUrl("mongodb://a/local", /does not replicate/),
  [{ [PARIS]: "etcd://a", "commit.urls.london": "etcd://a" }, "commit.urls.london", /paris has the same URL/],
  withUrl("mongodb+srv://a.example.test/shop", /does not support/),
  withUrl("redis+sentinel://a/mymaster?wait=1", /does not support/),
  withUrl("cassandra://a", /does not support/),
  withUrl("redis://a", /add \?wait=N/),
];

for (const [edits, path, message] of INVALID)
  test(`${JSON.stringify(edits)} is refused without quoting a secret`, () => {
    const { errors } = parsed(edits);
    assert.deepEqual(
      errors.map((error) => error.path),
      [`spec.balancer.health${path === "" ? "" : `.${path}`}`],
    );
    assert.match(errors[0]?.message ?? "", message);
    assert.ok(!JSON.stringify(errors).includes(SECRET));
  });
