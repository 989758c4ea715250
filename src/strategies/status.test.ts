import assert from "node:assert/strict";
import { test } from "node:test";
import {
  exampleEtcdPlan,
  etcdSiteResponse,
  examplePostgresPlan,
  withEpochRecord,
  silentResponse,
  siteResponse,
  EXAMPLE_SITES,
  streamedBy,
} from "../../test/failover/status/example-responses.ts";
import { workflowResponseOf } from "../failover/agent/workflow/requests.ts";
import { newWorkflow } from "../failover/state-machine/workflows/advance.ts";
import type { SiteResponse } from "../failover/status/site-response.ts";
import { statusLines } from "../failover/status/status-lines.ts";
import type { WorkloadStatus } from "../failover/status/workload-status.ts";
import { aggregateStatus } from "./status.ts";

const WALL = "2026-11-22T10:00:00.000Z";
const joined = (plan: ReturnType<typeof examplePostgresPlan>, ...responses: SiteResponse[]): WorkloadStatus =>
  aggregateStatus(plan, responses, { wall: WALL });
const conditions = (status: WorkloadStatus) =>
  status.conditions.map(({ status: is, reason }) => `${is} ${reason}`);
const ofSite = ({ survives }: WorkloadStatus) => survives.find(({ domain }) => domain === "site");
const well = () => EXAMPLE_SITES.map((name) => siteResponse(name));

test("three caught-up sites are healthy and tolerate one more failure, with ages from the facts", () => {
  const status = joined(examplePostgresPlan(), ...well());
  assert.deepEqual(
    [status.phase, status.primary, status.epoch, status.asPromised],
    ["serving", "paris", 7, true],
  );
  assert.deepEqual(conditions(status), ["True PrimaryServes", "True Replicated", "True StandbyReady"]);
  const { now, atMost, promised } = ofSite(status) ?? {};
  assert.deepEqual([now, atMost, promised], [1, 1, 1]);
  assert.equal(status.conditions[0]?.lastTransitionTime, "2026-11-22T09:59:00.000Z");
  assert.equal(status.conditions[1]?.ageMs, 40_000); // since the later of the two streams began
  assert.deepEqual(status.disagreements, []);
  assert.match(statusLines(status).join("\n"), /tolerates the loss of 1 more site, objective 1/);
});

test("an unresponsive agent makes the objectives unknown, not failed", () => {
  const status = joined(
    examplePostgresPlan(),
    siteResponse("paris"),
    siteResponse("frankfurt"),
    silentResponse("london"),
  );
  assert.equal(status.asPromised, null);
  assert.deepEqual([ofSite(status)?.now, ofSite(status)?.atMost], [0, 1]);
  assert.equal(status.conditions[1]?.status, "True"); // paris reports that london streams
  assert.equal(status.conditions[2]?.status, "Unknown"); // without paris, london's vote is needed
  assert.equal(status.sites[2]?.role, "unknown");
});

test("if no agent responds, everything is unknown", () => {
  const status = joined(examplePostgresPlan(), ...EXAMPLE_SITES.map(silentResponse));
  assert.deepEqual([status.phase, status.asPromised, status.primary], ["unknown", null, null]);
  assert.ok(status.conditions.every(({ status: is }) => is === "Unknown"));
});

test("a failed standby removes the spare", () => {
  const status = joined(
    examplePostgresPlan(),
    siteResponse("paris", streamedBy("frankfurt")),
    siteResponse("frankfurt"),
    siteResponse("london"),
  );
  assert.equal(status.asPromised, false);
  assert.deepEqual(conditions(status).slice(0, 2), ["True PrimaryServes", "False StandbyMissing"]);
  assert.deepEqual([ofSite(status)?.data, ofSite(status)?.store], [0, 1]);
});

test("a failed store member removes the spare although all data is present", () => {
  const lost = { data: "present", because: "", inContact: null, readAgeMs: 20, complaint: null } as const;
  const status = joined(
    examplePostgresPlan(),
    siteResponse("paris"),
    siteResponse("frankfurt"),
    siteResponse("london", { store: lost }),
  );
  assert.equal(status.conditions[1]?.status, "True");
  assert.deepEqual([ofSite(status)?.now, ofSite(status)?.limitedBy], [0, "store majority"]);
  assert.equal(status.asPromised, false);
});

