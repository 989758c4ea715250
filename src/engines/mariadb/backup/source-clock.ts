// Relates the binlog position of a source to time. The time comes from the data: it stands still while a replica receives nothing.
import { OutlastError } from "../../../core/outcome.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import type { BinlogObservation } from "./binlog/stop-points.ts";
import { parseReplicationChannels, looksLikeReplica, watchReplicationChannels } from "./data-time.ts";
import { parseEventHeaderSecond } from "./binlog/origin.ts";
import {
  binlogFileName,
  binlogFileNumber,
  decodeBinlogPosition,
  encodeBinlogPosition,
} from "./binlog/position.ts";
import type { MariadbRowQuery } from "./rows/tables.ts";

/** Every transaction that the primary acknowledged before `at` lies before `position` in the source's binlog. */
export interface BinlogCheckpoint {
  readonly at: string;
  readonly position: number;
}

export interface BinlogClock {
  now(): Promise<BinlogCheckpoint>;
  /** Like `now`, but cheap enough to call several times a second. */
  sample(): Promise<BinlogObservation>;
}

export interface BinlogAccess {
  readonly query: MariadbRowQuery;
  readonly programs: Readonly<Record<string, string>>;
  /** The `--defaults-file` option with the address and credentials. It must be a tool's first argument. */
  readonly defaultsFileOption: string;
  /** Null if the server has no binlog that can be archived; `binlogSettingsProblem` gives the reason. */
  readonly binlog: { readonly basename: string } | null;
}

