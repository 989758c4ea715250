// Tests releasing a server that Outlast bootstrapped, without an agent: on Debian it becomes a cluster that
// pg_ctlcluster starts. It runs in private namespaces, where port 5432 is free and Debian's directories are empty, and
// needs root and the system's PostgreSQL package.
import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { shellQuote } from "../../../src/core/text/shell-quote.ts";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { bootstrapPostgresql } from "../../../src/engines/postgresql/data/initialise.ts";
import { provisionPostgresql } from "../../../src/engines/postgresql/provision/provision.ts";
import { findExecutable, outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { LOCAL_SERIES } from "./local-series.ts";

const PLAN = `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: web-shop }
spec:
  sites:
    - { name: paris, region: eu, address: 127.0.0.1 }
    - { name: rome, region: eu, address: 127.0.0.2 }
    - { name: oslo, region: eu, address: 127.0.0.3 }
  links:
    - { between: [paris, rome], roundTrip: 1ms }
    - { between: [paris, oslo], roundTrip: 1ms }
    - { between: [rome, oslo], roundTrip: 1ms }
  workload: { engine: postgresql, version: "${LOCAL_SERIES}", databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous, candidates: [paris, rome, oslo] }
  objectives: [{ survive: site, rto: 5s, rpo: 0s }]
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
`;

const EMPTY = `set -e
ip link set lo up
for place in /etc/postgresql /var/lib/postgresql /var/log/postgresql /run/postgresql
do mkdir -p $place && mount -t tmpfs -o mode=755 tmpfs $place && chown postgres: $place
done
eval "$@"`;

const isDebian =
  process.getuid?.() === 0 &&
  (await findExecutable("pg_createcluster")) !== null &&
  existsSync(`/usr/lib/postgresql/${LOCAL_SERIES}/bin/postgres`);

/** Bootstraps a server as the last primary. Its scripts have $TOP, $MEMBER, $YOURS, and the commands `release` and `ask`. */
async function bootstrapped(top: string) {
  const directory = mkdtempSync(join(top, "case-"));
  const agent = join(directory, "agent");
  const memberDirectory = join(agent, "member");
  chmodSync(directory, 0o755);
  mkdirSync(agent, { mode: 0o700 });
  writeFileSync(join(directory, "plan.yaml"), PLAN);
  const provisionOptions = { cacheDirectory: defaultCacheDirectory(), progress: () => undefined };
  const installed = orThrow(await provisionPostgresql(null, AbortSignal.timeout(60_000), provisionOptions));
  const site = { name: "paris", address: "127.0.0.1" };
  const member = {
    ...site,
    memberDirectory,
    members: [site],
    clusterState: "new" as const,
    hasUserDatabases: true,
  };
  orThrow(await bootstrapPostgresql(installed, member, systemClock, AbortSignal.timeout(120_000)));
  const promoted = { epoch: 1, process: "", flushed: 0 };
  const memory = { sealedEpoch: 1, following: null, promoted, store: null, noncesUpTo: 0 };
  writeFileSync(join(agent, "recovery.json"), JSON.stringify(memory));
  const release = outlastCommand(
    "release",
    "-f",
    join(directory, "plan.yaml"),
    "--site",
    "paris",
    "--agent-data",
    agent,
  );
  const prelude = `TOP=${directory} MEMBER=${memberDirectory} YOURS=${memberDirectory}/yours
release() { ${release.map(shellQuote).join(" ")} "$@"; }
ask() { (cd / && runuser -u postgres -- psql -XAtqc "$1"); }
`;
  const typed = async (script: string) => {
    const argv = [
      "unshare",
      "--mount",
      "--net",
      "--pid",
      "--kill-child",
      "--mount-proc",
      "sh",
      "-c",
      EMPTY,
      "sh",
    ];
    const { code, stdout, stderr } = await runCommand([...argv, `${prelude}${script}`], {
      timeoutMs: 240_000,
    });
    assert.equal(code, 0, `${stdout}${stderr}`);
    return stdout;
  };
  return { agent, typed };
}

/** Every kind of path, as root has created it for a server that ran with root's files. */
const LAYOUT = `cd "$YOURS"
mkdir -p conf.d "more settings" tls lists "$TOP/etc" "$TOP/log"
mkdir -m 700 "$TOP/disk" "$TOP/disk/space" "$MEMBER/space"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$TOP/etc/db.key" -out "tls/it's.crt" -subj /CN=db 2>/dev/null
cp "tls/it's.crt" "$TOP/etc/ca.crt" && ln -s "$TOP/etc/ca.crt" tls/ca.crt
cat >>postgresql.conf <<END
include_dir 'conf.d'
include_if_exists = '$YOURS/absent.conf'
INCLUDE '$TOP/etc/site.conf'
listen_addresses = '192.0.2.7'
END
cat >conf.d/tls.conf <<END
ssl = on
ssl_cert_file = '$YOURS/tls/it''s.crt' # a comment
ssl_key_file = '$TOP/etc/db.key'
include '../more settings/memory.conf'
END
printf "work_mem = '7MB' # gr\\366\\337er\\r\\nident_file = '$YOURS/lists/maps'\\n" >"more settings/memory.conf"
printf "logging_collector = on\\nlog_directory = '$TOP/log'\\ninclude '$YOURS/more settings/last.conf'\\n" >"$TOP/etc/site.conf"
echo "lock_timeout = '9s'" >"more settings/last.conf"
echo "ssl_ca_file = '../yours/tls/ca.crt'" >>../data/postgresql.auto.conf
echo 'staff daemon postgres' >lists/maps
echo 'anna @nested' >lists/admins && echo bert >lists/nested
echo 'hostssl all @lists/admins 10.0.0.0/8 cert' >>pg_hba.conf
unshare --user --map-user=1 --map-group=1 /usr/lib/postgresql/${LOCAL_SERIES}/bin/postgres --single -D ../data postgres >/dev/null <<END
CREATE TABLESPACE outside LOCATION '$TOP/disk/space'
CREATE TABLESPACE inside LOCATION '$MEMBER/space'
CREATE TABLE a TABLESPACE outside AS SELECT 3 AS n
CREATE TABLE b TABLESPACE inside AS SELECT 4 AS n
END
mv ../data/pg_wal ../wal && ln -s ../wal ../data/pg_wal
cd /
`;

const DELIVERED = `SELECT current_setting('ssl'), current_setting('work_mem'), current_setting('lock_timeout'),
  (SELECT a.n + b.n FROM a, b), (SELECT string_agg(map_name, ',') FROM pg_ident_file_mappings),
  (SELECT user_name FROM pg_hba_file_rules WHERE type = 'hostssl'), current_setting('ssl_ca_file') LIKE '%/etc/ca.crt'`;

describe("a server that Outlast has bootstrapped", {
  skip: !isDebian && "as root on Debian with PostgreSQL installed",
}, () => {
  const top = mkdtempSync(join(tmpdir(), "outlast-founded-"));
  chmodSync(top, 0o755);
  after(() => rmSync(top, { recursive: true, force: true }));

  test("moves within its file system, and starts without Outlast", async () => {
    const { agent, typed } = await bootstrapped(top);
    const output = await typed(`release --dry-run >/dev/null
test -e $MEMBER/data/PG_VERSION
release --yes
pg_ctlcluster ${LOCAL_SERIES} web_shop start
ask "SELECT current_setting('data_directory'), current_setting('port'), count(*) FROM pg_roles WHERE rolname = 'outlast'"
runuser -u daemon -- psql -U postgres -c 'SELECT 1' 2>&1 | grep -o 'Peer authentication failed'`);
    assert.match(output, new RegExp(`Start the server: pg_ctlcluster ${LOCAL_SERIES} web_shop start`));
    assert.match(output, new RegExp(`^${agent}-released\\|5432\\|0$`, "m"));
    assert.match(output, /^Peer authentication failed$/m);
  });

  for (const name of ["plain", "with a space", "Anna's"])
    test(`starts with TLS files, includes, tablespaces and a WAL directory anywhere, in a directory named "${name}"`, async () => {
      const { typed } = await bootstrapped(top);
      const output = await typed(`${LAYOUT}
release --yes --to "$TOP/${name}" | tee $TOP/said
test ! -e $MEMBER
start=$(sed -n 's/.*Start the server.*: \\(pg_ctl.*\\)/\\1/p' $TOP/said)
case $start in
pg_ctlcluster*) $start;;
*) runuser -u postgres -- sh -c "/usr/lib/postgresql/${LOCAL_SERIES}/bin/$start" >/dev/null;;
esac
ask "${DELIVERED}"`);
      assert.match(output, /^on\|7MB\|9s\|7\|staff\|\{anna,bert\}\|t$/m);
      assert.match(output, /cannot use \S+db\.key in place, so it reads a copy/);
      assert.match(output, /can no longer write to \S+\/log,/);
    });

  test("is not released while it would not start, and is once the cause is corrected", async () => {
    const { typed } = await bootstrapped(top);
    const output = await typed(`echo 'logging_collector = on' >>$YOURS/postgresql.conf
echo 'host all all nonsense' >>$YOURS/pg_hba.conf
release --yes 2>&1 || echo "exit $?"
sed -i /nonsense/d $YOURS/pg_hba.conf
release --yes
pg_ctlcluster ${LOCAL_SERIES} web_shop start
ask "SELECT 'it runs'"`);
    assert.match(
      output,
      /SERVER_DOES_NOT_START.*could not load pg_hba.conf.*\/yours.*^exit [1-9].*^it runs$/ms,
    );
  });
});
