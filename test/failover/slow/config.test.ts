// `outlast config` and `outlast reload` against three agents with PostgreSQL.
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import {
  type FindCase,
  atEverySite,
  pendingRestartsOf,
  restartedSites,
  runOperationsScenario,
  settingValuesOf,
} from "../rigs/operations-cases.ts";

describe("settings on all sites", () => {
  let seen: FindCase;
  before(async () => {
    seen = await runOperationsScenario("config");
  });

  test("a value reaches every site as the text that was typed", () => {
    const set = seen("set", 0);
    assert.deepEqual(settingValuesOf(set, "work_mem"), atEverySite("9MB"));
    assert.deepEqual(settingValuesOf(set, "search_path"), atEverySite(`"$user", public, "it's"`));
    assert.match(seen("show", 0).output, /archive_command = echo 'hunter2' \\ %p\n/);
  });

  test("a setting is pending until it is unset, and one that Outlast overrides never is", () => {
    assert.deepEqual(pendingRestartsOf(seen("before")), atEverySite([]));
    assert.deepEqual(pendingRestartsOf(seen("set")), atEverySite(["shared_buffers"]));
    assert.deepEqual(pendingRestartsOf(seen("unset", 0)), atEverySite([]));
    assert.deepEqual(settingValuesOf(seen("unset"), "work_mem"), atEverySite("4MB"));
    assert.deepEqual(pendingRestartsOf(seen("reload one")), atEverySite([]));
  });

  for (const [assignment, cause] of [
    ["work_mem=lots", /invalid value for parameter "work_mem"/],
    ["no_such_setting=1", /unrecognized configuration parameter "no_such_setting"/],
    ["wal_level=minimal", /managed by Outlast/],
    ["include=/etc/hostname", /not a server-wide setting/],
    ["shared_preload_libraries=no_such_library", /no_such_library/],
    ["session_preload_libraries=no_such_library", /every new session would fail/],
    ["shared_buffers=4TB", /shared memory/],
    ["max_connections=10", /at least 25/],
    ["ssl=on", /member\/data\/server\.crt/],
  ] as const)
    test(`${assignment} is refused with its cause, and nothing changes`, () => {
      const refused = seen(assignment, 4);
      assert.match(refused.output, cause);
      assert.deepEqual(restartedSites(seen("before"), refused), []);
      assert.deepEqual(pendingRestartsOf(refused), atEverySite(["shared_buffers"]));
      assert.doesNotMatch(seen("show after refusals", 0).output, /statement_timeout/);
    });

  test("a change that would leave the sites different is refused", () => {
    assert.match(seen("unset to different values", 4).output, /give work_mem different values/);
    assert.match(seen("site down", 4).output, /does not answer/);
    assert.ok(!settingValuesOf(seen("site down"), "work_mem").includes("7MB"));
  });

  test("setting it again repairs a site on which ALTER SYSTEM has overridden it", () => {
    assert.deepEqual(settingValuesOf(seen("set again", 0), "search_path"), atEverySite("public"));
    assert.ok(seen("set again").sites.every(({ problems }) => !problems.includes("SETTING_DIFFERS")));
  });

  test("reload names the file and line that PostgreSQL rejects", () => {
    assert.match(seen("reload bad value", 4).output, /yours\/postgresql\.conf line 4: .*temp_buffers/);
    assert.match(seen("reload bad rule", 4).output, /yours\/pg_hba\.conf line 7: /);
    const values = settingValuesOf(seen("reload one", 0), "work_mem");
    assert.equal(values.filter((value) => value === "6MB").length, 1);
  });

  test("history has the changes, and a command is hidden there and from whoever has no token", () => {
    assert.match(seen("history", 0).output, /set work_mem=9MB, .*set archive_command=\(hidden\)/);
    assert.match(seen("show without a token").output, /"configured":"\(hidden\)"/);
    assert.doesNotMatch(seen("history").output + seen("show without a token").output, /hunter2/);
  });

  test("the last standby is not restarted", () => {
    const refused = seen("restart the last standby", 4);
    assert.match(refused.output, /would stop commits/);
    assert.deepEqual(restartedSites(seen("site down"), refused), []);
  });
});