test("with two epochs the newest is authoritative, and the stale site is reported", () => {
  const taken = withEpochRecord({
    epoch: 8,
    primary: "frankfurt",
    coordinator: "frankfurt",
    holder: "frankfurt",
    standbys: ["london"],
  });
  const old = siteResponse("paris", {
    fenceOpenFor: null,
    store: { data: "present", because: "", inContact: false, readAgeMs: 12_000, complaint: "no answer" },
  });
  const serving = siteResponse("frankfurt", {
    ...taken,
    role: "primary",
    fenceOpenFor: 8,
    logEpoch: 8,
    standbys: [{ site: "london", state: "streaming", lagBytes: 0 }],
  });
  const status = joined(
    examplePostgresPlan(),
    old,
    serving,
    siteResponse("london", { ...taken, logEpoch: 8 }),
  );
  assert.deepEqual([status.primary, status.epoch, status.phase], ["frankfurt", 8, "serving"]);
  assert.equal(status.conditions[0]?.status, "True");
  assert.equal(status.asPromised, false); // one site has dropped out
  assert.match(
    status.disagreements.join(),
    /paris is at epoch 7 \(store last read: 12000 ms ago\), but frankfurt has read epoch 8/,
  );
});

test("a fence that is open for an older epoch is never healthy", () => {
  const taken = withEpochRecord({ epoch: 8, primary: "frankfurt" });
  const stale = siteResponse("paris");
  const status = joined(
    examplePostgresPlan(),
    stale,
    siteResponse("frankfurt", { ...taken, role: "primary", fenceOpenFor: 8 }),
    siteResponse("london", taken),
  );
  assert.equal(status.asPromised, false);
  assert.match(status.disagreements.join(), /split brain: paris accepts clients/);
});

test("an isolated primary with a closed fence and no reachable peers is unknown", () => {
  const cut = siteResponse("paris", {
    fenceOpenFor: null,
    store: { data: "present", because: "", inContact: false, readAgeMs: 9_000, complaint: "no answer" },
  });
  const status = joined(examplePostgresPlan(), cut, silentResponse("frankfurt"), silentResponse("london"));
  assert.deepEqual([status.phase, status.conditions[0]?.status], ["unknown", "Unknown"]);
});

test("a failover in progress is reported with its current step", () => {
  const going = withEpochRecord({ epoch: 8, phase: "sealing", coordinator: "london", primary: null });
  const running = { id: "8-a", kind: "failover", step: "seal", proofs: [], ended: null, endedBecause: null };
  const status = joined(
    examplePostgresPlan(),
    silentResponse("paris"),
    siteResponse("frankfurt", going),
    siteResponse("london", { ...going, workflows: { running, last: null } }),
  );
  assert.deepEqual([status.phase, status.conditions[0]?.reason], ["taking-over", "TakingOver"]);
  assert.equal(status.asPromised, false);
});

test("a slow failover names its step, and the sites that it waits for", () => {
  const waitOf = (primary: string | null, frankfurt: object, london: object) => {
    const phase = primary === null ? "sealing" : "named";
    const going = { ...withEpochRecord({ epoch: 8, phase, coordinator: "london", primary }), sealedEpoch: 8 };
    const { conditions: all } = joined(
      examplePostgresPlan(),
      silentResponse("paris"),
      siteResponse("frankfurt", { ...going, ...frankfurt }),
      siteResponse("london", { ...going, ...london }),
    );
    assert.doesNotMatch(all.map(({ message }) => message).join(), /null|undefined/);
    return all[0]?.message.split("; ").at(-1);
  };
  const silent = "paris (its agent does not answer)";
  assert.equal(
    waitOf(null, { sealedEpoch: 7, role: "down" }, { logIncomplete: true }),
    `step 'seal' is waiting for more sites to report a complete log: ${silent}, frankfurt (it is still applying the changes that it has received), london (it may lack commits that it acknowledged)`,
  );
  const problems = [{ code: "REPLICATION_STOPPED", severity: "problem", cause: "error 1062", remedy: "" }];
  assert.match(
    waitOf(null, { role: "down", readiness: { ageMs: 0, problems } }, {}) ?? "",
    /frankfurt \(its replication has stopped\)/,
  );
  assert.equal(waitOf("paris", {}, {}), `step 'promote' is waiting for the new primary: ${silent}`);
  assert.equal(
    waitOf("london", {}, { complaint: "the disk is full" }),
    "step 'promote' is waiting for the new primary: london (the disk is full)",
  );
  assert.equal(
    waitOf("london", { copy: { source: "london", bytes: 1, ofBytes: 2 } }, { role: "primary" }),
    `step 'protect' is waiting for standbys to catch up with london: ${silent}, frankfurt (it is cloning from london: 0 of 0 MB)`,
  );
});

