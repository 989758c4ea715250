// Starts a loaded MongoDB for a rehearsal, as a standalone server without access control, at the addresses of the environment.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { MongoClient } from "mongodb";
import { failing, type Problem } from "../../../core/problem.ts";
import { OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import type { CopyServer, CopyServerSpec, Inventory, TableCount } from "../../backup/rehearsal-contract.ts";
import { queryMongodb } from "./query.ts";
import { listUserCollections, startMongod } from "./server.ts";

async function takeInventory(
  client: MongoClient,
  readsRows: boolean,
  signal: AbortSignal,
): Promise<Inventory> {
  const collections = await listUserCollections(client);
  const tables: TableCount[] = [];
  for (const { database, info } of collections.filter((each) => each.info.type !== "view")) {
    const collection = client.db(database).collection(info.name);
    const rows = readsRows ? await collection.countDocuments({}, { hint: { $natural: 1 }, signal }) : null;
    tables.push({ database, table: info.name, partitionOf: null, rows });
  }
  return { databases: [...new Set(collections.map(({ database }) => database))], tables };
}

/** The indexes have just been built, so they need no verification. */
async function findDefects(client: MongoClient): Promise<Problem[]> {
  const collections = await listUserCollections(client);
  const names = new Set(collections.map(({ database, info }) => `${database}.${info.name}`));
  const problems: Problem[] = [];
  for (const { database, info } of collections) {
    const name = `${database}.${info.name}`;
    const base = `${database}.${String(info.options?.["viewOn"])}`;
    if (info.type === "view" && !names.has(base) && !base.startsWith(`${database}.system.`))
      problems.push(
        failing(
          "DEPENDENCY_MISSING",
          `the view ${name} reads the collection ${base}, which the backup lacks`,
          "include the collection in the dump, or drop the view in production",
        ),
      );
  }
  return problems;
}

export async function serveMongodbCopy(spec: CopyServerSpec, signal: AbortSignal): Promise<CopyServer> {
  const { runtimeDirectory, addresses, tls } = spec;
  const identityFile = join(runtimeDirectory, "server.pem");
  const identity = [await readFile(tls.certificateFile, "utf8"), await readFile(tls.keyFile, "utf8")];
  await writeFile(identityFile, identity.join("\n"), { mode: OWNER_ONLY });
  const options = [
    `--port=${spec.port}`,
    "--tlsMode=allowTLS",
    `--tlsCertificateKeyFile=${identityFile}`,
    `--tlsCAFile=${tls.certificateFile}`, // mongod insists on one, although no client has a certificate.
    "--tlsAllowConnectionsWithoutCertificates",
  ];
  const { server, client } = await startMongod(
    spec,
    { socketDirectory: runtimeDirectory, addresses },
    options,
    signal,
  );
  return {
    exited: server.exited,
    query: (query, querySignal) => queryMongodb(client, query, querySignal),
    inventory: ({ readsRows }, scanSignal) => takeInventory(client, readsRows, scanSignal),
    findDefects: () => findDefects(client),
  };
}
