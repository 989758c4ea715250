import assert from "node:assert/strict";
import { test } from "node:test";
import type { EventBody, OutlastEvent } from "../../../core/event.ts";
import { loadPlan } from "../../../plan/load.ts";
import {
  EMPTY_LAB_VIEW,
  canSiteCommit,
  isLabRedundant,
  isLabRedundantSince,
  describeNotServing,
  applyLabEvent,
} from "./lab-view.ts";

const at = (ms: number, host: string, body: EventBody): OutlastEvent => ({
  at: String(ms * 1_000_000),
  wall: "2026-11-22T10:00:00.000Z",
  component: "test",
  place: host,
  ...body,
});
const able = (ms: number, value: boolean) =>
  at(ms, "paris", { event: "able-changed", able: value, because: "test", term: 1 });
const lost = (ms: number) =>
  at(ms, "lab", { event: "fault-applied", fault: "lose-site", target: "paris", detail: {} });

test("a failed site is not ready until it reports otherwise, in whatever order the logs are read", () => {
  const events = [able(1, true), lost(5), able(9, true)];
  const orders = [events, [able(1, true), able(9, true), lost(5)], [lost(5), able(9, true), able(1, true)]];
  for (const order of orders)
    assert.equal(canSiteCommit(order.reduce(applyLabEvent, EMPTY_LAB_VIEW), "paris"), true);
  assert.equal(canSiteCommit([able(1, true), lost(5)].reduce(applyLabEvent, EMPTY_LAB_VIEW), "paris"), false);
  assert.equal(canSiteCommit([lost(5), able(1, true)].reduce(applyLabEvent, EMPTY_LAB_VIEW), "paris"), false);
});

test("the leader is the site with the highest term", () => {
  const term = (host: string, value: number, leader: string) =>
    at(1, host, { event: "term-changed", member: host, term: value, leader });
  const view = [term("paris", 3, "london"), term("frankfurt", 2, "paris")].reduce(
    applyLabEvent,
    EMPTY_LAB_VIEW,
  );
  assert.equal(view.leader, "london");
});

test("when several sites lose power, none of them is ready, even one that had not reported yet", () => {
  const off = at(5, "lab", {
    event: "fault-applied",
    fault: "power-loss-all",
    target: "paris",
    detail: { changes: [{ kind: "power-off", places: ["paris", "london"] }] },
  });
  const london = at(2, "london", { event: "able-changed", able: true, because: "test", term: 1 });
  for (const order of [
    [able(1, true), london, off],
    [off, able(1, true), london],
  ]) {
    const view = order.reduce(applyLabEvent, EMPTY_LAB_VIEW);
    assert.deepEqual([canSiteCommit(view, "paris"), canSiteCommit(view, "london")], [false, false]);
  }
});

const replicated = await loadPlan("examples/postgresql-synchronous.yaml");

test("with a single primary, redundancy means that it can commit and that no standby lags", () => {
  const replicas = (ms: number, primary: string, epoch: number, behind: readonly string[]) =>
    at(ms, primary, { event: "replicas-changed", primary, epoch, keepingUp: [], behind });
  const leaderEvent = at(1, "paris", { event: "term-changed", member: "paris", term: 1, leader: "paris" });
  const start = [leaderEvent, able(2, true), replicas(3, "paris", 1, [])].reduce(
    applyLabEvent,
    EMPTY_LAB_VIEW,
  );
  const since = (view: typeof start, lost: string[], ms: number) =>
    isLabRedundantSince(view, replicated, lost, BigInt(ms * 1_000_000));
  assert.ok(since(start, [], 9));
  assert.equal(since(start, ["london"], 9), false, "a lost site must have come back since");
  const witness = replicated.sites.map((site) =>
    site.name === "london" ? { ...site, witness: true as const } : site,
  );
  assert.ok(isLabRedundantSince(start, { ...replicated, sites: witness }, ["london"], 9_000_000n));
  const unprotected = applyLabEvent(start, {
    ...replicas(4, "paris", 1, []),
    isUnprotected: true,
  } as OutlastEvent);
  assert.equal(since(unprotected, [], 0), false);
  assert.match(describeNotServing(unprotected, replicated), /^commits at paris are not yet protected/);
  const behind = applyLabEvent(start, replicas(5, "paris", 1, ["london"]));
  assert.equal(since(behind, [], 0), false);
  assert.match(describeNotServing(behind, replicated), /^london is lagging behind paris/);
  assert.ok(since(applyLabEvent(behind, replicas(11, "paris", 1, [])), ["london"], 9));
  const late = applyLabEvent(
    applyLabEvent(start, replicas(5, "frankfurt", 2, ["paris"])),
    replicas(6, "paris", 1, []),
  );
  assert.equal(since(late, [], 0), false, "the word of an epoch that is over");
});