test("a slow failback names its step, and the site that it waits for", () => {
  const request = { kind: "failback", from: "paris", to: "london", coordinator: "london" } as const;
  const lineAt = (at: number) => {
    const running = workflowResponseOf({ ...newWorkflow("1-london", request, "ada", null), at });
    const responses = EXAMPLE_SITES.map((name) => siteResponse(name, { workflows: { running, last: null } }));
    return statusLines(joined(examplePostgresPlan(), ...responses)).find((line) => line.includes("running:"));
  };
  assert.equal(lineAt(0), "  running: failback, step reattach at london, requested by ada");
  assert.equal(lineAt(3), "  running: failback, step release at paris, requested by ada");
  assert.equal(lineAt(11), "  running: failback, step reattach at paris, requested by ada");
});

test("a pause fails the status if the plan relies on automatic failover", () => {
  const paused = withEpochRecord({ paused: true });
  const status = joined(examplePostgresPlan(), ...EXAMPLE_SITES.map((name) => siteResponse(name, paused)));
  assert.deepEqual([status.conditions[2]?.reason, status.asPromised, status.paused], ["Paused", false, true]);
  const human = joined(
    examplePostgresPlan({}, { trigger: "human" }),
    ...EXAMPLE_SITES.map((name) => siteResponse(name, paused)),
  );
  assert.equal(human.conditions[2]?.reason, "StandbyReadyForAPerson");
});

test("an agent that distrusts the store cannot take over", () => {
  const status = joined(
    examplePostgresPlan(),
    siteResponse("paris"),
    siteResponse("frankfurt"),
    siteResponse("london", { distrust: "another store" }),
  );
  assert.equal(status.asPromised, false);
  assert.match(status.disagreements.join(), /london has suspended all cluster actions/);
});

test("an asynchronous standby counts while its lag is within the RPO objective", () => {
  const plan = examplePostgresPlan(
    { objectives: [{ survive: "site", recoveryTimeMs: 600_000, recoveryPointMs: 5_000 }] },
    { acknowledgements: 0, trigger: "human" },
  );
  const behind = (ms: number | null) => ({
    ...withEpochRecord({ acknowledgements: 0 }),
    lags: ["frankfurt", "london"].map((each) => ({ site: each, lagBytes: 9, lagMs: ms, caughtUpAgeMs: ms })),
  });
  const pathOf = (ms: number | null) =>
    joined(
      plan,
      ...EXAMPLE_SITES.map((name) =>
        siteResponse(name, name === "paris" ? behind(ms) : withEpochRecord({ acknowledgements: 0 })),
      ),
    );
  assert.equal(pathOf(400).asPromised, true);
  assert.equal(pathOf(6_000).asPromised, false);
  assert.equal(pathOf(null).asPromised, null);
  assert.equal(pathOf(400).lag?.lastSyncTime, "2026-11-22T09:59:59.600Z");
});

test("with snapshot replication, the newest snapshot's age is reported, as is stopped shipping", () => {
  const plan = examplePostgresPlan({
    objectives: [{ survive: "site", recoveryTimeMs: 600_000, recoveryPointMs: 60_000 }],
    strategy: {
      kind: "volume-replication",
      acknowledgements: 0,
      candidates: ["paris", "frankfurt", "london"],
      trigger: "automatic",
      volume: { bytes: 2 ** 30, everyMs: 10_000 },
    },
  });
  const pathOf = (ms: number | null) => {
    const lags = ["frankfurt", "london"].map((each) => ({
      site: each,
      lagBytes: 2,
      lagMs: ms,
      caughtUpAgeMs: ms,
    }));
    const primary = siteResponse("paris", { ...withEpochRecord({ acknowledgements: 0 }), lags });
    const standbys = (["frankfurt", "london"] as const).map((name) =>
      siteResponse(name, withEpochRecord({ acknowledgements: 0 })),
    );
    return joined(plan, primary, ...standbys);
  };
  const statusText = (ms: number | null) => statusLines(pathOf(ms)).join("\n");
  assert.match(
    statusText(9_000),
    /latest replicated snapshot: on frankfurt, 9\.0 s old; snapshots are scheduled every 10\.0 s/,
  );
  assert.match(statusText(9_000), /london: standby, epoch 7, latest snapshot 9\.0 s old/);
  assert.match(statusText(30_000), /30\.0 s old; SNAPSHOT REPLICATION HAS STOPPED/);
  assert.match(statusText(null), /age unknown/);
  assert.doesNotMatch(statusText(9_000), /bytes/);
  assert.deepEqual([pathOf(9_000).lag?.bytes, pathOf(9_000).lag?.copies?.late], [null, false]);
});

