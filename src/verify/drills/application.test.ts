import assert from "node:assert/strict";
import { test } from "node:test";
import { applicationRecovery, areChecksStable, judgeApplication } from "./application.ts";

/** One attempt per second, which takes 100 ms: "." passes, "x" fails, "s" passes slowly, "h" after a hang. "|" is the fault, and then the heal. */
function drill(checks: Record<string, string>, exitedServices: string[] = []) {
  const [before = "", during = ""] = Object.values(checks)[0]?.split("|") ?? [];
  const observations = {
    region: "eu",
    services: ["web"],
    exitedServices,
    unresolvedNames: [],
    checks: Object.entries(checks).map(([kind, pattern]) => ({
      name: kind,
      kind,
      attempts: pattern
        .replaceAll("|", "")
        .split("")
        .map((mark, second) => ({
          startMs: second * 1_000,
          endMs: second * 1_000 + ({ s: 900, h: 4_000 }[mark] ?? 100),
          reason: mark === "x" ? "refused" : null,
        })),
    })),
  };
  const period = {
    faultAtMs: before.length * 1_000,
    healAtMs: (before.length + during.length) * 1_000,
    writeGapMs: 1_000,
  };
  const application = applicationRecovery(observations, period);
  const criteria = { rtoLimitMs: 3_500, faultLastsUntilHeal: true, wasDatabaseDown: true };
  const { objectives, inconclusiveReasons } = judgeApplication(application, criteria);
  const isMissed = objectives.some(({ met }) => met === false);
  const outcome = isMissed ? "missed" : inconclusiveReasons.length > 0 ? "inconclusive" : "met";
  return { observations, application, summary: [application.passedAfterMs, outcome] };
}

for (const [title, checks, expected] of [
  ["the first pass after the fault ends the outage", { http: "..|xx....|.." }, [2_100, "met"]],
  ["a pass between two dead connections does not", { http: "..|x.x...|......" }, [3_100, "met"]],
  ["the slowest check decides", { http: "..|x.....|..", sql: "..|xx....|.." }, [2_100, "met"]],
  ["a delay shows an outage as well as a failure does", { http: "..|s.....|.." }, [900, "met"]],
  ["a later hang beyond the objective is undecided", { http: "..|x..h......|.." }, [1_100, "inconclusive"]],
  ["a failure after the objective misses it", { http: "..|xxxxx..|.." }, [5_100, "missed"]],
  [
    "a limit between the last failure and the next pass is undecided",
    { http: "..|xxxx..|.." },
    [4_100, "inconclusive"],
  ],
  ["a check that fails at the end never reconnected", { http: "..|x....|.x" }, [null, "missed"]],
  ["so did a check without an attempt since the fault", { http: "..||" }, [null, "missed"]],
  ["a recovery that needed the heal proves nothing", { http: "..|xx|......" }, [2_100, "inconclusive"]],
  ["a long outage after the heal is not a success", { http: "..|x...|xxxxxx......." }, [1_100, "missed"]],
  ["a short one is", { http: "..|x...|x......." }, [1_100, "met"]],
  [
    "a check that keeps failing now and then never reconnected",
    { http: "..|x..x..x..x|..x..." },
    [null, "missed"],
  ],
  ["a slow attempt long after the outage is only noise", { http: "..|..s...|.." }, [100, "inconclusive"]],
  ["a check that ignores the database proves nothing", { http: "..|....|.." }, [100, "inconclusive"]],
  ["nor does a query beside it", { http: "..|....|..", sql: "..|xx..|.." }, [2_100, "inconclusive"]],
  [
    "a check that also failed before the fault proves nothing",
    { http: ".x.|x...|......" },
    [1_100, "inconclusive"],
  ],
] as const)
  test(title, () => assert.deepEqual(drill(checks).summary, expected));

test("a service that exits has not recovered, whatever the checks say", () => {
  assert.deepEqual(drill({ http: "..|x...|.." }, ["worker"]).summary, [null, "missed"]);
});

test("checks are stable once they have passed for long enough since the given time", () => {
  const isStable = (http: string, sinceMs: number) => areChecksStable(drill({ http }).observations, sinceMs);
  assert.deepEqual(
    [isStable("x...", 0), isStable("x..", 0), isStable("....", 2_000), isStable("...x", 0)],
    [true, false, false, false],
  );
});
