// Connects to the MariaDB server that is backed up, as a regular client. MariaDB's tools read the address and password
// from a private file.
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { versionSeries } from "../../../core/text/version-number.ts";
import { type Failure, OutlastError, orThrow } from "../../../core/outcome.ts";
import { provisionMariadb } from "../provision.ts";
import {
  closeMysqlConnection,
  destroyMysqlConnection,
  type MysqlConnection,
  mysqlDialer,
  withKeepAlive,
} from "../target/connect.ts";
import { resolveMysqlConnection } from "../target/connection-config.ts";
import { redactedUrl } from "../../connection-string/target-url.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { BaseBackupTask } from "../../backup/contract.ts";
import { type BoundedQuery, boundedQuery, RESPONSE_TIMEOUT_MS } from "./bounded-query.ts";
import { writeClientOptionFile } from "./client-options.ts";
import {
  hasLeftCluster,
  newestBinlogRecord,
  newBinlogOrigin,
  type BinlogOrigin,
  continuedBinlogFile,
  parseBinlogCreationSecond,
  type SourceBinlog,
} from "./binlog/origin.ts";
import {
  binlogFileName,
  binlogFileNumber,
  decodeBinlogPosition,
  type ReceivedFile,
} from "./binlog/position.ts";
import { binlogSettingsProblem, missingPrivilegesProblem, type BinlogSettings } from "./requirements.ts";
import { binlogClock, type BinlogAccess, type BinlogClock } from "./source-clock.ts";
import { tablesNeedingPlugins } from "./base/unsupported-tables.ts";

export interface MariadbBackupSource extends BinlogAccess, BinlogClock, BoundedQuery, AsyncDisposable {
  /** The URL as shown to the user. */
  readonly displayName: string;
  readonly version: string;
  readonly binlogProblem: Omit<Failure, "where"> | null;
  /** The global privileges of the account. */
  readonly privileges: readonly string[];
  readonly temporaryDirectory: string;
  /** See `SourceBinlog.dataCreatedSecond`. */
  readonly dataCreatedSecond: string;
  /** Opens another connection to the same server. */
  connect(): Promise<MysqlConnection>;
  /**
   * Returns the creation second of the file that contains the position, which is the `line` of a record that ends
   * there.
   */
  fileCreatedSecondAt(position: number): Promise<number>;
  /** Returns the binlog's identity, as stored in records. */
  origin(): Promise<BinlogOrigin>;
  /** Whether this is still the same server as when it was opened, and its binlog is still complete. */
  isSameServer(): Promise<boolean>;
  /** Whether the server can send these files, at least as far as they were received. */
  hasFiles(received: readonly ReceivedFile[]): Promise<boolean>;
  /** `hasLeftCluster` for the server as it was when it was opened. */
  hasLeft(earlier: { readonly cluster: string; readonly mark: string }): boolean;
}

/** Overrides the server's defaults. For example, sql_mode = ORACLE changes the grammar. */
const SESSION =
  "SET NAMES utf8mb4, SESSION sql_mode = '', sql_big_selects = 1, sql_quote_show_create = 1 /*M!100101 , max_statement_time = 0 */";
const FACTS = `SELECT VERSION() AS version, CURRENT_USER() AS user, @@global.log_bin AS log, @@global.binlog_format AS format,
  @@global.server_id AS server, @@global.log_slave_updates AS others,
  IF(@@global.log_slave_updates, '', @@global.gtid_slave_pos) AS unwritten,
  (SELECT IFNULL(FLOOR(UNIX_TIMESTAMP(CREATE_TIME)), 0) FROM information_schema.TABLES
    WHERE TABLE_SCHEMA = 'mysql' AND TABLE_NAME = 'global_priv') AS created`;
const GRANTED_PRIVILEGES = `SELECT GRANTEE AS account, PRIVILEGE_TYPE AS held, CURRENT_ROLE() AS role
  FROM information_schema.USER_PRIVILEGES`;

