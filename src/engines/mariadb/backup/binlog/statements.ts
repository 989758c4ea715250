// Reads the statements that a binlog file holds as text, such as DDL, and skips its row events.
import { open } from "node:fs/promises";
import { join } from "node:path";
import { inflateSync } from "node:zlib";
import type { Gtid } from "../../replication/gtid.ts";
import { archivedBinlogName, decodeBinlogPosition, encodeBinlogPosition } from "./position.ts";
import { statementDecoder } from "./statement-charset.ts";
import {
  type BinlogEventHeader,
  binlogHeaderParser,
  GTID_EVENT,
  HEADER_BYTES,
  MAGIC_BYTES,
} from "./stop-points.ts";

const [QUERY, EXECUTE_LOAD_QUERY, START_ENCRYPTION, QUERY_COMPRESSED] = [2, 18, 164, 165];
const STATEMENT_KINDS = new Set([QUERY, EXECUTE_LOAD_QUERY, QUERY_COMPRESSED]);
/** In the common header. A server that sends an encrypted binlog decrypts it, and marks its START_ENCRYPTION as ignorable. */
const [KIND_AT, LENGTH_AT, FLAGS_AT, IGNORABLE] = [4, 9, 17, 0x80];
/** LOAD DATA has this many more bytes before the variables. */
const LOAD_FIELDS_BYTES = 13;
/** The common header, then thread (4 bytes), duration (4), database length (1), error (2) and length of the variables (2). */
const [DATABASE_LENGTH_AT, VARIABLES_LENGTH_AT, VARIABLES_AT] = [27, 30, 32];
/** In a GTID event. */
const [SEQUENCE_AT, DOMAIN_AT] = [19, 27];
/** The status variable Q_TIME_ZONE_CODE with its length and value. The server writes it only if the statement used the session's zone. */
const SYSTEM_TIME_ZONE = Buffer.from("\x05\x06SYSTEM");
const CHECKSUM_BYTES = 4;
const CHUNK_BYTES = 2 ** 20;

export interface BinlogStatement {
  /** The session's default database. */
  readonly database: string;
  readonly text: string;
  readonly offset: number;
  readonly gtid: Gtid;
}

export interface StatementEvent extends BinlogStatement {
  readonly usesSystemTimeZone: boolean;
  /** The offset of the transaction's GTID event. */
  readonly transactionOffset: number;
}

export interface BinlogStatementOptions {
  /** The offset of the transaction at which reading starts. */
  readonly start?: number;
  /** The offset at which reading stops. */
  readonly end?: number;
  readonly signal?: AbortSignal;
  /** Called with the first event of every transaction. */
  readonly onTransaction?: (header: BinlogEventHeader) => void;
}

function decodeQuery(
  event: Buffer,
  kind: number,
): Pick<StatementEvent, "database" | "text" | "usesSystemTimeZone"> {
  const variablesAt = VARIABLES_AT + (kind === EXECUTE_LOAD_QUERY ? LOAD_FIELDS_BYTES : 0);
  const databaseAt = variablesAt + event.readUInt16LE(VARIABLES_LENGTH_AT);
  const databaseEnd = databaseAt + event.readUInt8(DATABASE_LENGTH_AT);
  const variables = event.subarray(variablesAt, databaseAt);
  const body = event.subarray(databaseEnd + 1);
  // A compressed statement begins with its length, whose size is in the low bits of the first byte.
  const text = kind !== QUERY_COMPRESSED ? body : inflateSync(body.subarray(1 + (body.readUInt8(0) & 7)));
  return {
    database: event.toString("utf8", databaseAt, databaseEnd),
    text: statementDecoder(variables).decode(text),
    // A search needs no table of the later variables' lengths, which grows with each release.
    usesSystemTimeZone: variables.includes(SYSTEM_TIME_ZONE),
  };
}

