// Checks on a real server what 'outlast secure' needs of MariaDB besides a running cluster (test/released/slow/secure.test.ts).
import assert from "node:assert/strict";
import { appendFile, mkdtemp, rename, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { done, orThrow } from "../../../../src/core/outcome.ts";
import type { RestoreInto } from "../../../../src/engines/contracts/engine.ts";
import { writeUserConfig } from "../../../../src/engines/mariadb/config/managed-files.ts";
import { withMaintenanceServer } from "../../../../src/engines/mariadb/data/maintenance-server.ts";
import { attachReplicatedMariadb } from "../../../../src/engines/mariadb/replicated-member.ts";
import { mariadbSecuring } from "../../../../src/engines/mariadb/replication/securing.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { userOptionFile } from "../../../../src/engines/mariadb/config/user-config.ts";
import { mariadbPasswordFile } from "../../../../src/engines/mariadb/connection/credentials.ts";
import { mariadbLayout } from "../../../../src/engines/mariadb/layout.ts";
import { setTlsStage } from "../../../../src/platform/certificates/tls-identity.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { NET } from "../../../support/loopback.ts";
import { loadLocalEngine } from "../../local-engine.ts";
import { providePlugins } from "../backup/model/plugins.ts";

const signal = AbortSignal.timeout(250_000);
const directory = await mkdtemp(join(tmpdir(), "outlast-securing-"));
const passwordFile = join(directory, "engine.password");
await writeFile(passwordFile, mariadbPasswordFile("exposed"));
const engine = await loadLocalEngine("mariadb");
const installed = orThrow(await engine.provision(null, signal));
const self = { name: "paris", address: `127.${NET}.43.1` };
const memberDirectory = join(directory, "member");
const member = {
  ...self,
  members: [self],
  memberDirectory,
  clusterState: "new",
  passwordFile,
  hasUserDatabases: true,
} as const;
const replicated = attachReplicatedMariadb(
  { installed, member, plan: await loadPlan("examples/mariadb-yours.yaml") },
  clock,
);
after(async () => {
  await replicated[Symbol.asyncDispose]();
  await removeTree(directory);
});

test("a backup with the old password is restored with the current one", async () => {
  orThrow(await replicated.perform({ kind: "found" }, signal));
  const [{ datadir }, backup] = [mariadbLayout(memberDirectory), join(directory, "backup")];
  await rename(datadir, backup);
  await writeFile(passwordFile, mariadbPasswordFile("derived"));
  const restoreInto: RestoreInto = async (target) => {
    await rename(backup, target.directory);
    return done("a copy");
  };
  orThrow(await replicated.perform({ kind: "restore", restoreInto }, signal));
  const text = "SELECT User FROM mysql.global_priv WHERE LOCATE(PASSWORD('exposed'), Priv) > 0";
  const exposed = await withMaintenanceServer({ installed, member, datadir, clock }, signal, (connections) =>
    connections.query({ text }, signal),
  );
  assert.deepEqual(orThrow(exposed), []);
});

test("a password validation plugin is an obstacle before anything has changed", async () => {
  setTlsStage("clear");
  const { datadir } = mariadbLayout(memberDirectory);
  const settings = { "plugin-dir": await providePlugins(signal), "plugin-load-add": "simple_password_check" };
  const step = await withMaintenanceServer(
    { installed, member, datadir, settings, clock },
    signal,
    async (connections) => {
      const unused = () => assert.fail("the check needs only a connection");
      const context = { installed, member, connections, unloggedConnections: connections, clock, signal };
      const securing = mariadbSecuring(
        () => ({ ...context, unlessStalled: unused, queryStatus: unused, queryReplication: unused }),
        unused,
      );
      return done(await securing.nextStep(signal));
    },
  );
  assert.match(orThrow(step)?.obstacle ?? "", /UNINSTALL PLUGIN simple_password_check/);
});

test("a certificate in the user's settings is an obstacle before anything has changed", async () => {
  setTlsStage("clear");
  await writeUserConfig(member);
  const included = join(directory, "tls.cnf");
  await writeFile(included, "[mariadbd]\nloose-ssl_cert = /etc/mysql/server.pem\n");
  await appendFile(userOptionFile(memberDirectory), `!include ${included}\n`);
  assert.match((await replicated.securing?.nextStep(signal))?.obstacle ?? "", /would replace yours/);
});
