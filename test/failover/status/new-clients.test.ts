import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../../../src/core/api/site-problem.ts";
import { failing, type Problem, warning } from "../../../src/core/problem.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import { EXAMPLE_SITES, examplePostgresPlan, siteResponse } from "./example-responses.ts";

const statusWith = (problems: Partial<Record<(typeof EXAMPLE_SITES)[number], Problem[]>>) =>
  aggregateStatus(
    examplePostgresPlan(),
    EXAMPLE_SITES.map((site) =>
      siteResponse(site, { readiness: { ageMs: 0, problems: (problems[site] ?? []).map(siteProblemJson) } }),
    ),
    { wall: "2030-01-01T00:00:00.000Z" },
  );
const DAMAGED = [failing("STORAGE_DAMAGED", "unreadable", "repair it")];
const LOST = [...DAMAGED, failing("FILES_LOST", "lost", "put it back")];

test("a primary that commits is not available if it is known to refuse new clients", () => {
  const available = (problem: Problem, site = "paris") =>
    statusWith({ [site]: [problem] }).conditions[0]?.status;
  for (const code of [
    "STORAGE_DAMAGED",
    "DATABASE_UNUSABLE",
    "NEW_CONNECTION_FAILS",
    "READ_ONLY_BY_SETTING",
  ] as const) {
    assert.equal(available(failing(code, "", "")), "False", code);
    assert.equal(available(failing(code, "", ""), "london"), "True", code);
  }
  assert.equal(available(warning("CONNECTIONS_EXHAUSTED", "", "")), "False");
  assert.equal(available(failing("SERVER_TOO_SLOW", "", "")), "Unknown");
  assert.equal(available(warning("READ_ONLY_BY_SETTING", "", "")), "True");
});

test("the remedy for damaged files names only commands that would work, and no reseed from a damaged primary", () => {
  const commands = (problems: Parameters<typeof statusWith>[0]) =>
    statusWith(problems).sites.map(
      (site) => site.problems[0]?.next.match(/(?<='outlast )\w+/g)?.join() ?? "",
    );
  assert.deepEqual(commands({ paris: DAMAGED }), ["switchover,reinitialise", "", ""]);
  assert.deepEqual(commands({ london: DAMAGED }), ["", "", "reinitialise"]);
  assert.deepEqual(commands({ paris: LOST, london: LOST }), ["switchover,reinitialise", "", ""]);
  assert.deepEqual(commands({ paris: DAMAGED, frankfurt: DAMAGED, london: DAMAGED }), ["", "", ""]);
  assert.doesNotMatch(statusWith({ london: LOST }).sites[2]?.problems[0]?.next ?? "", /repair/);
});
