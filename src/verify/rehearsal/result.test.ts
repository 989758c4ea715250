import assert from "node:assert/strict";
import { test } from "node:test";
import { concludeRehearsal } from "./result.ts";
import type { RehearsalSpec } from "./spec.ts";

const SPEC: RehearsalSpec = {
  name: "shop",
  sources: [],
  isTogether: false,
  paths: [],
  replaceablePaths: [],
  emptyDirectories: [],
  user: null,
  services: [],
  checks: [],
  verify: "full",
  objectives: { rtoMs: null, rpoMs: null },
};

/** The problems of a rehearsal without checks, with one service for each time. */
function problemCodes(...readyAfterMs: (number | null)[]): string[] {
  const services = readyAfterMs.map((ms, index) => ({ name: `service-${index}`, readyAfterMs: ms }));
  const command = { argv: ["true"], directory: "/", env: {} };
  const { status } = concludeRehearsal(
    {
      ...SPEC,
      services: services.map(({ name }) => ({
        name,
        command,
        hosts: [],
        ready: { kind: "exit" },
        timeoutMs: 1,
      })),
    },
    {
      id: "1",
      name: "shop",
      start: "2026-01-05T12:00:00Z",
      outlastVersion: "0.1.0",
      host: "db1",
      user: "ann",
    },
    {
      phasesMs: { prepare: 0, fetch: 0, restore: 0, replay: 0, start: 0, checks: 0 },
      sources: [],
      services,
      checks: [],
      unresolvedNames: [],
      hiddenPaths: [],
      verificationMs: 0,
      limitations: [],
      problems: [],
      isUntested: false,
    },
  );
  return status.problems.map(({ code }) => code);
}

test("an application is called started but unchecked only if every service became ready", () => {
  assert.deepEqual(problemCodes(0, 20), ["APPLICATION_UNCHECKED"]);
  assert.deepEqual(problemCodes(10, null), []);
  assert.deepEqual(problemCodes(), []);
});
