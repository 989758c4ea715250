// Tests what a promoted MariaDB member reports and leaves for its clones until it has searched its binlog. The server is a mock.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { done, externalCode, OutlastError } from "../../../src/core/outcome.ts";
import type { MariadbPool } from "../../../src/engines/mariadb/connection/pool.ts";
import { mariadbLayout } from "../../../src/engines/mariadb/layout.ts";
import {
  formerlyGeneratedTables,
  INHERITED_TABLES,
  recordInheritedTables,
} from "../../../src/engines/mariadb/status/formerly-generated.ts";
import { checkpointFileOf } from "../../../src/engines/mariadb/status/redefined-tables.ts";
import { watchPrimaryTables } from "../../../src/engines/mariadb/status/table-listing.ts";
import { uncomparedTables } from "../../../src/engines/mariadb/status/uncompared-tables.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";

const TIMED_OUT = { code: externalCode("1969"), definite: true, what: "timed out", where: "b", next: "" };

async function scratchDirectory(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "outlast-promoted-"));
  t.after(() => rm(directory, { recursive: true }));
  return directory;
}

/** Runs the watch to its end. Listing the tables fails during the first `failedPolls` polls. Returns what happened, in order. */
async function watch(t: TestContext, wasReplica: boolean, failedPolls: number): Promise<string[]> {
  const memberDirectory = await scratchDirectory(t);
  await mkdir(mariadbLayout(memberDirectory).datadir, { recursive: true });
  const uncompared = uncomparedTables();
  const tables = formerlyGeneratedTables({ name: "b", address: "127.0.0.1", memberDirectory }, uncompared);
  const events: string[] = [];
  let [published, polls] = ["", 0];
  const query: MariadbPool["query"] = async ({ text }) => {
    if (!text.startsWith("REPLACE")) return done([{ name: INHERITED_TABLES, text: published }]);
    published = /'([^']*)'\)$/.exec(text)?.[1] ?? assert.fail(text);
    events.push(`published [${published}]`);
    return done([]);
  };
  const list = () =>
    polls < failedPolls ? Promise.reject(new OutlastError(TIMED_OUT)) : Promise.resolve([]);
  const searchBinlog = async () => events.push("searched") > 0;
  const sleep = async () => {
    assert.ok((polls += 1) <= failedPolls, "it waits although nothing failed");
    events.push(
      `waited [${tables
        .problems(true)
        .map(({ code }) => code)
        .join()}]`,
    );
  };
  const checkpointFile = checkpointFileOf(memberDirectory);
  const originals = { review: async () => true, recordCompared: async () => undefined };
  await watchPrimaryTables(
    {
      uncompared,
      formerlyGenerated: { ...tables, searchBinlog },
      originals,
      list,
      query: list,
      signal: t.signal,
    },
    { unlogged: { query } as MariadbPool, checkpointFile, wasReplica, clock: { ...systemClock, sleep } },
  );
  assert.deepEqual([existsSync(checkpointFile), tables.problems(true)], [false, []]);
  return events;
}

test("a replica that is promoted before its first search still searches, and tells clones until then", async (t) => {
  assert.deepEqual(await watch(t, true, 0), ["published [*.*]", "searched", "published []"]);
});

test("a primary that was never a replica has nothing to search", async (t) => {
  assert.deepEqual(await watch(t, false, 0), []);
});

test("a promoted member that cannot list its tables reports that after three attempts", async (t) => {
  assert.deepEqual(await watch(t, true, 3), [
    "published [*.*]",
    "waited []",
    "waited []",
    "waited [CHECK_FAILED]",
    "searched",
    "published []",
  ]);
});

test("a clone inherits *.* unless its source's search is known to have ended", async (t) => {
  const texts = (text: string) => new Map([[INHERITED_TABLES, text]]);
  async function inherited(atSnapshot: string, atEnd: string | null): Promise<string> {
    const directory = await scratchDirectory(t);
    await recordInheritedTables(directory, texts(atSnapshot), atEnd === null ? null : texts(atEnd));
    const file = join(directory, "outlast.uncompared");
    return existsSync(file) ? readFile(file, "utf8") : "";
  }
  assert.equal(await inherited("*.*", ""), "");
  assert.equal(await inherited("app.a\n*.*", "app.b"), "former app.a\nformer app.b\n");
  assert.equal(await inherited("*.*", "*.*"), "former *.*\n");
  assert.equal(await inherited("*.*", null), "former *.*\n");
});
