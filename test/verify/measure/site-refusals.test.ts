// `outlast measure --site` refuses what it cannot measure, before it writes anything and without printing a password.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import {
  type PostgresqlServer,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../support/loopback.ts";

const [HOST, OTHER_ADDRESS] = [`127.${NET}.68.1`, `127.${NET}.68.2`];
const evidence = mkdtempSync(join(tmpdir(), "outlast-site-refusals-"));
let server: PostgresqlServer;
before(async () => {
  server = await startPostgresqlServer(HOST, 5432, [`listen_addresses=${HOST},${OTHER_ADDRESS}`]);
});
after(async () => {
  await server?.[Symbol.asyncDispose]();
  rmSync(evidence, { recursive: true, force: true });
});

const site = (name: string, host = HOST) => ["--site", `${name}=${server.url(host, 5432)}`];
const bothSites = () => [...site("paris"), ...site("rome", OTHER_ADDRESS)];

async function assertRefused(args: readonly string[], exitCode: number, message: RegExp): Promise<string> {
  const argv = outlastCommand("measure", ...args, "--evidence", evidence);
  const { code, stdout, stderr } = await runCommand(argv, { timeoutMs: 60_000 });
  assert.match(stderr, message);
  assert.equal(code, exitCode, stderr);
  assert.doesNotMatch(`${stdout}${stderr}`, /horse|battery/);
  return stderr;
}

test("wrong usage exits with code 2", async () => {
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [[], /USAGE missing required argument 'url'/],
    [["clean"], /USAGE missing required argument 'url'/],
    [site("paris"), /USAGE --site needs at least two sites/],
    [[...site("paris"), ...site("paris")], /USAGE .*its own name/],
    [["--site", server.url(HOST, 5432)], /USAGE .*expected NAME=URL/],
    [[server.url(HOST, 5432), ...bothSites()], /USAGE a URL cannot be combined with --site/],
    [[...bothSites(), "--objective", "consistent"], /USAGE .*not linearizable/],
    [[...site("paris"), ...site("rome", `${HOST},${OTHER_ADDRESS}`)], /TARGET_OPTION .*must name one server/],
    [[...site("paris"), "--site", `rome=cassandra://app:horse@${HOST}`], /SITES_UNSUPPORTED .*cassandra:/],
    [[...site("paris"), "--site", `rome=mysql://app:horse@${HOST}/shop`], /SITES_UNSUPPORTED .*mysql:/],
  ];
  for (const [args, message] of cases) await assertRefused(args, 2, message);
});

test("missing tables, missing privileges and two addresses of one server are each refused", async () => {
  await assertRefused(bothSites(), 3, /SITE_TABLES_MISSING/);
  await server.sql(
    `CREATE SCHEMA outlast_measure; CREATE TABLE outlast_measure.journal (id text PRIMARY KEY);
     CREATE TABLE outlast_measure.registers (key text PRIMARY KEY, value text NOT NULL)`,
    "shop",
  );
  const refusal = await assertRefused(bothSites(), 3, /TARGET_RIGHT_MISSING/);
  await server.sql(/GRANT .*;/.exec(refusal)?.[0] ?? "", "shop");
  await assertRefused(bothSites(), 3, /SITES_SHARE_SERVER the URLs of paris and rome led to the same server/);
  assert.deepEqual(await server.sql("SELECT * FROM outlast_measure.registers", "shop"), []);
});
