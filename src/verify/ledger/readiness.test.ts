import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Plan } from "../../core/plan/plan.ts";
import {
  decideReadiness,
  applyWriteEvent,
  INITIAL_READINESS,
  isProbeDue,
  readinessTiming,
  type WriteEvent,
} from "./readiness.ts";

const timing = { intervalMs: 250, timeoutMs: 200, expiryMs: 700, probeGapMs: 62 };
const learned = (events: readonly WriteEvent[]) =>
  events.reduce((state, entry) => applyWriteEvent(state, entry, timing), INITIAL_READINESS);
const fold = (...events: readonly WriteEvent[]) => learned(events);
const sent = (id: number, atMs: number): WriteEvent => ({ kind: "sent", id, atMs });
const acknowledged = (id: number, sentMs: number, atMs: number): WriteEvent => ({
  kind: "acknowledged",
  id,
  sentMs,
  atMs,
  term: 3,
  by: "client",
});
const able = (nowMs: number, ...events: readonly WriteEvent[]) =>
  decideReadiness(fold(...events), nowMs, timing).able;

test("the initial state is not ready, and a probe is due at once", () => {
  assert.equal(able(0), false);
  assert.equal(isProbeDue(INITIAL_READINESS, 0, null, timing), true);
  assert.equal(isProbeDue(INITIAL_READINESS, 61, 0, timing), false);
  assert.equal(isProbeDue(INITIAL_READINESS, 62, 0, timing), true);
});

test("a member that has just stopped being a standby is probed quickly, until it commits or for two seconds", () => {
  const refused = (code: string, atMs: number): WriteEvent => ({
    kind: "refused",
    id: 1,
    atMs,
    by: "probe",
    code,
    what: "",
  });
  const isDueAfter15Ms = (atMs: number, ...events: readonly WriteEvent[]) =>
    isProbeDue(fold(...events), atMs, atMs - 15, timing);
  const [standby, fenced] = [refused("STANDBY_ALONE", 0), refused("NO_CONNECTION", 62)];
  assert.equal(isDueAfter15Ms(100, standby), false);
  assert.equal(isDueAfter15Ms(100, fenced), false);
  assert.equal(isDueAfter15Ms(100, standby, fenced), true);
  assert.equal(isDueAfter15Ms(100, standby, fenced, sent(2, 85)), false);
  assert.equal(isDueAfter15Ms(2_001, standby, fenced), false);
  assert.equal(
    isDueAfter15Ms(200, standby, fenced, acknowledged(2, 80, 90), refused("NO_CONNECTION", 150)),
    false,
  );
});

test("an acknowledged write proves readiness until it expires, counted from when it was sent", () => {
  const events = [sent(1, 0), acknowledged(1, 0, 20)];
  assert.equal(able(700, ...events), true);
  assert.equal(able(701, ...events), false);
  assert.equal(isProbeDue(fold(...events), 269, null, timing), false);
  assert.equal(isProbeDue(fold(...events), 270, null, timing), true);
});

test("a front-end that was frozen for ten seconds is not ready when it resumes", () => {
  const events = [sent(1, 0), acknowledged(1, 0, 20), sent(2, 270)];
  assert.equal(able(10_000, ...events), false);
  // The response to a write sent before the freeze was waiting in the socket buffer.
  assert.equal(able(10_001, ...events, acknowledged(2, 270, 10_000)), false);
});

test("a write that times out ends readiness, and the next acknowledgement restores it", () => {
  const events = [sent(1, 0), acknowledged(1, 0, 20), sent(2, 100)];
  assert.equal(able(299, ...events), true);
  assert.equal(able(300, ...events), false);
  assert.equal(able(301, ...events, { kind: "silent", id: 2, atMs: 301 }), false);
  assert.equal(
    able(330, ...events, { kind: "silent", id: 2, atMs: 301 }, sent(3, 310), acknowledged(3, 310, 325)),
    true,
  );
});

test("clients that cancel just before the timeout do not hide that no write is acknowledged", () => {
  const events: WriteEvent[] = [sent(0, 0), acknowledged(0, 0, 20)];
  for (let id = 1; id <= 60; id += 1) events.push(sent(id, 10 + id * 10));
  const upTo = (ms: number) => {
    const all = [
      ...events,
      ...Array.from(
        { length: 60 },
        (_, i): WriteEvent => ({ kind: "abandoned", id: i + 1, atMs: 10 + (i + 1) * 10 + 190 }),
      ),
    ];
    return all.filter((entry) => entry.atMs <= ms).sort((a, b) => a.atMs - b.atMs);
  };
  assert.equal(able(215, ...upTo(215)), true);
  assert.equal(able(221, ...upTo(221)), false);
});

