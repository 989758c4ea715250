// Recognises a script for MariaDB or MySQL by its first lines, whichever program wrote it. Pure.
import { decodeLossy } from "../../../../platform/runtime/files/text-encoding.ts";
import type { DumpHeader } from "../../../backup/rehearsal-contract.ts";

const PREAMBLE_CHARACTERS = 8_192;
/** A program's banner, or a versioned comment, which even `--compact` writes. */
const SIGNATURE =
  /^(?:-- (?:(?:MariaDB|MySQL) dump|phpMyAdmin SQL Dump|Adminer \S+ (?:MariaDB|MySQL) )|\/\*M?!\d{5})/m;
const SERVER_VERSIONS = [
  /^-- Server version:?[ \t]+(\d.*)/m,
  /^-- Adminer \S+ (?:MariaDB|MySQL) (\d.*)/m,
  /^-- [^\n:]+: (\d+\.\d+\.\d.*)\r?\n-- [^\n:]*PHP/m, // phpMyAdmin translates its comments
];
/** The collations of MySQL 8, and a line that only its mysqldump writes. */
const MYSQL_ONLY = /COLLATE[ =]utf8mb4_(?:\w+_)?0900_|^\/\*!50503 SET /m;
export const DATABASE_COMMENT = /^-- (?:Host: .* Database: (.+?)|Database: `(.+)`)\r?$/m;

/** Returns null for the other product's dump, because loading that would prove nothing about production. */
export function recogniseScript(product: "MariaDB" | "MySQL", head: Buffer): DumpHeader | null {
  const text = decodeLossy(head);
  const preamble = text.slice(0, PREAMBLE_CHARACTERS);
  if (!SIGNATURE.test(preamble)) return null;
  const server = SERVER_VERSIONS.map((pattern) => pattern.exec(preamble)?.[1])
    .find((each) => each !== undefined)
    ?.replace(/^5\.5\.5-/, "");
  const isMariadb = server === undefined ? !MYSQL_ONLY.test(text) : /MariaDB|^1\d\./.test(server);
  if (isMariadb !== (product === "MariaDB")) return null;
  const [, plainName, quotedName] = DATABASE_COMMENT.exec(preamble) ?? [];
  return {
    format: "script",
    version: /^\d+\.\d+/.exec(server ?? "")?.[0] ?? null,
    database: plainName ?? quotedName ?? null,
  };
}
