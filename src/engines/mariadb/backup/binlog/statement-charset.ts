// Reads the character set of a statement from the status variables of its binlog event (Query_log_event::write). Pure.
import { TextDecoder } from "node:util";
import mysql from "mysql2";

/** The codes of the variables up to character_set_client, in the order in which the server writes them. */
const [FLAGS, SQL_MODE, CATALOG, AUTO_INCREMENT, COLLATIONS, CHARSET] = [0, 1, 6, 3, 131, 4];
/** By the number of a collation. The driver's types omit this table. */
const ENCODINGS = (mysql as unknown as { CharsetToEncoding: readonly (string | undefined)[] })
  .CharsetToEncoding;
/** The driver's names that are no labels of TextDecoder. It lacks those that map to latin1, so only their ASCII characters are exact. */
const LABELS: Readonly<Record<string, string>> = {
  cesu8: "utf8",
  binary: "utf8",
  cp932: "sjis",
  eucjp: "euc-jp",
  eucjpms: "euc-jp",
  euckr: "euc-kr",
  koi8r: "koi8-r",
  koi8u: "koi8-u",
  latin7: "iso-8859-13",
  macroman: "macintosh",
  tis620: "tis-620",
  ...Object.fromEntries(
    "armscii8 cp850 cp852 dec8 geostd8 hp8 keybcs2 swe7".split(" ").map((name) => [name, "latin1"]),
  ),
};

/** An event that the server wrote by itself may state no character set, and is then in UTF-8. */
export function statementDecoder(variables: Buffer): TextDecoder {
  let offset = 0;
  if (variables[offset] === FLAGS) offset += 5;
  if (variables[offset] === SQL_MODE) offset += 9;
  if (variables[offset] === CATALOG) offset += 2 + variables.readUInt8(offset + 1);
  if (variables[offset] === AUTO_INCREMENT) offset += 5;
  if (variables[offset] === COLLATIONS) offset += 2 + 4 * variables.readUInt8(offset + 1);
  const encoding =
    (variables[offset] === CHARSET ? ENCODINGS[variables.readUInt16LE(offset + 1)] : undefined) ?? "utf8";
  return new TextDecoder(LABELS[encoding] ?? encoding);
}