test("a single client that cancels early does not affect readiness", () => {
  const events = [
    sent(1, 0),
    acknowledged(1, 0, 20),
    sent(2, 30),
    { kind: "abandoned", id: 2, atMs: 40 } as const,
  ];
  assert.equal(able(260, ...events), true);
});

test("a write left pending by a leader failure does not end readiness if a later write succeeds", () => {
  const events = [sent(1, 0), sent(2, 300), acknowledged(2, 300, 320)];
  assert.equal(able(560, ...events), true);
  assert.equal(able(560, ...events, { kind: "silent", id: 1, atMs: 550 }), true);
});

test("a rejected probe ends readiness at once; a rejected client write only triggers a probe", () => {
  const before = [sent(1, 0), acknowledged(1, 0, 20), sent(2, 30)];
  const refused = (by: "client" | "probe"): WriteEvent => ({
    kind: "refused",
    id: 2,
    atMs: 31,
    by,
    code: "NO_SPACE",
    what: "full",
  });
  const byProbe = decideReadiness(fold(...before, refused("probe")), 32, timing);
  assert.equal(byProbe.able, false);
  assert.match(byProbe.because, /NO_SPACE/);
  assert.equal(able(32, ...before, refused("client")), true);
  assert.equal(isProbeDue(fold(...before, refused("client")), 32, null, timing), true);
});

const anyEvents = fc
  .array(
    fc.record({
      gap: fc.integer({ min: 0, max: 150 }),
      wait: fc.integer({ min: 0, max: 600 }),
      end: fc.constantFrom(
        "acknowledged" as const,
        "refused" as const,
        "silent" as const,
        "abandoned" as const,
      ),
      by: fc.constantFrom("client" as const, "probe" as const),
    }),
    { maxLength: 30 },
  )
  .map((writes) => {
    let at = 0;
    const events: WriteEvent[] = [];
    writes.forEach(({ gap, wait, end, by }, id) => {
      at += gap;
      events.push({ kind: "sent", id, atMs: at });
      const ended = at + wait;
      if (end === "acknowledged") events.push({ kind: end, id, sentMs: at, atMs: ended, term: 1, by });
      else if (end === "refused") events.push({ kind: end, id, atMs: ended, by, code: "X", what: "x" });
      else events.push({ kind: end, id, atMs: ended });
    });
    return events.toSorted(
      (a, b) => a.atMs - b.atMs || Number(a.kind !== "sent") - Number(b.kind !== "sent"),
    );
  });

test("readiness always rests on an acknowledged write that has not expired", () => {
  fc.assert(
    fc.property(anyEvents, fc.integer({ min: 0, max: 2000 }), (events, later) => {
      const nowMs = (events.at(-1)?.atMs ?? 0) + later;
      if (!decideReadiness(learned(events), nowMs, timing).able) return;
      assert.ok(
        events.some((entry) => entry.kind === "acknowledged" && nowMs - entry.sentMs <= timing.expiryMs),
      );
    }),
  );
});

test("only an acknowledgement restores readiness", () => {
  fc.assert(
    fc.property(anyEvents, (events) => {
      events.forEach((entry, i) => {
        const before = learned(events.slice(0, i));
        if (entry.kind === "acknowledged" || decideReadiness(before, entry.atMs, timing).able) return;
        assert.equal(decideReadiness(applyWriteEvent(before, entry, timing), entry.atMs, timing).able, false);
      });
    }),
  );
});

test("without new events, readiness ends once and does not return", () => {
  fc.assert(
    fc.property(anyEvents, (events) => {
      const state = learned(events);
      const from = events.at(-1)?.atMs ?? 0;
      const seen = Array.from({ length: 100 }, (_, i) => decideReadiness(state, from + i * 20, timing).able);
      assert.equal(seen.lastIndexOf(true) + 1, seen.filter(Boolean).length);
      assert.equal(seen.at(-1), false);
    }),
  );
});

test("after an acknowledgement, earlier pending writes are ignored", () => {
  fc.assert(
    fc.property(anyEvents, (events) => {
      const at = (events.at(-1)?.atMs ?? 0) + 1;
      const state = learned([...events, sent(999, at), acknowledged(999, at, at + 10)]);
      assert.equal(state.pendingWrites.size, 0);
      assert.equal(decideReadiness(state, at + 11, timing).able, true);
    }),
  );
});

test("the timeout allows for a commit over the slowest link", () => {
  const plan = (roundTripMs: number) =>
    ({
      links: [{ roundTripMs, jitterMs: 0 }],
      balancer: { timing: { intervalMs: 250, timeoutMs: 200, fall: 2, rise: 3 } },
    }) as unknown as Plan;
  assert.equal(readinessTiming(plan(10)).timeoutMs, 200);
  assert.equal(readinessTiming(plan(150)).timeoutMs, 550);
});
