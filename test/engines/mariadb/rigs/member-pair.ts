// Starts a MariaDB primary and one asynchronous replica with user databases, without agents.
import { join } from "node:path";
import { NET } from "../../../support/loopback.ts";
import {
  expectDone,
  startTestCluster,
  type TestCluster,
  type TestMember,
  waitUntilResponding,
} from "../../cluster.ts";
import { loadLocalEngine } from "../../local-engine.ts";
import { queryAsRoot } from "../../targets/servers/mysql-server.ts";

export const NO_STANDBY = { count: 0, members: [] };
export const socketOf = ({ spec }: TestMember) => join(spec.memberDirectory, "socket", "mariadb.sock");
export const sql = (member: TestMember, ...statements: string[]) => queryAsRoot(socketOf(member), statements);

export async function startMemberPair(
  expendable: readonly string[] = [],
): Promise<[TestCluster, TestMember, TestMember]> {
  const engine = await loadLocalEngine("mariadb");
  const installed = expectDone(await engine.provision(null, AbortSignal.timeout(250_000)));
  const addresses = [21, 22].map((last) => `127.${NET}.8.${last}`);
  const cluster = await startTestCluster(engine, installed, addresses, {
    hasUserDatabases: true,
    expendable,
  });
  const [primary, replica] = cluster.members as [TestMember, TestMember];
  try {
    expectDone(await primary.perform({ kind: "acknowledge", acknowledgement: NO_STANDBY }));
    await sql(primary, "CREATE DATABASE app", "CREATE TABLE app.notes (n INT PRIMARY KEY)");
  } catch (cause) {
    await cluster[Symbol.asyncDispose](); // The next pair needs the same addresses.
    throw cause;
  }
  return [cluster, primary, replica];
}

export async function waitForReplica(
  cluster: TestCluster,
  primary: TestMember,
  replica: TestMember,
  stage: "flushed" | "replayed" = "replayed",
): Promise<void> {
  const { position } = await waitUntilResponding(primary);
  await cluster.until(`the replica has ${stage} the binlog`, 20_000, async () => {
    const { replication, leader } = await waitUntilResponding(replica);
    return (replication?.[stage] ?? 0) >= position && leader !== null ? true : null;
  });
}
