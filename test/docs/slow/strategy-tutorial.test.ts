// Runs the commands of the tutorial "Choose a strategy" in the page's order, from an empty directory.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { mkdtemp, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillResult } from "../../../src/core/results/drill-result.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import type { Comparison } from "../../../src/verify/compare/comparison.ts";
import {
  POSTGRESQL_PASSWORD as PGPASSWORD,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../support/loopback.ts";
import { openShell, readPage } from "../page-runner.ts";

const COMMAND_TIMEOUT_MS = 600_000;

/** Accepts exit code 5 (inconclusive), which a busy machine causes. */
const orInconclusive = (command: string): string =>
  /^outlast (drill|compare) /.test(command) ? `${command} || [ $? = 5 ]` : command;

test("tutorials/choose-a-strategy.md", async (t) => {
  const page = readPage("docs/tutorials/choose-a-strategy.md");
  const directory = await mkdtemp(join(tmpdir(), "outlast-manual-"));
  t.after(() => removeTree(directory));
  const host = `127.${NET}.85.1`;
  await using shell = openShell(directory, { "db.example.com": host }, { PGPASSWORD }, COMMAND_TIMEOUT_MS);
  const follow = (heading: string) => shell.type(page.next(heading).map(orInconclusive));
  const read = (file: string): Promise<string> => readFile(join(directory, file), "utf8");
  async function lastDrill(): Promise<DrillResult["status"]> {
    const file = globSync("evidence/*/result.json", { cwd: directory }).toSorted().at(-1) ?? "";
    const { status } = JSON.parse(await read(file)) as DrillResult;
    assert.equal(status.phase, "complete", status.reasons.join("; "));
    return status;
  }

  const written = await follow("Write a plan");
  assert.match(written.output, /^backup-restore: recovery can take /m);
  assert.match(
    await read("plan.yaml"),
    /kind: transaction-replication\n +mode: asynchronous.*whenBehind: block/s,
  );

  assert.match((await follow("Check the plan")).output, /^note .*drill/m);
  await follow("Run a drill");
  await lastDrill();

  await follow("Compare the alternatives");
  const { drills } = JSON.parse(await read("comparison-shop/result.json")) as Comparison;
  assert.deepEqual([drills.planned, drills.finished], [2, 2]);
  assert.match(await read("comparison-shop/report.html"), /Transaction replication, synchronous/);

  await follow("Decide");
  assert.match(await read("plan.yaml"), /mode: synchronous/);
  assert.equal((await lastDrill()).lostAcknowledgedWrites, 0);

  await using _server = await startPostgresqlServer(host);
  await shell.type(page.next("Start from a running database").map((command) => `${command} --sample 1`));
  assert.match(await read("production.yaml"), /dataSize: \d+MiB/);
  assert.deepEqual(page.remaining(), []);
});
