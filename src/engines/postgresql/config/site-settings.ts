// Reads the effective user settings at this site, so that sites can be compared (src/failover/status/advice/site-differences.ts) and standbys get the
// highest limits that any site requests (standby-limits.ts). The query makes PostgreSQL read its files, so it also sees changes
// that have not been reloaded.
import * as z from "zod";
import { done, type Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { SiteSettings } from "../../contracts/engine.ts";
import type { PostgresqlPool, PostgresqlRow } from "../connection/pool.ts";
import { startBackgroundQuery } from "../status/background-query.ts";
import { STANDBY_LIMIT_SETTINGS } from "./user-config.ts";

const POLL_MS = 2_000;

/**
 * The string settings that are reported. Others may hold a secret, as commands and application settings can, or name
 * machine-specific files.
 */
const REPORTED_STRING_SETTINGS = [
  "DateStyle",
  "TimeZone",
  "default_table_access_method",
  "default_tablespace",
  "default_text_search_config",
  "lc_messages",
  "lc_monetary",
  "lc_numeric",
  "lc_time",
  "local_preload_libraries",
  "search_path",
  "session_preload_libraries",
  "shared_preload_libraries",
  "temp_tablespaces",
];
/** Settings that Outlast manages or that are machine-specific. */
const UNREPORTED = ["port", "ssl", "unix_socket_permissions", "log_file_mode", "data_directory_mode"];
/** Given on the command line, but their source is "override". */
const SET_AT_START = ["config_file", "data_directory", "hba_file"];
const UNREPORTED_CATEGORY = "Reporting and Logging / Where to Log";

const list = (names: readonly string[]) => names.map((name) => `'${name}'`).join(", ");
const LIMIT_NAMES = list(STANDBY_LIMIT_SETTINGS.map(([, setting]) => setting));

/**
 * PostgreSQL reports a setting that is pending a restart with the same error as an invalid value. Errors in settings
 * that need a restart are therefore ignored, and only the limits are validated, as numbers.
 *
 * Reading pg_file_settings updates this session's pending_restart flags, so `written` is counted first. PostgreSQL also
 * flags a setting that the command line overrides, and keeps the flag of one that was added and removed again: a
 * restart would change neither.
 */
const SETTINGS_SQL = `WITH written AS MATERIALIZED (SELECT f.*, s.context FROM pg_file_settings f LEFT JOIN pg_settings s USING (name))
SELECT json_build_object(
  'set', (SELECT coalesce(json_object_agg(name, current_setting(name) ORDER BY name), '{}') FROM pg_settings
    WHERE source = 'configuration file' AND setting IS DISTINCT FROM boot_val AND name NOT IN (${list(UNREPORTED)}, ${LIMIT_NAMES})
    AND category <> '${UNREPORTED_CATEGORY}' AND (vartype <> 'string' OR name IN (${list(REPORTED_STRING_SETTINGS)}))),
  'room', (SELECT json_object_agg(name, json_build_object('has', setting::bigint, 'most', max_val::bigint, 'least', min_val::bigint,
      'wants', coalesce((SELECT w.setting FROM written w WHERE w.name = s.name ORDER BY seqno DESC LIMIT 1), boot_val)))
    FROM pg_settings s WHERE name IN (${LIMIT_NAMES})),
  'version', split_part(current_setting('server_version'), ' ', 1),
  'pendingRestart', (SELECT coalesce(json_agg(name ORDER BY name), '[]') FROM pg_settings s
    WHERE (SELECT count(*) FROM written) > 0 AND pending_restart AND name NOT IN (${LIMIT_NAMES}) AND source <> 'command line'
    AND name NOT IN (${list(SET_AT_START)})
    AND (EXISTS (SELECT FROM written w WHERE lower(w.name) = lower(s.name))
      OR (source = 'configuration file' AND setting IS DISTINCT FROM boot_val))),
  'errors', (SELECT coalesce(json_agg(concat(sourcefile, ' line ', sourceline, ': ', concat_ws(': ', name, error)) ORDER BY seqno), '[]')
    FROM written WHERE error IS NOT NULL AND context IS DISTINCT FROM 'postmaster')
)::text AS settings`;

const limitRow = z.object({ has: z.number(), wants: z.string(), least: z.number(), most: z.number() });
const settingsRow = z
  .object({
    set: z.record(z.string(), z.string()),
    room: z.record(z.string(), limitRow),
    errors: z.array(z.string()),
    version: z.string(),
    pendingRestart: z.array(z.string()),
  })
  .transform((row) => ({
    ...siteSettingsOf(row),
    version: row.version,
    pendingRestart: row.pendingRestart,
  }));

/** A limit that is not a number, or is out of range, would prevent a start. Pure. */
function siteSettingsOf(row: {
  readonly set: Readonly<Record<string, string>>;
  readonly room: Readonly<Record<string, z.infer<typeof limitRow>>>;
  readonly errors: readonly string[];
}): SiteSettings {
  const limits = Object.entries(row.room).map(
    ([name, { has: current, wants: configured, least: minimum, most: maximum }]) => {
      const number = numberOf(configured);
      return {
        name,
        has: current,
        wants: configured,
        number: number !== null && number >= minimum && number <= maximum ? number : null,
      };
    },
  );
  const invalidLimits = limits
    .filter(({ number }) => number === null)
    .map(({ name, wants: configured }) => `${name} = ${configured}`);
  return {
    set: row.set,
    room: Object.fromEntries(
      limits.map(({ name, has: current, number }) => [name, { has: current, wants: number ?? current }]),
    ),
    broken: [...row.errors, ...invalidLimits][0] ?? null,
  };
}

/** Parses an integer as PostgreSQL does: 0x20 and 040 are 32, and 1.6 is 2. */
function numberOf(text: string): number | null {
  const digits = text.trim();
  if (/^0[0-7]+$/.test(digits)) return Number.parseInt(digits, 8);
  const value = /^(?:0x[\da-f]+|\d+(?:\.\d*)?(?:e\d+)?)$/i.test(digits) ? Number(digits) : Number.NaN;
  return Number.isNaN(value) ? null : Math.round(value);
}

const resultOf = ([row]: readonly PostgresqlRow[]): unknown =>
  row === undefined ? null : JSON.parse(String(row["settings"]));

/** The returned function yields null until the first query has completed. */
export const watchSiteSettings = (connections: PostgresqlPool, clock: Clock): (() => SiteSettings | null) =>
  startBackgroundQuery(connections, clock, POLL_MS, SETTINGS_SQL, settingsRow, resultOf);

export async function readSiteSettings(
  connections: PostgresqlPool,
  signal: AbortSignal,
): Promise<Outcome<z.infer<typeof settingsRow>>> {
  const reply = await connections.query({ name: null, text: SETTINGS_SQL, readOnly: true }, signal);
  return reply.kind === "done" ? done(settingsRow.parse(resultOf(reply.value))) : reply;
}