test("without a primary, the best-informed agent's loss estimate is reported with the operator's options", () => {
  const loss = (ms: number | null, within: boolean) => ({
    loss: { ms, bytes: null, lastKnown: null, allowedMs: 2_000, within, words: `up to ${ms} ms` },
  });
  const of = (...responses: SiteResponse[]) =>
    joined(examplePostgresPlan(), silentResponse("paris"), ...responses).failoverLoss;
  assert.equal(of(siteResponse("frankfurt"), siteResponse("london")), null);
  assert.equal(
    of(siteResponse("frankfurt", loss(null, false)), siteResponse("london", loss(900, true))),
    "up to 900 ms",
  );
  assert.match(
    of(siteResponse("frankfurt", loss(9_000, false))) ?? "",
    /^up to 9000 ms; to accept the data loss, .*--allow-data-loss/,
  );
  const afterRestart = siteResponse("london", loss(null, true));
  for (const other of [loss(0, true), loss(1_350, false)])
    assert.equal(of(siteResponse("frankfurt", other), afterRestart), "up to null ms");
});

test("etcd: a quorum with a spare, without one, and no quorum", () => {
  const status = (...responses: SiteResponse[]) => joined(exampleEtcdPlan(), ...responses);
  const all = status(etcdSiteResponse("paris"), etcdSiteResponse("frankfurt"), etcdSiteResponse("london"));
  assert.deepEqual([all.phase, all.asPromised, ofSite(all)?.now], ["serving", true, 1]);
  const down = status(
    etcdSiteResponse("paris"),
    etcdSiteResponse("frankfurt"),
    etcdSiteResponse("london", false),
  );
  assert.deepEqual([down.phase, down.asPromised, ofSite(down)?.now], ["serving", false, 0]);
  const hidden = status(etcdSiteResponse("paris"), etcdSiteResponse("frankfurt"), silentResponse("london"));
  assert.deepEqual([hidden.asPromised, ofSite(hidden)?.now, ofSite(hidden)?.atMost], [null, 0, 1]);
  const learns = status(
    etcdSiteResponse("paris"),
    etcdSiteResponse("frankfurt"),
    etcdSiteResponse("london", true, "learner"),
  );
  assert.equal(learns.asPromised, false);
  const none = status(
    etcdSiteResponse("paris", false),
    etcdSiteResponse("frankfurt", false),
    silentResponse("london"),
  );
  assert.deepEqual([none.phase, none.conditions[0]?.reason], ["stopped", "NobodyCanCommit"]);
  const alone = status(
    etcdSiteResponse("paris", false),
    silentResponse("frankfurt"),
    silentResponse("london"),
  );
  assert.deepEqual([alone.phase, alone.asPromised], ["unknown", false]);
});

const atWitness = examplePostgresPlan(
  {
    sites: examplePostgresPlan().sites.map((each) =>
      each.name === "london" ? { ...each, witness: true } : each,
    ),
  },
  { candidates: ["paris", "frankfurt"], whenReplicaLost: "continue" },
);
const voters = (standbys: string[], acknowledgements: number) =>
  withEpochRecord({ standbys, acknowledgements });
const witness = (is: Partial<Parameters<typeof siteResponse>[1]> = {}): SiteResponse =>
  siteResponse("london", {
    ...voters(["frankfurt"], 1),
    role: "witness",
    logEpoch: null,
    position: null,
    ...is,
  });

test("two data sites and a witness tolerate the loss of any one, and the witness is labelled", () => {
  const status = joined(
    atWitness,
    siteResponse("paris", { ...voters(["frankfurt"], 1), ...streamedBy("frankfurt") }),
    siteResponse("frankfurt", voters(["frankfurt"], 1)),
    witness(),
  );
  assert.deepEqual(conditions(status), ["True PrimaryServes", "True Replicated", "True StandbyReady"]);
  assert.equal(ofSite(status)?.now, 1);
  assert.equal(status.asPromised, true);
  assert.match(status.conditions[1]?.message ?? "", /synchronously to 1 of frankfurt$/);
  assert.match(statusLines(status).join("\n"), /london: witness, epoch 7, (?!.*not counted for redundancy)/);
});

test("without the witness writes continue, but the loss of a data site is no longer tolerated", () => {
  const status = joined(
    atWitness,
    siteResponse("paris", { ...voters(["frankfurt"], 1), ...streamedBy("frankfurt") }),
    siteResponse("frankfurt", voters(["frankfurt"], 1)),
    witness({ store: { data: "present", because: "", inContact: null, readAgeMs: 20, complaint: null } }),
  );
  assert.deepEqual(conditions(status).slice(0, 2), ["True PrimaryServes", "True Replicated"]);
  assert.deepEqual([ofSite(status)?.now, ofSite(status)?.limitedBy], [0, "store majority"]);
  assert.equal(status.asPromised, false);
});

