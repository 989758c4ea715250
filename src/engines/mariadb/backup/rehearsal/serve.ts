// Starts a restored MariaDB or MySQL for a rehearsal, with its own settings and accounts, at the addresses of the environment.
import { dirname, join } from "node:path";
import { type ConnectionOptions, createConnection, type RowDataPacket } from "mysql2/promise";
import { whenAborted } from "../../../../platform/runtime/aborted.ts";
import { fileSize, makeDirectory, writeFileAtomic } from "../../../../platform/runtime/files/files.ts";
import type { CopyServer, CopyServerSpec } from "../../../backup/rehearsal-contract.ts";
import { restoredServerStartError } from "../../../backup/tool-errors.ts";
import { startTemporaryServer } from "../../../shared/temporary-server.ts";
import {
  CREATE_RESTORE_ACCOUNT,
  nullUnlessServerError,
  queryError,
  queryMariadbScalar,
  restoreLogin,
  WITHOUT_PASSWORD_VALIDATION,
} from "../isolated-server.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { RESTORED_OPTION_FILE, settingsAsArguments } from "../server-settings.ts";
import { findDefects } from "./defects.ts";
import { readInventory } from "./inventory.ts";
import { CHECK_ACCOUNT, prepareLabSeed } from "./lab-primary.ts";
import type { ServerProduct } from "./products.ts";

const DEFAULT_SOCKET = "/run/mysqld/mysqld.sock";
/** The shutdown flushes the buffer pool. */
const STOP_WITHIN_MS = 600_000;

const untilAborted = <T>(work: Promise<T>, signal: AbortSignal): Promise<T> =>
  Promise.race([work, whenAborted(signal).then(() => Promise.reject(signal.reason))]);

export async function serveCopy(
  product: ServerProduct,
  spec: CopyServerSpec,
  signal: AbortSignal,
): Promise<CopyServer> {
  const { dataDirectory, runtimeDirectory, isFromDump, tls } = spec;
  const socket = spec.hasDefaultSocket ? DEFAULT_SOCKET : join(runtimeDirectory, "socket");
  const initFile = join(runtimeDirectory, "entry.sql");
  await makeDirectory(dirname(socket));
  await writeFileAtomic(initFile, CREATE_RESTORE_ACCOUNT);
  // MySQL 5.7, which has no mysql.ibd yet, cannot listen on a list of addresses.
  const isMysql57 = product.title === "MySQL" && (await fileSize(join(dataDirectory, "mysql.ibd"))) === null;
  const settings = {
    datadir: dataDirectory,
    socket,
    port: String(spec.port),
    "bind-address": isMysql57 ? "*" : spec.addresses.join(),
    "ssl-cert": tls.certificateFile,
    "ssl-key": tls.keyFile,
    ...WITHOUT_PASSWORD_VALIDATION,
    ...(isFromDump ? { ...product.dumpSettings, tmpdir: "." } : {}),
    ...(isFromDump && product.acceptsAnyLogin ? { "skip-grant-tables": "ON" } : { "init-file": initFile }),
  };
  const defaults = isFromDump
    ? "--no-defaults"
    : `--defaults-file=${join(dataDirectory, RESTORED_OPTION_FILE)}`;
  const server = await startTemporaryServer(
    [spec.programs[product.server] ?? product.server, defaults, ...settingsAsArguments(settings)],
    { directory: spec.logDirectory },
  );
  const startError = async () => restoredServerStartError(product.title, await server.log(), dataDirectory);
  const connect = () => createConnection(restoreLogin(socket));
  const firstConnection = await server.waitFor(() => connect().catch(nullUnlessServerError), signal);
  if (firstConnection === null) throw await startError();
  await firstConnection.end();
  const queryAs =
    (login: ConnectionOptions): CopyServer["query"] =>
    (query, querySignal) =>
      untilAborted(queryMariadbScalar(login, query, dataDirectory), querySignal);

  async function inSession<T>(
    work: (query: MariadbRowQuery) => Promise<T>,
    workSignal: AbortSignal,
  ): Promise<T> {
    const connection = await connect();
    connection.on("error", () => undefined); // the next query reports the error
    const query: MariadbRowQuery = (text) =>
      connection.query<RowDataPacket[]>(text).then(
        ([rows]) => rows,
        (cause: unknown) => Promise.reject(queryError(cause, { database: "mysql", text }, dataDirectory)),
      );
    const working = query("SET SESSION sql_mode = '', autocommit = 1").then(() => work(query));
    return await untilAborted(working, workSignal).finally(() => connection.destroy());
  }

  const handOverToLab: CopyServer["handOverToLab"] = async (lab) => {
    const connection = await connect();
    const uncountedLosses = await prepareLabSeed(connection, spec, lab).finally(() => connection.destroy());
    if (!(await server.stop(STOP_WITHIN_MS))) throw await startError();
    return { query: queryAs({ host: lab.address, port: lab.port, user: CHECK_ACCOUNT }), uncountedLosses };
  };

  return {
    exited: server.exited,
    query: queryAs(restoreLogin(socket)),
    inventory: ({ readsRows }, workSignal) =>
      inSession((query) => readInventory(query, readsRows), workSignal),
    findDefects: ({ verifiesIndexes }, workSignal) =>
      inSession((query) => findDefects(query, product, verifiesIndexes), workSignal),
    ...(product.title === "MariaDB" ? { handOverToLab } : {}),
  };
}
