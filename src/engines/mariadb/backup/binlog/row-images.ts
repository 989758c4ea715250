// Splits the row events of a binlog into the bytes of each column. Pure. Throws a RangeError for what it cannot decode.
//
//   Table map: table ID (6 bytes), flags (2), database, table, number of columns, their types, length of the metadata, metadata
//   Rows:      table ID (6 bytes), flags (2), number of columns, bitmap of the logged columns (two for an update), images
//   Image:     bitmap of the logged columns that are NULL, then the value of each other logged column
import { inflateSync } from "node:zlib";
import type { BinlogEvent } from "./events.ts";
import type { NamedTable } from "./rebuilt-tables.ts";

export const TABLE_MAP_EVENT = 19;
/** MariaDB writes only version 1 of the row events. */
const ROW_WRITES = new Map([
  [23, { isUpdate: false, isCompressed: false }],
  [24, { isUpdate: true, isCompressed: false }],
  [166, { isUpdate: false, isCompressed: true }],
  [167, { isUpdate: true, isCompressed: true }],
]);
const TABLE_ID_BYTES = 6;
const FIELDS_AT = 8;

/** A value has `bytes` bytes, or begins with its length in that many bytes. */
interface ColumnFormat {
  readonly bytes: number;
  readonly hasLength?: boolean;
}

export interface TableMap extends NamedTable {
  readonly types: Buffer;
  readonly metadata: Buffer;
}

const decimalBytes = (digits: number): number => Math.floor(digits / 9) * 4 + Math.ceil((digits % 9) / 2);
const stringFormat = (bytesMax: number): ColumnFormat => ({ bytes: bytesMax > 255 ? 2 : 1, hasLength: true });
const [ENUM, SET] = [247, 248];

type FormatReader = (nextMetadataByte: () => number) => ColumnFormat;
const fixed =
  (bytes: number): FormatReader =>
  () => ({ bytes });
const temporal =
  (bytes: number): FormatReader =>
  (next) => ({ bytes: bytes + Math.ceil(next() / 2) });
const float: FormatReader = (next) => ({ bytes: next() });
const varchar: FormatReader = (next) => stringFormat(next() + next() * 256);
const blob: FormatReader = (next) => ({ bytes: next(), hasLength: true });

/** By the number in the server's enum_field_types. */
const FORMATS: Readonly<Record<number, FormatReader>> = {
  1: fixed(1), // TINYINT
  2: fixed(2), // SMALLINT
  3: fixed(4), // INT
  4: float,
  5: float, // DOUBLE
  7: fixed(4), // TIMESTAMP in the format of MariaDB 5.3
  8: fixed(8), // BIGINT
  9: fixed(3), // MEDIUMINT
  10: fixed(3), // DATE
  11: fixed(3), // TIME in the format of MariaDB 5.3
  12: fixed(8), // DATETIME in the format of MariaDB 5.3
  13: fixed(1), // YEAR
  15: varchar,
  16: (next) => ({ bytes: Math.sign(next()) + next() }), // BIT
  17: temporal(4), // TIMESTAMP
  18: temporal(5), // DATETIME
  19: temporal(3), // TIME
  140: blob, // COMPRESSED
  141: varchar, // COMPRESSED
  246(next) {
    const [precision, scale] = [next(), next()];
    return { bytes: decimalBytes(precision - scale) + decimalBytes(scale) };
  },
  252: blob,
  254(next) {
    const [type, bytes] = [next(), next()];
    // The type of a CHAR holds two more bits of its length, inverted.
    return type === ENUM || type === SET ? { bytes } : stringFormat(bytes + ((~type & 0x30) << 4));
  },
  255: blob, // GEOMETRY
};

export function columnFormats({ types, metadata }: TableMap): ColumnFormat[] {
  let index = 0;
  return Array.from(types, (type) => {
    const readFormat = FORMATS[type];
    if (readFormat === undefined) throw new RangeError(`column type ${type} is unknown`);
    return readFormat(() => metadata.readUInt8(index++));
  });
}

/** Returns a length-encoded integer below 65536 and the offset after it. */
function readCount(body: Buffer, offset: number): readonly [number, number] {
  const first = body.readUInt8(offset);
  return first < 251 ? [first, offset + 1] : [body.readUInt16LE(offset + 1), offset + 3];
}

export const tableIdOf = ({ body }: BinlogEvent): number => body.readUIntLE(0, TABLE_ID_BYTES);

