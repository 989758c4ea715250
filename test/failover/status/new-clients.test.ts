import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../../../src/core/api/site-problem.ts";
import { failing, type Problem, warning } from "../../../src/core/problem.ts";
import { aggregateStatus } from "../../../src/strategies/status.ts";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  siteResponse,
  streamedBy,
  withEpochRecord,
} from "./example-responses.ts";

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
  for (const code of ["STORAGE_DAMAGED", "NEW_CONNECTION_FAILS", "READ_ONLY_BY_SETTING"] as const) {
    assert.equal(available(failing(code, "", "")), "False", code);
    assert.equal(available(failing(code, "", ""), "london"), "True", code);
  }
  const unusable = (cause: string) => available(failing("DATABASE_UNUSABLE", cause, ""));
  assert.equal(unusable("database shop cannot be opened: no such locale"), "False");
  assert.equal(unusable("database shop uses the extension x, whose library y is not installed"), "True");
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

test("with one standby, the remedy names no refused reseed, and no switchover after which commits would wait", () => {
  const remedy = (damaged: string, whenReplicaLost: "block" | "continue") => {
    const candidates = ["paris", "frankfurt"] as const;
    const plan = examplePostgresPlan({}, { candidates: [...candidates], whenReplicaLost });
    const responses = candidates.map((site) =>
      siteResponse(site, {
        ...withEpochRecord({ standbys: ["frankfurt"] }),
        ...(site === "paris" && streamedBy("frankfurt")),
        readiness: { ageMs: 0, problems: site === damaged ? LOST.map(siteProblemJson) : [] },
      }),
    );
    const { sites } = aggregateStatus({ ...plan, sites: plan.sites.slice(0, 2) }, responses, {
      wall: "2030-01-01T00:00:00.000Z",
    });
    return sites.find(({ site }) => site === damaged)?.problems[0]?.next ?? "";
  };
  assert.match(remedy("paris", "block"), /^repair it; a new primary could not commit/);
  assert.match(
    remedy("paris", "continue"),
    /^run 'outlast switchover', then run 'outlast reinitialise paris/,
  );
  assert.match(remedy("frankfurt", "continue"), /^run 'outlast reinitialise frankfurt/);
  assert.match(
    remedy("frankfurt", "block"),
    /whenReplicaLost: continue with 'outlast apply.*then run 'outlast reinitialise/,
  );
});