test("a primary that continued without standbys is available but not protected, even while its standby streams again", () => {
  const alone = voters([], 0);
  const lost = joined(
    atWitness,
    siteResponse("paris", { ...alone, standbys: [] }),
    silentResponse("frankfurt"),
    witness(alone),
  );
  assert.deepEqual(conditions(lost).slice(0, 2), ["True PrimaryServes", "False StandbyMissing"]);
  assert.match(lost.conditions[1]?.message ?? "", /^frankfurt: not streaming, /);
  assert.equal(lost.asPromised, false);
  const back = joined(
    atWitness,
    siteResponse("paris", { ...alone, ...streamedBy("frankfurt") }),
    siteResponse("frankfurt", alone),
    witness(alone),
  );
  assert.deepEqual(conditions(back), ["True PrimaryServes", "False StandbyReturns", "False NoStandbyReady"]);
});

test("if the plan blocks, two data sites cannot commit without either of them", () => {
  const blocks = examplePostgresPlan(
    { sites: atWitness.sites },
    { candidates: ["paris", "frankfurt"], whenReplicaLost: "block" },
  );
  const status = joined(
    blocks,
    siteResponse("paris", { ...voters(["frankfurt"], 1), ...streamedBy("frankfurt") }),
    siteResponse("frankfurt", voters(["frankfurt"], 1)),
    witness(),
  );
  assert.deepEqual(
    [ofSite(status)?.now, ofSite(status)?.data, ofSite(status)?.limitedBy],
    [0, 1, "standbys to commit with"],
  );
});

test("commits cancelled while waiting for a standby are reported for the primary, and unknown is never 0", () => {
  const statusWith = (cancelled: object | null, acknowledgements = 1) => {
    const paris = siteResponse("paris", withEpochRecord({ acknowledgements }));
    const { status } = paris;
    assert.ok(status.kind === "known" && status.value.member.observed.kind === "known");
    if (cancelled !== null)
      Object.assign(status.value.member.observed.value, { cancelledCommits: cancelled });
    const joined = aggregateStatus(
      examplePostgresPlan(),
      [paris, siteResponse("frankfurt"), siteResponse("london")],
      { wall: WALL },
    );
    return statusLines(joined).find((line) => line.includes("commits cancelled")) ?? null;
  };
  const start = "  commits cancelled while waiting for a synchronous standby: ";
  assert.equal(
    statusWith({ count: 3, since: WALL, because: null }),
    `${start}3 since ${WALL}, counted on this primary only; a failover may lose them`,
  );
  assert.equal(
    statusWith({ count: 0, since: WALL, because: null }),
    `${start}0 since ${WALL}, counted on this primary only`,
  );
  assert.equal(
    statusWith({ count: null, since: WALL, because: "the log is in no file" }),
    `${start}unknown, the log is in no file`,
  );
  assert.equal(statusWith({ count: 0, since: WALL, because: null }, 0), null, "no commit waits");
  assert.equal(statusWith(null), null, "an engine that does not count them");
});

test("corrupt pages are reported with a remedy, which for a primary begins with a switchover", () => {
  const damaged = (name: "paris" | "london") => {
    const answer = siteResponse(name);
    assert.ok(answer.status.kind === "known" && answer.status.value.member.observed.kind === "known");
    answer.status.value.member.observed.value.damaged = ["shop"];
    return answer;
  };
  const { sites, asPromised } = joined(
    examplePostgresPlan(),
    damaged("paris"),
    siteResponse("frankfurt"),
    damaged("london"),
  );
  const [paris, , london] = sites.map(({ problems }) =>
    problems.map(({ what, next }) => `${what}: ${next}`).join(),
  );
  assert.match(
    paris ?? "",
    /corrupt page on disk in shop: run 'outlast switchover', then 'outlast reinitialise paris/,
  );
  assert.match(london ?? "", /corrupt page on disk in shop: run 'outlast reinitialise london/);
  assert.equal(asPromised, null);
});

test("without the primary, the RPO is unknown if a synchronous standby has restarted and not caught up", () => {
  const rpoWith = (change: object) =>
    joined(
      examplePostgresPlan(),
      silentResponse("paris"),
      siteResponse("frankfurt"),
      siteResponse("london", change),
    ).rpo.ms;
  assert.deepEqual([rpoWith({}), rpoWith({ voterRestarted: true })], [0, null]);
});
