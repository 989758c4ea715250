// Tests the commit check over TLS, with a private CA.
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { removeTree } from "../../../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../../../src/platform/runtime/process.ts";
import { startMongodb } from "../../../../engines/mongodb/server.ts";
import { makeCertificates } from "../../../../engines/targets/servers/certificates.ts";
import { startEtcdServer } from "../../../../engines/targets/servers/etcd-server.ts";
import { MYSQL_PASSWORD, startMysqlServer } from "../../../../engines/targets/servers/mysql-server.ts";
import {
  POSTGRESQL_PASSWORD,
  startPostgresqlServer,
} from "../../../../engines/targets/servers/postgresql-server.ts";
import { REDIS_PASSWORD, startRedisServer } from "../../../../engines/targets/servers/redis-server.ts";
import { NET } from "../../../../support/loopback.ts";
import { startProbe } from "../probe-rig.ts";

const HOST = `127.${NET}.1.20`;
const TABLE = "CREATE TABLE outlast_health (name varchar(255) PRIMARY KEY, checked_at text NOT NULL)";
const own = await mkdtemp(join(tmpdir(), "outlast-commit-tls-"));
const foreign = await mkdtemp(join(own, "foreign-"));
const [ca, certificate, key] = [join(own, "ca.pem"), join(own, "server.pem"), join(own, "server.key")];
before(() => Promise.all([own, foreign].map((directory) => makeCertificates("openssl", directory, HOST))));
after(() => removeTree(own));

/** The URL ends with the option that names the CA file. */
async function assertVerifies(url: string, password: string | null): Promise<void> {
  await using trusting = await startProbe(url + ca, password);
  await trusting.eventuallyPasses();
  await using distrusting = await startProbe(url + join(foreign, "ca.pem"), password);
  await distrusting.failsWith("COMMIT_CHECK_SETTINGS", /certificate/);
}

test("PostgreSQL passes only with its own CA", async () => {
  await using server = await startPostgresqlServer(HOST, 5432, [
    "ssl=on",
    `ssl_cert_file=${certificate}`,
    `ssl_key_file=${key}`,
  ]);
  await server.sql(TABLE, "shop");
  await assertVerifies(`postgres://admin@${HOST}/shop?sslmode=verify-full&sslrootcert=`, POSTGRESQL_PASSWORD);
});

test("MariaDB passes only with its own CA", async () => {
  await using server = await startMysqlServer(HOST, [`ssl-cert=${certificate}`, `ssl-key=${key}`]);
  await server.sql("USE shop", TABLE, "GRANT INSERT, UPDATE ON outlast_health TO app REQUIRE SSL");
  await assertVerifies(`mysql://app@${HOST}/shop?ssl-mode=VERIFY_IDENTITY&ssl-ca=`, MYSQL_PASSWORD);
});

test("Redis passes only with its own CA", async () => {
  const files = ["--tls-cert-file", certificate, "--tls-key-file", key];
  await using _server = await startRedisServer(HOST, 6379, [
    "--tls-port",
    "6380",
    "--tls-auth-clients",
    "no",
    ...files,
  ]);
  await assertVerifies(`rediss://${HOST}:6380?wait=0&ssl_ca_certs=`, REDIS_PASSWORD);
});

test("etcd passes only with its own CA", async () => {
  const settings = [
    `--listen-client-urls=http://${HOST}:2379,https://${HOST}:2381`,
    `--cert-file=${certificate}`,
    `--key-file=${key}`,
  ];
  await using _server = await startEtcdServer(HOST, { settings });
  await assertVerifies(`etcds://${HOST}:2381?cacert=`, null);
});

test("MongoDB passes only with its own CA", async () => {
  await runCommandOk(["sh", "-c", "cat server.pem server.key >both.pem"], { cwd: own });
  await using _server = await startMongodb("mongod", HOST, [
    "--tlsMode=allowTLS",
    `--tlsCertificateKeyFile=${join(own, "both.pem")}`,
    `--tlsCAFile=${ca}`,
    "--tlsAllowConnectionsWithoutCertificates",
  ]);
  await assertVerifies(`mongodb://${HOST}/shop?tlsCAFile=`, null);
});
