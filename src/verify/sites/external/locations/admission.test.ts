import assert from "node:assert/strict";
import { test } from "node:test";
import { type JoinAdmission, joinRefusal } from "./admission.ts";
import { LOCATIONS_MAX } from "./messages.ts";

const running: JoinAdmission = {
  phase: "running",
  version: "0.3.1",
  ownLocation: "here",
  attemptByLocation: new Map([["paris", "first"]]),
};
const request = { location: "rome", version: "0.3.0", attempt: "second" };
const full = new Map(Array.from({ length: LOCATIONS_MAX }, (_, index) => [`p${index}`, "first"]));

test("a machine is admitted to a measurement, or refused with the reason", () => {
  const codeOf = (state: Partial<JoinAdmission>, ask: Partial<typeof request> = {}) =>
    joinRefusal({ ...running, ...state }, { ...request, ...ask })?.code ?? null;
  assert.deepEqual(
    {
      another: codeOf({}),
      "the same, whose answer was lost": codeOf({}, { location: "paris", attempt: "first" }),
      "another of the same name": codeOf({}, { location: "paris" }),
      "of the first one's name": codeOf({}, { location: "here" }),
      "of another version": codeOf({}, { version: "0.4.0" }),
      "too early": codeOf({ phase: "preparing" }),
      "too late": codeOf({ phase: "ended" }),
      "one too many": codeOf({ attemptByLocation: full }),
      "the last, again": codeOf({ attemptByLocation: full }, { location: "p31", attempt: "first" }),
    },
    {
      another: null,
      "the same, whose answer was lost": null,
      "another of the same name": "PLACE_TAKEN",
      "of the first one's name": "PLACE_TAKEN",
      "of another version": "VERSION_DIFFERS",
      "too early": "NOT_BEGUN",
      "too late": "MEASUREMENT_ENDED",
      "one too many": "PLACES_FULL",
      "the last, again": null,
    },
  );
});
