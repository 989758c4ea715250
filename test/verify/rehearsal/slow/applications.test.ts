// Rehearses the databases that real applications create, on conda-forge's PostgreSQL with PostGIS and pgvector. The source is the oracle.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import {
  CONDA_FORGE,
  CONDA_PREFIX,
  condaForgeProblem,
  installCondaPackages,
} from "../../../../src/platform/provisioning/conda-forge.ts";
import { requireFromSources } from "../../../../src/platform/provisioning/sources.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/files/cache-directory.ts";
import { runCommandOk } from "../../../../src/platform/runtime/process.ts";
import {
  POSTGRESQL_PASSWORD,
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../../support/loopback.ts";
import { debianPackages, progress } from "../../../support/provisioning.ts";
import { pythonPackages } from "../../../support/python-packages.ts";
import { createRehearsalRig, type RehearsalRig } from "../rig.ts";

const skip = (await condaForgeProblem()) ?? false;
const INSTALL_WITHIN_MS = 900_000;
const APPLICATIONS = ["django", "procrastinate", "zabbix"];

const DJANGO_PROJECT = {
  "settings.py": `SECRET_KEY = "test"
INSTALLED_APPS = [*(f"django.contrib.{name}" for name in "auth contenttypes sessions sites flatpages postgres gis".split()), "places"]
DATABASES = {"default": {"ENGINE": "django.contrib.gis.db.backends.postgis", "NAME": "django"}}
import os
GDAL_LIBRARY_PATH, GEOS_LIBRARY_PATH = (f"{os.environ['PREFIX']}/lib/{name}.so" for name in ["libgdal", "libgeos_c"])
`,
  "places/models.py": `from django.contrib.gis.db import models
from pgvector.django import HnswIndex, VectorField
class Place(models.Model):
    location = models.PointField()
    embedding = VectorField(dimensions=3)
    class Meta:
        indexes = [HnswIndex(name="similar", fields=["embedding"], opclasses=["vector_l2_ops"])]
`,
  "fill.py": `from django.contrib.gis.geos import Point
from places.models import Place
Place.objects.bulk_create(Place(location=Point(n / 10, n / 20), embedding=[n, 1, 2]) for n in range(500))
`,
};
const INSTALL = `for name in ${APPLICATIONS.join(" ")}; do createdb $name; done
psql -qc 'CREATE EXTENSION vector' django
for command in 'makemigrations places' migrate 'shell -c exec(open("fill.py").read())'; do LD_LIBRARY_PATH=$PREFIX/lib python3 -m django $command; done
PGDATABASE=procrastinate python3 -c 'import procrastinate
app = procrastinate.App(connector=procrastinate.SyncPsycopgConnector()).open()
app.schema_manager.apply_schema()
app.configure_task("send_mail").defer(to="a@example.com")
app.close()'
zcat $ZABBIX_SCRIPTS | psql -q1 -v ON_ERROR_STOP=1 zabbix`;
const CHECK = `django: select ST_X(ST_Transform(location, 3857)) > 0 from places_place order by embedding <-> '[7,1,2]' limit 1`;
const COUNT_ROWS = `SELECT sum((xpath('//count/text()', query_to_xml(format('SELECT count(*) FROM %I', tablename), false, false, '')))[1]::text::int)::int AS rows
  FROM pg_tables WHERE schemaname = 'public' AND tablename <> 'spatial_ref_sys'`;

let rig: RehearsalRig;
let live: PostgresqlServer;
let env: Record<string, string>;
const shell = (script: string) =>
  runCommandOk(["sh", "-ec", script], { cwd: rig.root, env, timeoutMs: INSTALL_WITHIN_MS });

async function provideServer(signal: AbortSignal): Promise<string> {
  const { directory } = await requireFromSources(
    "PostgreSQL with PostGIS and pgvector",
    [
      {
        name: CONDA_FORGE,
        directory: join(defaultCacheDirectory(), "tools", "postgresql-with-extensions"),
        install: (staging) =>
          installCondaPackages(
            { specs: ["postgresql", "postgis", "pgvector"], withDependencies: true },
            staging,
          ).then(() => "newest"),
      },
    ],
    { signal, progress },
    "install micromamba",
  );
  return join(directory, CONDA_PREFIX);
}

before(async () => {
  if (skip !== false) return;
  const signal = AbortSignal.timeout(INSTALL_WITHIN_MS);
  const prefix = await provideServer(signal);
  const python = await pythonPackages(
    "applications",
    [["django", "pgvector", "procrastinate", "psycopg[binary]"]],
    signal,
  );
  const zabbix = await debianPackages(["zabbix-server-pgsql"], "tools/zabbix-server-pgsql", signal);
  rig = await createRehearsalRig();
  const onlyPrefix = {
    cacheDirectory: rig.root,
    progress,
    installed: () => [],
    findProgram: async () => join(prefix, "bin", "postgres"),
  };
  live = await startPostgresqlServer(
    `127.${NET}.0.1`,
    5432,
    [],
    {},
    orThrow(await provisionPostgresql(null, signal, onlyPrefix)),
  );
  await mkdir(join(rig.root, "places"));
  for (const [name, text] of Object.entries(DJANGO_PROJECT)) await writeFile(join(rig.root, name), text);
  env = {
    PATH: `${live.programs}:${process.env["PATH"]}`,
    PREFIX: prefix,
    PYTHONPATH: `${rig.root}:${python}`,
    PGHOST: live.host,
    PGUSER: "admin",
    PGPASSWORD: POSTGRESQL_PASSWORD,
    DJANGO_SETTINGS_MODULE: "settings",
    ZABBIX_SCRIPTS: ["schema", "images"]
      .flatMap((name) => globSync(join(zabbix.root, `usr/share/**/${name}.sql.gz`)))
      .join(" "),
  };
  await shell(INSTALL);
});
after(async () => {
  if (skip !== false) return;
  await live[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

for (const [title, script, databases] of [
  ["an archive of GeoDjango with pgvector", "pg_dump -Fc django >dump", ["django"]],
  ["pg_dumpall of Django, Procrastinate and Zabbix", "pg_dumpall | gzip >dump", APPLICATIONS],
  ["a base backup of them", "pg_basebackup -c fast -D dump", APPLICATIONS],
] as const)
  test(`${title} passes with the source's rows`, { skip }, async () => {
    await shell(`rm -rf dump; ${script}`);
    const { code, all, status } = await rig.run(["dump", "--check", CHECK], { PATH: env["PATH"] ?? "" });
    assert.equal(code, 0, all);
    assert.deepEqual(status.problems, []);
    for (const name of databases) {
      const tables = status.sources[0]?.inventory?.tables.filter(({ database }) => database === name) ?? [];
      assert.deepEqual(
        [{ rows: tables.reduce((sum, { rows }) => sum + (rows ?? 0), 0) }],
        await live.sql(COUNT_ROWS, name),
      );
    }
  });

test("without PostGIS, this host cannot test the dump, and does not blame it", { skip }, async () => {
  await shell("rm -rf dump; pg_dump -Fc django >dump");
  const { code, all, status } = await rig.run(["dump"]);
  assert.equal(code, 3, all);
  assert.match(status.problems[0]?.remedy ?? "", /^install the extension/);
});
