// Rehearses dumps on Debian 13, with its own bubblewrap, util-linux, PostgreSQL and MariaDB, as a user without root.
import assert from "node:assert/strict";
import { test } from "node:test";
import { packageFile } from "../../../../src/platform/runtime/package-file.ts";
import { debianRoot, runInDebianRoot } from "../../../support/debian-root.ts";

const PACKAGES = ["bubblewrap", "iproute2", "mariadb-server", "postgresql"];

const REHEARSAL = `apiVersion: outlast.dev/v1alpha1
kind: Rehearsal
metadata: { name: shop }
spec:
  databases:
    - { name: archive, from: archive.dump, hosts: [a.example.com] }
    - { name: cluster, from: cluster.sql, hosts: [b.example.com] }
    - { name: wiki, from: wiki.sql, hosts: [c.example.com] }
  checks:
    - { name: archive, command: "pgbench -t 1 -h a.example.com -U shop shop" }
    - { name: cluster, command: "PGPASSWORD=secret pgbench -t 1 -h b.example.com -U shop shop" }
    - { name: wiki, command: "mariadb -h c.example.com -u wiki -psecret wiki -e 'SELECT * FROM pages'" }
    - { name: production, command: "! psql -h /run/postgresql -p 5433 -l" }
  paths: [/run/postgresql]
  replaceablePaths: [/run/postgresql]
`;

const SCRIPT = `cd /tmp && cat >rehearsal.yaml
pg_conftool 17 main set port 5433 && echo "listen_addresses = ''" >>/etc/postgresql/17/main/postgresql.conf
pg_ctlcluster 17 main start
as_postgres() { setpriv --reuid=postgres --regid=postgres --clear-groups env PGPORT=5433 "$@"; }
as_postgres psql -c "CREATE ROLE shop LOGIN PASSWORD 'secret' IN ROLE pg_monitor" -c 'CREATE DATABASE shop OWNER shop'
as_postgres PGOPTIONS=-crole=shop pgbench -qi shop
as_postgres pg_dump -Fc shop >archive.dump
as_postgres pg_dumpall >cluster.sql
mariadbd --user=mysql --skip-networking --socket=/tmp/mariadb.sock --pid-file=/tmp/mariadb.pid &
mariadb-admin -S /tmp/mariadb.sock --wait=10 ping
mariadb -S /tmp/mariadb.sock -e 'CREATE DATABASE wiki; CREATE TABLE wiki.pages AS SELECT 1 AS id'
mariadb-dump -S /tmp/mariadb.sock wiki >wiki.sql
useradd --create-home tester
setpriv --reuid=tester --regid=tester --clear-groups env HOME=/home/tester /opt/node /opt/outlast/dist/cli/main.js rehearse -f rehearsal.yaml`;

const BINDS = { "/opt/node": process.execPath, "/opt/outlast": packageFile(".") };

test("dumps of Debian 13's databases are rehearsed beside its running servers", async () => {
  const { code, stdout, stderr } = await runInDebianRoot(
    await debianRoot("13", PACKAGES),
    ["sh", "-ec", SCRIPT],
    { binds: BINDS, input: REHEARSAL },
  );
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /Rehearsal shop: passed[^]*postgresql 17\.[^]*mariadb 11\.8\./);
});

const SQL_REHEARSAL = `apiVersion: outlast.dev/v1alpha1
kind: Rehearsal
metadata: { name: shop }
spec:
  databases: [{ name: shop, from: shop.sql }]
  checks: [{ name: prices, sql: "shop: select count(*) from prices" }]
`;

const FOREIGN_TABLE_SCRIPT = `cd /tmp && cat >rehearsal.yaml
echo "listen_addresses = ''" >>/etc/postgresql/17/main/postgresql.conf
pg_ctlcluster 17 main start
echo 1 >/usr/local/share/prices.csv
as_postgres() { setpriv --reuid=postgres --regid=postgres --clear-groups env HOME=/var/lib/postgresql "$@"; }
as_postgres createdb shop
as_postgres psql shop -c "CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
  CREATE FOREIGN TABLE prices (price int) SERVER files OPTIONS (filename '/usr/local/share/prices.csv')"
as_postgres pg_dump shop >shop.sql
as_postgres /opt/node /opt/outlast/dist/cli/main.js rehearse -f rehearsal.yaml`;

test("a foreign table that reads a file of the host is reported as missing from the backup", async () => {
  const { code, stdout, stderr } = await runInDebianRoot(
    await debianRoot("13", PACKAGES),
    ["sh", "-ec", FOREIGN_TABLE_SCRIPT],
    { binds: BINDS, input: SQL_REHEARSAL },
  );
  assert.equal(code, 0, stdout + stderr);
  assert.match(
    stdout + stderr,
    /warning: shop: the foreign table \S*prices .* is not in the backup \(DEPENDENCY_MISSING\)/,
  );
});