type SourceTask = Pick<
  BaseBackupTask,
  "url" | "env" | "home" | "signal" | "repository" | "workload" | "cacheDirectory" | "progress"
>;

/**
 * Throws if the server rejects the connection or does not meet the requirements for backups. Queries have no time limit by default,
 * because those of a base backup can take long.
 */
export async function openMariadbBackupSource(
  task: SourceTask,
  queryTimeoutMs: number | null = null,
): Promise<MariadbBackupSource> {
  const { url, env, home, signal, repository, workload } = task;
  const displayUrl = redactedUrl(url);
  const refused = (problem: Omit<Failure, "where">) => new OutlastError({ ...problem, where: displayUrl });
  const config = await resolveMysqlConnection({ url, run: "backup", env, home });
  const dialer = mysqlDialer(config, displayUrl);
  await using cleanup = new AsyncDisposableStack();
  const client = withKeepAlive(orThrow(await withTimeout(RESPONSE_TIMEOUT_MS, signal, dialer.first)));
  const endpoint = client.endpoint;
  cleanup.defer(() => destroyMysqlConnection(client));
  const { query, timedOut } = boundedQuery(client, queryTimeoutMs, signal, displayUrl);
  const firstRow = async (text: string) => (await query(text))[0] ?? {};

  await query(SESSION);
  const facts = await firstRow(FACTS);
  const version = /^(\d+\.\d+\.\d+)-MariaDB/.exec(String(facts["version"]))?.[1];
  if (version === undefined)
    throw refused({
      code: "BACKUP_ENGINE",
      definite: true,
      what: `the server is not MariaDB: it reports version ${String(facts["version"])}`,
      next: "back up MySQL with another tool; Outlast supports only MariaDB",
    });
  const user = accountText(String(facts["user"]));
  const privileges = (await query(GRANTED_PRIVILEGES))
    .filter(({ account, role }) =>
      [user, `'${String(role)}'`, `'${String(role)}'@''`].includes(String(account)),
    )
    .map((row) => String(row["held"]));
  const problem = missingPrivilegesProblem(privileges, user);
  if (problem !== null) throw refused(problem);
  await query("SET SESSION wait_timeout=31536000"); // the connection is idle during a backup
  const { programs } = orThrow(await provisionMariadb(versionSeries(version), signal, task));

  const temporaryDirectory = await mkdtemp(join(tmpdir(), "outlast-source-"));
  cleanup.defer(() => removeTree(temporaryDirectory));
  const defaultsFileOption = await writeClientOptionFile(
    temporaryDirectory,
    config,
    endpoint,
    dialer.lacksTls(endpoint),
  );

  const connect = async () =>
    withKeepAlive(
      orThrow(await withTimeout(RESPONSE_TIMEOUT_MS, signal, (bounded) => dialer.dial(endpoint, bounded))),
    );
  /** Opening every table takes minutes on a large schema. On the shared connection, other queries would time out behind it. */
  async function scanTables(text: string): ReturnType<typeof query> {
    const scanner = await connect();
    using _closed = { [Symbol.dispose]: () => closeMysqlConnection(scanner) };
    const scan = boundedQuery(scanner, null, AbortSignal.any([signal, timedOut]), displayUrl);
    await scan.query(SESSION);
    return await scan.query(text);
  }

  const readBinlogState = async (): Promise<BinlogSettings & SourceBinlog> => {
    const currentFacts = await firstRow(FACTS);
    const isEnabled = Number(currentFacts["log"]) === 1;
    const [status] = isEnabled ? await query("SHOW MASTER STATUS") : [];
    const [slaves] = await query("SHOW GLOBAL STATUS LIKE 'Slaves_running'");
    return {
      isEnabled,
      format: String(currentFacts["format"]),
      isFiltered: Boolean(status?.["Binlog_Do_DB"]) || Boolean(status?.["Binlog_Ignore_DB"]),
      omitsReplicatedWrites: Number(currentFacts["others"]) === 0 && Number(slaves?.["Value"]) > 0,
      serverId: Number(currentFacts["server"]),
      unloggedGtidPosition: String(currentFacts["unwritten"]),
      dataCreatedSecond: String(currentFacts["created"]),
      isUnrestorable: (await tablesNeedingPlugins(query, scanTables)).length > 0,
      files: isEnabled
        ? (await query("SHOW BINARY LOGS")).flatMap((row) => {
            const number = binlogFileNumber(String(row["Log_name"]));
            return number === null ? [] : { number, bytes: Number(row["File_size"]) };
          })
        : [],
    };
  };
  const initialState = await readBinlogState();
  const binlogProblem = binlogSettingsProblem(initialState);
  const binlog =
    binlogProblem === null
      ? { basename: String((await firstRow("SHOW MASTER STATUS"))["File"]).replace(/\.\d+$/, "") }
      : null;

  /** Returns the second in which a binlog file was created. */
  async function fileCreatedSecond(file: number): Promise<number> {
    const name = binlogFileName(binlog?.basename ?? "", file);
    const tool = programs["mariadb-binlog"] ?? "mariadb-binlog";
    // In text mode the tool stops after the first event. In raw mode it would fetch the whole file.
    const { stdout } = await runCommandOk(
      [
        tool,
        defaultsFileOption,
        "--read-from-remote-server",
        "--stop-position=5",
        "--base64-output=never",
        name,
      ],
      { signal, env: { TZ: "UTC" } },
    );
    const second = parseBinlogCreationSecond(stdout);
    if (second === null) throw new RangeError(`the binlog file ${name} has no header`);
    return second;
  }

  const canMonitorReplication = privileges.includes("SLAVE MONITOR");
  const resources = cleanup.move();
  return {
    displayName: displayUrl,
    version,
    programs,
    defaultsFileOption,
    binlog,
    binlogProblem,
    query,
    timedOut,
    privileges,
    temporaryDirectory,
    dataCreatedSecond: initialState.dataCreatedSecond,
    connect,
    ...binlogClock({
      ...task,
      signal: AbortSignal.any([signal, timedOut]),
      query,
      binlog,
      programs,
      defaultsFileOption,
      canMonitorReplication,
    }),
    fileCreatedSecondAt: (position) => fileCreatedSecond(decodeBinlogPosition(position).file),
    async origin() {
      const records = await repository.records(workload, signal);
      const newest = newestBinlogRecord(records);
      const current = await readBinlogState();
      const file = newest === null ? null : continuedBinlogFile(newest, current);
      if (newest !== null && file !== null && (await fileCreatedSecond(file)) === newest.line)
        return { cluster: newest.cluster, createdSecond: newest.line, file };
      const lastFile = current.files.at(-1)?.number ?? 0;
      return newBinlogOrigin(
        current,
        lastFile,
        await fileCreatedSecond(lastFile),
        new Set(records.map(({ cluster }) => cluster)),
      );
    },
    async hasFiles(received) {
      const files = binlog === null ? [] : (await readBinlogState()).files;
      for (const { file, offset, createdSecond } of received) {
        const isListed = files.some(({ number, bytes }) => number === file && bytes >= offset);
        if (!isListed || (await fileCreatedSecond(file)) !== createdSecond) return false;
      }
      return true;
    },
    hasLeft: (earlier) => hasLeftCluster(earlier, initialState, binlogProblem === null),
    async isSameServer() {
      const current = await readBinlogState();
      return (
        binlogSettingsProblem(current) === null &&
        current.serverId === initialState.serverId &&
        current.unloggedGtidPosition === initialState.unloggedGtidPosition &&
        current.isUnrestorable === initialState.isUnrestorable
      );
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** Quotes an account name for SQL, as in 'backup'@'%'. */
const accountText = (user: string): string => {
  const atIndex = user.lastIndexOf("@");
  return `'${user.slice(0, atIndex)}'@'${user.slice(atIndex + 1)}'`;
};
