import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { formatPlan } from "../format.ts";
import { parsePlan } from "../parse.ts";

const synchronous = readFileSync("examples/postgresql-synchronous.yaml", "utf8");
const mariadb = readFileSync("examples/mariadb-synchronous.yaml", "utf8");
const mariadbUserDatabases = readFileSync("examples/mariadb-yours.yaml", "utf8");
const distributed = readFileSync("examples/etcd.yaml", "utf8");
const asynchronous = readFileSync("examples/postgresql-asynchronous.yaml", "utf8");
const userDatabases = readFileSync("examples/postgresql-yours.yaml", "utf8");
const witness = readFileSync("examples/postgresql-witness.yaml", "utf8");

const messages = (text: string, ...changes: readonly (readonly [string, string])[]): string => {
  let changed = text;
  for (const [from, to] of changes) {
    assert.ok(changed.includes(from), from);
    changed = changed.replace(from, to);
  }
  const parsed = parsePlan(changed, "p");
  return ("errors" in parsed ? parsed.errors : [])
    .map(({ path, message }) => `${path}: ${message}`)
    .join("\n");
};

const withVersion = (version: string): [string, string] => [
  "replicas: 3",
  `replicas: 3\n    version: "${version}"`,
];

test("all examples are valid and survive a round trip", () => {
  for (const [text, acknowledgements] of [
    [synchronous, 1],
    [asynchronous, 0],
    [mariadb, 1],
    [witness, 1],
    [userDatabases, 1],
    [mariadbUserDatabases, 1],
  ] as const) {
    const parsed = parsePlan(text, "p");
    assert.ok("plan" in parsed, JSON.stringify(parsed));
    assert.deepEqual(parsed.findings, []);
    const { strategy } = parsed.plan;
    assert.ok(strategy.kind === "transaction-replication" && strategy.acknowledgements === acknowledgements);
    const again = parsePlan(formatPlan(parsed.plan), "p");
    assert.ok("plan" in again);
    assert.deepEqual(again.plan, parsed.plan);
  }
});

test("with user databases, clients connect to the engine and the agents answer health checks", () => {
  const parsed = parsePlan(userDatabases, "p");
  assert.ok("plan" in parsed);
  assert.deepEqual([parsed.plan.workload.databases, parsed.plan.balancer.port], ["yours", 5432]);
  assert.match(
    messages(userDatabases, [
      "dns: { ttl: 1s }",
      "dns: { ttl: 1s }\n    port: 8080\n    health: { tcp: {} }",
    ]),
    /clients connect directly to postgresql, on port 5432.*\n.*remove tcp/,
  );
  assert.match(
    messages(userDatabases, ["databases: yours", "databases: mine"]),
    /expected one of "ledger", "yours"/,
  );
  assert.match(
    messages(distributed, ["  workload:", "  workload:\n    databases: yours"]),
    /supports only the sample ledger/,
  );
});

test("by default every site is a candidate, in the plan's order", () => {
  const parsed = parsePlan(synchronous.replace(/ {4}candidates:.*\n/, ""), "p");
  assert.ok("plan" in parsed && parsed.plan.strategy.kind === "transaction-replication");
  assert.deepEqual(parsed.plan.strategy.candidates, ["paris", "frankfurt", "london"]);
});

test("engine, version and strategy must be compatible", () => {
  const strategy = synchronous.slice(
    synchronous.indexOf("  strategy:"),
    synchronous.indexOf("  objectives:"),
  );
  const cases: [string, RegExp][] = [
    [
      messages(synchronous, [strategy, "  strategy: { kind: distributed, consistency: strong }\n"]),
      /spec\.strategy\.kind: postgresql uses the strategy transaction-replication, not distributed/,
    ],
    [
      messages(synchronous, ["kind: transaction-replication", "kind: replication"]),
      /expected one of "distributed"/,
    ],
    [
      messages(synchronous, ["mode: synchronous", "mode: sync"]),
      /expected one of "synchronous", "asynchronous"/,
    ],
    [messages(synchronous, withVersion("14")), /"15" or "15\.18", 15 to 18, got "14"/],
    [messages(synchronous, withVersion("15.1.2")), /got "15\.1\.2"/],
    [
      messages(synchronous, ["replicas: 3", "replicas: 3\n    heartbeat: 100ms"]),
      /spec\.workload\.heartbeat: postgresql holds no leader elections/,
    ],
    [messages(synchronous, ["trigger: automatic", "triger: automatic"]), /did you mean "trigger"/],
    [messages(synchronous, ["[paris, frankfurt, london] #", "[paris, lundon] #"]), /did you mean "london"/],
    [
      messages(synchronous, ["[paris, frankfurt, london] #", "[paris, paris] #"]),
      /duplicate candidate "paris"/,
    ],
    [
      messages(asynchronous, ["mode: asynchronous", "mode: asynchronous\n    acknowledgements: 1"]),
      /asynchronous commits do not wait for a standby/,
    ],
  ];
  for (const [found, pattern] of cases) assert.match(found, pattern);
});

