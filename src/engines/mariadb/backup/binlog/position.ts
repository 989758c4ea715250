// Encodes a binlog position (file number and byte offset) as a single increasing number. Pure.

/** max_binlog_size is 1 GB at most; one transaction, which is never split, can make a file larger. Leaves room for a million files. */
const FILE_MAX_BYTES = 2 ** 33;

export interface BinlogCoordinates {
  readonly file: number;
  readonly offset: number;
}

/** `offset` is where the received part of the file ends. */
export interface ReceivedFile extends BinlogCoordinates {
  readonly createdSecond: number;
}

export const encodeBinlogPosition = ({ file, offset }: BinlogCoordinates): number =>
  file * FILE_MAX_BYTES + offset;

export const decodeBinlogPosition = (position: number): BinlogCoordinates => ({
  file: Math.floor(position / FILE_MAX_BYTES),
  offset: position % FILE_MAX_BYTES,
});

/** Returns 12 for "binlog.000012", and null if the name is not that of a binlog file. */
export function binlogFileNumber(name: string): number | null {
  const digits = /\.(\d{6,})$/.exec(name)?.[1];
  return digits === undefined ? null : Number(digits);
}

export const binlogFileName = (base: string, file: number): string =>
  `${base}.${String(file).padStart(6, "0")}`;

/** The directory of an archive batch in the repository. */
export const BINLOG_BATCH_DIRECTORY = "log";

/** The base name of binlog files in an archive batch and in the data directory of the server that replays them. */
export const ARCHIVED_BINLOG_BASENAME = "outlast-log";
export const archivedBinlogName = (file: number): string => binlogFileName(ARCHIVED_BINLOG_BASENAME, file);
