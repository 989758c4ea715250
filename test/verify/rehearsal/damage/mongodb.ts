// The MongoDB source of the generator of damaged backups.
import { createHash } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { type MongodbServer, startMongodb } from "../../../engines/mongodb/server.ts";
import { until } from "../../../support/until.ts";
import { type BackupFormat, provisionEngine, type SourceDatabase, TABLES } from "./source.ts";

const DUMP = 'mongodump --uri="mongodb://$HOST:$PORT/?directConnection=true"';
const END_OF_COLLECTION = "\u0008EOF\u0000\u0001";

function isBetweenDocuments(bytes: Buffer, at: number): boolean {
  let offset = 0;
  while (offset < at) offset += bytes.readInt32LE(offset);
  return offset === at;
}

const FORMATS: readonly BackupFormat[] = [
  {
    name: "archive with oplog",
    script: `${DUMP} --oplog --archive=backup`,
    // The header, with the collections' options and indexes, has no checksum. It ends with the first terminator.
    isChecksummed: (_file, at, bytes) => at > bytes.indexOf("ffffffff", 0, "hex"),
  },
  { name: "directory with oplog, gzip", script: `${DUMP} --oplog --gzip --out=backup` },
  {
    name: "archive, gzip",
    script: `${DUMP} --db=shop --gzip --archive=backup`,
    // mongodump closes a collection that broke off like any other, with the checksum of the documents that it has read.
    concealsKill: (backup) =>
      gunzipSync(backup).toString("latin1").split(END_OF_COLLECTION).length > Object.keys(TABLES).length,
  },
  {
    name: "directory",
    script: `${DUMP} --db=shop --out=backup`,
    conceals: ({ kind, file, at }, bytes) =>
      file.endsWith(".bson") && (kind === "empty" || (kind === "cut" && isBetweenDocuments(bytes, at))),
  },
  { name: "directory in a tar file, gzip", script: `${DUMP} --out=dump; tar czf backup dump; rm -r dump` },
];

/** A replica set of one member, so that it has an oplog. */
export async function startMongodbPrimary(host: string): Promise<MongodbServer & { readonly PATH: string }> {
  const { server: mongod, PATH } = await provisionEngine("mongodb");
  const server = await startMongodb("mongod", host, ["--replSet=shop"], mongod);
  const admin = server.client.db("admin");
  await admin.command({
    replSetInitiate: { _id: "shop", members: [{ _id: 0, host: `${host}:${server.port}` }] },
  });
  await until(
    "a primary",
    60_000,
    async () => (await admin.command({ hello: 1 }))["isWritablePrimary"] === true,
  );
  return Object.assign(server, { PATH });
}

export async function startMongodbSource(host: string): Promise<SourceDatabase> {
  const server = await startMongodbPrimary(host);
  const shop = server.client.db("shop");
  for (const [table, rows] of Object.entries(TABLES)) {
    const collection = shop.collection<{ _id: number; body: string }>(table);
    await collection.createIndex({ body: 1 });
    await collection.insertMany(
      Array.from({ length: rows }, (_, id) => ({
        _id: id,
        body: createHash("md5").update(String(id)).digest("hex"),
      })),
    );
  }
  const indexNames = [{ $indexStats: {} }, { $project: { _id: 0, name: 1 } }];
  const command = {
    aggregate: "accounts",
    pipeline: [
      ...Object.keys(TABLES).flatMap((coll) => [
        { $unionWith: coll },
        { $unionWith: { coll, pipeline: indexNames } },
      ]),
      {
        $group: {
          _id: null,
          digest: { $sum: { $abs: { $mod: [{ $toHashedIndexKey: "$$ROOT" }, 1_000_003] } } },
        },
      },
    ],
    cursor: {},
  };
  return {
    address: { host, port: server.port },
    env: { PATH: server.PATH },
    formats: FORMATS,
    digestQuery: JSON.stringify(command),
    digest: String((await shop.command(command))["cursor"].firstBatch[0].digest),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