test("MariaDB waits for at most one standby, and only supported versions are accepted", () => {
  assert.match(
    messages(mariadb, ["acknowledgements: 1", "acknowledgements: 2"]),
    /spec\.strategy\.acknowledgements: mariadb can wait for an acknowledgement from at most 1 site/,
  );
  assert.match(messages(mariadb, withVersion("10.6")), /10\.11, 11\.4 or 11\.8, got "10\.6"/);
  assert.equal(
    messages(
      mariadb,
      ["mode: synchronous", "mode: asynchronous"],
      ["    acknowledgements: 1 #", "    #"],
      ["rpo: 0s", "rpo: 5s"],
    ),
    "",
  );
});

test("an objective is refused if the surviving sites cannot commit, form a quorum or meet its RPO", () => {
  const two = (text: string) =>
    text
      .replace("    - { name: london, region: eu-north }\n", "")
      .replace("    - { between: [paris, london], roundTrip: 10ms }\n", "")
      .replace("    - { between: [frankfurt, london], roundTrip: 14ms }\n", "")
      .replaceAll(", london]", "]")
      .replace("replicas: 3", "replicas: 2");
  assert.match(messages(asynchronous, ["rpo: 5s", "rpo: 0s"]), /cannot guarantee an RPO of 0s/);
  assert.match(
    messages(synchronous, ["acknowledgements: 1", "acknowledgements: 3"]),
    /wait for 3 synchronous standbys: besides the primary, the plan has 2 sites/,
  );
  assert.match(
    messages(synchronous, ["acknowledgements: 1", "acknowledgements: 2"]),
    /2 sites are left, but a commit needs 2 besides the primary/,
  );
  assert.match(
    messages(
      synchronous,
      ["region: eu-central", "region: eu-west"],
      ["region: eu-north", "region: eu-west"],
      ["survive: site", "survive: region"],
    ),
    /after the loss of one region no site with data is left to become the primary/,
  );
  assert.match(
    messages(two(synchronous)),
    /1 site is left, but a commit needs 1 .*; set whenReplicaLost: continue .* or add a site/,
  );
  assert.match(
    messages(two(asynchronous)),
    /1 of 2 sites is left, and automatic failover needs a quorum of 2: add a witness/,
  );
  assert.match(messages(two(asynchronous)), /add a witness .*, or use manual failover \(trigger: human\)/);
  assert.doesNotMatch(messages(two(asynchronous), ["trigger: automatic", "trigger: human"]), /quorum/);
});

test("a candidate list that omits a data site gives one error that names the site", () => {
  const named = (list: string) => messages(synchronous, ["[paris, frankfurt, london] #", `[${list}] #`]);
  assert.match(
    named("paris"),
    /^spec\.strategy\.candidates: frankfurt and london hold data and can also be promoted: .* remove this key$/,
  );
  assert.match(named("london, paris"), /^spec\.strategy\.candidates: frankfurt holds data/);
  assert.equal(named("london, paris, frankfurt"), "");
  assert.match(
    messages(witness, ["[paris, frankfurt] #", "[frankfurt] #"]),
    /^spec\.strategy\.candidates: paris holds data/,
  );
});

test("an unenforceable RPO is reported at its own objective, not at another with the same value", () => {
  assert.match(
    messages(
      asynchronous,
      ["mode: asynchronous", "mode: asynchronous\n    whenBehind: block"],
      ["  objectives:\n", "  objectives:\n    - { survive: node, rto: 5s, rpo: 1500ms }\n"],
      ["rpo: 5s", "rpo: 1500ms"],
    ),
    /^spec\.objectives\[1\]\.rpo: an RPO of 1\.5s cannot be enforced/,
  );
});

