// Decides from the output of psql or pg_restore whether the dump or this host is the cause of a failed load. Pure.
import { definiteError, type OutlastError } from "../../../../core/outcome.ts";
import { reportableLoadError, unreadableDumpError } from "../../../backup/dump-file.ts";
import { hostCannotTestError } from "../../../backup/rehearsal-contract.ts";

const FIRST_ERROR =
  /^.*?(?:ERROR|FATAL|PANIC): +(.*)|^(?:psql:\S*|pg_restore:) error: (?!.*(?:ERROR|FATAL|PANIC): )(.*)/m;
const LOCALE_ERROR =
  /^(?:invalid (?:LC_\w+ )?locale name:|could not create locale|invalid value for parameter "lc_\w+":) "([^"]+)"/;
/** initdb names a collation after its locale, with or without the code set. */
const COLLATION_ERROR =
  /^collation "pg_catalog\.([a-z]{2,3}_[A-Z]{2})(\.[\w-]+)?(@\w+)?" for encoding "(\w+)"/;

/** No message that these match quotes a row. */
const HOST_CAUSES: readonly (readonly [RegExp, (version: number) => string])[] = [
  [
    /^(?:extension "[^"]*" (?:is not available|has no installation script)|could not (?:open extension control file|load library|access file)|incompatible library)/,
    (version) =>
      `install the extension for PostgreSQL ${version} (on Debian, a package such as postgresql-${version}-postgis-3 or postgresql-${version}-pgvector), or put a server that has it first on PATH`,
  ],
  [
    /^could not open (?:stop-word|dictionary|affix|synonym|thesaurus|unaccent) file/,
    () => "copy that text search file from production to this host",
  ],
  [
    /^(?:\S+ (?:can only|must) be loaded via|extension "[^"]*" must be preloaded|unrecognized configuration parameter "cron\.)/,
    () =>
      "a dump does not record the libraries that must be preloaded: rehearse a physical backup of this server",
  ],
  [
    /^invalid command \\(?:un)?restrict/,
    () => "update psql to the latest minor release, which knows that command",
  ],
  [
    /^(?:unsupported version \(|this build does not support|cannot restore from compressed|ICU is not supported|collation "pg_catalog\.[\w-]+-x-icu"|compression method \w+ not supported|unsupported XML feature)/,
    () => "put a build of PostgreSQL with the version and features of production's first on PATH",
  ],
  [
    /^(?:could not (?:extend|write|resize|fork).*(?:No space left|quota exceeded|Cannot allocate)|out of (?:shared )?memory|the database system is in recovery)/,
    () => "free memory and disk space on this host, or use a larger one",
  ],
];
const LOST_SERVER = /server closed the connection unexpectedly|connection to server was lost/;

/** Returns the locale whose absence has ended the load, or null. */
export function missingLocale(log: string): string | null {
  const message = FIRST_ERROR.exec(log)?.[1] ?? "";
  const [, territory, codeSet, modifier = "", encoding] = COLLATION_ERROR.exec(message) ?? [];
  if (territory !== undefined)
    return territory + (codeSet ?? (encoding === "UTF8" ? ".utf8" : "")) + modifier;
  return LOCALE_ERROR.exec(message)?.[1] ?? null;
}

/** Returns null unless the message of the server or of its client names something that this host lacks. */
export function hostErrorOf(message: string, where: string, serverVersion: number): OutlastError | null {
  const remedy = HOST_CAUSES.find(([pattern]) => pattern.test(message))?.[1];
  return remedy === undefined
    ? null
    : hostCannotTestError(`this host cannot run the backup: ${message}`, where, remedy(serverVersion));
}

export function loadError(log: string, path: string, serverVersion: number): OutlastError {
  const [line = "", serverMessage, clientMessage] = FIRST_ERROR.exec(log) ?? [];
  const hostError = hostErrorOf(serverMessage ?? clientMessage ?? "", path, serverVersion);
  if (hostError !== null) return hostError;
  if (serverMessage === undefined && LOST_SERVER.test(log))
    return hostCannotTestError(
      "the server stopped during the load",
      path,
      "check this host's free memory and disk space",
    );
  if (clientMessage !== undefined && line.startsWith("pg_restore"))
    return unreadableDumpError(
      path,
      `the archive is truncated or damaged, and failed to load: ${clientMessage}`,
    );
  const message = reportableLoadError(log);
  return definiteError(
    "BACKUP_NOT_LOADED",
    3,
    `the dump failed to load into PostgreSQL ${serverVersion}${message === null ? "; the error is printed only to standard error, because it may quote a row" : `: ${message}`}`,
    path,
    "correct the cause in production or in the options of pg_dump, and take a new dump with the pg_dump of the server's version",
  );
}