/** Whether the event inserts or updates rows. */
export const writesRows = ({ kind }: BinlogEvent): boolean => ROW_WRITES.has(kind);

export function decodeTableMap({ body }: BinlogEvent): TableMap {
  // A name has its length before it and a zero byte after it.
  const databaseEnd = FIELDS_AT + 1 + body.readUInt8(FIELDS_AT);
  const tableEnd = databaseEnd + 2 + body.readUInt8(databaseEnd + 1);
  const [count, typesAt] = readCount(body, tableEnd + 1);
  const [metadataBytes, metadataAt] = readCount(body, typesAt + count);
  return {
    database: body.toString("utf8", FIELDS_AT + 1, databaseEnd),
    table: body.toString("utf8", databaseEnd + 2, tableEnd),
    types: body.subarray(typesAt, typesAt + count),
    metadata: body.subarray(metadataAt, metadataAt + metadataBytes),
  };
}

/** Returns the year, month and day of a DATE or DATETIME value, or null for another type. */
function dateParts(type: number | undefined, value: Buffer): readonly [number, number, number] | null {
  if (type === 10) {
    const packed = value.readUIntLE(0, 3);
    return [packed >> 9, (packed >> 5) & 15, packed & 31];
  }
  if (type === 12) {
    const digits = Number(value.readBigUInt64LE(0) / 1_000_000n);
    return [Math.floor(digits / 10_000), Math.floor(digits / 100) % 100, digits % 100];
  }
  if (type !== 18) return null;
  const packed = value.readUIntBE(0, 3); // a sign bit, 17 bits of year * 13 + month, and 5 bits of the day
  const months = (packed >> 6) & 0x1ffff;
  return [Math.floor(months / 13), months % 13, (packed >> 1) & 31];
}

/** Whether a value that is not NULL is a date that the calendar lacks, such as 2026-02-31 or 0000-00-00. */
export function isInvalidDate(type: number | undefined, value: Buffer): boolean {
  const parts = dateParts(type, value);
  if (parts === null) return false;
  const [year, month, day] = parts;
  // The calendar repeats after 400 years, and Date.UTC would take a year below 100 for one of the 20th century.
  return month === 0 || new Date(Date.UTC(year + 400, month - 1, day)).getUTCDate() !== day;
}

const isBitSet = (bytes: Buffer, offset: number, bit: number): boolean =>
  ((bytes.readUInt8(offset + (bit >> 3)) >> (bit & 7)) & 1) === 1;

/** Reports each after-image with the values of its `wanted` columns. A NULL has no bytes, and a column that is not logged is absent. */
export function forEachWrittenRow(
  { kind, body }: BinlogEvent,
  formats: readonly ColumnFormat[],
  wanted: Pick<ReadonlySet<number>, "has">,
  onRow: (values: ReadonlyMap<number, Buffer>) => void,
): void {
  const { isUpdate = false, isCompressed = false } = ROW_WRITES.get(kind) ?? {};
  const [count, bitmapAt] = readCount(body, FIELDS_AT);
  if (count !== formats.length) throw new RangeError("a row event does not match its table map");
  const bitmapBytes = Math.ceil(count / 8);
  const images = (isUpdate ? [bitmapAt, bitmapAt + bitmapBytes] : [bitmapAt]).map((offset) =>
    [...formats.entries()].filter(([column]) => isBitSet(body, offset, column)),
  );
  if (images.every((columns) => columns.length === 0)) return onRow(new Map());
  const rest = body.subarray(bitmapAt + images.length * bitmapBytes);
  // Compressed rows begin with their length, whose size is in the low bits of the first byte.
  const rows = isCompressed ? inflateSync(rest.subarray(1 + (rest.readUInt8(0) & 7))) : rest;
  let offset = 0;
  while (offset < rows.length)
    for (const columns of images) {
      const [nullsAt, isAfterImage] = [offset, columns === images.at(-1)];
      const values = new Map<number, Buffer>();
      offset += Math.ceil(columns.length / 8);
      for (const [index, [column, { bytes, hasLength }]] of columns.entries()) {
        const start = offset;
        if (!isBitSet(rows, nullsAt, index))
          offset += bytes + (hasLength === true ? rows.readUIntLE(offset, bytes) : 0);
        if (isAfterImage && wanted.has(column)) values.set(column, rows.subarray(start, offset));
      }
      if (isAfterImage) onRow(values);
    }
  if (offset !== rows.length) throw new RangeError("a row is longer than its event");
}
