import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../../../src/core/api/site-problem.ts";
import { failing } from "../../../src/core/problem.ts";
import { advisedCommands } from "./remedies.ts";

test("advised commands are found once each, and data loss is the last resort", () => {
  const reseed = "run 'outlast reinitialise london --reason TEXT'";
  const commands = advisedCommands({
    next: ["run 'outlast failover --allow-data-loss --reason TEXT'", "start 'outlast agent'"],
    failoverLoss: "or run 'outlast resume'",
    sites: [
      { site: "london", remark: reseed, problems: [siteProblemJson(failing("RESEED_REQUIRED", "", reseed))] },
    ],
  });
  assert.deepEqual(
    commands.map((args) => args.join(" ")),
    ["reinitialise london --reason TEXT", "resume", "failover --allow-data-loss --reason TEXT"],
  );
});
