import assert from "node:assert/strict";
import { test } from "node:test";
import { libpqVariables, toolEnvironment } from "./child-environment.ts";
import { runCommand, type RunCommandOptions } from "./process.ts";

const environmentOf = (names: string) => Object.fromEntries(names.split(" ").map((name) => [name, "x"]));

test("a tool inherits no variable that overrides its options or changes its output", () => {
  const withheld = environmentOf(
    "PGPASSWORD PGSSLMODE PG_COLOR PSQLRC MYSQL_PWD MYSQL_HOST MARIADB_HOME ETCD_NAME ETCDCTL_API RESTIC_PASSWORD_COMMAND RESTIC_HOST LANG LANGUAGE LC_ALL POSIXLY_CORRECT",
  );
  const kept = environmentOf(
    "PATH HOME TZ TMPDIR https_proxy AWS_PROFILE SSH_AUTH_SOCK PGBACKREST_CONFIG RESTIC_CACERT OUTLAST_CACHE",
  );
  assert.deepEqual(toolEnvironment({ ...withheld, ...kept }), kept);
  assert.deepEqual(toolEnvironment(withheld, { LANG: "C" }), { LANG: "C" });
});

test("a tool that connects to a user's server can be given libpq's variables", () => {
  assert.deepEqual(
    libpqVariables(environmentOf("PGPASSFILE PGSERVICE LANG")),
    environmentOf("PGPASSFILE PGSERVICE"),
  );
});

test("a user's command and Outlast's own processes inherit everything", async (t) => {
  process.env["PGAPPNAME"] = "host";
  t.after(() => delete process.env["PGAPPNAME"]);
  const seenBy = async (argv: readonly string[], options: RunCommandOptions = {}) =>
    (await runCommand(argv, options)).stdout.trim();
  assert.equal(await seenBy(["printenv", "PGAPPNAME"]), "");
  assert.equal(await seenBy(["printenv", "PGAPPNAME"], { inheritsEnvironment: true }), "host");
  assert.equal(await seenBy(["env", process.execPath, "-p", "process.env.PGAPPNAME"]), "host");
});
