// Explains why a script is not accepted, and whether the cause lies in the dump or in this host. Pure.
import { definiteError, type OutlastError } from "../../../../core/outcome.ts";
import { compareVersions } from "../../../../core/text/version-number.ts";
import { truncatedDumpError } from "../../../backup/dump-file.ts";
import { type DumpPart, hostCannotTestError } from "../../../backup/rehearsal-contract.ts";
import type { Completeness } from "./completeness.ts";
import { decodeScriptText } from "./script-filter.ts";

/** Returns null unless the dump shows that it is incomplete. */
export function incompleteDumpError(completeness: Completeness, path: string): OutlastError | null {
  if (!("object" in completeness)) return completeness.kind === "truncated" ? truncatedDumpError(path) : null;
  const object = decodeScriptText(completeness.object);
  const [what, next] = {
    "broke off": [
      `the dump broke off in the table ${object}, although it has its closing lines`,
      "remove --force from the job that writes the dump, correct the error that it then reports, and take a new dump",
    ],
    filtered: [
      `the dump has only the rows of ${object} that matched a --where condition`,
      "take a new dump without --where",
    ],
    "reports an error": [
      `the dump has a comment that ${object} could not be read`,
      "correct that object or the dump account's privileges in production, and take a new dump",
    ],
  }[completeness.kind];
  return definiteError("DUMP_UNREADABLE", 1, what ?? "", path, next ?? "");
}

const CLIENT_ERROR = /^ERROR(?= )(?: (\d+) \(\w+\))?( at line \d+)?: (.*)/m;
/** Newer versions of mariadb-dump begin a script with this command, which enables the client's sandbox mode. */
const UNKNOWN_SANDBOX_COMMAND = "Unknown command '\\-'";
/** A row size or a table option that InnoDB accepts only without innodb_strict_mode. */
export const STRICT_MODE_ERROR = /^ERROR (?:(?:1031|1118|1478) |1005 .*\b140\b)/m;
/** The disk or the memory is full, or the server has died. */
const EXHAUSTED =
  /^(?:1021|1037|1038|1041|1114|2006|2013) |^(?:3|1004|1005|1026|1030|1180|3675) .*(?:\b28\b|space)/;
/** A storage engine, plugin, library, table option or keyring is missing. */
const NEEDS_PLUGIN = /^(?:1126|1286|1524|1911|3185) /;
/** An unknown character set, collation, variable, sql_mode or data type. */
const NEEDS_OTHER_VERSION = /^(?:1115|1193|1231|1273|4161) /;
/** An unknown database, table, view, routine or definer. */
const NEEDS_OBJECT = /^(?:1049|1146|1305|1356|1449) /;
/** Other messages can quote a row, which must not appear in a report. */
const WITHOUT_DATA = [EXHAUSTED, NEEDS_PLUGIN, NEEDS_OTHER_VERSION, NEEDS_OBJECT, /^(?:1046|1050) /];

export function loadError(
  clientLog: string,
  { file, header }: DumpPart,
  { title, series }: { readonly title: string; readonly series: string },
): OutlastError {
  const [, number = "unknown", line = "", message = ""] = CLIENT_ERROR.exec(clientLog) ?? [];
  const is = (pattern: RegExp) => pattern.test(`${number} ${message}`);
  const details = WITHOUT_DATA.some(is)
    ? `: ${message}`
    : "; the message is printed only to standard error, because it may quote a row";
  const what = `${title} ${series} failed to load the dump with error ${number}${line}${details}`;
  const untested = (next: string) => hostCannotTestError(what, file.path, next);
  const bad = (next: string) => definiteError("BACKUP_NOT_LOADED", 3, what, file.path, next);
  if (message.startsWith(UNKNOWN_SANDBOX_COMMAND))
    return hostCannotTestError(
      `this host's ${title} client does not know the command \\-${line}, with which mariadb-dump enables the sandbox mode`,
      file.path,
      title === "MariaDB"
        ? "install a newer MariaDB client, and put it on PATH"
        : "take the dump with MySQL's own mysqldump",
    );
  // The client's own errors have a line, but no number.
  if (number === "unknown" && line !== "")
    return definiteError(
      "BACKUP_NOT_LOADED",
      3,
      `the ${title} client cannot parse the dump${line}${details}`,
      file.path,
      "check whether the file was damaged or edited at that line, and take a new dump",
    );
  if (number === "unknown" || is(EXHAUSTED)) return untested("check this host's free disk space and memory");
  if (is(NEEDS_PLUGIN))
    return untested(`install the plugin for ${title} on this host, or rehearse on a host that has it`);
  if (is(NEEDS_OBJECT))
    return bad(
      "include that object in the dump, with --routines or --databases; if production lacks it too, drop the view that needs it",
    );
  if (header.version === null && is(NEEDS_OTHER_VERSION))
    return untested("the dump does not name its server, so set dump.version to production's version");
  const order = compareVersions(series, header.version ?? series);
  if (order > 0)
    return untested(`install ${title} ${header.version}, which wrote the dump, and put it on PATH`);
  if (order < 0)
    return bad(`restore it with ${title} ${header.version}, which wrote it, or correct dump.version`);
  return bad(
    "look at that line: if the file is intact, correct the cause in production; then take a new dump",
  );
}
