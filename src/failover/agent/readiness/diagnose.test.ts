import assert from "node:assert/strict";
import { test } from "node:test";
import type { SiteCheckResult } from "../../../engines/contracts/engine.ts";
import {
  isOutageConfirmed,
  isOutageActionDue,
  nextOutage,
  type EngineOutage,
  type EngineProbe,
  probeProblems,
} from "./diagnose.ts";

const fine = { kind: "examined", problems: [], writeError: null, processes: [], walHolders: [] } as const;
const probe = (examination: SiteCheckResult, at: number, more: Partial<EngineProbe> = {}): EngineProbe => ({
  examination,
  damage: null,
  startedAtMs: at * 3_000,
  endedAtMs: (at + 1) * 3_000,
  hasListenerForked: false,
  hasWorkingSession: true,
  ...more,
});
const after = (examinations: readonly SiteCheckResult[], more: Partial<EngineProbe> = {}) =>
  examinations.reduce<EngineOutage | null>(
    (outage, each, at) => nextOutage(outage, probe(each, at, more)),
    null,
  );
const times = (count: number, examination: SiteCheckResult) =>
  Array.from({ length: count }, () => examination);

test("a listener that neither answers nor forks is hung after two probes", () => {
  assert.equal(isOutageActionDue(after(times(1, { kind: "silent" })), 700), false);
  assert.equal(isOutageActionDue(after(times(2, { kind: "silent" })), 700), true);
});

test("overload is reported, and never leads to an action however long it lasts", () => {
  for (const kind of ["silent", "slow"] as const) {
    assert.equal(after(times(100, { kind }), { hasListenerForked: true }), null);
    const [problem] = probeProblems(probe({ kind }, 0, { hasListenerForked: true }), null, 1) ?? [];
    assert.equal(problem?.code, "SERVER_TOO_SLOW");
  }
});

test("one probe across a long stall of the whole site confirms nothing", () => {
  const outage = nextOutage(null, probe({ kind: "silent" }, 0, { endedAtMs: 60_000 }));
  assert.equal(isOutageConfirmed(outage), false);
  assert.equal(nextOutage(outage, probe(fine, 20)), null);
});

test("the plan's tolerance delays the action, but not the report", () => {
  const outage = after(times(3, { kind: "silent" }));
  assert.deepEqual([isOutageConfirmed(outage), isOutageActionDue(outage, 30_000)], [true, false]);
  assert.equal(isOutageActionDue(after(times(10, { kind: "silent" })), 30_000), true);
});

test("a server that is starting is left alone, and one that is stuck in a shutdown is not", () => {
  const closed = times(5, { kind: "closed", cause: "the database system is shutting down" });
  assert.equal(after(closed, { hasWorkingSession: false }), null);
  assert.equal(after(closed)?.kind, "hung");
});

test("one stored write ends an outage of the disk", () => {
  const full = { ...fine, writeError: "No space left on device" };
  assert.equal(after([full, full])?.kind, "cannot-store");
  assert.equal(isOutageActionDue(after([full, full, fine, full]), 700), false);
});

test("damage to one database is a partial outage, and to the server a total one", () => {
  const damage = {
    cause: "database shop cannot be opened",
    databases: ["shop"],
    isConfirmed: true,
    lostIds: [],
  };
  const partial = after(times(2, fine), { damage });
  assert.equal(isOutageActionDue(partial, 700), true);
  assert.deepEqual([partial?.kind, partial?.isPartial, partial?.databases], ["damaged", true, ["shop"]]);
  assert.deepEqual(probeProblems(probe(fine, 2, { damage }), partial, 1), []);
  const unreadable = { kind: "damaged", cause: "Permission denied", hasLostFiles: false } as const;
  const total = after(times(2, unreadable));
  assert.equal(total?.isPartial, false);
  const [problem] = probeProblems(probe(unreadable, 2), total, 1) ?? [];
  assert.deepEqual([problem?.code, problem?.promotion], ["STORAGE_DAMAGED", "last-resort"]);
});

test("damage that the latest attempts have not found again leads to no action", () => {
  const damage = {
    cause: "database shop cannot be opened",
    databases: ["shop"],
    isConfirmed: false,
    lostIds: [],
  };
  assert.equal(isOutageActionDue(after(times(20, fine), { damage }), 700), false);
});
