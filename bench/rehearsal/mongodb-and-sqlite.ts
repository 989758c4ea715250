// The dumps of MongoDB and SQLite that bench/rehearsal.ts measures.
import { join } from "node:path";
import { makeDirectory, removeTree } from "../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../src/platform/runtime/process.ts";
import { startMongodb } from "../../test/engines/mongodb/server.ts";
import { NET } from "../../test/support/loopback.ts";
import { provisionEngine } from "../../test/verify/rehearsal/damage/source.ts";
import { COMMAND_WITHIN_MS, type DefaultServer, type Subject } from "./subjects.ts";

const HOST = `127.${NET}.0.1`;
const TABLE_SHARES = [0.4, 0.3, 0.2, 0.1];
const NOTE = " and the words of an ordinary note";
const BATCH_ROWS = 10_000;
const rowsOf = (sizeMB: number, rowBytes: number): number[] =>
  TABLE_SHARES.map((share) => Math.round((share * sizeMB * 1e6) / rowBytes));

async function startMongod(_directory: string, signal: AbortSignal): Promise<DefaultServer> {
  const { server: program, PATH } = await provisionEngine("mongodb");
  // The tests' small cache would slow the peer down.
  const server = await startMongodb("mongod", HOST, [], program);
  await server.client
    .db("admin")
    .command({ setParameter: 1, wiredTigerEngineRuntimeConfig: "cache_size=4G" });
  return {
    version: `MongoDB ${(await server.client.db("admin").command({ buildInfo: 1 }))["version"]}`,
    run: (command) =>
      runCommandOk([...command, `--host=${HOST}`], { signal, env: { PATH }, timeoutMs: COMMAND_WITHIN_MS }),
    async fill(sizeMB) {
      for (const [index, rows] of rowsOf(sizeMB, 160).entries()) {
        const collection = server.client.db("shop").collection(`orders_${index}`);
        const order = (n: number) => ({
          customer: (n * 7_919) % 100_003,
          created: new Date(n * 1_000),
          amount: n % 9_973,
          note: n + NOTE,
        });
        for (let first = 0; first < rows; first += BATCH_ROWS)
          await collection.insertMany(
            Array.from({ length: Math.min(BATCH_ROWS, rows - first) }, (_, at) => order(first + at)),
          );
        await collection.createIndex({ customer: 1, created: 1 });
      }
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

async function createSqliteFile(directory: string, signal: AbortSignal): Promise<DefaultServer> {
  const { server: sqlite3 } = await provisionEngine("sqlite");
  const file = join(await makeDirectory(directory), "shop.db");
  const run = (commands: readonly string[]) =>
    runCommandOk([sqlite3, "-bail", file, ...commands], { signal, timeoutMs: COMMAND_WITHIN_MS });
  const fillTable = (rows: number, index: number) =>
    `CREATE TABLE orders_${index} (id INTEGER PRIMARY KEY, customer, created, amount, note);
     INSERT INTO orders_${index} SELECT value, value * 7919 % 100003, value, value % 9973, hex(randomblob(16)) || '${NOTE}' FROM generate_series(1, ${rows});
     CREATE INDEX customers_${index} ON orders_${index} (customer, created)`;
  return {
    version: `SQLite ${(await run(["SELECT sqlite_version()"])).stdout.trim()}`,
    run,
    fill: (sizeMB) => run(rowsOf(sizeMB, 105).map(fillTable)),
    [Symbol.asyncDispose]: () => removeTree(directory),
  };
}

export const MONGODB_AND_SQLITE_SUBJECTS: readonly Subject[] = [
  {
    name: "mongodb-archive",
    startServer: startMongod,
    dump: (file) => ["mongodump", "--quiet", "--db=shop", `--archive=${file}`],
    peer: (file) => ["mongorestore", "--quiet", `--archive=${file}`],
    isRehearsalOnly: true,
    restoreMax: null,
    rehearsalMax: null,
  },
  {
    name: "sqlite-script",
    startServer: createSqliteFile,
    dump: (file) => [`.output '${file}'`, ".dump"],
    peer: (file) => [`.read '${file}'`],
    isRehearsalOnly: true,
    restoreMax: null,
    rehearsalMax: null,
  },
];
