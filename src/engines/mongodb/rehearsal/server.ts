// Starts mongod on a copy, and lists the user's collections.
import { join } from "node:path";
import { type CollectionInfo, MongoClient } from "mongodb";
import { type CopyLocation, hostCannotTestError } from "../../backup/rehearsal-contract.ts";
import { startTemporaryServer, type TemporaryServer } from "../../shared/temporary-server.ts";

export interface CopyMongod {
  readonly server: TemporaryServer;
  /** Connects through the Unix socket. */
  readonly url: string;
  readonly client: MongoClient;
}

export interface UserCollection {
  readonly database: string;
  readonly info: CollectionInfo;
}

const SYSTEM_DATABASES = ["admin", "config", "local"];
const SETTINGS = [
  "--nounixsocket",
  "--wiredTigerCacheSizeGB=1", // The default is half of the memory, which production may need.
  "--setParameter=ttlMonitorEnabled=false", // Documents must not expire between the load and the checks.
  "--setParameter=diagnosticDataCollectionEnabled=false",
];

/** The log and the socket are created in `logDirectory` and `socketDirectory`. */
export async function startMongod(
  { programs, dataDirectory, logDirectory }: CopyLocation,
  listener: { readonly socketDirectory: string; readonly addresses: readonly string[] },
  options: readonly string[],
  signal: AbortSignal,
): Promise<CopyMongod> {
  const socket = join(listener.socketDirectory, "mongodb.sock");
  const server = await startTemporaryServer(
    [
      programs["mongod"] ?? "mongod",
      `--dbpath=${dataDirectory}`,
      `--bind_ip=${[...listener.addresses, socket].join()}`,
      ...SETTINGS,
      ...options,
    ],
    { directory: logDirectory },
  );
  const isReady = async () => (await server.log()).includes("Waiting for connections") || null;
  if ((await server.waitFor(isReady, signal)) === null) {
    await server.stop(0);
    signal.throwIfAborted();
    // It starts on an empty directory, or on one that it has just closed.
    throw hostCannotTestError(
      "mongod did not start",
      dataDirectory,
      "read its log, and check that this build of MongoDB supports the host's processor and kernel",
    );
  }
  const url = `mongodb://${encodeURIComponent(socket)}/?directConnection=true`;
  return { server, url, client: new MongoClient(url) };
}

/** Includes views and time series. */
export async function listUserCollections(client: MongoClient): Promise<UserCollection[]> {
  const { databases } = await client.db("admin").admin().listDatabases({ nameOnly: true });
  const collections: UserCollection[] = [];
  for (const { name: database } of databases.filter(({ name }) => !SYSTEM_DATABASES.includes(name)))
    for await (const info of client.db(database).listCollections({}, { nameOnly: false }))
      if (!info.name.startsWith("system.")) collections.push({ database, info });
  return collections;
}
