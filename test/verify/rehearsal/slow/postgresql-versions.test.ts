// Rehearses backups whose pg_dump, server or locale this host's PostgreSQL does not have.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { condaForgeProblem } from "../../../../src/platform/provisioning/conda-forge.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import {
  engineWithFetched,
  fetchSeries,
  newerVersionsUnavailable as skip,
} from "../../../engines/postgresql/newer-versions.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../../support/loopback.ts";
import { createRehearsalRig } from "../rig.ts";

/** PostgreSQL 18 comes last on PATH, and is not fetched. */
async function rehearseWith18(live: PostgresqlServer, ...options: string[]) {
  await using rig = await createRehearsalRig();
  const bin = join(await fetchSeries("18"), "bin");
  await runCommandOk([join(bin, "pg_dump"), ...options, "--file", join(rig.root, "dump"), "shop"], {
    env: { PGHOST: live.host, PGUSER: "admin", PGPASSWORD: POSTGRESQL_PASSWORD },
  });
  return await rig.run(["dump"], { PATH: `${process.env["PATH"]}:${bin}`, OUTLAST_CONDA_FORGE: "off" });
}

test("an archive of a newer pg_dump is loaded into production's version", { skip }, async () => {
  await using live = await startPostgresqlServer(`127.${NET}.0.1`);
  const major = Number.parseInt(String((await live.sql("SHOW server_version"))[0]?.["server_version"]), 10);
  const { code, all, status } = await rehearseWith18(live, "--format=custom");
  assert.equal(code, 0, all);
  assert.equal(Number.parseInt(status.sources[0]?.version ?? "", 10), major);
  assert.deepEqual(
    status.problems.map((problem) => problem.code),
    major < 17 ? ["DUMP_VERSION_DIFFERS"] : [],
  );
});

test("production's version is found behind another one on PATH", { skip }, async () => {
  const installation = orThrow(await engineWithFetched(18).provision("18", AbortSignal.timeout(300_000)));
  await using live = await startPostgresqlServer(`127.${NET}.0.1`, 5432, [], {}, installation);
  await live.sql("SELECT lo_from_bytea(0, 'attachment')", "shop");
  for (const options of [[], ["--format=directory", "--compress=lz4"]]) {
    const { code, all, status } = await rehearseWith18(live, ...options);
    assert.equal(code, 0, all);
    assert.match(status.sources[0]?.version ?? "", /^18\./);
    assert.deepEqual(status.problems, []);
  }
});

const needsCondaForge = { skip: (await condaForgeProblem()) ?? false };

test("PostgreSQL 16 loads the dump that it wrote", needsCondaForge, async () => {
  await using rig = await createRehearsalRig();
  const bin = join(await fetchSeries("16"), "bin");
  const installation = orThrow(await engineWithFetched().provision("16", AbortSignal.timeout(300_000)));
  await using live = await startPostgresqlServer(`127.${NET}.0.1`, 5432, [], {}, installation);
  await runCommandOk([join(bin, "pg_dump"), "--format=custom", "--file", join(rig.root, "dump"), "shop"], {
    env: { PGHOST: live.host, PGUSER: "admin", PGPASSWORD: POSTGRESQL_PASSWORD },
  });
  const { code, all, status } = await rig.run(["dump"]);
  assert.deepEqual([code, status.problems], [0, []], all);
  assert.match(status.sources[0]?.version ?? "", /^16\./);
});

test("a physical backup's locale is generated", async () => {
  await using rig = await createRehearsalRig();
  await runCommandOk(["localedef", "-i", "sv_FI", "-f", "UTF-8", join(rig.root, "sv_FI.utf8")], {
    timeoutMs: 120_000,
  });
  process.env["LOCPATH"] = rig.root; // only the source server has it
  await using live = await startPostgresqlServer(`127.${NET}.0.1`).finally(
    () => delete process.env["LOCPATH"],
  );
  await live.sql("ALTER SYSTEM SET lc_monetary = 'sv_FI.UTF-8'");
  await live.sql("CREATE DATABASE butik TEMPLATE template0 LOCALE 'sv_FI.UTF-8'");
  await rig.backUp(
    `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${live.host}/postgres?sslmode=disable`,
    "shop",
  );
  const check = "butik: select 'a' < 'B' and 'z' < 'ä'";
  const { code, all } = await rig.run([
    rig.repository,
    "--password-file",
    rig.passwordFile,
    "--check",
    check,
  ]);
  assert.equal(code, 0, all);
});