/** Throws if the file is encrypted. An incomplete last event, which a crash can leave, is ignored. */
export async function* readBinlogStatements(
  path: string,
  { start = 0, end = Number.POSITIVE_INFINITY, signal, onTransaction }: BinlogStatementOptions = {},
): AsyncGenerator<StatementEvent> {
  await using file = await open(path, "r");
  const size = Math.min(end, (await file.stat()).size);
  const read = async (offset: number, length: number) =>
    (await file.read(Buffer.allocUnsafe(length), 0, length, offset)).buffer;
  const pendingEvents: {
    readonly header: BinlogEventHeader;
    readonly transaction: BinlogEventHeader | null;
  }[] = [];
  let transaction: BinlogEventHeader | null = null;
  // A file begins with its format description, and an encrypted one continues with START_ENCRYPTION.
  if (size < MAGIC_BYTES + HEADER_BYTES) return;
  const secondEventAt = MAGIC_BYTES + (await read(MAGIC_BYTES, HEADER_BYTES)).readUInt32LE(LENGTH_AT);
  if (size < secondEventAt + HEADER_BYTES) return;
  const checksumBytes = (await read(secondEventAt - CHECKSUM_BYTES - 1, 1))[0] === 0 ? 0 : CHECKSUM_BYTES;
  const secondHeader = await read(secondEventAt, HEADER_BYTES);
  if (secondHeader[KIND_AT] === START_ENCRYPTION && (secondHeader.readUInt16LE(FLAGS_AT) & IGNORABLE) === 0)
    throw new RangeError(`the binlog file ${path} is encrypted`);
  const parse = binlogHeaderParser((header) => {
    const { kind, offset, length } = header;
    if (offset + length > size) return;
    if (kind === GTID_EVENT) {
      transaction = header;
      onTransaction?.(header);
    } else if (STATEMENT_KINDS.has(kind)) pendingEvents.push({ header, transaction });
  }, start);
  for (let chunkOffset = start; chunkOffset < size; chunkOffset += CHUNK_BYTES) {
    signal?.throwIfAborted();
    const chunk = await read(chunkOffset, Math.min(CHUNK_BYTES, size - chunkOffset));
    parse(chunk);
    const bytesOf = async ({ offset, length }: BinlogEventHeader) =>
      offset >= chunkOffset && offset + length <= chunkOffset + chunk.length
        ? chunk.subarray(offset - chunkOffset, offset - chunkOffset + length)
        : await read(offset, length);
    for (const { header, transaction } of pendingEvents.splice(0)) {
      const { kind, offset, length } = header;
      const event = await bytesOf(header);
      if (transaction !== null) {
        const gtidEvent = await bytesOf(transaction);
        const sequence = Number(gtidEvent.readBigUInt64LE(SEQUENCE_AT));
        const gtid = { domain: gtidEvent.readUInt32LE(DOMAIN_AT), server: transaction.server, sequence };
        yield {
          ...decodeQuery(event.subarray(0, length - checksumBytes), kind),
          offset,
          transactionOffset: transaction.offset,
          gtid,
        };
      }
    }
  }
}

/** `directory` has the files under their archived names. Both positions lie between transactions. */
export async function* statementsInRange(
  directory: string,
  range: { readonly from: number; readonly to: number },
  signal?: AbortSignal,
): AsyncGenerator<StatementEvent & { readonly position: number; readonly transactionPosition: number }> {
  const [first, last] = [decodeBinlogPosition(range.from), decodeBinlogPosition(range.to)];
  for (let { file } = first; file <= last.file; file += 1) {
    const options = {
      ...(signal === undefined ? {} : { signal }),
      ...(file === first.file ? { start: first.offset } : {}),
      ...(file === last.file ? { end: last.offset } : {}),
    };
    for await (const statement of readBinlogStatements(join(directory, archivedBinlogName(file)), options))
      yield {
        ...statement,
        position: encodeBinlogPosition({ file, offset: statement.offset }),
        transactionPosition: encodeBinlogPosition({ file, offset: statement.transactionOffset }),
      };
  }
}
