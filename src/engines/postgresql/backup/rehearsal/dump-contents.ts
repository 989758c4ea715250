// Reads the header of a dump of pg_dump or pg_dumpall, and finds the roles that its statements need. Pure.
import type { DumpHeader } from "../../../backup/rehearsal-contract.ts";

const MAGIC = "PGDMP";
/** In the tar format, the table of contents is the first member. */
const TAR_HEADER_BYTES = 512;
/** A sign byte and a 32-bit magnitude. */
const INTEGER_BYTES = 5;
const CREATION_TIME_INTEGERS = 7;

/** The layout is that of WriteHead in PostgreSQL's pg_backup_archiver.c. */
function parseArchiveHeader(archive: Buffer, format: DumpHeader["format"]): DumpHeader {
  // From archive version 1.15 on, the compression is one byte instead of an integer.
  const compressionBytes = (archive[6] ?? 0) >= 15 ? 1 : INTEGER_BYTES;
  let at = MAGIC.length + 6 + compressionBytes + CREATION_TIME_INTEGERS * INTEGER_BYTES;
  function nextString(): string | null {
    if (at + INTEGER_BYTES > archive.length) return null;
    const start = at + INTEGER_BYTES;
    at = start + archive.readUInt32LE(at + 1);
    return at > archive.length ? null : archive.toString("utf8", start, at);
  }
  const [database, , dumpedBy] = [nextString(), nextString(), nextString()];
  return { format, database, version: /^\d+/.exec(dumpedBy ?? "")?.[0] ?? null };
}

/** The output of pg_dump loads into a server of pg_dump's own version or later, whatever the source's version was. */
export function recognisePostgresqlDump(head: Buffer): DumpHeader | null {
  const text = head.toString("latin1");
  if (text.startsWith(MAGIC)) return parseArchiveHeader(head, "archive");
  if (text.startsWith(MAGIC, TAR_HEADER_BYTES))
    return parseArchiveHeader(head.subarray(TAR_HEADER_BYTES), "tar");
  if (!/^-- PostgreSQL database (?:cluster )?dump\r?$/m.test(text)) return null;
  return {
    format: "script",
    database: null,
    version: /^-- Dumped by pg_dump version (\d+)/m.exec(text)?.[1] ?? null,
  };
}

/** For grep: the lines of a script that `describeScript` needs. */
export const SCRIPT_LINES =
  "^(ALTER .* OWNER TO |ALTER DEFAULT PRIVILEGES |GRANT |REVOKE |SET SESSION AUTHORIZATION |CREATE (POLICY|USER MAPPING|ROLE) |CREATE SCHEMA public;|.connect |-- PostgreSQL database (cluster )?dump)";

const NAME = String.raw`(?:"(?:[^"]|"")+"|[\p{L}_][\p{L}\d_$]*)`;
const ROLE_REFERENCES = [
  ` OWNER TO (${NAME});$`,
  `GRANT .* TO (${NAME})(?: WITH GRANT OPTION)?;$`,
  `REVOKE .* FROM (${NAME});$`,
  `^ALTER DEFAULT PRIVILEGES FOR ROLE (${NAME}) `,
  `^CREATE USER MAPPING FOR (${NAME}) `,
  `^SET SESSION AUTHORIZATION (${NAME});$`,
  `^CREATE POLICY ${NAME} ON ${NAME}\\.${NAME}(?: AS RESTRICTIVE)?(?: FOR \\w+)? TO (${NAME}(?:, ${NAME})*)`,
].map((pattern) => new RegExp(pattern, "u"));
const AUTHORIZATION_LITERAL = /^SET SESSION AUTHORIZATION '(.*)';$/;
const OWNED_BY_SUPERUSER = new RegExp(
  `^ALTER (?:EVENT TRIGGER|FOREIGN DATA WRAPPER|PUBLICATION|SUBSCRIPTION) .* OWNER TO (${NAME});$`,
  "u",
);
const CREATED_ROLE = new RegExp(`^CREATE ROLE (${NAME});$`, "u");

const namesIn = (lines: readonly string[], pattern: RegExp): string[] =>
  lines
    .flatMap((line) => pattern.exec(line)?.[1]?.match(new RegExp(NAME, "gu")) ?? [])
    .map((name) => (name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase()));

export interface ScriptContents {
  readonly isComplete: boolean;
  /** The script connects to its own databases. */
  readonly createsDatabases: boolean;
  /** A dump of selected schemas does, although every new database has that schema. */
  readonly createsPublicSchema: boolean;
  readonly hasOwners: boolean;
  readonly createdRoles: readonly string[];
  /** Roles that the script mentions and does not create. A dump of one database creates none. */
  readonly missingRoles: readonly { readonly name: string; readonly isSuperuser: boolean }[];
}

export function describeScript(lines: readonly string[]): ScriptContents {
  const markers = lines.filter((line) => line.startsWith("-- PostgreSQL database"));
  const createdRoles = namesIn(lines, CREATED_ROLE);
  const superusers = namesIn(lines, OWNED_BY_SUPERUSER);
  const mentioned = new Set([
    ...ROLE_REFERENCES.flatMap((pattern) => namesIn(lines, pattern)),
    ...lines.flatMap((line) => AUTHORIZATION_LITERAL.exec(line)?.[1]?.replaceAll("''", "'") ?? []),
  ]);
  return {
    isComplete: markers.at(-1) === `${markers[0]} complete`,
    createsDatabases: lines.some((line) => line.startsWith("\\connect ")),
    createsPublicSchema: lines.includes("CREATE SCHEMA public;"),
    hasOwners: lines.some((line) => /^(?:ALTER .* OWNER TO|SET SESSION AUTHORIZATION) /.test(line)),
    createdRoles,
    missingRoles: [...mentioned]
      .filter((name) => !/^(?:pg_|public$|default$)/.test(name) && !createdRoles.includes(name))
      .map((name) => ({ name, isSuperuser: superusers.includes(name) })),
  };
}
