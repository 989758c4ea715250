// Starts mongod or mongos on a loopback address, from the software of the built-in recipe.
import { mkdtemp, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MongoClient } from "mongodb";
import { orThrow } from "../../../src/core/outcome.ts";
import { parseTargetUrl } from "../../../src/engines/connection-string/target-url.ts";
import type { TargetOptions } from "../../../src/engines/contracts/target.ts";
import { openMongodbTarget } from "../../../src/engines/mongodb/target/target.ts";
import { loadRecipe } from "../../../src/engines/recipe/load.ts";
import { provisionRecipe } from "../../../src/engines/recipe/provision.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/files/cache-directory.ts";
import { openProcessLog, removeTree } from "../../../src/platform/runtime/files/files.ts";
import { startProcess } from "../../../src/platform/runtime/process.ts";
import { progress } from "../../support/provisioning.ts";

export const PORT = 27_017;
export const soon = (ms = 20_000): AbortSignal => AbortSignal.timeout(ms);

export const openTarget = (url: string, options: Partial<TargetOptions> = {}) =>
  openMongodbTarget({ url: parseTargetUrl(url), run: "run1", env: {}, home: "/nonexistent", ...options });

export interface MongodbServer extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  readonly pid: number;
  /** A direct connection without a login. */
  readonly client: MongoClient;
}

async function programPath(name: string): Promise<string> {
  const options = { cacheDirectory: defaultCacheDirectory(), progress, signal: soon(900_000) };
  const software = orThrow(await provisionRecipe(await loadRecipe("mongodb", "."), options));
  const prefix = software.locations["conda"];
  return prefix === undefined ? name : join(prefix, "bin", name);
}

export async function startMongodb(
  program: "mongod" | "mongos",
  host: string,
  flags: readonly string[] = [],
  givenPath?: string,
): Promise<MongodbServer> {
  const path = givenPath ?? (await programPath(program));
  await using stack = new AsyncDisposableStack();
  const directory = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-mongodb-")), removeTree);
  const log = stack.adopt(await openProcessLog(join(directory, "log"), 1e7), (file) => file.close());
  const storage = program === "mongod" ? [`--dbpath=${directory}`, "--wiredTigerCacheSizeGB=0.25"] : [];
  const common = [
    `--bind_ip=${host}`,
    `--port=${PORT}`,
    "--nounixsocket",
    "--setParameter=enableTestCommands=1",
  ];
  const server = await startProcess([path, ...common, ...storage, ...flags], {
    stdio: ["ignore", log.fd, log.fd],
  });
  stack.defer(() => server.stop(0));
  const client = new MongoClient(`mongodb://${host}/?directConnection=true&serverSelectionTimeoutMS=90000`);
  stack.defer(() => client.close());
  if (!(await Promise.race([client.connect().then(() => true), server.exited.then(() => false)])))
    throw new Error(`${program} exited: ${(await readFile(join(directory, "log"), "utf8")).slice(-3_000)}`);
  const resources = stack.move();
  return { host, port: PORT, pid: server.pid, client, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

export const collectionNames = async (client: MongoClient, database: string): Promise<string[]> =>
  (await client.db(database).listCollections().toArray()).map(({ name }) => name).sort();

/** Makes the next `insert` fail with this error number, before it runs. */
export async function failNextInsert({ client }: MongodbServer, errorCode: number): Promise<void> {
  const data = { failCommands: ["insert"], errorCode, errorLabels: ["RetryableWriteError"] };
  await client.db("admin").command({ configureFailPoint: "failCommand", mode: { times: 1 }, data });
}