test("without a leader, each site's reason is reported", async () => {
  const plan = await loadPlan("examples/volume.yaml");
  const waits = (host: string, because: string) =>
    applyLabEvent(EMPTY_LAB_VIEW, at(1, host, { event: "able-changed", able: false, because, term: null }));
  assert.match(describeNotServing(EMPTY_LAB_VIEW, plan), /^no leader, /);
  assert.match(
    describeNotServing(waits("paris", "its port is taken"), plan),
    /^no leader \(paris: its port is taken\), /,
  );
});

test("an agent's last warning is reported until its member is ready or the problem is resolved", async () => {
  const plan = await loadPlan("examples/postgresql-synchronous.yaml");
  const logged = (ms: number, level: "info" | "warning", message: string) => ({
    ...at(ms, "london", { event: "log", level, message }),
    component: "agent",
  });
  const events = [logged(1, "warning", "the disk is full"), logged(2, "info", "cloning")];
  const failing = events.reduce(applyLabEvent, EMPTY_LAB_VIEW);
  assert.match(describeNotServing(failing, plan), /; last warning at london: the disk is full$/);
  const ready = at(3, "london", { event: "member-ready", member: "london", role: "follower", term: 1 });
  assert.doesNotMatch(describeNotServing(applyLabEvent(failing, ready), plan), /warning/);
  const problem = applyLabEvent(failing, logged(3, "warning", "problem REPLAY_BEHIND: by 9 s"));
  const resolved = (code: string) =>
    describeNotServing(applyLabEvent(problem, logged(4, "info", `problem ${code} is resolved`)), plan);
  assert.match(resolved("REPLAY"), /last warning at london: problem REPLAY_BEHIND/);
  assert.doesNotMatch(resolved("REPLAY_BEHIND"), /warning/);
});

test("redundancy is not restored until a lost site is back in the consensus store", () => {
  const member = "london's store";
  const ready = (ms: number) =>
    at(ms, "london", { event: "member-ready", member, role: "follower", term: 1 });
  const exited = at(7, "london", { event: "member-exited", member, code: 0, signal: null });
  const fault = at(4, "lab", { event: "fault-applied", fault: "lose-site", target: "london", detail: {} });
  const viewAfter = (...events: OutlastEvent[]) =>
    [
      at(1, "paris", { event: "term-changed", member: "paris", term: 1, leader: "paris" }),
      able(2, true),
      ready(3),
      at(9, "paris", { event: "replicas-changed", primary: "paris", epoch: 1, keepingUp: [], behind: [] }),
      ...events,
    ].reduce(applyLabEvent, EMPTY_LAB_VIEW);
  assert.deepEqual(
    [[fault], [fault, ready(6)], [ready(6), fault], [fault, ready(6), exited], [fault, exited, ready(8)]].map(
      (events) => isLabRedundantSince(viewAfter(...events), replicated, ["london"], 5_000_000n),
    ),
    [false, true, true, false, true],
  );
  assert.match(describeNotServing(viewAfter(fault), replicated), /london has not rejoined/);
});

test("redundancy is not restored while the store member of any site is out of contact", () => {
  const logged = (level: "info" | "warning", message: string) => ({
    ...at(6, "frankfurt", { event: "log", level, message }),
    component: "agent",
  });
  const down = logged("warning", "problem STORE_MEMBER_DOWN: it does not answer; check it");
  const resolved = logged("info", "problem STORE_MEMBER_DOWN is resolved");
  const restarted = at(7, "frankfurt", {
    event: "member-ready",
    member: "frankfurt's store",
    role: "follower",
    term: 1,
  });
  const viewAfter = (events: OutlastEvent[]) =>
    [
      at(1, "paris", { event: "term-changed", member: "paris", term: 1, leader: "paris" }),
      able(2, true),
      at(9, "paris", { event: "replicas-changed", primary: "paris", epoch: 1, keepingUp: [], behind: [] }),
      ...events,
    ].reduce(applyLabEvent, EMPTY_LAB_VIEW);
  assert.deepEqual(
    [[], [down], [down, resolved], [down, restarted]].map((events) =>
      isLabRedundantSince(viewAfter(events), replicated, ["london"], 5_000_000n),
    ),
    [true, false, true, true],
  );
  assert.match(describeNotServing(viewAfter([down]), replicated), /member at frankfurt does not answer/);
});

test("a report from an earlier epoch of the same primary does not show redundancy", () => {
  const opened = (ms: number, epoch: number) =>
    at(ms, "paris", {
      event: "epoch-changed",
      epoch,
      phase: "opened",
      coordinator: "paris",
      primary: "paris",
    });
  const caughtUp = (ms: number, epoch: number) =>
    at(ms, "paris", { event: "replicas-changed", primary: "paris", epoch, keepingUp: [], behind: [] });
  const isRedundantAfter = (...events: OutlastEvent[]) =>
    isLabRedundant(
      [opened(1, 1), able(2, true), caughtUp(3, 1), ...events].reduce(applyLabEvent, EMPTY_LAB_VIEW),
      replicated,
    );
  assert.equal(isRedundantAfter(), true);
  assert.equal(isRedundantAfter(opened(4, 2)), false);
  assert.equal(isRedundantAfter(opened(4, 2), caughtUp(5, 2)), true);
});