interface SourceClockTask extends BinlogAccess {
  /** The account has SLAVE MONITOR. */
  readonly canMonitorReplication: boolean;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

const NOW = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000 AS ms";
const REPLICA_SIGNS = `SELECT @@server_id AS server, @@gtid_slave_pos AS slave, @@gtid_binlog_pos AS binlog`;
const STATUS = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Slaves_running', 'Slave_heartbeat_period')";
const LAST_TRANSACTION = `{ "$@" || echo failed; } | grep -aE '^failed$|^#[0-9]{6} .*[[:space:]]GTID [0-9]+-' | tail -n 1`;
const LAST_WRITE =
  "SELECT UNIX_TIMESTAMP(MAX(UPDATE_TIME)) AS second FROM information_schema.TABLES WHERE ENGINE = 'InnoDB'";
const READ_TIMEOUT_MS = 600_000;

export function binlogClock(task: SourceClockTask): BinlogClock {
  const { query, binlog, canMonitorReplication, progress } = task;
  const watch = watchReplicationChannels();
  let isHiddenReplica = false;
  let isDataTimeKnown = true;
  let wasDataTimeKnown = true;
  let dataTimeMs = 0;
  /** How far the binlog was searched for its last transaction. */
  let searchedPosition = 0;
  let lastCheckpoint = { ms: 0, position: 0 };

  async function sample(): Promise<BinlogObservation> {
    const seenMs = Number((await query(NOW))[0]?.["ms"]);
    const dataMs = isHiddenReplica
      ? null
      : watch(
          canMonitorReplication ? parseReplicationChannels(await query("SHOW ALL SLAVES STATUS")) : [],
          seenMs,
        );
    isDataTimeKnown = dataMs !== null;
    dataTimeMs = Math.min(seenMs, Math.max(dataTimeMs, dataMs ?? 0));
    const afterMs = dataTimeMs;
    if (binlog === null) return { position: 0, afterMs, seenMs };
    const [status] = await query("SHOW MASTER STATUS");
    const file = binlogFileNumber(String(status?.["File"])) ?? 0;
    return {
      position: encodeBinlogPosition({ file, offset: Number(status?.["Position"]) }),
      afterMs,
      seenMs,
    };
  }

  return {
    sample,
    async now() {
      isHiddenReplica = !canMonitorReplication && (await showsReplicaSigns(task));
      const { position, seenMs } = await sample();
      if (!isDataTimeKnown) {
        if (wasDataTimeKnown)
          progress(canMonitorReplication ? REPLICATION_STOPPED_WARNING : STATUS_HIDDEN_WARNING);
        const commitMs =
          binlog === null ? 0 : await lastCommitMs(task, binlog.basename, searchedPosition, position);
        searchedPosition = position;
        // A timestamp in the future was set by a session, and says nothing.
        if (commitMs <= seenMs) dataTimeMs = Math.max(dataTimeMs, commitMs);
        if (dataTimeMs === 0) dataTimeMs = await lastWriteMs(task, seenMs);
      }
      wasDataTimeKnown = isDataTimeKnown;
      // The catalogue orders batches by time, so a later position needs a later time.
      lastCheckpoint = {
        ms: Math.max(dataTimeMs, lastCheckpoint.ms + (position > lastCheckpoint.position ? 1 : 0)),
        position,
      };
      return { at: new Date(lastCheckpoint.ms).toISOString(), position };
    },
  };
}

const REPLICATION_STOPPED_WARNING =
  "replication on this server is not running, so the recovery point stays at its last transaction: run START SLAVE, or RESET SLAVE ALL if it is now the primary";
const STATUS_HIDDEN_WARNING =
  "this server is a replica whose status the account may not see, so the recovery point is its last transaction: GRANT SLAVE MONITOR ON *.* to the account";

async function showsReplicaSigns({ query }: SourceClockTask): Promise<boolean> {
  const [signs] = await query(REPLICA_SIGNS);
  const status = await query(STATUS);
  const value = (name: string) => Number(status.find((row) => row["Variable_name"] === name)?.["Value"] ?? 0);
  return looksLikeReplica({
    serverId: Number(signs?.["server"]),
    runningReplicas: value("Slaves_running"),
    heartbeatPeriod: value("Slave_heartbeat_period"),
    slavePosition: String(signs?.["slave"]),
    binlogPosition: String(signs?.["binlog"]),
  });
}

/** An estimate for a replica whose binlog has no transaction: when a table was last written, or else when the server started. */
async function lastWriteMs({ query }: SourceClockTask, nowMs: number): Promise<number> {
  const [written] = await query(LAST_WRITE);
  if (written?.["second"] != null) return Math.min(nowMs, Number(written["second"]) * 1_000);
  const [uptime] = await query("SHOW GLOBAL STATUS LIKE 'Uptime'");
  return nowMs - Number(uptime?.["Value"]) * 1_000;
}

/** The timestamp of the last transaction between two positions; 0 if there is none. */
async function lastCommitMs(task: SourceClockTask, base: string, from: number, to: number): Promise<number> {
  if (from >= to) return 0;
  const { programs, defaultsFileOption, query, signal } = task;
  const [first, last] = [decodeBinlogPosition(from), decodeBinlogPosition(to)];
  const files = (await query("SHOW BINARY LOGS"))
    .map((row) => binlogFileNumber(String(row["Log_name"])) ?? 0)
    .filter((file) => file >= first.file && file <= last.file);
  for (const file of files.toReversed()) {
    const argv = [
      programs["mariadb-binlog"] ?? "mariadb-binlog",
      defaultsFileOption,
      "--read-from-remote-server",
      "--base64-output=decode-rows",
      ...(file === first.file ? [`--start-position=${first.offset}`] : []),
      ...(file === last.file ? [`--stop-position=${last.offset}`] : []),
      binlogFileName(base, file),
    ];
    const options = { signal, env: { TZ: "UTC" }, timeoutMs: READ_TIMEOUT_MS, killsChildren: true };
    const { stdout, stderr } = await runCommandOk(["sh", "-c", LAST_TRANSACTION, "sh", ...argv], options);
    if (stdout.startsWith("failed"))
      throw new OutlastError({
        code: "BACKUP_LOG_REFUSED",
        definite: false,
        what: `the binlog could not be read: ${stderr.trim()}`,
        where: binlogFileName(base, file),
        next: "check that the server is running and reachable",
      });
    const second = parseEventHeaderSecond(stdout);
    if (second !== null) return second * 1_000;
  }
  return 0;
}
