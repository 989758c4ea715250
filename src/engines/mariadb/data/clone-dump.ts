// Dumps another member into a file, with the code that takes logical backups (../backup/base/dump.ts).
import { createReadStream, createWriteStream } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { done, orThrow, type Outcome, OutlastError } from "../../../core/outcome.ts";
import { OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import type { MemberAddress } from "../../contracts/engine.ts";
import { requireCloneSpace } from "../../shared/clone-space.ts";
import { definiteFailure } from "../../shared/failures.ts";
import type { DumpSnapshot, DumpSource, OmittedView } from "../backup/base/consistent-snapshot.ts";
import { DUMP_FILE, gtidPositionAt, dumpStatements } from "../backup/base/dump.ts";
import type { PreparedXaEvents } from "../backup/base/prepared-xa.ts";
import type { ColumnChecksum } from "../backup/base/column-checksums.ts";
import { readBinlogEnd } from "../status/logged-statements.ts";
import { writeClientOptionFile } from "../backup/client-options.ts";
import { withExactEvents } from "../backup/restore/event-time-zones.ts";
import { peerTlsIdentity, readMariadbPassword } from "../connection/credentials.ts";
import { sslOf } from "../connection/pool.ts";
import { mariadbBinary } from "../launch.ts";
import { AGENT_ACCOUNT, BINLOG_NAME } from "../layout.ts";
import { MARIADB_PORTS } from "../ports.ts";
import type { ActionContext } from "../replication/action-context.ts";
import { destroyMysqlConnection, mysqlDialer, queryMysql, withKeepAlive } from "../target/connect.ts";
import type { MysqlConnectionConfig } from "../target/connection-config.ts";
import { openCloneSnapshot } from "./clone-snapshot.ts";

const CONNECT_TIMEOUT_MS = 30_000;
const EVENTS_MAX_MS = 3_600_000;
const SESSION =
  "SET NAMES utf8mb4, SESSION sql_mode = '', sql_big_selects = 1, max_statement_time = 0, wait_timeout = 86400";

export const cloneDumpFile = (directory: string): string => join(directory, DUMP_FILE);

export interface CloneDump {
  /** A GTID position. */
  readonly position: string;
  /** What the dump does not reproduce. The primary's status names the same tables (../status/unclonable-tables.ts). */
  readonly inexactData: readonly string[];
  readonly checksums: readonly ColumnChecksum[];
  /** The source's global value, which may have been set at run time. */
  readonly divPrecisionIncrement: string;
  readonly invalidViews: readonly OmittedView[];
  readonly tables: DumpSnapshot["tables"];
  /** The plugins that the source has from INSTALL PLUGIN, as NAME=LIBRARY. */
  readonly plugins: readonly string[];
}

const PLUGINS = `SELECT CONCAT(name, '=', dl) AS plugin FROM mysql.plugin
  WHERE name IN (SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE') ORDER BY 1`;

const SIZES = `SELECT IFNULL(SUM(DATA_LENGTH), 0) AS data, IFNULL(SUM(INDEX_LENGTH), 0) AS indexes, @@innodb_log_file_size AS redo
  FROM information_schema.TABLES WHERE TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema')`;

/**
 * Writes `cloneDumpFile(directory)`. The directory must be private. If `checksSpace` is set, the dump and the data that
 * is loaded from it must both fit on its file system.
 */
export async function dumpForClone(
  context: ActionContext,
  sourceMember: MemberAddress,
  directory: string,
  checksSpace: boolean,
  expectSilence: () => void,
): Promise<Outcome<CloneDump>> {
  const { member, signal } = context;
  const requireSpace = async (bytes: number) =>
    checksSpace && orThrow(await requireCloneSpace(member, sourceMember, member.memberDirectory, bytes));
  try {
    using connections = new DisposableStack();
    const source = await connectToSource(context, sourceMember, directory, connections);
    const [sizes] = await source.query(SIZES);
    const size = (name: string) => Number(sizes?.[name] ?? 0);
    const loadedBytes = size("data") + size("indexes") + size("redo");
    await requireSpace(loadedBytes + size("data"));
    using snapshot = await openCloneSnapshot(source, expectSilence, signal);
    const position = await gtidPositionAt(source, BINLOG_NAME, snapshot.checkpoint.position);
    const file = createWriteStream(cloneDumpFile(directory), { mode: OWNER_ONLY });
    await pipeline(withExactEvents(dumpStatements(snapshot)), file, { signal });
    await appendFile(cloneDumpFile(directory), await storedProgramTimes(source));
    for (const events of snapshot.preparedXa) await appendBinlogEvents(context, source, events);
    await requireSpace(loadedBytes); // the dump can be several times as large as the data
    const plugins = (await source.query(PLUGINS)).map(({ plugin }) => String(plugin));
    const [globals] = await source.query("SELECT @@global.div_precision_increment AS digits");
    const divPrecisionIncrement = String(globals?.["digits"]);
    const { inexactData, checksums, omittedViews: invalidViews, tables } = snapshot;
    return done({ position, inexactData, checksums, divPrecisionIncrement, invalidViews, tables, plugins });
  } catch (cause) {
    if (cause instanceof OutlastError) return { kind: "failed", failure: cause.failure };
    if (!(cause instanceof Error)) throw cause;
    if ((cause as NodeJS.ErrnoException).code === "ENOSPC")
      return definiteFailure(
        "NO_SPACE_FOR_CLONE",
        `the dump of ${sourceMember.name} does not fit in ${member.memberDirectory}`,
        directory,
        "free space on that file system",
      );
    return definiteFailure(
      "TOOL_FAILED",
      `the dump of ${sourceMember.name} failed: ${cause.message}`,
      directory,
      `check the free disk space here and the server log at ${sourceMember.name}, then try again`,
    );
  }
}

/**
 * Returns statements that give routines and events their original times, by which a promotion tells them from new ones
 * (../handover/handover.ts). If one has changed since the snapshot, replication sets its times again.
 */
async function storedProgramTimes({ query }: DumpSource): Promise<string> {
  const inUtc = "SET STATEMENT time_zone = '+00:00', sql_mode = '' FOR";
  const statements: string[] = [];
  for (const [table, key] of Object.entries({ proc: ["db", "name", "type"], event: ["db", "name"] })) {
    const rows =
      await query(`${inUtc} SELECT CAST(created AS CHAR) AS created, CAST(modified AS CHAR) AS modified,
      ${key.map((column) => `HEX(CONCAT(${column})) AS ${column}`).join()} FROM mysql.${table}`);
    for (const row of rows) {
      const times = ["created", "modified"].map((column) => `${column} = '${String(row[column])}'`);
      const where = key.map((column) => `${column} = _utf8mb3 x'${String(row[column])}'`);
      statements.push(`${inUtc} UPDATE mysql.${table} SET ${times.join()} WHERE ${where.join(" AND ")};\n`);
    }
  }
  return statements.join("");
}

async function appendBinlogEvents(
  { installed, signal }: ActionContext,
  { defaultsFileOption, temporaryDirectory: directory }: DumpSource,
  { file, startOffset, endOffset }: PreparedXaEvents,
): Promise<void> {
  const decoded = join(directory, "events.sql");
  const argv = [
    mariadbBinary(installed, "mariadb-binlog"),
    defaultsFileOption,
    "--read-from-remote-server",
    `--start-position=${startOffset}`,
    `--stop-position=${endOffset}`,
    `--result-file=${decoded}`,
    file,
  ];
  await runCommandOk(argv, { signal, timeoutMs: EVENTS_MAX_MS });
  await pipeline(createReadStream(decoded), createWriteStream(cloneDumpFile(directory), { flags: "a" }), {
    signal,
  });
}

async function connectToSource(
  { installed, member, clock, signal }: ActionContext,
  sourceMember: MemberAddress,
  directory: string,
  connections: DisposableStack,
): Promise<DumpSource> {
  const where = `site ${sourceMember.name}`;
  const identity = member.passwordFile === undefined ? null : peerTlsIdentity();
  const port = member.replicationPort ?? MARIADB_PORTS.readWrite;
  const endpoint = { kind: "address", host: sourceMember.address, port } as const;
  const config: MysqlConnectionConfig = {
    endpoints: [endpoint],
    user: AGENT_ACCOUNT,
    password: await readMariadbPassword(member.passwordFile),
    database: null,
    tablesDatabase: null,
    sessionVariables: [],
    tls: identity === null ? null : sslOf(identity),
    allowsPlaintext: false,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    unreadIncludes: [],
  };
  async function connect() {
    const client = withKeepAlive(orThrow(await mysqlDialer(config, where).dial(endpoint, signal)));
    return connections.adopt(client, destroyMysqlConnection);
  }
  const client = await connect();
  const query = async (text: string) => orThrow(await queryMysql(client, { text }, signal, where)).rows;
  await query(SESSION);
  async function sample() {
    const position = await readBinlogEnd(query);
    const seenMs = Date.parse(clock.wall());
    return { position, afterMs: seenMs, seenMs };
  }
  return {
    displayName: where,
    temporaryDirectory: directory,
    programs: installed.programs,
    defaultsFileOption: await writeClientOptionFile(directory, config, endpoint, false),
    binlog: { basename: BINLOG_NAME },
    connect,
    query,
    sample,
    now: async () => ({ at: clock.wall(), position: (await sample()).position }),
  };
}
