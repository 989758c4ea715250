// Tests `outlast measure` from two locations, as two users would run it, with one database and one report.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { DrillResultList } from "../../../src/core/results/drill-result.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { startRunningOutlast, type RunningOutlast } from "./running-command.ts";

const HOST = `127.${NET}.75.1`;
const ENV = { PGPASSWORD: POSTGRESQL_PASSWORD };
let server: PostgresqlServer;
let evidence: string;
let untouched: readonly string[];
const url = () => `postgres://app@${HOST}:5432/shop?sslmode=disable`;

before(async () => {
  server = await startPostgresqlServer(HOST);
  untouched = await server.contents();
  evidence = mkdtempSync(join(tmpdir(), "outlast-joined-"));
});
after(async () => {
  await server?.[Symbol.asyncDispose]();
  if (evidence !== undefined) await removeTree(evidence);
});

const at = (location: string) => ["--place", location, "--evidence", join(evidence, location)];
const mark = (location: string, word: string) =>
  runCommandOk(outlastCommand("measure", "mark", word, "--evidence", join(evidence, location)));

/** Starts the first machine, and returns it with the `outlast` arguments and the token that it prints for the others. */
async function begin(
  location: string,
): Promise<{ first: RunningOutlast; invited: readonly string[]; token: string }> {
  const first = await startRunningOutlast(
    ["measure", url(), "--listen", `${HOST}:0`, "--rate", "15", "-o", "json", ...at(location)],
    ENV,
  );
  const [, joinCommand = "", token = ""] = await first.waitForOutput(
    /^ {2}outlast (measure .*)\nand enter this token: (\w+)$/m,
  );
  assert.doesNotMatch(joinCommand, new RegExp(encodeURIComponent(POSTGRESQL_PASSWORD)));
  return { first, token, invited: joinCommand.split(" ").map((word) => word.replace(/^'(.*)'$/, "$1")) };
}

test("clients in two locations: a fault marked in one, and both in the other's report", async () => {
  const { first, invited, token } = await begin("rome");
  const env = { ...ENV, OUTLAST_MEASURE_TOKEN: token };
  await using _first = first;
  await using paris = await startRunningOutlast([...invited, ...at("paris")], env);
  await paris.waitForOutput(/joined .* as paris/);
  await mark("paris", "fault");
  await first.waitForOutput(/Fault, marked by outlast measure mark in paris/);

  const [missing, wrong, taken] = await Promise.all([
    runCommand(outlastCommand(...invited, ...at("oslo")), { env: ENV }),
    runCommand(outlastCommand(...invited, "--token", "0".repeat(32), ...at("oslo")), { env: ENV }),
    runCommand(outlastCommand(...invited, "--place", "paris", "--evidence", join(evidence, "oslo")), {
      env,
    }),
  ]);
  assert.match(missing.stderr, /^outlast: USAGE .*\nat: .*\ndo: .* OUTLAST_MEASURE_TOKEN\n$/);
  assert.match(wrong.stderr, /^outlast: WRONG_TOKEN .*\nat: .*\ndo: .*\n$/);
  assert.match(taken.stderr, /^outlast: PLACE_TAKEN .*\nat: .*\ndo: .*\n$/);
  const elsewhere = url().replace("/shop", "/postgres");
  const other = await runCommand(outlastCommand("measure", elsewhere, ...invited.slice(2), ...at("oslo")), {
    env,
  });
  assert.match(other.stderr, /^outlast: ANOTHER_TARGET .*\nat: .*\ndo: .*\n$/);
  await first.waitForOutput(/clients in oslo left before starting/);
  const port = invited.at(-1) ?? "";
  const busy = await runCommand(outlastCommand("measure", url(), "--listen", port, ...at("oslo")), {
    env: ENV,
  });
  assert.match(busy.stderr, /^outlast: PORT_IN_USE .*\nat: .*\ndo: .*\n$/);

  await mark("rome", "end");
  const joined = await paris.ended();
  assert.equal(joined.code, 0, joined.stderr);
  assert.deepEqual(readdirSync(join(evidence, "paris")), []);
  const { stdout, stderr } = await first.ended();
  const [result] = (JSON.parse(stdout) as DrillResultList).items;
  assert.deepEqual(Object.keys(result?.status.recoveryTimeMs.byRegion ?? {}), ["paris", "rome"], stderr);
  assert.equal(result?.status.lostAcknowledgedWrites, 0, stderr);
  assert.deepEqual(await server.contents(), untouched);
});

test("if the first machine's process is killed, the measurement is finished with the other machine's history", async () => {
  const { first, invited, token } = await begin("bern");
  await using _first = first;
  await using wien = await startRunningOutlast([...invited, "--token", token, ...at("wien")], ENV);
  await wien.waitForOutput(/joined .* as wien/);
  await mark("wien", "fault");
  await first.waitForOutput(/marked by outlast measure mark in wien/);
  first.child.process.kill("SIGKILL");
  await first.ended();
  await wien.waitForOutput(/is not responding; local clients keep running/);
  await mark("wien", "end");
  const { code, stderr } = await wien.ended();
  assert.equal(code, 3, stderr);
  const [, file = "", joinCommand = ""] =
    /^outlast: HISTORY_NOT_HANDED_OVER .*\nat: (.*)\ndo: .*: outlast (.*) FILE$/m.exec(stderr) ?? [];
  const finished = await runCommand(
    outlastCommand(...joinCommand.split(" "), file, "--evidence", join(evidence, "bern"), "-o", "json"),
    { env: ENV },
  );
  assert.notEqual(finished.stdout, "", finished.stderr);
  const [result] = (JSON.parse(finished.stdout) as DrillResultList).items;
  assert.deepEqual(Object.keys(result?.status.recoveryTimeMs.byRegion ?? {}), ["bern", "wien"]);
  assert.equal(result?.status.lostAcknowledgedWrites, 0, finished.stderr);
  assert.deepEqual(await server.contents(), untouched);
});
