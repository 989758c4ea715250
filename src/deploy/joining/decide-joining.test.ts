import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePlan } from "../../plan/parse.ts";
import { decideJoining, type JoiningFacts } from "./decide-joining.ts";

const PLAN = `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites: # three of them
    - { name: paris, region: a, address: 192.0.2.1 }
    - { name: rome, region: b, address: 192.0.2.2 }
    - { name: oslo, region: c, address: 192.0.2.3 }
  links:
    - { between: [paris, rome], roundTrip: 1ms }
    - { between: [paris, oslo], roundTrip: 1ms }
    - { between: [rome, oslo], roundTrip: 1ms }
  workload: { engine: postgresql }
  strategy: { kind: transaction-replication, mode: synchronous }
  objectives: [{ survive: site, rto: 5s, rpo: 0s }]
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
`;
const WITH_BACKUP = `${PLAN}  backup: { external: true }\n`;

function decide(site: string, planText: string, facts: Partial<JoiningFacts> = {}) {
  const parsed = parsePlan(planText, "plan.yaml");
  assert.ok("plan" in parsed);
  return decideJoining({
    plan: parsed.plan,
    file: "plan.yaml",
    planText,
    target: { kind: "site", name: site },
    installedPlanText: null,
    hasData: false,
    hasCredentials: false,
    replacesToken: false,
    tokenSource: "token",
    runningSites: [],
    ...facts,
  });
}
const valuesOf = ({ plan, createsToken }: ReturnType<typeof decide>) => [
  plan.workload?.databases,
  plan.certificates,
  createsToken,
];
const refusal = (code: string, remedy: RegExp) => (error: { failure: { code: string; next: string } }) =>
  error.failure.code === code && remedy.test(error.failure.next);

test("a new workload holds user databases, uses TLS and needs a backup, and only its first site creates the token", () => {
  const first = decide("paris", WITH_BACKUP);
  assert.deepEqual(valuesOf(first), ["yours", "required", true]);
  assert.match(first.planText, /# three of them/);
  assert.equal(first.plan.balancer.port, 5432);
  assert.throws(() => decide("rome", WITH_BACKUP), refusal("JOIN_TOKEN_MISSING", /install paris first/));
  assert.deepEqual(valuesOf(decide("rome", WITH_BACKUP, { hasCredentials: true })), [
    "yours",
    "required",
    false,
  ]);
  assert.throws(() => decide("paris", PLAN), refusal("NO_BACKUP_IN_PLAN", /external/));
  assert.deepEqual(valuesOf(decide("rome", `${WITH_BACKUP}  certificates: none\n`)), [
    "yours",
    "none",
    false,
  ]);
});

test("an installed workload keeps its values, and installing it again changes nothing", () => {
  assert.equal(decide("paris", PLAN, { installedPlanText: PLAN, hasCredentials: true }).planText, PLAN);
  const { planText } = decide("paris", WITH_BACKUP);
  assert.equal(
    decide("paris", WITH_BACKUP, { installedPlanText: planText, hasCredentials: true }).planText,
    planText,
  );
});

test("a joining site takes the running sites' values, and never creates a token", () => {
  assert.equal(
    decide("paris", PLAN, { runningSites: [{ site: "rome", kind: "clear text" }] }).planText,
    PLAN,
  );
  const running = [{ site: "rome", kind: "tls", creationValues: { databases: "yours" } }] as const;
  assert.deepEqual(valuesOf(decide("paris", PLAN, { runningSites: running, hasCredentials: true })), [
    "yours",
    "required",
    false,
  ]);
  const closed = (reason: string) => [{ site: "rome", kind: "closed", reason }] as const;
  assert.throws(
    () => decide("paris", PLAN, { runningSites: closed("") }),
    refusal("JOIN_TOKEN_MISSING", /at rome/),
  );
  for (const [reason, remedy] of [
    ["unknown ca", /at rome/],
    ["certificate has expired", /clock/],
  ] as const)
    assert.throws(
      () => decide("paris", PLAN, { runningSites: closed(reason), hasCredentials: true }),
      refusal("JOIN_TOKEN_INVALID", remedy),
    );
});

test("a site with data keeps its token, and its plan must say what the data is", () => {
  const facts = { hasData: true, hasCredentials: true };
  assert.throws(() => decide("paris", PLAN, facts), refusal("USAGE", /databases: yours/));
  assert.throws(
    () => decide("paris", PLAN, { ...facts, replacesToken: true }),
    refusal("JOIN_TOKEN_INVALID", /omit --join/),
  );
});

test("a new sample ledger must be named, and gets a password", () => {
  const { plan } = decide("paris", PLAN.replace("postgresql", "postgresql, databases: ledger"));
  assert.deepEqual([plan.workload?.databases, plan.workload?.ledgerPassword], [undefined, "required"]);
});

test("a plan cannot turn off an installed workload's TLS, or turn its databases into the ledger", () => {
  const facts = { installedPlanText: decide("paris", WITH_BACKUP).planText, hasCredentials: true };
  for (const text of [
    `${PLAN}  certificates: none\n`,
    PLAN.replace("postgresql", "postgresql, databases: ledger"),
  ])
    assert.throws(() => decide("paris", text, facts), refusal("USAGE", /remove the key/));
});
