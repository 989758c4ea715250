// Starts the isolated server for a replay. If the data has a stored generated column, the server writes a binlog of its
// own, which shows the values that the replay computed (generated-value-problems.ts). Disposal removes that binlog.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { listDirectory } from "../../../../platform/runtime/files/files.ts";
import { listStoredColumns } from "../base/stored-columns.ts";
import { type BinlogRange, eventsInRange } from "../binlog/events.ts";
import { archivedBinlogName } from "../binlog/position.ts";
import { isTableDdl, readingsOf } from "../binlog/statement-changes.ts";
import { statementsInRange } from "../binlog/statements.ts";
import { type IsolatedMariadb, type IsolatedMariadbSpec, startIsolatedMariadb } from "../isolated-server.ts";

export const REPLAY_BINLOG_BASENAME = "outlast-replayed";
/** One less than the ID with which an isolated server starts. */
const SERVER_ID_MAX = 2 ** 32 - 2;

const BINLOG_SETTINGS = {
  "log-bin": REPLAY_BINLOG_BASENAME,
  "log-slave-updates": "ON",
  "replicate-same-server-id": "OFF", // The server refuses it together with log-slave-updates.
  "binlog-row-image": "FULL",
  "binlog-annotate-row-events": "OFF",
  "replicate-annotate-row-events": "OFF",
  "max-binlog-size": "64M",
  "log-bin-trust-function-creators": "ON", // With a binlog, the server would refuse functions that the source accepted.
};

export interface ReplayServer extends IsolatedMariadb {
  /** A server ID that neither this server nor an archived event has. Null if the server writes no binlog. */
  readonly unusedServerId: number | null;
  /** The source's global time_zone, unless that was SYSTEM. */
  readonly sourceTimeZone: string | undefined;
}

async function mayDefineStoredColumn({ directory, signal }: IsolatedMariadbSpec, range: BinlogRange) {
  const isKeyword = (token: string) => /^(?:STORED|PERSISTENT)$/i.test(token);
  for await (const { text } of statementsInRange(directory, range, signal))
    if (isTableDdl(text) && readingsOf(text).flat().some(isKeyword)) return true;
  return false;
}

async function findUnusedServerId(spec: IsolatedMariadbSpec, range: BinlogRange): Promise<number> {
  const usedIds = new Set<number>();
  const pathOf = (file: number) => join(spec.directory, archivedBinlogName(file));
  for await (const events of eventsInRange(pathOf, range, spec.signal))
    for (const { server } of events) usedIds.add(server);
  let id = SERVER_ID_MAX;
  while (usedIds.has(id)) id -= 1;
  return id;
}

/** Removes the files of the replay's own binlog for which `isUnneeded` holds. */
export async function removeReplayBinlog(
  directory: string,
  isUnneeded: (name: string) => boolean = () => true,
): Promise<void> {
  for (const name of await listDirectory(directory))
    if (name.startsWith(`${REPLAY_BINLOG_BASENAME}.`) && isUnneeded(name))
      await rm(join(directory, name), { force: true });
}

/** Returns null, with the server stopped, if the data needs the binlog, which cannot be enabled at runtime. */
async function startWithoutBinlog(spec: IsolatedMariadbSpec, range: BinlogRange) {
  if (await mayDefineStoredColumn(spec, range)) return null;
  await using starting = new AsyncDisposableStack();
  const server = starting.use(await startIsolatedMariadb(spec));
  if ((await listStoredColumns(server.query)).length > 0) {
    await server.stop();
    return null;
  }
  starting.move();
  return server;
}

async function startServer(spec: IsolatedMariadbSpec, range: BinlogRange | null) {
  if (range === null) return { server: await startIsolatedMariadb(spec), unusedServerId: null };
  const plain = await startWithoutBinlog(spec, range);
  if (plain !== null) return { server: plain, unusedServerId: null };
  const unusedServerId = await findUnusedServerId(spec, range);
  return { server: await startIsolatedMariadb(spec, BINLOG_SETTINGS), unusedServerId };
}

/** `range` is what may be replayed, or null for nothing. */
export async function startReplayServer(
  spec: IsolatedMariadbSpec,
  range: BinlogRange | null,
): Promise<ReplayServer> {
  await using starting = new AsyncDisposableStack();
  starting.defer(() => removeReplayBinlog(spec.directory)); // This includes the files of an interrupted restore.
  const { server, unusedServerId } = await startServer(spec, range);
  starting.use(server);
  const cleanup = starting.move();
  return {
    ...server,
    unusedServerId,
    sourceTimeZone: spec.settings["default_time_zone"],
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}
