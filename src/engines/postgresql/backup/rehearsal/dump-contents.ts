// Reads the header of a dump of pg_dump or pg_dumpall, and the table of contents of an archive. Pure.
import type { DumpHeader } from "../../../backup/rehearsal-contract.ts";

const MAGIC = "PGDMP";
/** In the tar format, the table of contents is the first member. */
const TAR_HEADER_BYTES = 512;
/** A sign byte and a 32-bit magnitude. */
const INTEGER_BYTES = 5;
const CREATION_TIME_INTEGERS = 7;
/** The first pg_restore that reads each minor version of the archive format. */
const OLDEST_READERS: Readonly<Record<number, string>> = { 14: "12", 15: "16", 16: "17" };
const OPENING_COMMENT = /^-- (?:PostgreSQL database (?:cluster )?dump|Adminer \S+ PostgreSQL .*dump)\r?$/m;
/** Rails and Supabase remove pg_dump's comments, and keep its settings. */
const OPENING_SETTINGS =
  /^(?:\s*\n|--.*\r?\n|\\restrict .*\r?\n|SET .*\r?\n){0,100}?SET (?:client_encoding|standard_conforming_strings|check_function_bodies) = /;
const OPENING_SETTINGS_BYTES = 4_096;

const majorOf = (version: string | null | undefined): string | null =>
  /^\d+/.exec(version ?? "")?.[0] ?? null;

/** The layout is that of WriteHead in PostgreSQL's pg_backup_archiver.c. */
function parseArchiveHeader(archive: Buffer, format: DumpHeader["format"]): DumpHeader {
  const minor = archive[6] ?? 0;
  // From archive version 1.15 on, the compression is one byte instead of an integer.
  const compressionBytes = minor >= 15 ? 1 : INTEGER_BYTES;
  let at = MAGIC.length + 6 + compressionBytes + CREATION_TIME_INTEGERS * INTEGER_BYTES;
  function nextString(): string | null {
    if (at + INTEGER_BYTES > archive.length) return null;
    const start = at + INTEGER_BYTES;
    at = start + archive.readUInt32LE(at + 1);
    return at > archive.length ? null : archive.toString("utf8", start, at);
  }
  const [database, dumpedFrom, dumpedBy] = [nextString(), nextString(), nextString()];
  const clientVersion = OLDEST_READERS[minor] ?? majorOf(dumpedBy);
  return { format, database, version: majorOf(dumpedFrom), clientVersion };
}

export function recognisePostgresqlDump(head: Buffer): DumpHeader | null {
  const text = head.toString("latin1");
  if (text.startsWith(MAGIC)) return parseArchiveHeader(head, "archive");
  if (text.startsWith(MAGIC, TAR_HEADER_BYTES))
    return parseArchiveHeader(head.subarray(TAR_HEADER_BYTES), "tar");
  const start = text.slice(0, OPENING_SETTINGS_BYTES).replaceAll(/\n\s*\n/g, "\n");
  if (!OPENING_COMMENT.test(text) && !OPENING_SETTINGS.test(start)) return null;
  const version = majorOf(/^-- Dumped from database version (.*)/m.exec(text)?.[1]);
  return { format: "script", database: null, version };
}

export interface ScriptStart {
  /** The script connects to its own databases, or has only roles and tablespaces. */
  readonly needsDatabase: boolean;
  /** Its first database has the name of the one that every new cluster has. */
  readonly createsDefaultDatabase: boolean;
  /** Its text need not be valid in any encoding. */
  readonly isSqlAscii: boolean;
}

export function describeScriptStart(head: string): ScriptStart {
  const first = /^(?:CREATE DATABASE \S+|\\connect|CREATE TABLE|COPY|INSERT INTO) /m.exec(head)?.[0] ?? "";
  const hasOnlyGlobals = first === "" && /^-- PostgreSQL database cluster dump\r?$/m.test(head);
  return {
    needsDatabase: !hasOnlyGlobals && !/^(?:CREATE DATABASE|\\connect) /.test(first),
    createsDefaultDatabase: /^CREATE DATABASE "?postgres"? /.test(first),
    isSqlAscii: /^SET client_encoding = '(.*)';/m.exec(head)?.[1] === "SQL_ASCII",
  };
}

/** An entry of a dump for a table's definition or for its rows. */
export interface TableEntry {
  /** The schema and the table, each followed by a space, and perhaps the owner. The names are not quoted. */
  readonly label: string;
  readonly isData: boolean;
}

/** Takes the output of `pg_restore --list`. 1259 is the OID of pg_class. */
export const listedTableEntries = (list: string): TableEntry[] =>
  [...list.matchAll(/^\d+; (?:1259 \d+ TABLE|\d+ \d+ TABLE( DATA)) (.*)$/gm)].map(([, data, label = ""]) => ({
    label: `${label} `,
    isData: data !== undefined,
  }));

/** Returns "SCHEMA TABLE" for each table that is defined and has no entry for its rows. A name can have spaces, so there are other strings too. */
export function tablesWithoutData(entries: readonly TableEntry[]): Set<string> {
  const labels = [...Map.groupBy(entries, ({ label }) => label)]
    .filter(([, group]) => group.filter(({ isData }) => isData).length * 2 < group.length)
    .map(([label]) => label);
  return new Set(
    labels.flatMap((label) => [...label.matchAll(/ /g)].map(({ index }) => label.slice(0, index))),
  );
}
