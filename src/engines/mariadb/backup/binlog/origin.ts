// Decides whether a server's binlog continues the archived one. Pure.
//
// MariaDB has no system identifier, and binlog file names repeat across servers. A binlog is therefore identified by
// the file in which the newest record ends: the same server must have created that file in the same second.
import type { BackupRecord } from "../../../../core/backup.ts";
import { decodeBinlogPosition, encodeBinlogPosition } from "./position.ts";

export interface SourceBinlogFile {
  readonly number: number;
  readonly bytes: number;
}

export interface SourceBinlog {
  readonly serverId: number;
  /**
   * The GTID position of replicated writes that the server applied without writing them to its binlog; empty if there
   * are none.
   */
  readonly unloggedGtidPosition: string;
  readonly files: readonly SourceBinlogFile[];
  /** The second in which the account table was created. A restore changes it, even if the binlog directory survives. */
  readonly dataCreatedSecond: string;
  /** The server has tables whose binlog events cannot be replayed. Such a stretch is kept apart from the restorable binlog. */
  readonly isUnrestorable: boolean;
}

export interface BinlogOrigin {
  readonly cluster: string;
  /** The second in which the file was created. */
  readonly createdSecond: number;
  readonly file: number;
}

/** Returns the newest record. Only that one counts, because an older binlog lacks the writes made under a newer one. */
export const newestBinlogRecord = (records: readonly BackupRecord[]): BackupRecord | null =>
  records
    .filter(({ kind, to }) => kind !== "proof" && to > 0)
    .reduce<BackupRecord | null>(
      (newest, each) =>
        newest === null ||
        Date.parse(each.since) > Date.parse(newest.since) ||
        (each.since === newest.since && each.to > newest.to)
          ? each
          : newest,
      null,
    );

const suffix = ({ unloggedGtidPosition, isUnrestorable }: SourceBinlog): string =>
  (unloggedGtidPosition === "" ? "" : `-after-${unloggedGtidPosition.replaceAll(/[^0-9-]+/g, "+")}`) +
  (isUnrestorable ? "-unrestorable" : "");

/** Records of earlier releases have no mark, but their data cannot be younger than they are. */
const isSameData = ({ mark, since }: BackupRecord, { dataCreatedSecond }: SourceBinlog): boolean =>
  mark == null ? Number(dataCreatedSecond) * 1_000 <= Date.parse(since) : mark === dataCreatedSecond;

function parseCluster(cluster: string) {
  const [, server, rest] = /^(\d+)-\d+-[\d.]+(.*)$/.exec(cluster) ?? [];
  return { serverId: Number(server), suffix: rest };
}

/** Whether the server wrote this cluster's binlog, but has changed since, so that the end of that binlog may not be restorable. */
export function hasLeftCluster(
  { cluster, mark }: { readonly cluster: string; readonly mark: string },
  binlog: SourceBinlog,
  hasValidSettings: boolean,
): boolean {
  const named = parseCluster(cluster);
  const isWriter = named.serverId === binlog.serverId && mark === binlog.dataCreatedSecond;
  return isWriter && (!hasValidSettings || named.suffix !== suffix(binlog));
}

/** Returns the number of the file in which the record ends, or null if this server cannot have written that file. */
export function continuedBinlogFile(newest: BackupRecord, binlog: SourceBinlog): number | null {
  const { file, offset } = decodeBinlogPosition(newest.to);
  const hasFile = binlog.files.some(({ number, bytes }) => number === file && bytes >= offset);
  const named = parseCluster(newest.cluster);
  return hasFile &&
    isSameData(newest, binlog) &&
    named.serverId === binlog.serverId &&
    named.suffix === suffix(binlog)
    ? file
    : null;
}

/** A binlog that begins with this file, as far as backups know. Its name is none of `usedNames`, so it is never joined to earlier records. */
export function newBinlogOrigin(
  binlog: SourceBinlog,
  file: number,
  createdSecond: number,
  usedNames: ReadonlySet<string>,
): BinlogOrigin {
  const name = (count: number) =>
    `${binlog.serverId}-${file}-${createdSecond}${count === 0 ? "" : `.${count}`}${suffix(binlog)}`;
  let count = 0;
  while (usedNames.has(name(count))) count += 1;
  return { cluster: name(count), createdSecond, file };
}

export const originStartPosition = ({ file }: BinlogOrigin): number =>
  encodeBinlogPosition({ file, offset: 0 });

/**
 * Parses a file's creation time from its first event, as mariadb-binlog prints it in UTC: "#261221 13:43:50 server id 7
 * … Start: binlog v 4".
 */
export const parseBinlogCreationSecond = (text: string): number | null =>
  parseEventHeaderSecond(/^#.*Start: binlog/m.exec(text)?.[0] ?? "");

/** The time in an event's header line, as mariadb-binlog prints it in UTC. */
export function parseEventHeaderSecond(line: string): number | null {
  const [, year, month, day, time] = /^#(\d\d)(\d\d)(\d\d) +(\d+:\d\d:\d\d) server id /.exec(line) ?? [];
  return time === undefined
    ? null
    : Date.parse(`20${year}-${month}-${day}T${time.padStart(8, "0")}Z`) / 1_000;
}
