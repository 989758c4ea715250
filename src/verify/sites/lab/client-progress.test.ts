import assert from "node:assert/strict";
import { test } from "node:test";
import type { OutlastEvent } from "../../../core/event.ts";
import { areCountedClientsServed, haveClientsSettled } from "./client-progress.ts";
import { applyLabEvent, EMPTY_LAB_VIEW } from "./lab-view.ts";

const EXCLUDED = { regions: ["west"], profiles: ["pinned"] };
const HEALED_NS = 1_000_000_000n;

/** Each character is half a second of the `dns` profile: `.` served, `x` one failure, `-` no request completed. */
function isServed(regions: Readonly<Record<string, string>>): boolean {
  const events = Object.entries(regions).flatMap(([region, windows]) =>
    windows.split("").map((window, index) => ({
      event: "load-progress",
      at: String((index + 1) * 500_000_000),
      region,
      windowMs: 500,
      profiles: [
        { profile: "dns", ok: window === "-" ? 0 : 10, fail: 0, unknown: Number(window === "x") },
        { profile: "pinned", ok: 0, fail: 10, unknown: 0 },
      ],
    })),
  ) as unknown as OutlastEvent[];
  const view = events.reduce(applyLabEvent, EMPTY_LAB_VIEW);
  return areCountedClientsServed(view, ["west", "north", "south"], EXCLUDED, HEALED_NS, 20);
}

test("clients are served after a whole window without a failure, whatever the excluded ones see", () => {
  assert.equal(isServed({ west: "xxxxxxxx", north: "xxx.....", south: "........" }), true);
});

test("an outage that began after the clients had recovered prolongs the drill", () => {
  assert.equal(isServed({ north: "..........", south: ".........x" }), false);
  assert.equal(isServed({ north: "..........", south: "......----" }), false);
  assert.equal(isServed({ north: "..............", south: "........x....." }), true);
});

test("exactly one window of reports is too little, because the requests in it span less", () => {
  assert.equal(isServed({ north: "..............", south: ".........x...." }), false);
});

test("a region without reports, or without a whole window since the heal, is not served", () => {
  assert.equal(isServed({ north: "........" }), false);
  assert.equal(isServed({ north: "........", south: "...." }), false);
});

test("clients have settled once no profile has failed more than rarely for two seconds", () => {
  const hasSettled = (failuresPerWindow: readonly number[], ok: number) => {
    const events = failuresPerWindow.map((fail, index) => ({
      event: "load-progress",
      at: String((index + 1) * 500_000_000),
      region: "north",
      windowMs: 500,
      profiles: [
        { profile: "dns", ok: 100, fail: 0, unknown: 0 },
        { profile: "pinned", ok, fail, unknown: 0 },
      ],
    })) as unknown as OutlastEvent[];
    return haveClientsSettled(events.reduce(applyLabEvent, EMPTY_LAB_VIEW));
  };
  assert.equal(hasSettled([9, 9, 0, 0, 0], 5), false);
  assert.equal(hasSettled([9, 9, 0, 0, 0, 0], 5), true);
  assert.equal(hasSettled([0, 0, 0, 1], 0), true);
});
