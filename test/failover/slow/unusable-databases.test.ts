// Three PostgreSQL sites whose hosts differ in locales and libraries. The agents run in a hostile environment.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { runRig } from "../../support/rig/run-rig.ts";
import type { UnusableDatabasesResult } from "../rigs/unusable-databases-rig.ts";

describe("a site that cannot serve every database", () => {
  let result: UnusableDatabasesResult;
  before(async () => {
    const [line] = await runRig<UnusableDatabasesResult>(
      "test/failover/rigs/unusable-databases-rig.ts",
      [],
      380_000,
    );
    assert.ok(line !== undefined);
    result = line;
  });

  test("reports each missing locale and library", () => {
    const causes = result.causes.join("\n");
    assert.match(causes, /database shop cannot be opened: database locale is incompatible/);
    assert.match(causes, /database columns uses a collation that cannot be loaded: .*xx_XX/);
    assert.match(causes, /database preloading cannot be opened: .*auto_explain/);
    assert.match(causes, /role audited cannot connect with session_preload_libraries/);
    assert.match(causes, /database extended uses the extension plpgsql, whose library .*pg_buffercache/);
  });

  test("fails the status check, as a standby and as the primary", () => {
    assert.equal(result.standbyStatus.code, 1);
    assert.match(result.standbyStatus.output, /PROBLEM on frankfurt: database shop cannot be opened/);
    assert.equal(result.primaryStatus.code, 1);
    assert.match(result.primaryStatus.output, /PROBLEM on london: database shop cannot be opened/);
  });

  test("is refused as the target of a switchover that follows the change at once", () => {
    assert.equal(result.switchover.code, 4, result.switchover.output);
    assert.match(result.switchover.output, /frankfurt cannot be promoted: database /);
  });

  test("is passed over by a failover, although the plan prefers it", () => {
    assert.equal(result.promoted, "london");
  });

  test("another collation version makes the health unknown, names the affected indexes, and allows a switchover", () => {
    const [columns, shop] = result.collations;
    assert.match(columns ?? "", /collation public\.local has version .* rebuilt: public\.people_name_key$/);
    assert.match(shop ?? "", /the default collation has version .* rebuilt: public\.items_name_key$/);
    assert.match(result.upgradeStatus, /warning on .*public\.items_name_key/);
    assert.equal(result.upgradeSwitchover.code, 0, result.upgradeSwitchover.output);
  });
});
