import assert from "node:assert/strict";
import { test } from "node:test";
import { epochInEntries, GENERATION_KEY, seedEntriesFrom, type StoreRebuild } from "./seed.ts";

const rebuild: StoreRebuild = {
  generation: 2,
  by: "ada",
  reason: "fire",
  at: "2026-12-18T03:00:00Z",
  lost: "paris",
};
const entry = (key: string, value: unknown) => ({ key, value: JSON.stringify(value) });
const copy = [
  entry("cells/paris/swaps", "token"),
  entry("told/log", { epoch: 3 }),
  entry("state/flow", { id: "3-a", ended: null, endedBecause: null }),
  entry("flows/2-b", { id: "2-b", ended: "done", endedBecause: null }),
  entry("operations/running", { id: "restart", ended: null }),
  entry("operations/scheduled", { id: "tonight", ended: null }),
  entry("operations/settings", { work_mem: { value: "8MB", change: "a" } }),
  entry("state/control", { paused: true, workflow: "3-a" }),
  entry("state/epoch", { epoch: 3, phase: "opened", primary: "paris" }),
  entry("state/lease", { epoch: 3, holder: "paris", releasedTo: null }),
  entry("state/opened", { epoch: 3, primary: "paris", standbys: ["frankfurt"], acknowledgements: 1 }),
];
const seeded = (more: Partial<Parameters<typeof seedEntriesFrom>[0]> = {}) =>
  new Map(
    seedEntriesFrom({ copiedEntries: copy, logEpoch: 3, commitsWithoutStandby: false, ...more }, rebuild).map(
      ({ key, value }) => [key, JSON.parse(value) as Record<string, unknown>],
    ),
  );

test("a rebuilt store has the copy's keys, without swap cells, log positions and running workflows", () => {
  const entries = seeded();
  assert.deepEqual([entries.has("cells/paris/swaps"), entries.has("told/log")], [false, false]);
  assert.deepEqual(entries.get("state/control"), { paused: true, workflow: null });
  assert.deepEqual([entries.has("state/flow"), entries.get("flows/3-a")?.["ended"]], [false, "cancelled"]);
  assert.equal(entries.get("flows/2-b")?.["ended"], "done");
  assert.deepEqual(entries.get(GENERATION_KEY), rebuild);
});

test("a rebuilt store cancels the running and the scheduled operation, and keeps the shared settings", () => {
  const operations = [...seeded()].filter(([key]) => key.startsWith("operations/"));
  assert.deepEqual(
    operations.map(([key, { ended }]) => [key, ended]),
    [
      ["operations/ended/restart", "cancelled"],
      ["operations/ended/tonight", "cancelled"],
      ["operations/settings", undefined],
    ],
  );
});

test("the standby's log is complete if the lost primary could not commit alone; otherwise the loss is unknown", () => {
  assert.equal(seeded().get("state/opened")?.["acknowledgements"], 1);
  assert.equal(seeded({ commitsWithoutStandby: true }).get("state/opened")?.["acknowledgements"], 0);
});

test("a log with a newer epoch than the copy shows that the lost site served that epoch", () => {
  const entries = seeded({ logEpoch: 4 });
  assert.equal(epochInEntries([...entries].map(([key, value]) => entry(key, value))), 4);
  assert.deepEqual(
    [entries.get("state/opened")?.["epoch"], entries.get("state/opened")?.["acknowledgements"]],
    [4, 0],
  );
  assert.equal(entries.get("state/lease")?.["epoch"], 4);
});

test("an unfinished failover restarts beyond the epochs that the lost site may have begun alone", () => {
  for (const phase of ["sealing", "named"]) {
    const copiedEntries = [
      ...copy.filter(({ key }) => key !== "state/epoch" && key !== "state/lease"),
      entry("state/epoch", {
        epoch: 4,
        phase,
        coordinator: "frankfurt",
        primary: phase === "named" ? "paris" : null,
      }),
      entry("state/lease", { epoch: 4, holder: "paris", releasedTo: null }),
    ];
    const entries = seeded({ copiedEntries });
    assert.deepEqual(entries.get("state/epoch"), {
      epoch: 14,
      phase: "sealing",
      coordinator: "frankfurt",
      primary: null,
    });
    assert.deepEqual(entries.get("state/lease"), { epoch: 14, holder: "frankfurt", releasedTo: null });
    assert.deepEqual(entries.get("state/opened"), seeded().get("state/opened"));
  }
  assert.equal(seeded().get("state/epoch")?.["epoch"], 3);
});

test("a handover that the copy has only seen begin continues in a later epoch too", () => {
  const lease = { epoch: 3, holder: "paris", releasedTo: "frankfurt" };
  const entries = seeded({
    copiedEntries: [...copy.filter(({ key }) => key !== "state/lease"), entry("state/lease", lease)],
  });
  assert.deepEqual(entries.get("state/epoch"), { epoch: 13, phase: "opened", primary: "paris" });
  assert.deepEqual(entries.get("state/lease"), { ...lease, epoch: 13 });
  assert.equal(entries.get("state/opened")?.["epoch"], 3);
});

test("the engine's password, which is not JSON, is kept as it is", () => {
  const password = { key: "engine/password", value: "9f3a0c" };
  const entries = seedEntriesFrom(
    { copiedEntries: [...copy, password], logEpoch: 0, commitsWithoutStandby: false },
    rebuild,
  );
  assert.deepEqual(
    entries.find(({ key }) => key === password.key),
    password,
  );
});
