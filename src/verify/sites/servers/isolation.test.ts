import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentDrillResponse, AgentDrillRequest } from "../../../core/api/drill.ts";
import { virtualClock } from "../../../../test/support/virtual-time.ts";
import type { ExerciseMarker } from "../external/exercise.ts";
import { isolationExercise } from "./isolation.ts";

interface Around {
  /** Measured from the start of the partition. */
  readonly failedFromMs?: number;
  readonly answer?: (
    request: AgentDrillRequest["do"],
    atMs: number,
  ) => AgentDrillResponse["phase"] | "silent" | undefined;
  readonly interruptAtMs?: number;
  readonly refuses?: string;
}

/** Runs a drill with phases of 2 s, 20 s and 3 s on a virtual clock that advances only during waits. */
async function drilled({ failedFromMs, answer = () => undefined, interruptAtMs, refuses }: Around) {
  const clock = virtualClock();
  let cutAtMs = Number.POSITIVE_INFINITY;
  let phase: AgentDrillResponse["phase"] = "reserved";
  const interruption = new AbortController();
  const requests: string[] = [];
  const markers: string[] = [];
  if (interruptAtMs !== undefined) clock.setTimer(interruptAtMs, () => interruption.abort());
  const connection = {
    send: async ({ do: word }: AgentDrillRequest): Promise<AgentDrillResponse> => {
      if (word !== "stay") requests.push(`${word} at ${clock.nowMs()}`);
      const other = answer(word, clock.nowMs());
      if (other === "silent") throw new Error("no answer");
      if (word === "cut") [phase, cutAtMs] = ["cut", clock.nowMs()];
      return { site: "paris", phase: other ?? phase, dropped: 0 };
    },
    [Symbol.dispose]: () => void requests.push("closed"),
  };
  const fault = isolationExercise({
    scenario: "isolate-site",
    reservation: () => ({ site: "paris", connection }),
    phasesMs: { before: 2_000, hold: 20_000, after: 3_000 },
    checkPreconditions: async () => {
      if (refuses !== undefined) throw new Error(refuses);
    },
    failedClientTimeMs: 5_000,
    downtimeMs: () => (failedFromMs === undefined ? 0 : Math.max(0, clock.nowMs() - cutAtMs - failedFromMs)),
    isHealthy: async () => true,
    clock,
    onProgress: () => undefined,
  });
  const onMarker = ({ kind, atNs }: ExerciseMarker) => void markers.push(`${kind} at ${Number(atNs) / 1e6}`);
  const error = await fault.run(onMarker, "", interruption.signal).catch(String);
  return { requests, markers, error, early: fault.endedEarly(), endMs: clock.nowMs() };
}

test("the site is isolated, held and healed, and the connection is closed", async () => {
  const { requests, markers, early, endMs } = await drilled({});
  assert.deepEqual(requests, ["cut at 2000", "heal at 22000", "closed"]);
  assert.deepEqual(markers, ["fault at 2000", "heal at 22000"]);
  assert.deepEqual([early, endMs], [null, 25_000]);
});

test("the isolation ends when client downtime reaches the plan's budget", async () => {
  const { markers, early } = await drilled({ failedFromMs: 1_000 });
  assert.deepEqual(markers, ["fault at 2000", "heal at 8000"]);
  assert.match(early ?? "", /reached the plan's limit of 5 s/);
});

test("an interruption heals at once", async () => {
  const { requests, markers } = await drilled({ interruptAtMs: 6_050 });
  assert.deepEqual(markers, ["fault at 2000", "heal at 6050"]);
  assert.deepEqual(requests.slice(1), ["heal at 6050", "closed"]);
});

test("a partition that healed itself is dated to when it was last seen, whichever request detects it", async () => {
  const lapsed = await drilled({ answer: (_, atMs) => (atMs >= 10_000 ? "healed" : undefined) });
  assert.deepEqual(lapsed.markers, ["fault at 2000", "heal at 9000"]);
  assert.match(lapsed.early ?? "", /expired in the kernel/);
  const dead = await drilled({ answer: (_, atMs) => (atMs >= 10_000 ? "silent" : undefined) });
  assert.deepEqual(dead.markers, ["fault at 2000", "heal at 9000"]);
  assert.match(dead.early ?? "", /stopped responding/);
  assert.ok(dead.endMs >= 10_000 + 4_000 + 3_000, "it waits until the kernel has healed");
});

test("nothing is isolated if the last check fails, and a refused partition is healed", async () => {
  const refused = await drilled({ refuses: "london is gone" });
  assert.deepEqual([refused.requests, refused.markers], [[], []]);
  assert.match(String(refused.error), /london is gone/);
  const failed = await drilled({ answer: (word) => (word === "cut" ? "silent" : undefined) });
  assert.deepEqual(failed.requests, ["cut at 2000", "heal at 2000", "closed"]);
  assert.match(String(failed.error), /no answer/);
});
