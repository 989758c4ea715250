import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { formatPlan } from "../format.ts";
import { parsePlan } from "../parse.ts";

type Keys = Record<string, unknown>;
interface Change {
  readonly example?: string;
  readonly strategy?: Keys;
  readonly spec?: Keys;
  /** Keyed by the site's index. */
  readonly sites?: Record<number, Keys>;
}

function parsed({ example = "postgresql-yours", strategy, spec, sites = {} }: Change) {
  const document = parse(readFileSync(`examples/${example}.yaml`, "utf8")) as {
    spec: { strategy: Keys; sites: Keys[] };
  };
  Object.assign(document.spec.strategy, strategy);
  for (const [index, site] of document.spec.sites.entries()) Object.assign(site, sites[index]);
  Object.assign(document.spec, spec);
  return parsePlan(stringify(document), "p");
}

function errors(change: Change): string {
  const found = parsed(change);
  return ("errors" in found ? found.errors : []).map(({ path, message }) => `${path}: ${message}`).join("\n");
}

const rto = (duration: string) => ({
  objectives: [{ survive: "site", rto: duration, rpo: "0s" }],
});
const hook = (onRoleChange: Keys): Change => ({ spec: { hooks: { onRoleChange } } });
const goesOn = { whenReplicaLost: "continue" };

test("the keys are read, and a formatted plan gives the same plan", () => {
  for (const onRoleChange of [{ command: ["notify", "a b"] }, { url: "https://h.test/x", timeout: "2s" }]) {
    const found = parsed({
      strategy: { ...goesOn, tolerance: "3s", reseed: "manual", lease: { fence: "1s" } },
      sites: { 0: { applyDelay: "1h", promote: "never" } },
      spec: { health: { port: 8008 }, hooks: { onRoleChange } },
    });
    assert.ok("plan" in found, JSON.stringify(found));
    const { plan } = found;
    assert.ok(plan.strategy.kind === "transaction-replication");
    assert.deepEqual(
      [plan.strategy.candidates, plan.strategy.toleranceMs, plan.sites[0]?.applyDelayMs, plan.healthPort],
      [["frankfurt", "london"], 3_000, 3_600_000, 8008],
    );
    assert.equal(plan.roleChangeHook?.timeoutMs, "url" in onRoleChange ? 2_000 : 10_000);
    const again = parsePlan(formatPlan(plan), "p");
    assert.deepEqual("plan" in again ? again.plan : again, plan);
  }
});

test("the limits themselves are accepted", () => {
  assert.equal(errors({ strategy: { tolerance: "500ms" } }), "");
  assert.equal(errors({ strategy: { tolerance: "60s" }, spec: rto("61s") }), "");
  assert.equal(errors({ strategy: { tolerance: "30s", trigger: "human" } }), "");
  assert.equal(errors(hook({ command: ["x"], timeout: "5m" })), "");
  assert.equal(errors({ strategy: goesOn, sites: { 2: { applyDelay: "24d" } } }), "");
});

const REFUSED: readonly (readonly [Change, RegExp])[] = [
  [{ strategy: { tolerance: "499ms" } }, /^spec.strategy.tolerance: .*from 500ms to 60s/],
  [{ strategy: { tolerance: "61s" }, spec: rto("5m") }, /from 500ms to 60s/],
  [{ strategy: { tolerance: "2s", lease: { silence: "1s" } } }, /remove lease.silence/],
  [{ strategy: { tolerance: "5s" } }, /5s contradicts the RTO objective of 5s/],
  [{ strategy: { lease: { silence: "10s" } } }, /rto: an RTO of 5s cannot be met: a failover begins after/],
  [{ example: "etcd", strategy: { tolerance: "1s" } }, /^spec.strategy.tolerance/],
  [{ example: "mariadb-yours", strategy: { reseed: "automatic" } }, /only standbys of postgresql/],
  ...[5432, 5433, 5434, 7400, 2479].map(
    (port) => [{ spec: { health: { port } } }, /^spec.health.port: .*choose another port$/] as const,
  ),
  [{ example: "etcd", spec: { health: { port: 8008 } } }, /^spec.health: .*no primary/],
  [{ example: "etcd", ...hook({ command: ["x"] }) }, /^spec.hooks: .*no primary/],
  [hook({}), /exactly one of command and url, got neither/],
  [hook({ command: ["x"], url: "http://h.test" }), /got both/],
  [hook({ command: "notify --now" }), /no shell is involved/],
  [hook({ command: [""] }), /expected a program/],
  [hook({ url: "ftp://secret@h.test" }), /^(?!.*secret).*expected an http or https URL/],
  [hook({ command: ["x"], timeout: "6m" }), /from 100ms to 5m/],
  [{ sites: { 2: { promote: "never" } } }, /1 site without promote: never or applyDelay is left/],
  [{ strategy: { ...goesOn, acknowledgements: 2 }, sites: { 2: { applyDelay: "1h" } } }, /cannot wait for 2/],
  [{ sites: { 1: { promote: "never" }, 2: { applyDelay: "1h" } } }, /only paris could be the primary/],
  [
    {
      strategy: { ...goesOn, candidates: ["paris", "frankfurt", "london"] },
      sites: { 2: { promote: "never" } },
    },
    /^spec.strategy.candidates\[2\]: london has promote: never/,
  ],
  [{ strategy: goesOn, sites: { 2: { applyDelay: "25d" } } }, /up to 24 days/],
  [{ strategy: goesOn, sites: { 2: { witness: true, applyDelay: "1h" } } }, /a witness has no data/],
  [{ example: "mariadb-yours", sites: { 2: { applyDelay: "1h" } } }, /needs the engine postgresql/],
  [{ example: "etcd", sites: { 2: { promote: "never" } } }, /needs the engine postgresql/],
];

test("a key that cannot be honoured is refused with the cause", () => {
  for (const [change, expected] of REFUSED) assert.match(errors(change), expected, JSON.stringify(change));
});
