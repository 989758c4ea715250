// Runs the rehearsal tutorial with a new Django project, whose database is on a server that the rehearsal must not reach.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import {
  POSTGRESQL_PASSWORD,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../support/loopback.ts";
import { openShell, readPage } from "../page-runner.ts";

const INSTALL = `python3 -m venv venv
venv/bin/pip install --quiet 'django>=4.2,<5.3' gunicorn 'psycopg[binary]'
venv/bin/django-admin startproject shop .
cat ../settings >>shop/settings.py
venv/bin/python manage.py migrate
venv/bin/python manage.py createsuperuser --noinput --username admin --email admin@example.com
venv/bin/python -c 'import sys; print(sys.base_prefix)' >../python-prefix`;
const SETTINGS = `import os
DATABASES["default"] = {"ENGINE": "django.db.backends.postgresql", "NAME": "shop", "USER": "shop", "PASSWORD": "${POSTGRESQL_PASSWORD}",
  "HOST": os.environ.get("LIVE_HOST", "db.example.com")}
`;

test("the tutorial leads from a dump to a report on a Django site, and to a drill with it", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "outlast-tutorial-"));
  t.after(() => removeTree(root));
  const [application, media] = [join(root, "shop"), join(root, "media")];
  for (const directory of [application, media]) await mkdir(directory);
  await writeFile(join(media, "logo.png"), "");
  await using live = await startPostgresqlServer(`127.${NET}.0.1`);
  await live.sql(
    `CREATE ROLE shop LOGIN PASSWORD '${POSTGRESQL_PASSWORD}'; ALTER DATABASE shop OWNER TO shop`,
  );
  await live.sql("DROP TABLE orders", "shop");
  await writeFile(join(root, "settings"), SETTINGS);
  await runCommandOk(["sh", "-ec", INSTALL], {
    cwd: application,
    env: { LIVE_HOST: live.host },
    timeoutMs: 600_000,
  });

  const page = readPage("docs/tutorials/first-rehearsal.md");
  const placeholders = {
    "db.example.com": live.host,
    "/var/lib/shop/media": media,
    pg_dump: join(live.programs, "pg_dump"),
  };
  await using shell = openShell(root, placeholders, { PGPASSWORD: POSTGRESQL_PASSWORD }, 240_000);
  assert.match(
    (await shell.type(page.next("Test the database's backup"))).output,
    /Rehearsal backup: passed/,
  );
  await shell.type(page.next("Back up the files"));
  const pythonPrefix = readFileSync(join(root, "python-prefix"), "utf8").trim();
  const rehearsal = page.yaml
    .replace("[/srv/shop]", `[/srv/shop, ${pythonPrefix}]`)
    .replace("replaceablePaths: [", `$&${pythonPrefix}/**, `)
    .replaceAll("/srv/shop", application);
  await writeFile(join(root, "rehearsal.yaml"), rehearsal);
  const commands = page.next("Run the rehearsal");
  const { output } = await shell.type(commands);
  assert.match(output, /Rehearsal shop: passed\. The application recovered/);

  await writeFile(join(root, "plan.yaml"), page.yamls[1] ?? "");
  const drill = await shell.type(page.next("Fail a site under the application"));
  assert.match(
    drill.output,
    /0 of [\d\s]+ acknowledged writes lost\. The application's checks passed again after/,
  );
  assert.deepEqual(page.remaining(), []);

  await writeFile(join(root, "rehearsal.yaml"), rehearsal.replace("[db.example.com]", "[]"));
  assert.match((await shell.type(commands, {}, 1)).output, /Unresolved names: db\.example\.com/);
});