test("an RTO shorter than the failed primary's lease is refused", () => {
  const withRto = (time: string) => messages(synchronous, ["rto: 5s", `rto: ${time}`]);
  assert.match(withRto("800ms"), /800ms cannot be met: the failed primary's lease expires after 850ms/);
  assert.doesNotMatch(withRto("900ms"), /lease/);
});

test("whenReplicaLost and whenBehind are accepted only in their replication mode", () => {
  const sync = (lines: string) => ["mode: synchronous", `mode: synchronous\n    ${lines}`] as const;
  const async = (lines: string) => ["mode: asynchronous", `mode: asynchronous\n    ${lines}`] as const;
  const cases: [string, RegExp][] = [
    [
      messages(asynchronous, async("whenReplicaLost: continue")),
      /applies only to synchronous replication: remove it/,
    ],
    [messages(synchronous, sync("whenBehind: block")), /applies only to asynchronous replication: remove it/],
    [messages(synchronous, sync("whenReplicaLost: stop")), /expected one of "block", "continue"/],
    [messages(asynchronous, async("whenBehind: brake")), /expected one of "throttle", "block"/],
    [
      messages(asynchronous, async("whenBehind: block"), ["rpo: 5s", "rpo: 1500ms"]),
      /spec\.objectives\[0\]\.rpo: an RPO of 1\.5s cannot be enforced by whenBehind: block; .* set it to 2s or more/,
    ],
    [
      messages(asynchronous, async("whenBehind: block"), ["survive: site", "survive: zone"]),
      /needs an RPO to enforce: add an objective with survive: site/,
    ],
    [messages(asynchronous, async("whenBehind: throttle")), /^$/],
    [messages(mariadb, sync("whenReplicaLost: continue")), /^$/],
    [messages(synchronous, sync("whenReplicaLost: continue")), /^$/],
  ];
  for (const [found, pattern] of cases) assert.match(found, pattern);
});

test("backup-restore needs backups, and an RPO that they can meet", () => {
  const cold = readFileSync("examples/backup-restore.yaml", "utf8");
  assert.equal(messages(cold), "");
  assert.match(messages(cold, ["rpo: 1m }", "rpo: 5s }"]), /the backups have an RPO of 30s/);
  assert.match(
    messages(cold, ["engine: postgresql", "engine: mariadb"]),
    /runs mariadb and needs backups of that engine/,
  );
  for (const engine of ["mariadb", "etcd"])
    assert.equal(messages(readFileSync(`examples/backup-restore-${engine}.yaml`, "utf8")), "");
  assert.match(
    messages(cold, ["engine: postgresql\n    databases: yours", "engine: cassandra"]),
    /not backup-restore/,
  );
  const without = cold.replace(/ {2}backup:\n(?: {4}.*\n)+/, "");
  assert.match(messages(without), /needs backups to restore from: add spec\.backup/);
  const parsed = parsePlan(cold, "p");
  assert.ok("plan" in parsed);
  const again = parsePlan(formatPlan(parsed.plan), "p");
  assert.ok("plan" in again);
  assert.deepEqual(again.plan, parsed.plan);
});

test("lease timings are parsed, and refused if unsafe or unstable", () => {
  const lease = (text: string) => ["mode: synchronous", `mode: synchronous\n    ${text}`] as const;
  const shortest = "lease: { ticket: 200ms, fence: 250ms, margin: 25ms, renewal: 100ms, silence: 400ms }";
  assert.match(
    messages(synchronous, lease(shortest)),
    /spec\.strategy\.lease: lease\.ticket is 200 ms, but must be at least 300 ms unless the consensus store has a dedicated disk/,
  );
  assert.equal(messages(synchronous, lease(`${shortest}\n    storeDisk: own`)), "");
  assert.match(messages(synchronous, lease("lease: { silence: 300ms }")), /too short for three renewals/);
  assert.match(
    messages(synchronous, lease("lease: { ticket: 400 }")),
    /lease\.ticket: expected a positive duration/,
  );
  const parsed = parsePlan(synchronous.replace(...lease("lease: { silence: 1s }")), "p");
  assert.ok("plan" in parsed && parsed.plan.strategy.kind === "transaction-replication");
  assert.equal(parsed.plan.strategy.lease?.silenceMs, 1_000);
  assert.equal(parsed.plan.strategy.lease?.fenceMs, 600);
});
