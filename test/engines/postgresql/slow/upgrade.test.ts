// The upgrade procedures of docs/how-to/upgrade.md, run from that page.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { chmod, mkdtemp, realpath } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { fetchSeries, newerVersionsUnavailable } from "../newer-versions.ts";
import { runRig } from "../../../support/rig/run-rig.ts";
import type { UpgradeResult } from "../rigs/upgrade-rig.ts";

const isDebian =
  process.getuid?.() === 0 &&
  ["/usr/bin/pg_createcluster", "/usr/lib/postgresql/15/bin/postgres"].every(existsSync);

describe("upgrading PostgreSQL", {
  skip: isDebian ? newerVersionsUnavailable : "as root on Debian with PostgreSQL 15",
}, () => {
  let results: readonly UpgradeResult[];
  let cache: string;
  after(() => removeTree(cache));
  before(async () => {
    // The server runs as the user postgres and has the path of its time zone data compiled in, so it cannot be in root's cache.
    cache = await mkdtemp(join(tmpdir(), "outlast-postgresql-18-"));
    await chmod(cache, 0o755);
    const newer = dirname(await realpath(join(await fetchSeries("18", cache), "bin")));
    results = await runRig<UpgradeResult>(
      "test/engines/postgresql/rigs/upgrade-rig.ts",
      [newer],
      580_000,
      undefined,
      false,
    );
  });

  function assertRuns(result: UpgradeResult | undefined, version: RegExp): void {
    assert.ok(result !== undefined && result.acknowledged > 0);
    assert.equal(result.lost, 0);
    assert.equal(result.versions.filter((each) => version.test(each)).length, 3, result.versions.join(" "));
  }

  test("after a minor upgrade every site reports the new version, and no row is lost", () => {
    assertRuns(results[0], /^15\.9+$/);
  });

  test("after a major upgrade every site runs the new version, and no row is lost", () => {
    assertRuns(results[1], /^18\./);
  });

  test("a plan of the new version is refused on the old data", () => {
    assert.match(
      results[1]?.refusal ?? "",
      /DATA_OF_OTHER_VERSION the plan specifies version 18, but the data was written by version 15/,
    );
  });

  test("a rollback returns to the old version with every row", () => {
    assertRuns(results[2], /^15\./);
  });
});
